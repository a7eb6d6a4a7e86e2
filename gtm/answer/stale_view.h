/* SPDX-License-Identifier: Apache-2.0
 *
 * stale_view: the age of a GTM's view of the cluster, and the challenge with which a stale GTM
 * finds a fresh one (gtm/control/fresh_peers.h). The challenge is a TXT query in class CH. Only a
 * fresh GTM that serves its zone answers it, with a MAC under a key from the gossip keyring. Any
 * thread; no lock.
 */
#pragma once

#include "cluster/model/view.h"
#include "gtm/answer/query_parse.h"
#include "gtm/zone/zone.h"

struct stale_view {
	mono_t started_at;          /* set before other threads run */
	_Atomic int64_t current_ns; /* the last time that the answers were up to date; 0: never */
};

/* From this time on, the GTM leaves steered queries to a fresh one. */
mono_t stale_view_begins(const struct stale_view *view);

struct stale_nonce {
	uint64_t salt, zone; /* `zone` is the challenger's index */
	int64_t sent_ms;
};
enum { STALE_CHALLENGE_BYTES = DNS_HEAD + ZONE_MAX_NAME + 4, STALE_PROOF_BYTES = 8 };

/* `secrets` has VIEW_MAX_SECRETS entries here and below. Returns the length, or 0 if no secret is
 * in use or the zone's name is too long. */
size_t stale_challenge_write(const struct view_secret *secrets, const struct stale_nonce *nonce,
			     struct span zone, uint8_t ret_query[STALE_CHALLENGE_BYTES]);
/* Returns false unless the query is a challenge from this cluster, the view is fresh, and the zone
 * is available. */
bool stale_challenge_answer(const struct stale_view *view, mono_t now,
			    const struct view_secret *secrets, const struct zone_set *zones,
			    const struct query *query, uint8_t ret_proof[STALE_PROOF_BYTES]);
/* Returns false unless a fresh GTM has made the response. The caller must check the nonce. */
bool stale_challenge_verify(const struct view_secret *secrets, struct span response,
			    struct stale_nonce *ret_nonce);
