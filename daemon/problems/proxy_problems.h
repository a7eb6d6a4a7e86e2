/* SPDX-License-Identifier: Apache-2.0
 *
 * proxy_problems: the problems in an edge's JSON for its services, pools and ACME certificates.
 * Pure.
 */
#pragma once

#include "core/base/json.h"
#include "daemon/problems/problem.h"

enum { ORIGIN_MIN_REPORTED_FAILURES = 3 };

void proxy_problems_add_service(struct problem_list *list, const char *name, const char *health);
void proxy_problems_add_pool(struct problem_list *list, const json_t *pool);
void proxy_problems_add_failing_origin(struct problem_list *list, const char *pool,
				       const char *server);
void proxy_problems_add_acme(struct problem_list *list, const json_t *certificates);
/* The consecutive failed requests of an origin without a health check; 0 if they are too few to
 * report. */
long long origin_unchecked_failures(const json_t *origin);
