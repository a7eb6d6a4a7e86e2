/* SPDX-License-Identifier: Apache-2.0
 *
 * owners: an edge that disappears keeps its link, because fetches may still be using its pool. A
 * later edge of the same region reuses the link.
 */
#include "edge/share/owners.h"

#include <stdio.h>

#include "cluster/records/geofence_record.h"
#include "cluster/records/owner_record.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/share/owner_link.h"

enum { MAX_REGIONS = 256, REUSE_LINK_MS = 10 * 60 * 1000 };

/* The owners of one region. */
struct owner_ring {
	SLIST_ENTRY(owner_ring) next;
	char region[VIEW_NAME_MAX];
	SLIST_HEAD(, owner_link) links;
	size_t n_edges;
	struct owner_slot {
		uint64_t id_number;
		struct owner_link *link; /* NULL: this edge */
	} slots[OWNER_MAX_EDGES];
	uint64_t shields; /* the slots that a route uses as its shield in another region */
	uint64_t edges[]; /* per service: a bit for each slot */
};

struct owners {
	struct rescue_targets_setup setup;
	struct target_snapshot *snap; /* a reference; NULL: none yet */
	SLIST_HEAD(, owner_ring) rings;
	size_t n_rings;
};

int owners_new(const struct rescue_targets_setup *setup, struct owners **ret_owners)
{
	struct owners *owners = calloc(1, sizeof(*owners));

	if (!owners)
		return err_new(-ENOMEM);
	owners->setup = *setup;
	*ret_owners = owners;
	return 0;
}

void owners_free(struct owners *owners)
{
	struct owner_ring *ring;
	struct owner_link *link;

	if (!owners)
		return;
	while ((ring = SLIST_FIRST(&owners->rings))) {
		SLIST_REMOVE_HEAD(&owners->rings, next);
		while ((link = SLIST_FIRST(&ring->links))) {
			SLIST_REMOVE_HEAD(&ring->links, next);
			owner_link_free(link);
		}
		free(ring);
	}
	target_snapshot_unref(owners->snap);
	free(owners);
}

static struct owner_ring *owner_ring_find(const struct owners *owners, const char *region)
{
	struct owner_ring *ring = SLIST_FIRST(&owners->rings);

	while (ring && strcmp(ring->region, region) != 0)
		ring = SLIST_NEXT(ring, next);
	return ring;
}

static bool owners_share_with(const struct owners *owners, size_t service, const char *region)
{
	return geofences_allow(owners->snap->source.geofences,
			       owners->setup.config->service_confs[service].name,
			       owners->setup.ctx->region, region);
}

/* ---- updating ---- */

/* Finds or adds a ring. Returns NULL without memory. */
static struct owner_ring *owner_ring_of(struct owners *owners, const char *region)
{
	struct owner_ring *ring = owner_ring_find(owners, region);

	if (ring || owners->n_rings == MAX_REGIONS)
		return ring;
	ring = calloc(1, sizeof(*ring) + owners->setup.n_services * sizeof(*ring->edges));
	if (!ring)
		return NULL;
	snprintf(ring->region, sizeof(ring->region), "%s", region);
	SLIST_INSERT_HEAD(&owners->rings, ring, next);
	owners->n_rings++;
	return ring;
}

/* Finds, reuses or adds a link. Returns NULL without memory. */
static struct owner_link *owner_ring_link(const struct owners *owners, struct owner_ring *ring,
					  const struct member_id *id)
{
	mono_t long_ago = mono_add_ms(loop_now(owners->setup.ctx->loop), -REUSE_LINK_MS);
	struct owner_link *link, *unused = NULL;

	SLIST_FOREACH(link, &ring->links, next)
	{
		if (member_id_equal(&link->id, id))
			return link;
		if (mono_before(link->unlisted_at, long_ago))
			unused = link;
	}
	if (unused)
		return unused;
	link = owner_link_new(&owners->setup, ring->region);
	if (link)
		SLIST_INSERT_HEAD(&ring->links, link, next);
	return link;
}

static bool service_has_shield(const struct service_conf *service, const char *region)
{
	for (size_t i = 0; i < service->n_routes; i++) {
		const char *shield = service->routes[i].cache.shield;

		if (shield && strcmp(shield, region) == 0)
			return true;
	}
	return false;
}

static int owners_set_region(struct owners *owners, const struct owner_region *region)
{
	struct owner_ring *ring = owner_ring_of(owners, region->name);

	if (!ring)
		return err_new(-ENOMEM);
	if (ring->n_edges) /* a reporter cannot replace this edge's own region */
		return 0;
	for (size_t i = 0; i < region->n_edges; i++) {
		const struct rescue_edge *edge = &region->edges[i];
		struct owner_slot *slot = &ring->slots[i];

		*slot = (struct owner_slot){ .id_number = member_id_number(&edge->id) };
		if (member_id_equal(&edge->id, &owners->snap->self))
			continue;
		slot->link = owner_ring_link(owners, ring, &edge->id);
		if (!slot->link || owner_link_set_edge(slot->link, *edge, region->edge_names[i],
						       owners->snap->source.certificate_hash) < 0)
			return err_new(-ENOMEM);
	}
	bool is_remote = strcmp(region->name, owners->setup.ctx->region) != 0;

	ring->shields = 0;
	for (size_t i = 0; i < owners->setup.n_services; i++) {
		const struct service_conf *service = &owners->setup.config->service_confs[i];

		ring->edges[i] = owners_share_with(owners, i, region->name)
					 ? owner_region_edges(region, service->name)
					 : 0;
		if (is_remote && service_has_shield(service, region->name))
			ring->shields |= ring->edges[i];
	}
	ring->n_edges = region->n_edges;
	return 0;
}

static void owner_ring_unlist_absent(struct owner_ring *ring)
{
	struct owner_link *link;

	SLIST_FOREACH(link, &ring->links, next)
	{
		size_t i = 0;

		while (i < ring->n_edges && ring->slots[i].link != link)
			i++;
		if (i == ring->n_edges)
			owner_link_unlist(link);
	}
}

int owners_update(struct owners *owners, struct target_snapshot *snap)
{
	bool is_same =
		owners->snap && target_sources_share_alike(&owners->snap->source, &snap->source);
	struct span record = snap->source.owners;
	struct owner_region region;
	struct owner_ring *ring;
	bool failed = false;

	snapshot_ref(&snap->snapshot);
	target_snapshot_unref(owners->snap);
	owners->snap = snap;
	if (is_same)
		return 0;
	SLIST_FOREACH(ring, &owners->rings, next)
	{
		ring->n_edges = 0;
	}
	while (owner_record_next(&record, &region))
		failed |= owners_set_region(owners, &region) < 0;
	SLIST_FOREACH(ring, &owners->rings, next)
	{
		owner_ring_unlist_absent(ring);
	}
	return failed ? err_new(-ENOMEM) : 0;
}

/* A key selects the edge, so a worker needs a connection to each of them. */
void owners_keep_open(struct owners *owners, size_t slot)
{
	struct owner_ring *ring;

	if (!owners->snap || slot * owners->snap->n_home_edges >= RESCUE_MAX_STANDBY)
		return;
	SLIST_FOREACH(ring, &owners->rings, next)
	{
		for (size_t i = 0; i < ring->n_edges; i++) {
			if (ring->shields >> i & 1 && ring->slots[i].link)
				owner_link_keep_open(ring->slots[i].link);
		}
	}
}

/* ---- selecting ---- */

/* A configuration that a reload has replaced gets no snapshots, and could miss a new geofence. */
static bool owners_are_current(const struct owners *owners)
{
	return owners && owners->snap && owners->setup.config == owners->setup.ctx->config;
}

static struct owner_choice owner_ring_pick(const struct owner_ring *ring, size_t service,
					   uint64_t hash)
{
	struct owner_choice choice = { .is_cold = false };
	uint64_t first = 0, second = 0;

	for (size_t i = 0; ring && i < ring->n_edges; i++) {
		struct owner_link *link = ring->slots[i].link;
		uint64_t rank = owner_rank(ring->slots[i].id_number, hash);

		if (rank < second || !(ring->edges[service] >> i & 1) ||
		    (link && link->is_unreachable))
			continue;
		const struct owner owner = { link ? OWNER_PEER : OWNER_SELF,
					     link ? &link->peer : NULL };
		choice.second = rank < first ? owner : choice.first;
		choice.first = rank < first ? choice.first : owner;
		second = MIN(rank, first);
		first = MAX(rank, first);
	}
	return choice;
}

struct owner_choice owners_pick(struct owners *owners, size_t service, struct span host,
				const struct cache_rules_conf *cache, uint64_t hash)
{
	struct owner_choice choice = { .is_cold = false };

	if (!owners_are_current(owners))
		return choice;
	const struct worker_context *ctx = owners->setup.ctx;
	if (cache->shield && rescue_targets_allow_host(owners->setup.config->rescue_targets,
						       service, host, cache->shield))
		choice = owner_ring_pick(owner_ring_find(owners, cache->shield), service, hash);
	if (choice.first.kind == OWNER_NONE && cache->share == CACHE_SHARE_REGION)
		choice = owner_ring_pick(owner_ring_find(owners, ctx->region), service, hash);
	choice.is_cold = choice.first.kind == OWNER_SELF && choice.second.kind == OWNER_PEER &&
			 mono_before(loop_now(ctx->loop), owners->snap->source.cold_until);
	return choice;
}

bool owners_may_serve(const struct owners *owners, size_t service, const struct edge_peer *peer)
{
	if (!owners_are_current(owners))
		return false;
	const struct rescue_targets *targets = owners->setup.config->rescue_targets;
	if (rescue_targets_shares_hits(targets, service))
		return strcmp(peer->region, owners->setup.ctx->region) == 0;
	return !rescue_targets_is_drained(targets, service) &&
	       !rescue_targets_is_passive(targets, service) &&
	       !rescue_targets_is_out_for_errors(targets, service) &&
	       owners_share_with(owners, service, peer->region);
}
