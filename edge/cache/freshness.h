/* SPDX-License-Identifier: Apache-2.0
 *
 * freshness: calculates a response's freshness lifetime (TTL) and initial age for a shared cache
 * (RFC 9111 4.2). Pure: the caller supplies the time.
 */
#pragma once

#include "edge/cache/cache_control.h"
#include "edge/http/message.h"

struct freshness {
	struct cache_control control;
	uint16_t status;
	bool has_expires, has_last_modified;
	int64_t date_s;    /* Date, or the time of receipt without one */
	int64_t expires_s; /* with `has_expires`; an invalid date is in the past (RFC 9111 5.3) */
	int64_t last_modified_s; /* with `has_last_modified` */
	int64_t age_s;           /* Age, or 0 without one */
};
/* `now_s` is the time at which the head was received. */
void freshness_read(const struct http_head *response, int64_t now_s, struct freshness *ret_fresh);

/* RFC 9111 4.2.2: without an explicit lifetime, a share of the time since Last-Modified. */
struct freshness_heuristic {
	uint32_t percent; /* 0: no heuristic */
	int64_t max_s;
};

enum freshness_source {
	FRESHNESS_NONE, /* 0 seconds, because nothing gives a lifetime */
	FRESHNESS_HEURISTIC,
	FRESHNESS_EXPIRES,
	FRESHNESS_MAX_AGE,
	FRESHNESS_S_MAXAGE,
};

/* RFC 9111 4.2.1: s-maxage, max-age, Expires, else the heuristic. */
int64_t freshness_lifetime_s(const struct freshness *fresh,
			     const struct freshness_heuristic *heuristic,
			     enum freshness_source *ret_source);
/* RFC 9111 4.2.3: corrected_initial_age. */
int64_t freshness_initial_age_s(const struct freshness *fresh, int64_t sent_at_s,
				int64_t received_at_s);
/* True if a stale response must be revalidated before use (RFC 9111 5.2.2.2, 5.2.2.8, 5.2.2.10). */
bool freshness_forbids_stale(const struct freshness *fresh);
/* RFC 9110 15.1: the status is cacheable without an explicit lifetime. */
bool freshness_status_is_heuristic(uint16_t status);
