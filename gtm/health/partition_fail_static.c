/* SPDX-License-Identifier: Apache-2.0
 *
 * partition_fail_static: an isolated GTM declares the other members dead one by one, so losses
 * within five minutes count together, and a GTM that receives no gossip distrusts even the first.
 * The loss of most regions counts as a partition unless a witness shows that this GTM is still
 * connected.
 */
#include "gtm/health/partition_fail_static.h"

#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/obj.h"

static void free_edge_set(struct snapshot *snapshot)
{
	struct edge_set *edge_set = CONTAINER_OF(snapshot, struct edge_set, snapshot);

	view_unref(edge_set->view);
	free(edge_set);
}

struct edge_set *edge_set_ref(struct edge_set *edge_set)
{
	if (edge_set)
		snapshot_ref(&edge_set->snapshot);
	return edge_set;
}

void edge_set_unref(struct edge_set *edge_set)
{
	if (edge_set)
		snapshot_unref(&edge_set->snapshot);
}

bool edge_is_excluded(const struct view_member *edge, const struct steer_region_conf *region)
{
	if (region->n_static_addresses)
		return false;
	for (size_t i = 0; i < edge->n_addresses; i++) {
		if (prefixes_have(region->addresses, region->n_addresses, &edge->addresses[i]))
			return false;
	}
	/* The version and the addresses arrive in one gossip fact. */
	return edge->n_addresses || (edge->version && edge->version[0]);
}

uint8_t region_lookup_find(struct region_lookup *lookup, const struct steer_conf *conf,
			   const struct view_member *member)
{
	uint8_t slot = view_region_slot(member);

	if (lookup->names[slot] != member->region) {
		lookup->names[slot] = member->region;
		lookup->regions[slot] = baseline_region(conf->baseline, span_str(member->region));
	}
	return lookup->regions[slot];
}

/* Sets each member's region, or NO_REGION if it is not an edge of one, and counts the edges. */
static void find_edge_regions(const struct steer_conf *conf, const struct view *view,
			      uint8_t *ret_regions, size_t *n_edges)
{
	struct region_lookup lookup = { 0 };

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		ret_regions[i] = member->roles & ROLE_EDGE
					 ? region_lookup_find(&lookup, conf, member)
					 : NO_REGION;
		if (ret_regions[i] != NO_REGION)
			n_edges[ret_regions[i]]++;
	}
}

static struct edge_set *edge_set_new(struct view *view, size_t max_edges)
{
	struct edge_set *edge_set =
		malloc(sizeof(*edge_set) + max_edges * sizeof(struct view_member *));

	if (!edge_set)
		return NULL;
	snapshot_init(&edge_set->snapshot, free_edge_set);
	edge_set->view = view ? view_ref(view) : NULL;
	edge_set->n = edge_set->n_excluded = edge_set->least_rps = 0;
	return edge_set;
}

/* An evicted or forgotten edge must not return to DNS with the last known state. A forgotten one
 * may only be rebooting, so it is kept until the region is silent. */
static int drop_removed_edges(struct region_contact *region, const struct view *view)
{
	const struct edge_set *all = region->intact;
	struct edge_set *kept = edge_set_new(all->view, all->n + all->n_excluded);

	if (!kept)
		return err_new(-ENOMEM);
	kept->least_rps = all->least_rps;
	for (size_t i = 0; i < all->n + all->n_excluded; i++) {
		if (member_ids_contain(view->evicted, &all->edges[i]->id) ||
		    (region->state == CONTACT_SILENT &&
		     view_has_forgotten(view, &all->edges[i]->id)))
			continue;
		kept->edges[kept->n + kept->n_excluded] = all->edges[i];
		++*(i < all->n ? &kept->n : &kept->n_excluded);
	}
	if (kept->n + kept->n_excluded < all->n + all->n_excluded)
		edge_set_assign(&region->intact, kept);
	edge_set_unref(kept);
	return 0;
}

/* `before` is the region's last set with this configuration, or NULL. */
static void edge_set_add(struct edge_set *edge_set, const struct view_member *edge,
			 const struct steer_region_conf *region, const struct edge_set *before)
{
	size_t end = edge_set->n + edge_set->n_excluded;
	bool was_included = before && edge_set->n < before->n && edge->details_id &&
			    edge->details_id == before->edges[edge_set->n]->details_id;

	if (before && edge_set->n + 1 < before->n)
		view_member_prefetch(before->edges[edge_set->n + 1]);
	edge_set->edges[end] = edge;
	if (!was_included && edge_is_excluded(edge, region)) {
		edge_set->n_excluded++;
		return;
	}
	edge_set->edges[end] = edge_set->edges[edge_set->n];
	edge_set->edges[edge_set->n++] = edge;
	if (edge->capacity_rps && member_is_live(edge->state))
		edge_set->least_rps = MIN(edge_set->least_rps ?: UINT32_MAX, edge->capacity_rps);
}

void edge_set_assign(struct edge_set **place, struct edge_set *edge_set)
{
	edge_set_ref(edge_set);
	edge_set_unref(*place);
	*place = edge_set;
}

static int apply_evictions(struct partition *partition, size_t n_regions, const struct view *view)
{
	int r = 0;

	for (size_t i = 0; r == 0 && view && i < n_regions; i++) {
		struct region_contact *region = &partition->regions[i];
		const struct view *last = region->now ? region->now->view : NULL;
		bool has_new_eviction = !(last && span_eq(last->evicted, view->evicted));

		if (region->intact && has_new_eviction)
			r = drop_removed_edges(region, view);
	}
	return err_pass(r);
}

static int update_edge_sets(struct partition *partition, const struct steer_conf *conf,
			    struct view *view)
{
	struct edge_set *edge_sets[PROX_MAX_REGIONS];
	size_t n = conf->n_regions, n_members = view ? view->n_members : 0;
	size_t n_edges[PROX_MAX_REGIONS] = { 0 };

	if (n == 0 || (partition->has_edge_sets && partition->regions[0].now->view == view))
		return 0;
	CLEANUP(free_drop) uint8_t *regions = calloc(n_members + 1, 1);
	bool has_all = regions != NULL;

	if (view && regions)
		find_edge_regions(conf, view, regions, n_edges);
	for (size_t i = 0; i < n; i++) {
		edge_sets[i] = edge_set_new(view, n_edges[i]);
		has_all = has_all && edge_sets[i];
	}
	for (size_t i = 0; has_all && i < n_members; i++) {
		uint8_t at = regions[i];

		view_prefetch(view, i);
		if (at < n)
			edge_set_add(edge_sets[at], &view->members[i], &conf->regions[at],
				     partition->has_edge_sets ? partition->regions[at].now : NULL);
	}
	for (size_t i = 0; i < n; i++) {
		if (has_all)
			edge_set_assign(&partition->regions[i].now, edge_sets[i]);
		edge_set_unref(edge_sets[i]);
	}
	partition->has_edge_sets |= has_all;
	return has_all ? 0 : err_new(-ENOMEM);
}

/* ---- one region ---- */

struct edge_counts {
	size_t n_live, n_cached;    /* among the current edges */
	size_t n_silent, n_refused; /* among the live edges of `intact` */
	size_t n_never_reached;     /* of the silent, known only from the member cache until then */
	size_t n_reported_dead;     /* of those, the ones that other members remember */
};

static struct edge_counts count_region_edges(const struct region_contact *region)
{
	struct edge_counts counts = { 0 };

	for (size_t i = 0; i < region->now->n; i++) {
		const struct view_member *edge = region->now->edges[i];

		edge_set_prefetch(region->now, i);
		counts.n_live += member_is_known_live(edge);
		counts.n_cached += member_is_live(edge->state) && edge->is_cached;
	}
	for (size_t i = 0; region->intact && i < region->intact->n; i++) {
		const struct view_member *then = region->intact->edges[i];
		const struct view_member *now = i < region->now->n ? region->now->edges[i] : NULL;

		edge_set_prefetch(region->intact, i);
		if (!now || !member_id_equal(&now->id, &then->id))
			now = view_member_by_id(region->now->view, &then->id);
		/* A forgotten edge has left or was removed, so it is no sign of a partition. */
		if (!member_is_live(then->state) ||
		    (!now && view_has_forgotten(region->now->view, &then->id)))
			continue;
		bool is_silent = !now || (now->state == MEMBER_DEAD && !now->was_refused);

		counts.n_refused += now && now->was_refused;
		counts.n_silent += is_silent;
		counts.n_never_reached += is_silent && then->is_cached;
		counts.n_reported_dead += is_silent && then->is_cached && now;
	}
	return counts;
}

static enum contact_state contact_state_of(const struct region_contact *region,
					   const struct edge_counts *counts)
{
	if (counts->n_live)
		return CONTACT_LIVE;
	if (counts->n_cached ||
	    (counts->n_silent && !counts->n_refused && region->state != CONTACT_GONE))
		return CONTACT_SILENT;
	return region->intact ? CONTACT_GONE : CONTACT_NEVER;
}

/* Returns true if the view lists a live edge in the region. */
static bool update_contact(struct region_contact *region, bool is_deaf, mono_t now)
{
	const struct edge_counts counts = count_region_edges(region);
	enum contact_state state = contact_state_of(region, &counts);

	if (state == CONTACT_LIVE && is_deaf)
		state = CONTACT_SILENT;
	if (state != region->state)
		region->since = now;
	region->state = state;
	region->is_held = state == CONTACT_SILENT && (region->is_held || counts.n_cached);
	region->is_reported_dead =
		!counts.n_cached && !counts.n_live && counts.n_reported_dead >= counts.n_silent;
	region->first_loss_at = counts.n_silent ? mono_min(region->first_loss_at, now) : MONO_NEVER;

	/* An edge that this process has never reached most likely died before it started. */
	int64_t window_ms = counts.n_never_reached == counts.n_silent ? HEAL_MS : LOSS_WINDOW_MS;
	bool loss_is_old =
		state == CONTACT_LIVE && mono_diff_ms(now, region->first_loss_at) > window_ms;
	if (counts.n_live + counts.n_cached > 0 && (!counts.n_silent || loss_is_old))
		edge_set_assign(&region->intact, region->now);
	return counts.n_live > 0;
}

/* ---- all regions ---- */

static bool region_is_lost(const struct region_contact *region, mono_t now)
{
	return region->is_held || (region->state == CONTACT_SILENT &&
				   mono_diff_ms(now, region->since) <= LOSS_WINDOW_MS);
}

static bool is_in_silent_region(const struct partition *partition, const struct steer_conf *conf,
				const struct view_member *member)
{
	uint8_t region = baseline_region(conf->baseline, span_str(member->region));

	return region != NO_REGION && partition->regions[region].state == CONTACT_SILENT;
}

/* The other GTMs. One that has left or whose host refuses connections is not silent. */
struct peer_gtms {
	size_t n_live, n_silent;
	size_t n_unexplained; /* silent, and not located in a silent region */
};

static struct peer_gtms count_peer_gtms(const struct partition *partition,
					const struct steer_conf *conf, const struct view *view)
{
	struct peer_gtms peers = { 0 };

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *gtm = &view->members[i];

		if (!(gtm->roles & ROLE_GTM) || member_id_equal(&gtm->id, &view->self) ||
		    gtm->state == MEMBER_LEFT || gtm->was_refused)
			continue;
		if (member_is_known_live(gtm)) {
			peers.n_live++;
			continue;
		}
		peers.n_silent++;
		peers.n_unexplained += !is_in_silent_region(partition, conf, gtm);
	}
	return peers;
}

/* True if this GTM reaches a region and is not isolated with it: it reaches another GTM, or it
 * reaches a region other than its own and has lost no GTM outside the silent regions. */
static bool has_witness(const struct partition *partition, const struct steer_conf *conf,
			const struct view *view, const struct peer_gtms *peers)
{
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;

	for (size_t i = 0; self && i < conf->n_regions; i++) {
		bool is_remote = strcmp(conf->regions[i].name, self->region) != 0;

		if (partition->regions[i].state == CONTACT_LIVE &&
		    (peers->n_live || (is_remote && !peers->n_unexplained)))
			return true;
	}
	return false;
}

/* While the GTM is deaf but has not declared every region dead, regions that it had lost earlier
 * stay out: a short gap in gossip must not bring a failed region back. */
static void hold_regions(struct partition *partition, size_t n_regions, bool holds_earlier,
			 mono_t now)
{
	for (size_t i = 0; i < n_regions; i++) {
		struct region_contact *region = &partition->regions[i];
		mono_t held_from = mono_max(partition->cut_off_at, region->since);
		bool was_dead_at_start = region->is_reported_dead &&
					 mono_diff_ms(held_from, region->since) < JOIN_MS;

		if (partition->is_cut_off)
			region->is_held |= region_is_lost(region, now) &&
					   (holds_earlier || !mono_before(region->since, now));
		else if (was_dead_at_start || mono_diff_ms(now, held_from) > HEAL_MS)
			region->is_held = false;
	}
}

int partition_update(struct partition *partition, const struct steer_conf *conf, struct view *view,
		     mono_t now)
{
	size_t n_lost = 0, n_live = 0;
	bool is_deaf = view && view->is_isolated,
	     may_be_isolated = is_deaf || partition->is_cut_off;
	bool any_live = false;
	int r = apply_evictions(partition, conf->n_regions, view);

	if (r == 0)
		r = update_edge_sets(partition, conf, view);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < conf->n_regions; i++) {
		bool was_silent = partition->regions[i].state == CONTACT_SILENT;

		any_live |= update_contact(&partition->regions[i], is_deaf, now);
		if (partition->regions[i].state == CONTACT_SILENT && partition->regions[i].intact &&
		    view && view->n_forgotten)
			(void)drop_removed_edges(&partition->regions[i],
						 view); /* the next step tries again */
		may_be_isolated |= !was_silent && partition->regions[i].state == CONTACT_SILENT;
		n_lost += region_is_lost(&partition->regions[i], now);
		n_live += partition->regions[i].state == CONTACT_LIVE;
	}
	const struct peer_gtms peers = count_peer_gtms(partition, conf, view);
	bool is_witnessed = has_witness(partition, conf, view, &peers);

	/* A partition begins with silence, of a region or of the last witness; not with a leave. */
	may_be_isolated |= partition->had_witness && partition->n_silent_gtms < peers.n_silent;
	partition->had_witness = is_witnessed;
	partition->n_silent_gtms = peers.n_silent;
	partition->is_cut_off = may_be_isolated && n_lost > n_live && !is_witnessed;
	if (partition->is_cut_off)
		partition->cut_off_at = now;
	hold_regions(partition, conf->n_regions, !is_deaf || !any_live, now);
	return 0;
}

bool partition_is_calm(const struct partition *partition, size_t n_regions, mono_t now)
{
	for (size_t i = 0; i < n_regions; i++) {
		int64_t since_loss_ms = mono_diff_ms(now, partition->regions[i].first_loss_at);

		if (since_loss_ms >= 0 && since_loss_ms <= LOSS_WINDOW_MS)
			return false;
	}
	return true;
}

bool partition_is_current(const struct partition *partition, const struct steer_conf *conf)
{
	bool has_edges = false, hears_edges = false;

	for (size_t i = 0; i < conf->n_regions; i++) {
		if (partition->regions[i].is_held)
			return false;
		has_edges |= conf->regions[i].n_addresses > 0;
		hears_edges |= partition->regions[i].state == CONTACT_LIVE;
	}
	return !partition->is_cut_off && (hears_edges || !has_edges);
}

void partition_fini(struct partition *partition)
{
	for (size_t i = 0; i < ARRAY_LEN(partition->regions); i++) {
		edge_set_assign(&partition->regions[i].now, NULL);
		edge_set_assign(&partition->regions[i].intact, NULL);
	}
}
