/* SPDX-License-Identifier: Apache-2.0
 *
 * dns_move: a run of changes in DNS that took clients of one service away from an edge, and the
 * rule for when their connections close. See docs/internals/steering.md. Pure.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/hash.h"

enum {
	DNS_MOVE_KEEP_MS = 30 * 60 * 1000, /* longer than the rule's fixed delays */
	DNS_MOVE_MAX_TTL_S = 86400,
};
#define DNS_MOVE_MAX_AGE_MS (INT64_C(1) << 40) /* in a response of /moves: since ever */

struct dns_move {
	mono_t from;        /* connections opened earlier are not affected */
	mono_t first, last; /* the changes */
	uint32_t ttl_s;     /* 0: there is no move */
	bool is_out;        /* DNS sends no client to the edge; the times may then be unset */
};

/* Stands for the service in /moves, where thousands of names would not fit. */
static inline uint64_t dns_move_service_key(const char *name)
{
	return hash_fixed(span_str(name), 0) >> 16;
}

/* Where DNS sends one client. The values are also the letters in a response of /moves. */
enum dns_place {
	DNS_PLACE_UNKNOWN = '?',
	DNS_PLACE_HERE = 'h',
	DNS_PLACE_ELSEWHERE = 'e',
	DNS_PLACE_LIKELY_ELSEWHERE = 'l', /* by its address, but its resolver's decides; not sent */
};

struct dns_move_client {
	enum dns_place place;
	mono_t since;  /* when it became DNS_PLACE_ELSEWHERE */
	mono_t opened; /* the connection */
	double jitter; /* from 0 to 1, constant for the connection */
};
/* When the connection should close, or MONO_NEVER. For a move with `is_out`, every client is
 * DNS_PLACE_ELSEWHERE. */
mono_t dns_move_close_at(const struct dns_move *move, const struct dns_move_client *client);
/* True if the rule has no closure left for the move's changes. Ignores `is_out`. */
bool dns_move_has_expired(const struct dns_move *move, mono_t now);
