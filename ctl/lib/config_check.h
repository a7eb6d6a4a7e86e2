/* SPDX-License-Identifier: Apache-2.0
 *
 * config_check: a configuration is checked without a member, by the daemon's own program.
 */
#pragma once

#include "core/base/buf.h"

/* Runs `program --check path`: the one beside ours, else by PATH. Returns its exit status, with
 * what it has printed in `said`. Errors: -ENOENT, others of starting a process. */
int config_check(const char *program, const char *path, struct buf *said);
