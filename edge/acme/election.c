/* SPDX-License-Identifier: Apache-2.0
 *
 * election: edges are ranked by a hash of their ID and the certificate's.
 */
#include "edge/acme/election.h"

#include "core/base/clock.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	MAX_DOUBLINGS = 8,
	MAX_BACKOFF_S = 18 * 3600,
	MAX_AHEAD_S = 86400, /* a version further in the future could never be superseded */
	SHORT_LIFETIME_S = 10 * 86400,
	MIN_POLL_S = 60, /* RFC 9773 4.3 */
	DEFAULT_POLL_S = 6 * 3600,
};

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

static int64_t lifetime_s(struct validity validity)
{
	return MAX(validity.until_s - validity.from_s, 0);
}

static int64_t jitter_up_to(int64_t max, uint64_t seed)
{
	return (int64_t)(seed % ((uint64_t)max + 1));
}

static uint64_t renewal_seed(uint64_t id, struct validity validity)
{
	return hash_fixed(SPAN_LIT("renewal"), id + (uint64_t)validity.from_s);
}

int64_t acme_renew_at_s(uint64_t id, struct validity validity)
{
	int64_t lifetime = lifetime_s(validity),
		left_s = lifetime / (lifetime < SHORT_LIFETIME_S ? 2 : 3);

	return validity.until_s - left_s - jitter_up_to(lifetime / 15, renewal_seed(id, validity));
}

int64_t acme_renew_in_window_s(uint64_t id, struct validity validity, struct acme_window window)
{
	int64_t latest_s = acme_overdue_at_s(validity) - lifetime_s(validity) / 30;
	int64_t start_s = MIN(window.start_s, latest_s), end_s = MIN(window.end_s, latest_s);

	return start_s + jitter_up_to(end_s - start_s, renewal_seed(id, validity));
}

int64_t acme_poll_delay_s(int64_t first_s, int64_t retry_after_s, uint32_t n_transient,
			  struct validity validity)
{
	int64_t delay_s = MIN(lifetime_s(validity) / 30, DEFAULT_POLL_S);

	if (retry_after_s)
		delay_s = retry_after_s;
	else if (n_transient)
		delay_s = MIN(acme_backoff_s(first_s, n_transient, validity, 0), delay_s);
	return MAX(delay_s, MIN(first_s, MIN_POLL_S));
}

int64_t acme_overdue_at_s(struct validity validity)
{
	return validity.until_s - lifetime_s(validity) / 4;
}

int64_t acme_backoff_s(int64_t first_s, uint32_t n_failures, struct validity validity,
		       uint64_t seed)
{
	MUST(n_failures > 0);
	int64_t delay_s =
		MIN(first_s << MIN(n_failures - 1, (uint32_t)MAX_DOUBLINGS), MAX_BACKOFF_S);

	if (lifetime_s(validity)) /* even a short lifetime allows several attempts */
		delay_s = MIN(delay_s, lifetime_s(validity) / 30);
	delay_s = MAX(delay_s, first_s);
	return delay_s + jitter_up_to(delay_s / 4, seed);
}
