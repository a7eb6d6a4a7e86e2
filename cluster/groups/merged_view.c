/* SPDX-License-Identifier: Apache-2.0
 *
 * merged_view: builds the cluster view. A member may appear in both groups, in several region
 * summaries and in the member cache; the source with the best rank wins. Only its reporter signs a
 * summary, so it applies only to the region in that reporter's certificate.
 */
#include "cluster/groups/view_cache.h"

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

struct view_source {
	struct member_id id;
	const char *region;
	const struct member *member;  /* the member itself, or its reporter */
	const struct cached_row *row; /* NULL: the member itself */
	enum source_rank rank;
	bool is_cached, is_forgotten;
};

struct view_merge {
	struct groups *groups;
	struct view_cache *cache;
	struct buf direct; /* of struct view_source: the members of gossip groups */
	bool is_cached;    /* applies to the sources that are added next */
	bool is_incomplete;
};

/* The best-ranked live gateway of a region, preferring those with a summary. */
struct first_gateway {
	const struct member *member;
	UT_hash_handle hh;
};

/* ---- collecting sources ---- */

static void add_direct_source(struct view_merge *merge, const struct member *member,
			      enum source_rank rank)
{
	const struct view_source source = {
		.id = member->id,
		.region = member_certificate(merge->groups, member)->region,
		.member = member,
		.rank = rank,
		.is_cached = merge->is_cached
	};

	if (!groups_is_evicted(merge->groups, &source.id))
		buf_add(&merge->direct, span_of(&source, sizeof(source)));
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

static struct first_gateway *first_gateway_find(struct first_gateway *table, const char *region)
{
	struct first_gateway *first;

	TABLE_FIND(table, span_str(region), first);
	return first;
}

/* `entry` is unused memory for the table. False: out of memory. */
static bool first_gateway_offer(struct groups *groups, struct first_gateway **table,
				const struct member *member, struct first_gateway *entry)
{
	const struct certificate *certificate = member_certificate(groups, member);

	if (!(certificate->roles & ROLE_EDGE) || gateway_role_of(member) < GOSSIP_GATEWAY ||
	    !is_live_and_current(groups, member) || groups_is_evicted(groups, &member->id))
		return true;
	struct first_gateway *first = first_gateway_find(*table, certificate->region);
	if (first && gateway_precedes(member, first->member))
		first->member = member;
	entry->member = member;
	return first || TABLE_ADD(*table, span_str(certificate->region), entry);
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

static void add_summary_sources(struct view_merge *merge, struct first_gateway *gateways,
				const struct member *reporter)
{
	struct groups *groups = merge->groups;
	const struct certificate *certificate = member_certificate(groups, reporter);

	if (!is_of_another_group(groups, certificate) ||
	    (!has_summary(reporter) && gateway_role_of(reporter) < GOSSIP_GATEWAY))
		return;
	const struct first_gateway *gateway = first_gateway_find(gateways, certificate->region);
	const struct member *first = gateway ? gateway->member : NULL;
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
	struct cached_summary *summary =
		has_summary(reporter) ? view_cache_summary(merge->cache, reporter,
							   first == reporter ? NULL : first)
				      : NULL;
	if (!summary)
		return;
	summary->rank = (int)rank;
	summary->is_from_member_cache = merge->is_cached;
	merge->is_incomplete |= summary->lacks_page && reporter == first && !merge->is_cached;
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
	CLEANUP(free_drop) struct first_gateway *entries = calloc(n + 1, sizeof(*entries));
	struct first_gateway *gateways = NULL;
	bool ok = entries != NULL;

	for (size_t i = 0; ok && i < n; i++)
		ok = first_gateway_offer(merge->groups, &gateways, all[i], &entries[i]);
	for (size_t i = 0; ok && i < n; i++) {
		add_direct_source(merge, all[i], wan_source_rank(merge->groups, all[i]));
		add_summary_sources(merge, gateways, all[i]);
	}
	TABLE_CLEAR(gateways);
	merge->direct.failed |= !ok;
}

static void add_region_sources(struct view_merge *merge)
{
	size_t n;
	const struct member *const *all = group_members(merge->groups, LEVEL_REGION, &n);

	for (size_t i = 0; i < n; i++)
		add_direct_source(merge, all[i],
				  member_is_live(all[i]->state) ? REGION_LIVE : REGION_GONE);
}

/* ---- choosing sources ---- */

/* A member reported in two regions appears twice, so a false report cannot remove it from one. */
static int compare_subjects(const struct view_source *x, const struct view_source *y)
{
	int order = member_id_compare(&x->id, &y->id);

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
	if (x->member == y->member && x->row && y->row) /* a reporter has listed the edge twice */
		return x->row->page != y->row->page ? x->row->page - y->row->page
						    : x->row->index - y->row->index;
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

	if (n_sources <= 1)
		return n_sources;
	qsort(sources, n_sources, sizeof(*sources), compare_view_sources);
	for (size_t i = 0; i < n_sources; i++) {
		if (n == 0 || compare_subjects(&sources[n - 1], &sources[i]) != 0)
			sources[n++] = sources[i];
		else if (cached_source_wins(&sources[i], &sources[n - 1]))
			sources[n - 1] = sources[i];
	}
	return n;
}

/* False: the row does not count. `may_be_known`: its id may be that of a member of a group. */
static bool source_of_row(const struct groups *groups, const struct cached_row *row,
			  bool may_be_known, struct view_source *ret_source)
{
	const struct cached_summary *summary = row->summary;
	const struct member *known = may_be_known ? groups_member(groups, &row->id) : NULL;
	enum source_rank rank = (enum source_rank)summary->rank;

	if (rank != SUMMARY_LIVE && member_id_equal(&row->id, &summary->reporter->id))
		return false; /* the WAN group has the reporter's real state */
	/* A reporter cannot list a member that is known to be in another region, or not an edge. */
	if (known && !is_edge_in_region(member_certificate(groups, known), summary->region))
		return false;
	*ret_source = (struct view_source){
		.id = row->id,
		.region = summary->region,
		.member = summary->reporter,
		.row = row,
		.rank = rank == SUMMARY_LIVE && !member_is_live(row->state) ? SUMMARY_GONE : rank,
		.is_cached = summary->is_from_member_cache,
	};
	return !groups_is_evicted(groups, &row->id);
}

/* Merges the direct sources with the sorted rows. Returns the number of sources that win. */
static size_t choose_view_sources(struct view_merge *merge, const struct cached_row *rows,
				  size_t n_rows, struct view_source *chosen)
{
	const struct groups *groups = merge->groups;
	struct view_source *direct = (void *)merge->direct.at;
	size_t n_direct = merge->direct.len / sizeof(*direct), n = 0;
	bool omits_region = groups->role == GOSSIP_WAN_ONLY && groups->in[LEVEL_REGION].swim;

	if (n_direct > 0)
		qsort(direct, n_direct, sizeof(*direct), compare_view_sources);
	for (size_t d = 0, r = 0; d < n_direct || r < n_rows;) {
		bool is_direct =
			d < n_direct &&
			(r == n_rows || member_id_compare(&direct[d].id, &rows[r].id) <= 0);
		const struct member_id id = is_direct ? direct[d].id : rows[r].id;
		size_t end = n;

		for (; d < n_direct && member_id_equal(&direct[d].id, &id); d++)
			chosen[end++] = direct[d];
		for (; r < n_rows && member_id_equal(&rows[r].id, &id); r++)
			end += source_of_row(groups, &rows[r], is_direct || omits_region,
					     &chosen[end]);
		n += keep_best_sources(chosen + n, end - n);
	}
	return n;
}

/* ---- filling the view ---- */

static bool fill_from_facts(struct view_merge *merge, const struct view_source *source,
			    struct view *view, struct view_member *out)
{
	bool is_regional = source->rank == REGION_LIVE || source->rank == REGION_GONE;

	if (!view_cache_member(merge->cache, source->member, view, out))
		return false;
	if (is_regional && out->gossip_role == GOSSIP_WAN_ONLY)
		out->gossip_role = GOSSIP_LOCAL;
	return true;
}

static enum member_state view_source_state(const struct view_source *source)
{
	if (!source->row)
		return source->member->state;
	bool is_orphan = source->rank == SUMMARY_EXPIRED && member_is_live(source->row->state);
	return is_orphan ? MEMBER_DEAD : source->row->state;
}

static void fill_from_summary(const struct view_source *source, struct view_member *out)
{
	if (out->details_id != source->row->details_id)
		view_member_assign(out, source->row->edge);
	/* A recycled view still has the load of its last use. */
	out->services = source->row->services;
	out->services_share = (struct load_share){ 0 };
	out->load_rps = out->open_connections = out->busy_permille = 0;
	out->load_is_share = false;
	out->confirmed = 0;
	out->region = source->region;
	out->state = view_source_state(source);
}

/* Only its reporter knows when an edge of a summary expires. */
static bool source_is_forgotten(const struct groups *groups, const struct view_source *source)
{
	const struct cached_row *row = source->row;

	if (member_is_live(view_source_state(source)))
		return false;
	if (!row)
		return groups_forget_causes(groups, source->member) != 0;
	return row->is_forgotten ||
	       (forgotten_causes(&groups->forgotten, &row->id, row->edge->incarnation) &
		FORGET_BY_OPERATOR);
}

static bool fill_forgotten(struct view_merge *merge, const struct view_source *source,
			   struct view *view, struct view_member *out)
{
	const struct certificate *certificate = member_certificate(merge->groups, source->member);
	const struct view_member *row = source->row ? source->row->edge : NULL;

	*out = (struct view_member){ .id = source->id };
	out->name = view_str(view, row ? row->name : certificate->name);
	out->region = view_str(view, source->region);
	out->roles = row ? ROLE_EDGE : certificate->roles;
	if (!row)
		out->issuer = certificate->issuer;
	out->state = view_source_state(source);
	out->incarnation = row ? row->incarnation : source->member->incarnation;
	out->gossip_addr = row ? row->gossip_addr : source->member->alive.addr;
	bool may_return = !row && out->state == MEMBER_LEFT &&
			  groups_forget_causes(merge->groups, source->member) == FORGET_DEPARTED;
	out->has_secrets =
		may_return ? view_cache_secrets(merge->cache, source->member) : UINT8_MAX;
	if (!row)
		member_view_copy_record(source->member, RECORD_ROSTER, view, out);
	return out->name && out->region;
}

/* After a member is added or removed, many others are copied, and memory latency dominates. */
__attribute__((always_inline)) static inline void prefetch_moved_row(const struct cached_row *row,
								     const struct view_member *to)
{
	enum { CACHE_LINE_BYTES = 64 };

	if (!row || row->details_id == to->details_id)
		return;
	for (size_t at = 0; at < offsetof(struct view_member, addresses[2]);
	     at += CACHE_LINE_BYTES) {
		__builtin_prefetch((const uint8_t *)row->edge + at, 0, 2);
		__builtin_prefetch((const uint8_t *)to + at, 0, 2);
	}
}

static bool fill_view_members(struct view_merge *merge, struct view_source *sources, size_t n,
			      struct view *view)
{
	bool ok = true;

	for (size_t i = 0; i < n; i++) {
		sources[i].is_forgotten = source_is_forgotten(merge->groups, &sources[i]);
		view->n_members -= sources[i].is_forgotten;
	}
	for (size_t i = 0; ok && i < n; i++) {
		const struct view_source *source = &sources[i];
		size_t at = source->is_forgotten ? view->n_members + view->n_forgotten++
						 : i - view->n_forgotten;

		view_prefetch(view, at);
		if (at + 2 < view->n_members)
			prefetch_moved_row(source[2].row, &view->members[at + 2]);
		if (source->is_forgotten)
			ok = fill_forgotten(merge, source, view, &view->members[at]);
		else if (source->row)
			fill_from_summary(source, &view->members[at]);
		else
			ok = fill_from_facts(merge, source, view, &view->members[at]);
		view->members[at].is_cached = source->is_cached;
	}
	return ok;
}

static struct view *build_merged_view(struct view_merge *merge)
{
	const struct cached_row *rows;
	size_t n_rows;

	if (merge->direct.failed || !view_cache_rows(merge->cache, &rows, &n_rows))
		return NULL;
	struct view_source *sources = view_cache_scratch(
		merge->cache, merge->direct.len + (n_rows + 1) * sizeof(*sources));
	if (!sources)
		return NULL;
	size_t n = choose_view_sources(merge, rows, n_rows, sources);
	struct view *view = view_cache_take_view(merge->cache, n,
						 n ? &sources[n / 2].id : &merge->groups->self.id);
	if (view && !fill_view_members(merge, sources, n, view))
		view_unref(TAKE(view));
	return view;
}

struct view *groups_next_view(struct groups *groups, const struct swim *cached,
			      struct view_cache *cache)
{
	struct view_merge merge = { .groups = groups, .cache = cache };

	view_cache_begin(cache, groups);
	buf_init(&merge.direct, GROUPS_SCRATCH_BYTES);
	if (groups->role != GOSSIP_WAN_ONLY)
		add_region_sources(&merge);
	if (groups->role != GOSSIP_LOCAL) {
		add_wan_sources(&merge, groups->in[LEVEL_WAN].swim);
		merge.is_cached = true;
		add_wan_sources(&merge, cached);
	}
	struct view *view = build_merged_view(&merge);
	view_cache_end(cache, !view);
	service_cache_sweep(groups, false);
	buf_fini(&merge.direct);
	if (!view)
		return NULL;
	view->self = groups->self.id;
	view->is_incomplete = merge.is_incomplete;
	view->is_regional = groups->role == GOSSIP_LOCAL;
	view->is_joining = !view->is_regional && !groups->in[LEVEL_WAN].is_settled;
	if (!load_shares_assign(groups, view))
		view_unref(TAKE(view));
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
