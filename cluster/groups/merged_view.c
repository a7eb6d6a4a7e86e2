/* SPDX-License-Identifier: Apache-2.0
 *
 * merged_view: builds the cluster view. A member may appear in both groups, in several region
 * summaries and in the member cache; the source with the best rank wins. Only its reporter signs a
 * summary, so it applies only to the region in that reporter's certificate.
 */
#include "cluster/groups/groups_priv.h"

enum {
	SUCCESSION_MS = 10000,   /* the longest wait for a new reporter */
	RESTART_GRACE_MS = 3000, /* from a restarted member's alive claim to its new facts */
};

/* Best first. Each side of a partitioned region reports the other as dead, so live sources win. */
enum source_rank {
	REGION_LIVE,
	WAN_LIVE,
	REGION_GONE,
	SUMMARY_LIVE,
	WAN_JOINING, /* live, but its facts have not all arrived */
	SUMMARY_GONE,
	WAN_DEAD,
	SUMMARY_RECENT,  /* from a reporter that has just gone, in a live region */
	SUMMARY_EXPIRED, /* no reporter covers the member, so it counts as dead */
	WAN_LEFT,        /* includes an edge that only gave up the gateway role */
};

struct received_page {
	struct summary_fact summary;
	struct slice_index *slices; /* shared by the pages of one reporter */
	const char *region;         /* copied into the view with the service names; NULL: not yet */
};

struct view_source {
	struct member_id id;
	const char *region;
	bool is_cached;
	enum source_rank rank;
	const struct member *member; /* the member itself, or its reporter */
	struct received_page *page;  /* NULL: the member itself */
	const struct summary_row *row;
};

struct view_merge {
	struct groups *groups;
	struct arena arena;
	struct buf sources;
	bool is_cached; /* applies to the sources that are added next */
	bool is_incomplete;
	struct summary_secrets local_secrets;
};

/* ---- collecting sources ---- */

static void add_view_source(struct view_merge *merge, struct view_source source)
{
	source.id = source.row ? source.row->id : source.member->id;
	source.region = member_certificate(merge->groups, source.member)->region;
	source.is_cached = merge->is_cached;
	if (!groups_is_evicted(merge->groups, &source.id))
		buf_add(&merge->sources, span_of(&source, sizeof(source)));
}

/* A reporter cannot list a member that is known to be in another region, or not an edge. */
static bool may_report_row(const struct groups *groups, const struct member *reporter,
			   const struct summary_row *row)
{
	const struct member *known = groups_member(groups, &row->id);

	return !known || is_edge_in_region(member_certificate(groups, known),
					   member_certificate(groups, reporter)->region);
}

/* False: the reporter's next page has not arrived. */
static bool add_summary_page(struct view_merge *merge, const struct member *reporter, uint32_t key,
			     struct slice_index *slices, enum source_rank rank)
{
	struct received_page *page = ARENA_NEW(&merge->arena, struct received_page);

	if (!page || !slices ||
	    !summary_unpack(&merge->groups->decoder, facts_bytes(&reporter->facts, key),
			    &merge->arena, &page->summary))
		return true;
	page->slices = slices;
	slices->slices[key - FACT_SUMMARY] = page->summary.slice;
	for (size_t i = 0; i < page->summary.n_rows; i++) {
		const struct summary_row *row = &page->summary.rows[i];
		bool is_gone = rank == SUMMARY_LIVE && !member_is_live(row->state);

		if (rank != SUMMARY_LIVE && member_id_equal(&row->id, &reporter->id))
			continue; /* the WAN group has the reporter's real state */
		if (may_report_row(merge->groups, reporter, row))
			add_view_source(merge,
					(struct view_source){ .rank = is_gone ? SUMMARY_GONE : rank,
							      .member = reporter,
							      .page = page,
							      .row = row });
	}
	return page->summary.next_key == 0 ||
	       facts_bytes(&reporter->facts, page->summary.next_key).len > 0;
}

/* Also schedules a new view for the end of the period. */
static bool is_within_grace(struct groups *groups, mono_t from, int64_t ms)
{
	mono_t until = mono_add_ms(from, ms);

	if (groups_due(groups, until))
		return false;
	groups->view_ends_at = mono_min(groups->view_ends_at, until);
	return true;
}

/* A restarted member's alive claim may arrive while its facts are still the old process's. */
static bool is_live_and_current(struct groups *groups, const struct member *member)
{
	return member_is_live(member->state) &&
	       (member->facts.generation != member->past_generation ||
		!is_within_grace(groups, member->revived_at, RESTART_GRACE_MS));
}

static bool has_summary(const struct member *member)
{
	for (size_t i = 0; i < member->facts.n; i++) {
		const struct swim_fact *fact = &member->facts.all[i]->record;

		if (fact_is_summary(fact->key) && fact->bytes.len > 0)
			return true;
	}
	return false;
}

static bool gateway_precedes(const struct member *a, const struct member *b)
{
	return has_summary(a) != has_summary(b) ? has_summary(a)
						: gateway_rank(&a->id) < gateway_rank(&b->id);
}

/* Returns the best-ranked live gateway, preferring those with a summary. NULL: none is live. */
static const struct member *first_gateway(struct groups *groups, const struct swim *wan,
					  const char *region)
{
	const struct member *first = NULL;
	size_t n;
	const struct member *const *all = swim_members(wan, &n);

	for (size_t i = 0; i < n; i++) {
		if (is_live_and_current(groups, all[i]) &&
		    is_edge_in_region(member_certificate(groups, all[i]), region) &&
		    gateway_role_of(all[i]) >= GOSSIP_GATEWAY &&
		    !groups_is_evicted(groups, &all[i]->id) &&
		    (!first || gateway_precedes(all[i], first)))
			first = all[i];
	}
	return first;
}

static bool is_of_another_group(const struct groups *groups, const struct certificate *certificate)
{
	return (certificate->roles & ROLE_EDGE) &&
	       (groups->role == GOSSIP_WAN_ONLY || !is_edge_in_region(certificate, groups->region));
}

static enum source_rank summary_source_rank(struct groups *groups, const struct member *reporter,
					    bool region_is_live)
{
	if (groups_is_evicted(groups, &reporter->id))
		return SUMMARY_RECENT;
	if (is_live_and_current(groups, reporter))
		return SUMMARY_LIVE;
	bool is_recent = region_is_live && !member_is_live(reporter->state) &&
			 is_within_grace(groups, reporter->since, SUCCESSION_MS);
	return is_recent ? SUMMARY_RECENT : SUMMARY_EXPIRED;
}

static void add_summary_sources(struct view_merge *merge, const struct swim *wan,
				const struct member *reporter)
{
	struct groups *groups = merge->groups;
	const struct certificate *certificate = member_certificate(groups, reporter);

	if (!is_of_another_group(groups, certificate) ||
	    (!has_summary(reporter) && gateway_role_of(reporter) < GOSSIP_GATEWAY))
		return;
	const struct member *first = first_gateway(groups, wan, certificate->region);
	bool awaits_summary = first && !has_summary(first);
	enum source_rank rank = summary_source_rank(groups, reporter, first != NULL);

	merge->is_incomplete |= awaits_summary && !merge->is_cached;
	/* An evicted reporter's summary is used only until its successor publishes one. */
	if (groups_is_evicted(groups, &reporter->id) &&
	    !(awaits_summary && member_is_live(reporter->state)))
		return;
	/* The region has outlived this reporter, so its summary only lists former edges. */
	if (rank == SUMMARY_EXPIRED && (groups_forget_causes(groups, reporter) & FORGET_EXPIRED))
		return;
	struct slice_index *slices = ARENA_NEW(&merge->arena, struct slice_index);
	for (uint32_t key = FACT_SUMMARY; fact_is_summary(key); key++) {
		struct span bytes = facts_bytes(&reporter->facts, key);
		bool is_echo = first && first != reporter &&
			       span_eq(bytes, facts_bytes(&first->facts, key));

		if (bytes.len > 0 && !is_echo &&
		    !add_summary_page(merge, reporter, key, slices, rank))
			merge->is_incomplete |= reporter == first && !merge->is_cached;
	}
}

bool groups_edge_has_reported(const struct member *member)
{
	const struct facts *facts = &member->facts;

	return facts_find(facts, FACT_NODE) && facts_find(facts, FACT_DRAIN) &&
	       service_pages_are_complete(facts);
}

static enum source_rank wan_source_rank(struct groups *groups, const struct member *member)
{
	if (!member_is_live(member->state))
		return member->state == MEMBER_DEAD ? WAN_DEAD : WAN_LEFT;
	return groups_edge_has_reported(member) && is_live_and_current(groups, member)
		       ? WAN_LIVE
		       : WAN_JOINING;
}

static void add_wan_sources(struct view_merge *merge, const struct swim *wan)
{
	size_t n = 0;
	const struct member *const *all = wan ? swim_members(wan, &n) : NULL;

	for (size_t i = 0; i < n; i++) {
		add_view_source(
			merge, (struct view_source){ .rank = wan_source_rank(merge->groups, all[i]),
						     .member = all[i] });
		add_summary_sources(merge, wan, all[i]);
	}
}

static void add_region_sources(struct view_merge *merge)
{
	size_t n;
	const struct member *const *all = group_members(merge->groups, LEVEL_REGION, &n);

	for (size_t i = 0; i < n; i++)
		add_view_source(merge, (struct view_source){ .rank = member_is_live(all[i]->state)
									     ? REGION_LIVE
									     : REGION_GONE,
							     .member = all[i] });
}

/* ---- choosing sources ---- */

/* A member reported in two regions appears twice, so a false report cannot remove it from one. */
static int compare_subjects(const struct view_source *x, const struct view_source *y)
{
	int order = memcmp(x->id.bytes, y->id.bytes, MEMBER_ID_BYTES);

	return order != 0 ? order : strcmp(x->region, y->region);
}

static int compare_view_sources(const void *a, const void *b)
{
	const struct view_source *x = a, *y = b;
	int order = compare_subjects(x, y);

	if (order != 0)
		return order;
	if (x->is_cached != y->is_cached)
		return x->is_cached - y->is_cached;
	if (x->rank != y->rank)
		return (int)x->rank - (int)y->rank;
	uint64_t x_rank = gateway_rank(&x->member->id), y_rank = gateway_rank(&y->member->id);
	return x_rank < y_rank ? -1 : x_rank > y_rank;
}

/* The alive claim arrives before the services. Until then, the cached services apply. */
static bool cached_source_wins(const struct view_source *source, const struct view_source *best)
{
	return best->rank == WAN_JOINING && source->is_cached && source->rank == WAN_LIVE;
}

static size_t keep_best_sources(struct view_source *sources, size_t n_sources)
{
	size_t n = 0;

	if (n_sources > 0)
		qsort(sources, n_sources, sizeof(*sources), compare_view_sources);
	for (size_t i = 0; i < n_sources; i++) {
		if (n == 0 || compare_subjects(&sources[n - 1], &sources[i]) != 0)
			sources[n++] = sources[i];
		else if (cached_source_wins(&sources[i], &sources[n - 1]))
			sources[n - 1] = sources[i];
	}
	return n;
}

/* ---- filling the view ---- */

static uint8_t secrets_held(const struct summary_secrets *local,
			    const struct summary_secrets *remote)
{
	unsigned held = 0;

	for (size_t i = 0; i < local->n; i++) {
		for (size_t k = 0; k < remote->n; k++)
			held |= (unsigned)(memcmp(local->fingerprints[i], remote->fingerprints[k],
						  sizeof(local->fingerprints[i])) == 0)
				<< i;
	}
	return (uint8_t)held;
}

static bool fill_from_facts(struct view_merge *merge, const struct view_source *source,
			    struct view *view, struct view_member *out)
{
	const struct summary_secrets remote = member_view_secrets(merge->groups, source->member);
	bool is_regional = source->rank == REGION_LIVE || source->rank == REGION_GONE;

	out->has_secrets = secrets_held(&merge->local_secrets, &remote);
	out->gossip_role =
		MAX(gateway_role_of(source->member), is_regional ? GOSSIP_LOCAL : GOSSIP_WAN_ONLY);
	return member_view_from_facts(merge->groups, source->member, view, out);
}

static bool copy_summary_names(struct received_page *page, const char *region, struct view *view)
{
	if (page->summary.slice)
		page->summary.n_services = 0; /* the slices have them */
	for (size_t i = 0; i < page->summary.n_services; i++) {
		page->summary.services[i] = view_str(view, page->summary.services[i]);
		if (!page->summary.services[i])
			return false;
	}
	page->region = view_str(view, region);
	return page->region != NULL;
}

/* Also reads the pages that add_summary_sources() skipped as copies of another reporter's. */
static bool index_slices(struct view_merge *merge, const struct member *reporter,
			 struct slice_index *index, struct view *view)
{
	for (uint32_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		struct summary_fact summary;

		if (!index->slices[i] &&
		    summary_unpack(&merge->groups->decoder,
				   facts_bytes(&reporter->facts, FACT_SUMMARY + i), &merge->arena,
				   &summary))
			index->slices[i] = summary.slice;
	}
	return slices_index(index, &merge->arena, view);
}

static enum member_state view_source_state(const struct view_source *source)
{
	if (!source->row)
		return source->member->state;
	bool is_orphan = source->rank == SUMMARY_EXPIRED && member_is_live(source->row->state);
	return is_orphan ? MEMBER_DEAD : source->row->state;
}

static bool fill_from_summary(struct view_merge *merge, const struct view_source *source,
			      struct view *view, struct view_member *out)
{
	if (!source->page->region && !copy_summary_names(source->page, source->region, view))
		return false;
	out->region = source->page->region;
	out->state = view_source_state(source);
	out->gossip_role = GOSSIP_LOCAL;
	out->is_indirect = true;
	out->reporter = source->member->id;
	out->has_secrets = secrets_held(&merge->local_secrets, &source->row->secrets);
	if (!member_view_from_row(merge->groups, &source->page->summary, source->row, view, out))
		return false;
	if (!source->page->summary.slice)
		return true;
	struct slice_index *slices = source->page->slices;
	return (slices->columns || index_slices(merge, source->member, slices, view)) &&
	       slices_describe(slices, view, out);
}

/* Only its reporter knows when an edge of a summary expires. */
static bool source_is_forgotten(const struct groups *groups, const struct view_source *source)
{
	const struct summary_row *row = source->row;

	if (member_is_live(view_source_state(source)))
		return false;
	if (!row)
		return groups_forget_causes(groups, source->member) != 0;
	return row->is_forgotten ||
	       (forgotten_causes(&groups->forgotten, &row->id, row->incarnation) &
		FORGET_BY_OPERATOR);
}

static bool fill_forgotten(struct view_merge *merge, const struct view_source *source,
			   struct view *view, struct view_member *out)
{
	const struct certificate *certificate = member_certificate(merge->groups, source->member);
	const struct summary_row *row = source->row;

	out->id = source->id;
	out->name = view_str(view, row ? row->name : certificate->name);
	out->region = view_str(view, source->region);
	out->roles = row ? ROLE_EDGE : certificate->roles;
	out->state = view_source_state(source);
	out->incarnation = row ? row->incarnation : source->member->incarnation;
	out->gossip_addr = row ? row->gossip_addr : source->member->alive.addr;
	return out->name && out->region;
}

static struct view *build_merged_view(struct view_merge *merge)
{
	struct view_source *sources = (void *)merge->sources.at;
	size_t n = keep_best_sources(sources, merge->sources.len / sizeof(*sources));
	struct view *view = view_new(n);

	for (size_t i = 0; view && i < n; i++)
		view->n_members -= source_is_forgotten(merge->groups, &sources[i]);
	for (size_t i = 0; view && i < n; i++) {
		bool is_forgotten = source_is_forgotten(merge->groups, &sources[i]);
		struct view_member *out =
			&view->members[is_forgotten ? view->n_members + view->n_forgotten++
						    : i - view->n_forgotten];

		out->is_cached = sources[i].is_cached;
		if (!(is_forgotten      ? fill_forgotten
		      : sources[i].page ? fill_from_summary
					: fill_from_facts)(merge, &sources[i], view, out))
			view_unref(TAKE(view));
	}
	return view;
}

struct view *groups_view(struct groups *groups, const struct swim *cached)
{
	struct view_merge merge = { .groups = groups,
				    .local_secrets =
					    member_view_secrets(groups, groups_me(groups)) };

	arena_init(&merge.arena, GROUPS_SCRATCH_BYTES);
	buf_init(&merge.sources, GROUPS_SCRATCH_BYTES);
	if (groups->role != GOSSIP_WAN_ONLY)
		add_region_sources(&merge);
	if (groups->role != GOSSIP_LOCAL) {
		add_wan_sources(&merge, groups->in[LEVEL_WAN].swim);
		merge.is_cached = true;
		add_wan_sources(&merge, cached);
	}
	struct view *view = merge.sources.failed ? NULL : build_merged_view(&merge);
	service_cache_sweep(groups, false);
	buf_fini(&merge.sources);
	arena_fini(&merge.arena);
	if (!view)
		return NULL;
	view->self = groups->self.id;
	view->is_incomplete = merge.is_incomplete;
	view->is_regional = groups->role == GOSSIP_LOCAL;
	view->is_joining = !view->is_regional && !groups->in[LEVEL_WAN].is_settled;
	load_report_distribute(groups, view);
	return view;
}

mono_t merged_view_run(struct groups *groups)
{
	if (groups_due(groups, groups->view_ends_at)) {
		groups->view_ends_at = MONO_NEVER;
		groups_view_changed(groups);
	}
	return groups->view_ends_at;
}
