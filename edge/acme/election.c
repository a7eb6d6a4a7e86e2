/* SPDX-License-Identifier: Apache-2.0
 *
 * election: edges are ranked by a hash of their ID and the certificate's.
 */
#include "edge/acme/election.h"

#include "core/base/clock.h"
#include "core/base/hash.h"

enum { MAX_AHEAD_S = 86400 }; /* a version further in the future could never be superseded */

const struct acme_status *acme_peers_next(const struct acme_peers *peers,
					  const struct acme_status *before)
{
	const struct acme_registry *registry = peers->registry;
	const struct acme_certificate_conf *spec = peers->spec;
	size_t i = before ? (size_t)(before - registry->statuses) + 1
			  : acme_registry_find(registry, spec->id);

	for (; i < registry->n_statuses && registry->statuses[i].id == spec->id; i++) {
		const struct acme_status *peer = &registry->statuses[i];
		if (peer->version / MS_PER_S <= peers->now_s + MAX_AHEAD_S &&
		    acme_region_is_among(peer->member->region, spec->regions, spec->n_regions))
			return peer;
	}
	return NULL;
}

static uint64_t election_rank(const struct member_id *member, uint64_t seed)
{
	return hash_fixed(span_of(member->bytes, MEMBER_ID_BYTES), seed);
}

const struct acme_status *acme_peers_source(const struct acme_peers *peers, int64_t version,
					    uint64_t seed)
{
	const struct acme_status *peer = NULL, *source = NULL;

	while ((peer = acme_peers_next(peers, peer))) {
		if (peer->version > version &&
		    (!source || election_rank(&peer->member->id, seed) <
					election_rank(&source->member->id, seed)))
			source = peer;
	}
	return source;
}

const struct acme_status *acme_peers_most_failed(const struct acme_peers *peers,
						 const struct acme_status *own)
{
	const struct acme_status *peer = NULL, *worst = own;

	while ((peer = acme_peers_next(peers, peer))) {
		if (peer->version == own->version && peer->n_failures > worst->n_failures)
			worst = peer;
	}
	return worst == own ? NULL : worst;
}

/* Each failure rotates the queue, because the next edge may be able to reach the CA. */
int acme_peers_position(const struct acme_peers *peers, const struct member_id *self,
			const struct acme_status *own)
{
	const struct acme_status *peer = NULL;
	uint32_t n_all = 1, n_before = 0;

	while ((peer = acme_peers_next(peers, peer))) {
		if (peer->is_ordering)
			return -1;
		if (peer->version != own->version || peer->member->gossip_role == GOSSIP_LOCAL)
			continue;
		n_all++;
		n_before +=
			election_rank(&peer->member->id, own->id) < election_rank(self, own->id);
	}
	return (int)((n_before + n_all - own->n_failures % n_all) % n_all);
}
