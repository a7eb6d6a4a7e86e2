/* SPDX-License-Identifier: Apache-2.0
 *
 * prober: runs this member's share of the probes that the GTMs request, of regions and of single
 * addresses, and publishes the results (docs/guides/dns/probes.md). It runs on the control thread
 * of an edge or a GTM.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"
#include "core/event/loop.h"

enum {
	PROBER_MAX_CONNECTIONS = 256, /* of region probes, and again of half-open connects */
	PROBER_MAX_TCP_PER_S = 1000,
};

struct prober;

/* Publishes this member's RECORD_PROBE_RESULTS or RECORD_REACH; `bytes` is borrowed for the call.
 * It is never called from inside a prober function. Errors are retried. */
typedef int (*prober_fn)(enum record_kind record, struct span bytes, void *arg);

/* Errors: -ENOMEM. */
int prober_new(struct loop *loop, prober_fn fn, void *arg, struct prober **ret_prober);
void prober_free(struct prober *prober); /* accepts NULL */

/* Borrows the view for the call. Cheap while the live members and their requests are unchanged. */
void prober_set_view(struct prober *prober, const struct view *view);

/* Copies a GTM's request for per-address probes (reach_request_pack()), to publish it in
 * RECORD_REACH. An empty span means none. Errors: -ENOMEM. */
int prober_set_request(struct prober *prober, struct span request);

/* Returns the targets and their results for /status, owned by the caller. Accepts NULL. */
json_t *prober_to_json(const struct prober *prober);
