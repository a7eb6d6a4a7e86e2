/* SPDX-License-Identifier: Apache-2.0
 *
 * address_probes: counts the results of per-address probes, and decides which addresses are left
 * out of DNS answers (docs/guides/dns/probes.md). It remembers which addresses have worked. Pure
 * except for its log lines. One thread at a time.
 */
#pragma once

#include "core/base/clock.h"
#include "gtm/policy/failed_addresses.h"
#include "gtm/policy/steer_conf.h"

struct reachability;

/* Errors: -ENOMEM. */
int reachability_new(struct reachability **ret_reachability);
void reachability_free(struct reachability *reachability);

/* Call for each view and request. Keeps no argument. Errors: -ENOMEM; the last summary stays. */
int reachability_update(struct reachability *reachability, const struct reach_request *request,
			const struct view *view, const struct verdict_conf *conf, mono_t now);

enum address_state {
	ADDRESS_UNKNOWN,    /* no vantage point has a result */
	ADDRESS_UNVERIFIED, /* fails, and stays in DNS */
	ADDRESS_REACHABLE,
	ADDRESS_UNREACHABLE, /* left out for at least one service */
	N_ADDRESS_STATES
};

struct reachability_summary {
	struct unreachable
		*unreachable; /* borrowed until the next update; new only if it changed */
	size_t n_addresses[N_ADDRESS_STATES]; /* of those that are probed now */
	mono_t update_at;                     /* update then, even without a new view */
	uint64_t memory_revision;             /* changes when the saved data does */
};
const struct reachability_summary *reachability_summary(const struct reachability *reachability);

/* The targets that have been seen working or are removed. Saving appends to `out`. */
enum { REACHABILITY_MAX_SAVED_BYTES = 16 * 1024 * 1024 };
void reachability_save(const struct reachability *reachability, struct buf *out);
void reachability_load(struct reachability *reachability, struct span bytes, mono_t now);
