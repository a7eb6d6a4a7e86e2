/* SPDX-License-Identifier: Apache-2.0
 *
 * address_vantage_points: the per-address probes that one member runs. Each member computes its own
 * share from its view. Pure; any thread.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"

enum {
	DEFAULT_PROBE_VANTAGE_POINTS = 3,
	ASSIGNMENT_MAX_HTTP = 1024, /* of REACH_MAX_RESULTS */
};

struct assigned {
	struct reach_target target;          /* its `edge` is borrowed from the view */
	const struct probe_request *request; /* the HTTP request; NULL: a TCP probe */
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
