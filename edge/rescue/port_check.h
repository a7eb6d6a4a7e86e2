/* SPDX-License-Identifier: Apache-2.0
 *
 * port_check: tests other edges' rescue ports before a request needs them, and reports one that is
 * unreachable as a problem. It has no effect on forwarding. The control thread.
 */
#pragma once

#include "cluster/records/rescue_routes.h"
#include "daemon/probe/tcp_probe.h"
#include "daemon/problems/problem.h"

/* After this many failures in a row, gossip would have reported an edge as dead. */
enum { RESCUE_PORT_INTERVAL_MS = 2000, RESCUE_PORT_FAILURES = 15 };

struct rescue_port_check {
	struct problem_source source;
	struct tcp_probe probe;
	mono_t next_at;
	uint64_t cursor; /* the member_id_number() of the edge to probe, or a lower one */
	char region[VIEW_NAME_MAX];
	struct addr addr;
	unsigned n_failures;
	bool is_on_gossip_port; /* this edge's; that port accepts probes, but no requests */
};

void rescue_port_check_init(struct rescue_port_check *check);
void rescue_port_check_fini(struct rescue_port_check *check);
/* Probes at most one edge per interval. `view` and `routes` may be NULL, and are not kept. */
void rescue_port_check_run(struct rescue_port_check *check, struct loop *loop,
			   const struct view *view, const struct rescue_routes *routes);
