/* SPDX-License-Identifier: Apache-2.0
 *
 * state_directory: creates the state directory of an edge that runs without a file. Main thread.
 */
#pragma once

#include "core/conf/conf.h"

/* Creates `state_directory`, if it is set and missing, with mode 0700 for `process.user`. False:
 * that user could not write there, and `error` has the reason. */
bool state_directory_create(const struct conf *conf, struct buf *error);
