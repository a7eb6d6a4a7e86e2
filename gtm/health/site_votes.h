/* SPDX-License-Identifier: Apache-2.0
 *
 * site_votes: the result of a service's HTTP probe in one region, which follows from the votes on
 * its addresses. Pure; any thread.
 */
#pragma once

#include "gtm/health/probe_votes.h"

struct site_votes {
	uint64_t key; /* site_votes_key() */
	/* At its best address. A failure counts only if its vantage point passes elsewhere. */
	uint16_t n_ok, n_failed;
	bool has_votes;
	bool has_ipv4, has_ipv6;
	bool has_usable; /* an address in DNS; with IPv6, one that is known to pass */
};

uint64_t site_votes_key(const char *service, const char *region);
/* Returns 0 unless the target has its service's HTTP probe. */
uint64_t site_votes_key_of(const struct reach_target *target);
void site_votes_add(struct site_votes *site, const struct reach_target *target,
		    const struct probe_health *votes, bool is_out);
uint64_t site_votes_hash(const struct site_votes *site);

/* True if all its IPv4 addresses fail, and no vantage point has reached it over IPv6. */
static inline bool site_has_only_untested(const struct site_votes *site)
{
	return site->has_ipv4 && site->has_ipv6 && !site->has_usable;
}
