/* SPDX-License-Identifier: Apache-2.0
 *
 * steering_state_files: where the GTM's state files are. Control thread.
 */
#pragma once

#include "daemon/lifecycle/startup_shutdown.h"

/* Writes a state file's path into SMALL_FILE_PATH_MAX bytes. False if there is no directory for it,
 * or a successor owns the files. */
bool gtm_state_path(const struct daemon *daemon, const char *name, char *ret_path);
