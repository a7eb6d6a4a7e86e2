/* SPDX-License-Identifier: Apache-2.0
 *
 * problem_gauges: the metrics that count the cluster's problems. An edge gets the counts from a
 * GTM. It is idle while no member is scraped. Control thread only.
 */
#pragma once

#include "cluster/rpc/rpc_client.h"
#include "core/base/json.h"

struct problem_gauges;

/* Returns the result of problem_list_to_json(): for this member, or for all that it knows of. */
typedef json_t *(*problem_gauges_list_fn)(bool is_own_only, void *arg);

/* Errors: -ENOMEM. */
int problem_gauges_new(struct rpc *rpc, problem_gauges_list_fn list, void *arg,
		       struct problem_gauges **ret_gauges);
void problem_gauges_free(
	struct problem_gauges *gauges); /* just before admin_close(); NULL is fine */
