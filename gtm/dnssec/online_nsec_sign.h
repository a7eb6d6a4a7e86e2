/* SPDX-License-Identifier: Apache-2.0
 *
 * online_nsec_sign: signs NSEC records for nonexistent names at query time. They concern only the
 * queried name, which prevents zone walking (RFC 4470, 9824). Existing names are signed in advance
 * (nsec_chain.c). Each worker has its own instance, with a fixed-size cache and a rate limit.
 */
#pragma once

#include "core/base/clock.h"
#include "gtm/dnssec/zone_sign.h"

struct online_denial;

struct online_conf {
	/* Returns the signer, which lives as long as the zone; NULL if not signed here. */
	const struct zone_signer *(*signer_of)(const struct zone *zone);
	double rate_per_s; /* new denials, per enum online_transport */
};
/* The cache is valid for the zones of one configuration only. Errors: -ENOMEM. */
int online_new(const struct online_conf *conf, struct online_denial **ret_online);
void online_free(struct online_denial *online); /* accepts NULL */

/* Returns the zone's denial mode, or SIGN_AHEAD if `online` is NULL. */
enum sign_online online_mode(const struct online_denial *online, const struct zone *zone);

enum online_transport { ONLINE_UDP, ONLINE_OTHERS, ONLINE_N_TRANSPORTS };
struct online_query {
	const struct zone *zone;
	struct span labels; /* of the nonexistent name */
	bool claims_name;   /* with only NXNAME (RFC 9824 3.1); else its subtree is denied */
	enum online_transport transport;
	mono_t now;
	int64_t wall_s;
};
enum { ONLINE_WINDOW = 32 };
/* Returns a node with an NSEC and its RRSIGs, valid for the next ONLINE_WINDOW lookups; NULL if the
 * rate limit is exceeded or OpenSSL fails. *ret_is_new: a cache miss. */
const struct zone_node *online_deny(struct online_denial *online, const struct online_query *query,
				    bool *ret_is_new);
/* True if the NSEC that covers `labels` implies that `other` exists, as its owner or next name, or
 * if the NSEC that covers `other` would have the same owner. */
bool online_gap_implies(const struct zone *zone, struct span labels, struct span other);
