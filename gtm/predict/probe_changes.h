/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_changes: lists the endpoints, static addresses and regions of edges that two configurations
 * both have, and for which the second has a new or changed `probe`. Pure; any thread.
 */
#pragma once

#include "gtm/conf/probe_plan.h"

/* One of those in one configuration. It borrows from the plan. */
struct probe_subject {
	const struct planned_service *service;
	const struct gtm_region_conf *region;
	const struct endpoints *endpoints; /* NULL: a static address, or the edges */
	size_t index;                      /* in `endpoints` */
	const struct addr *addr;           /* NULL: a host name, or the edges */
	const struct endpoint_host *host;
	const struct reach_check *check; /* NULL: it has no configured probe */
};

/* The service's i-th subject in the region. False after the last. */
bool probe_subject_at(const struct probe_plan *plan, const struct planned_service *service,
		      size_t region, size_t i, struct probe_subject *ret);

struct probe_change {
	uint64_t key; /* the same for changes that need the same probes */
	struct probe_subject before, after;
};

/* Fills `out` with struct probe_change, one for each key. `failed` belongs to `before`. */
void probe_changes_list(const struct probe_plan *before, const struct probe_plan *after,
			const struct unreachable *failed, struct buf *out);
