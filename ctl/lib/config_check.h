/* SPDX-License-Identifier: Apache-2.0
 *
 * config_check: a configuration is checked without a member, by the daemon's own program.
 */
#pragma once

#include "core/base/buf.h"

/* Runs `program --check path`, from meridianctl's directory or else from PATH. Returns its exit
 * status, and appends its standard error to `output`. Errors: -ENOENT and other spawn errors. */
int config_check(const char *program, const char *path, struct buf *said);
