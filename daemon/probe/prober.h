/* SPDX-License-Identifier: Apache-2.0
 *
 * prober: runs this member's share of the probes that the GTMs request, and publishes
 * the results (docs/guides/dns/probes.md). It runs on the control thread of an edge or a GTM.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "core/base/json.h"
#include "core/event/loop.h"

enum {
	PROBER_MAX_CONNECTIONS = 256, /* of HTTP probes, and again of half-open connects */
	PROBER_MAX_TCP_PER_S = 1000,
	/* A TLS handshake takes milliseconds, and the thread has other work. */
	PROBER_MAX_HTTP_PER_S = 100,
	PROBER_MAX_CLIENT_PER_S = 50,
	/* Of configured local probes, and again of local default probes: */
	PROBER_MAX_LOCAL_CONNECTIONS = 4096,
	PROBER_MAX_LOCAL_PER_S = 2000,
	PROBER_TLS_COST = 8, /* an HTTPS probe counts as this many */
};

struct prober;

/* Publishes this member's RECORD_REACH; `bytes` is borrowed for the call. It is never called from
 * inside a prober function. Errors are retried. */
typedef int (*prober_fn)(enum record_kind record, struct span bytes, void *arg);

/* Errors: -ENOMEM. */
int prober_new(struct loop *loop, prober_fn fn, void *arg, struct prober **ret_prober);
void prober_free(struct prober *prober); /* accepts NULL */

/* Borrows the view for the call. Cheap while the live members and their requests are unchanged. */
void prober_set_view(struct prober *prober, const struct view *view);

/* Copies a GTM's request for per-address probes (reach_request_pack()), to publish it in
 * RECORD_REACH. An empty span means none. Errors: -ENOMEM. */
int prober_set_request(struct prober *prober, struct span request);

/* These replace a GTM's local probes, within one turn of the loop. A probe that stays keeps its
 * history. The target's HTTP request is borrowed until the next replacement. */
void prober_local_begin(struct prober *prober);
void prober_local_add(struct prober *prober, const struct reach_target *target, bool is_down);
void prober_local_end(struct prober *prober);
/* All their results as of the last RECORD_REACH, which has only some. Borrowed until the next. */
struct reach_results prober_local_results(const struct prober *prober);

/* Returns the HTTP probes and their results for /status, owned by the caller. Accepts NULL. */
json_t *prober_to_json(const struct prober *prober);
