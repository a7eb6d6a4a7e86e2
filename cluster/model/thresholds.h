/* SPDX-License-Identifier: Apache-2.0
 *
 * thresholds: the constants of thresholds.def. Include it only from C files, so that a new value
 * rebuilds little.
 */
#pragma once

enum {
#define THRESHOLD(name, value, reason) name = (value),
#include "cluster/model/thresholds.def"
#undef THRESHOLD
};
