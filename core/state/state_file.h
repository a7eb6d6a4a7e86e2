/* SPDX-License-Identifier: Apache-2.0
 *
 * state_file: what a program writes down for its next life: a JSON object in a file, which the
 * configuration's tables read back. People may read and write it, too; what is damaged is as good
 * as none, and the log says so. Control thread.
 */
#pragma once

#include "core/base/json.h"
#include "core/conf/conf.h"

/* Whole, by rename, for its owner alone. `sync`: waits for the disk; without it a power cut may
 * leave the file empty. Errors: -ENOMEM, -FORMAT_ENEWER, -errno. */
int saved_write(const char *path, const json_t *root, bool sync);
/* Unknown keys are skipped. *ret_conf is NULL when the file is missing, damaged or of a newer
 * format. Errors: -ENOMEM. */
int saved_read(const char *path, const struct conf_section *section, struct conf **ret_conf,
	       void **ret_root);
