/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_problems: the problems of this edge's services, origins and certificates. Control thread
 * only.
 */
#pragma once

#include "core/base/json.h"
#include "daemon/problems/problem.h"

struct edge_control;

void edge_problems_report(struct problem_list *list, void *arg);
/* From admin_pools.c: one item of /pools. Owned by the caller. */
json_t *edge_pool_json(const struct edge_control *control, size_t number);
