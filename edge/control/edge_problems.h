/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_problems: the problems of this edge's services, origins and certificates. Control thread
 * only.
 */
#pragma once

#include "daemon/problems/problem.h"

void edge_problems_report(struct problem_list *list, void *arg);
