/* SPDX-License-Identifier: Apache-2.0
 *
 * path_status: what `status` and `explain` say about client networks that cannot reach a region.
 */
#pragma once

#include "daemon/problems/problem_list.h"
#include "gtm/steer/steer.h"

void path_status_report(const struct rtt_store *rtts, const struct steer_conf *conf,
			struct problem_list *list);
/* Adds a step and corrects the TTL in the result of steer_explain(). `rtts` may be NULL. */
void path_status_explain(json_t *explanation, const struct steer_table *table, size_t name,
			 const struct client_net *client, const struct rtt_store *rtts, mono_t now);
