/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage_points: selects the members that probe an address. Each member computes this from its
 * view, and equal views agree. No region gets a second vantage point before every region has one.
 * An edge of the probed region is never one, and a GTM there only for lack of others. Pure; any
 * thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"

/* Returns true if the member receives probe requests, and this member receives its results. */
bool vantage_is_eligible(const struct view *view, const struct view_member *member);

/* The per-address probes that one member runs. */

enum {
	ASSIGNMENT_MAX_HTTP = 1024,   /* of REACH_MAX_RESULTS */
	ASSIGNMENT_MAX_CLIENT = 1024, /* likewise, of client probes */
};

struct assigned {
	struct reach_target target;          /* its `edge` is borrowed from the view */
	const struct probe_request *request; /* the HTTP request; NULL: another kind of probe */
};

struct assignment {
	struct assigned *all; /* the most important first; a key may repeat */
	size_t n, n_left_out;
	bool is_requested; /* some GTM wants probes, and this member may run them */
	/* IPv6 targets of any member, one for each region that has some. */
	struct addr ipv6_samples[REACH_MAX_REGIONS];
	size_t n_ipv6_samples;
};

/* Allocates the result in `arena`. Errors: -ENOMEM. */
int assignment_make(const struct view *view, struct arena *arena, struct assignment *assignment);
/* Changes whenever the assignment may have changed. */
uint64_t assignment_hash(const struct view *view);
/* The part of it that covers the edges, and with `has_checks` their services. */
uint64_t assignment_edges_hash(const struct view *view, bool has_checks);
