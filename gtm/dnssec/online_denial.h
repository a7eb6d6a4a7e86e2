/* SPDX-License-Identifier: Apache-2.0
 *
 * online_denial: denials that are signed when somebody asks, for names that are not there. They
 * speak of the asker's name alone, so nobody can list a zone by them (RFC 4470, 9824). What names
 * that are there have is signed ahead, as in any zone (nsec_chain.c).
 *
 * One worker's: it keeps what it has made for who asks again, in a fixed piece of memory, and makes
 * only so many in a second.
 */
#pragma once

#include "core/base/clock.h"
#include "gtm/dnssec/zone_sign.h"

struct online;

struct online_conf {
	/* Who has signed the zone, for as long as the zone is there; NULL: nobody here. */
	const struct zone_signer *(*signer_of)(const struct zone *zone);
	double rate_per_s; /* of signed denials, for each enum online_way */
};
/* For zones of one configuration alone: what it keeps is true for those. Errors: -ENOMEM. */
int online_new(const struct online_conf *conf, struct online **ret_online);
void online_free(struct online *online); /* NULL is fine */

/* How the zone denies; SIGN_AHEAD also without an `online`. */
enum sign_online online_style(const struct online *online, const struct zone *zone);

enum online_way { ONLINE_UDP, ONLINE_OTHERS, ONLINE_N_WAYS };
struct online_ask {
	const struct zone *zone;
	struct span labels; /* of a name that is not there */
	enum online_way way;
	mono_t now;
	int64_t wall_s;
};
enum { ONLINE_KEPT = 32 };
/* A node with an NSEC and its signatures, good until ONLINE_KEPT others were asked for.
 * online_gap(): nothing is at the name, nor below it. online_name(): it is there and has nothing
 * but the mark that it is not (RFC 9824 3.1). `*ret_is_new`: it had to be signed. NULL: there are
 * too many in this second, or OpenSSL refuses. */
const struct zone_node *online_gap(struct online *online, const struct online_ask *ask,
				   bool *ret_is_new);
const struct zone_node *online_name(struct online *online, const struct online_ask *ask,
				    bool *ret_is_new);
/* Does the denial of a gap at `labels` say that this other name is there? It lies between two
 * names, and those are taken for true. So it is, too, where the other's own gap would have the same
 * owner. */
bool online_gap_claims(const struct zone *zone, struct span labels, struct span other);
