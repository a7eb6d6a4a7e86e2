/* SPDX-License-Identifier: Apache-2.0
 *
 * partition: an isolated GTM declares the other members dead one by one, so losses within five
 * minutes count together, and a GTM that receives no gossip distrusts even the first. The loss of
 * most regions counts as a partition unless a witness shows that this GTM is still connected.
 */
#include "gtm/policy/partition.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	HEAL_MS = 15000, /* from regaining most regions to regaining all live ones */
};

static void free_crew(struct snapshot *snapshot)
{
	struct crew *crew = CONTAINER_OF(snapshot, struct crew, snapshot);

	view_unref(crew->view);
	free(crew);
}

struct crew *crew_ref(struct crew *crew)
{
	if (crew)
		snapshot_ref(&crew->snapshot);
	return crew;
}

void crew_unref(struct crew *crew)
{
	if (crew)
		snapshot_unref(&crew->snapshot);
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

static bool is_edge_of(const struct view_member *member, const struct steer_region_conf *region)
{
	return (member->roles & ROLE_EDGE) && strcmp(member->region, region->name) == 0;
}

static struct crew *crew_new(struct view *view, const struct steer_region_conf *region)
{
	size_t n_members = view ? view->n_members : 0;
	struct crew *crew = malloc(sizeof(*crew) + n_members * sizeof(struct view_member *));

	if (!crew)
		return NULL;
	snapshot_init(&crew->snapshot, free_crew);
	crew->view = view ? view_ref(view) : NULL;
	crew->n = crew->n_excluded = 0;
	for (size_t i = 0; i < n_members; i++) {
		const struct view_member *member = &view->members[i];
		size_t end = crew->n + crew->n_excluded;

		if (!is_edge_of(member, region))
			continue;
		crew->edges[end] = member;
		if (edge_is_excluded(member, region)) {
			crew->n_excluded++;
			continue;
		}
		crew->edges[end] = crew->edges[crew->n];
		crew->edges[crew->n++] = member;
	}
	return crew;
}

static void set_crew(struct crew **place, struct crew *crew)
{
	crew_ref(crew);
	crew_unref(*place);
	*place = crew;
}

static int muster(struct contact *contact, const struct steer_conf *conf, struct view *view)
{
	struct crew *crews[NEAR_MAX_REGIONS];
	size_t n = conf->n_regions;
	bool has_all = true;

	for (size_t i = 0; i < n; i++) {
		struct crew *had = contact->regions[i].now;

		crews[i] = contact->has_crews && had->view == view
				   ? crew_ref(had)
				   : crew_new(view, &conf->regions[i]);
		has_all &= crews[i] != NULL;
	}
	for (size_t i = 0; i < n; i++) {
		if (has_all)
			set_crew(&contact->regions[i].now, crews[i]);
		crew_unref(crews[i]);
	}
	contact->has_crews |= has_all;
	return has_all ? 0 : err_new(-ENOMEM);
}

/* ---- one region ----------------------------------------------------------------------------- */

struct roll_call {
	size_t n_heard, n_remembered; /* among the current edges */
	size_t n_silent, n_refused;   /* among the live edges of `intact` */
};

static struct roll_call call_roll(const struct contact_with *region)
{
	struct roll_call roll = { 0 };

	for (size_t i = 0; i < region->now->n; i++) {
		const struct view_member *edge = region->now->edges[i];

		roll.n_heard += member_is_known_live(edge);
		roll.n_remembered += member_is_live(edge->state) && edge->remembered;
	}
	for (size_t i = 0; region->whole && i < region->whole->n; i++) {
		const struct view_member *then = region->whole->edges[i];
		const struct view_member *now = view_member_by_id(region->now->view, &then->id);

		if (!member_is_live(then->state))
			continue;
		roll.n_refused += now && now->was_refused;
		roll.n_silent += !now || (now->state == MEMBER_DEAD && !now->was_refused);
	}
	return roll;
}

static enum hearing hearing_of(const struct contact_with *region, const struct roll_call *roll)
{
	if (roll->n_heard)
		return HEARING_WELL;
	if (roll->n_remembered ||
	    (roll->n_silent && !roll->n_refused && region->hearing != HEARING_GONE))
		return HEARING_SILENT;
	return region->whole ? HEARING_GONE : HEARING_NEVER;
}

/* Returns true if the view lists a live edge in the region. */
static bool listen_to(struct contact_with *region, bool is_deaf, mono_t now)
{
	const struct roll_call roll = call_roll(region);
	enum hearing hearing = hearing_of(region, &roll);

	if (hearing == HEARING_WELL && is_deaf)
		hearing = HEARING_SILENT;
	if (hearing != region->hearing)
		region->since = now;
	region->hearing = hearing;
	region->is_held = hearing == HEARING_SILENT && (region->is_held || roll.n_remembered);
	region->shaken_at = roll.n_silent ? mono_min(region->shaken_at, now) : MONO_NEVER;

	bool is_over_it = hearing == HEARING_WELL &&
			  mono_diff_ms(now, region->shaken_at) > CONTACT_AT_ONCE_MS;
	if (roll.n_heard + roll.n_remembered > 0 && (!roll.n_silent || is_over_it))
		set_crew(&region->whole, region->now);
	return roll.n_heard > 0;
}

/* ---- all regions ---- */

static bool is_lost(const struct contact_with *region, mono_t now)
{
	return region->is_held || (region->hearing == HEARING_SILENT &&
				   mono_diff_ms(now, region->since) <= CONTACT_AT_ONCE_MS);
}

static bool is_in_silent_region(const struct contact *contact, const struct steer_conf *conf,
				const struct view_member *member)
{
	uint8_t region = ground_region(conf->ground, span_str(member->region));

	return region != NO_REGION && contact->regions[region].hearing == HEARING_SILENT;
}

/* The other GTMs. One that has left or whose host refuses connections is not silent. */
struct peers {
	size_t n_heard, n_silent;
	size_t n_unexplained; /* silent, and not located in a silent region */
};

static struct peers count_peers(const struct contact *contact, const struct steer_conf *conf,
				const struct view *view)
{
	struct peers peers = { 0 };

	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *gtm = &view->members[i];

		if (!(gtm->roles & ROLE_GTM) || member_id_equal(&gtm->id, &view->self) ||
		    gtm->state == MEMBER_LEFT || gtm->was_refused)
			continue;
		if (member_is_known_live(gtm)) {
			peers.n_heard++;
			continue;
		}
		peers.n_silent++;
		peers.n_unexplained += !is_in_silent_region(contact, conf, gtm);
	}
	return peers;
}

/* True if this GTM reaches a region and is not isolated with it: it reaches another GTM, or it
 * reaches a region other than its own and has lost no GTM outside the silent regions. */
static bool has_witness(const struct contact *contact, const struct steer_conf *conf,
			const struct view *view, const struct peers *peers)
{
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;

	for (size_t i = 0; self && i < conf->n_regions; i++) {
		bool is_remote = strcmp(conf->regions[i].name, self->region) != 0;

		if (contact->regions[i].hearing == HEARING_WELL &&
		    (peers->n_heard || (is_remote && !peers->n_unexplained)))
			return true;
	}
	return false;
}

/* While the GTM is deaf but has not declared every region dead, regions that it had lost earlier
 * stay out: a short gap in gossip must not bring a failed region back. */
static void hold_regions(struct contact *contact, size_t n_regions, bool holds_earlier, mono_t now)
{
	for (size_t i = 0; i < n_regions; i++) {
		struct contact_with *region = &contact->regions[i];
		mono_t doubted_at = mono_max(contact->cut_off_at, region->since);

		if (contact->is_cut_off)
			region->is_held |= is_lost(region, now) &&
					   (holds_earlier || !mono_before(region->since, now));
		else if (mono_diff_ms(now, doubted_at) > HEAL_MS)
			region->is_held = false;
	}
}

int contact_look(struct contact *contact, const struct steer_conf *conf, struct view *view,
		 mono_t now)
{
	size_t n_lost = 0, n_heard = 0;
	bool is_deaf = view && view->is_deaf, may_be_us = is_deaf || contact->is_cut_off;
	bool any_live = false;
	int r = muster(contact, conf, view);

	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < conf->n_regions; i++) {
		bool was_silent = contact->regions[i].hearing == HEARING_SILENT;

		any_live |= listen_to(&contact->regions[i], is_deaf, now);
		may_be_us |= !was_silent && contact->regions[i].hearing == HEARING_SILENT;
		n_lost += is_lost(&contact->regions[i], now);
		n_heard += contact->regions[i].hearing == HEARING_WELL;
	}
	const struct peers peers = count_peers(contact, conf, view);
	bool is_witnessed = has_witness(contact, conf, view, &peers);

	/* A partition begins with silence, of a region or of the last witness; not with a leave. */
	may_be_us |= contact->had_witness && contact->n_silent_gtms < peers.n_silent;
	contact->had_witness = is_witnessed;
	contact->n_silent_gtms = peers.n_silent;
	contact->is_cut_off = may_be_us && n_lost > n_heard && !is_witnessed;
	if (contact->is_cut_off)
		contact->cut_off_at = now;
	hold_regions(contact, conf->n_regions, !is_deaf || !any_live, now);
	return 0;
}

bool contact_is_calm(const struct contact *contact, size_t n_regions, mono_t now)
{
	for (size_t i = 0; i < n_regions; i++) {
		int64_t shaken_ms = mono_diff_ms(now, contact->regions[i].shaken_at);

		if (shaken_ms >= 0 && shaken_ms <= CONTACT_AT_ONCE_MS)
			return false;
	}
	return true;
}

void contact_fini(struct contact *contact)
{
	for (size_t i = 0; i < ARRAY_LEN(contact->regions); i++) {
		set_crew(&contact->regions[i].now, NULL);
		set_crew(&contact->regions[i].whole, NULL);
	}
}
