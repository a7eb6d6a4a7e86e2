/* SPDX-License-Identifier: Apache-2.0
 *
 * problem_list: a list of problems, as JSON.
 */
#pragma once

#include "core/base/json.h"
#include "daemon/problems/problem.h"

struct problem_list {
	json_t *items;
};
