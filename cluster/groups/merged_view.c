/* SPDX-License-Identifier: Apache-2.0
 *
 * merged_view: builds the cluster view. A member may appear in both groups, in several region
 * summaries and in the member cache; the source with the best rank wins. Only its reporter signs a
 * summary, so it applies only to the region in that reporter's certificate.
 */
#include "cluster/groups/groups_priv.h"

enum {
	SUCCESSION_MS = 10000, /* the longest wait for a new reporter */
	NEW_LIFE_MS = 3000,    /* from a restarted member's alive claim to its new facts */
};

/* Best first. Each side of a partitioned region reports the other as dead, so live sources win. */
enum standing {
	LIVES_NEAR,
	LIVES_FAR,
	GONE_NEAR,
	TOLD_LIVE,
	ARRIVES_FAR, /* live, but its facts have not all arrived */
	TOLD_GONE,
	DEAD_FAR,
	TOLD_LATELY,   /* from a reporter that has just gone, in a live region */
	TOLD_LONG_AGO, /* no reporter covers the member, so it counts as dead */
	LEFT_FAR,      /* includes an edge that only gave up the gateway role */
};

struct page {
	struct roster roster;
	struct slice_index *slices; /* shared by the pages of one reporter */
	const char *region;         /* copied into the view with the service names; NULL: not yet */
};

struct word {
	struct member_id id;
	const char *region;
	bool remembered;
	enum standing standing;
	const struct member *member; /* the member itself, or its reporter */
	struct page *page;           /* NULL: the member itself */
	const struct roster_row *row;
};

struct census {
	struct groups *groups;
	struct arena arena;
	struct buf words;
	bool remembered; /* applies to the sources that are added next */
	bool is_incomplete;
	struct roster_secrets ours;
};

/* ---- collecting sources ---- */

static void add(struct census *census, struct word word)
{
	word.id = word.row ? word.row->id : word.member->id;
	word.region = certificate_of(census->groups, word.member)->region;
	word.remembered = census->remembered;
	if (!is_evicted(census->groups, &word.id))
		buf_add(&census->words, span_of(&word, sizeof(word)));
}

/* A reporter cannot list a member that is known to be in another region, or not an edge. */
static bool may_tell(const struct groups *groups, const struct member *speaker,
		     const struct roster_row *row)
{
	const struct member *known = groups_member(groups, &row->id);

	return !known ||
	       is_edge_of(certificate_of(groups, known), certificate_of(groups, speaker)->region);
}

/* False: the reporter's next page has not arrived. */
static bool add_page(struct census *census, const struct member *speaker, uint32_t key,
		     struct slice_index *slices, enum standing standing)
{
	struct page *page = ARENA_NEW(&census->arena, struct page);

	if (!page || !slices ||
	    !roster_unpack(&census->groups->door, facts_bytes(&speaker->facts, key), &census->arena,
			   &page->roster))
		return true;
	page->slices = slices;
	slices->slices[key - CONTENT_ROSTER] = page->roster.slice;
	for (size_t i = 0; i < page->roster.n_rows; i++) {
		const struct roster_row *row = &page->roster.rows[i];
		bool is_gone = standing == TOLD_LIVE && !member_is_live(row->state);

		if (standing != TOLD_LIVE && member_id_equal(&row->id, &speaker->id))
			continue; /* the WAN group has the reporter's real state */
		if (may_tell(census->groups, speaker, row))
			add(census, (struct word){ .standing = is_gone ? TOLD_GONE : standing,
						   .member = speaker,
						   .page = page,
						   .row = row });
	}
	return page->roster.next_key == 0 ||
	       facts_bytes(&speaker->facts, page->roster.next_key).len > 0;
}

/* Also schedules a new view for the end of the period. */
static bool is_within(struct groups *groups, mono_t from, int64_t ms)
{
	mono_t until = mono_add_ms(from, ms);

	if (groups_due(groups, until))
		return false;
	groups->view_ends_at = mono_min(groups->view_ends_at, until);
	return true;
}

/* A restarted member's alive claim may arrive while its facts are still the old process's. */
static bool is_present(struct groups *groups, const struct member *member)
{
	return member_is_live(member->state) &&
	       (member->facts.generation != member->past_generation ||
		!is_within(groups, member->revived_at, NEW_LIFE_MS));
}

static bool has_roster(const struct member *member)
{
	for (size_t i = 0; i < member->facts.n; i++) {
		const struct swim_fact *fact = &member->facts.all[i]->said;

		if (content_is_roster(fact->key) && fact->bytes.len > 0)
			return true;
	}
	return false;
}

static bool goes_before(const struct member *a, const struct member *b)
{
	return has_roster(a) != has_roster(b) ? has_roster(a)
					      : post_rank(&a->id) < post_rank(&b->id);
}

/* Returns the best-ranked live gateway, preferring those with a summary. NULL: none is live. */
static const struct member *first_representative(struct groups *groups, const struct swim *wan,
						 const char *region)
{
	const struct member *first = NULL;
	size_t n;
	const struct member *const *all = swim_members(wan, &n);

	for (size_t i = 0; i < n; i++) {
		if (is_present(groups, all[i]) &&
		    is_edge_of(certificate_of(groups, all[i]), region) &&
		    post_of(all[i]) >= POST_REPRESENTS && !is_evicted(groups, &all[i]->id) &&
		    (!first || goes_before(all[i], first)))
			first = all[i];
	}
	return first;
}

static bool is_of_another_group(const struct groups *groups, const struct certificate *certificate)
{
	return (certificate->roles & ROLE_EDGE) &&
	       (groups->post == POST_NONE || !is_edge_of(certificate, groups->region));
}

static enum standing roster_standing(struct groups *groups, const struct member *speaker,
				     bool region_lives)
{
	if (is_evicted(groups, &speaker->id))
		return TOLD_LATELY;
	if (is_present(groups, speaker))
		return TOLD_LIVE;
	bool lately = region_lives && !member_is_live(speaker->state) &&
		      is_within(groups, speaker->since, SUCCESSION_MS);
	return lately ? TOLD_LATELY : TOLD_LONG_AGO;
}

static void add_roster(struct census *census, const struct swim *wan, const struct member *speaker)
{
	struct groups *groups = census->groups;
	const struct certificate *certificate = certificate_of(groups, speaker);

	if (!is_of_another_group(groups, certificate) ||
	    (!has_roster(speaker) && post_of(speaker) < POST_REPRESENTS))
		return;
	const struct member *first = first_representative(groups, wan, certificate->region);
	bool awaits_word = first && !has_roster(first);
	enum standing standing = roster_standing(groups, speaker, first != NULL);

	census->is_incomplete |= awaits_word && !census->remembered;
	/* An evicted reporter's summary is used only until its successor publishes one. */
	if (is_evicted(groups, &speaker->id) && !(awaits_word && member_is_live(speaker->state)))
		return;
	struct slice_index *slices = ARENA_NEW(&census->arena, struct slice_index);
	for (uint32_t key = CONTENT_ROSTER; content_is_roster(key); key++) {
		struct span bytes = facts_bytes(&speaker->facts, key);
		bool is_echo = first && first != speaker &&
			       span_eq(bytes, facts_bytes(&first->facts, key));

		if (bytes.len > 0 && !is_echo && !add_page(census, speaker, key, slices, standing))
			census->is_incomplete |= speaker == first && !census->remembered;
	}
}

bool groups_edge_has_reported(const struct member *member)
{
	const struct facts *facts = &member->facts;

	return facts_find(facts, CONTENT_NODE) && facts_find(facts, CONTENT_DRAIN) &&
	       service_pages_are_complete(facts);
}

static enum standing far_standing(struct groups *groups, const struct member *member)
{
	if (!member_is_live(member->state))
		return member->state == MEMBER_DEAD ? DEAD_FAR : LEFT_FAR;
	return groups_edge_has_reported(member) && is_present(groups, member) ? LIVES_FAR
									      : ARRIVES_FAR;
}

static void add_wan(struct census *census, const struct swim *wan)
{
	size_t n = 0;
	const struct member *const *all = wan ? swim_members(wan, &n) : NULL;

	for (size_t i = 0; i < n; i++) {
		add(census, (struct word){ .standing = far_standing(census->groups, all[i]),
					   .member = all[i] });
		add_roster(census, wan, all[i]);
	}
}

static void add_region(struct census *census)
{
	size_t n;
	const struct member *const *all = group_members(census->groups, LEVEL_REGION, &n);

	for (size_t i = 0; i < n; i++)
		add(census, (struct word){ .standing = member_is_live(all[i]->state) ? LIVES_NEAR
										     : GONE_NEAR,
					   .member = all[i] });
}

/* ---- choosing sources ---- */

/* A member reported in two regions appears twice, so a false report cannot remove it from one. */
static int compare_subjects(const struct word *x, const struct word *y)
{
	int order = memcmp(x->id.bytes, y->id.bytes, MEMBER_ID_BYTES);

	return order != 0 ? order : strcmp(x->region, y->region);
}

static int compare_words(const void *a, const void *b)
{
	const struct word *x = a, *y = b;
	int order = compare_subjects(x, y);

	if (order != 0)
		return order;
	if (x->remembered != y->remembered)
		return x->remembered - y->remembered;
	if (x->standing != y->standing)
		return (int)x->standing - (int)y->standing;
	uint64_t x_rank = post_rank(&x->member->id), y_rank = post_rank(&y->member->id);
	return x_rank < y_rank ? -1 : x_rank > y_rank;
}

/* The alive claim arrives before the services. Until then, the cached services apply. */
static bool stands_in(const struct word *word, const struct word *best)
{
	return best->standing == ARRIVES_FAR && word->remembered && word->standing == LIVES_FAR;
}

static size_t keep_best(struct word *words, size_t n_words)
{
	size_t n = 0;

	if (n_words > 0)
		qsort(words, n_words, sizeof(*words), compare_words);
	for (size_t i = 0; i < n_words; i++) {
		if (n == 0 || compare_subjects(&words[n - 1], &words[i]) != 0)
			words[n++] = words[i];
		else if (stands_in(&words[i], &words[n - 1]))
			words[n - 1] = words[i];
	}
	return n;
}

/* ---- filling the view ---- */

static uint8_t secrets_held(const struct roster_secrets *ours, const struct roster_secrets *theirs)
{
	unsigned held = 0;

	for (size_t i = 0; i < ours->n; i++) {
		for (size_t k = 0; k < theirs->n; k++)
			held |= (unsigned)(memcmp(ours->marks[i], theirs->marks[k],
						  sizeof(ours->marks[i])) == 0)
				<< i;
	}
	return (uint8_t)held;
}

static bool show_himself(struct census *census, const struct word *word, struct view *view,
			 struct view_member *out)
{
	const struct roster_secrets theirs = describe_secrets(census->groups, word->member);
	bool is_near = word->standing == LIVES_NEAR || word->standing == GONE_NEAR;

	out->has_secrets = secrets_held(&census->ours, &theirs);
	out->post = MAX(post_of(word->member), is_near ? POST_WARD : POST_NONE);
	return describe_member(census->groups, word->member, view, out);
}

static bool copy_names(struct page *page, const char *region, struct view *view)
{
	if (page->roster.slice)
		page->roster.n_services = 0; /* the slices have them */
	for (size_t i = 0; i < page->roster.n_services; i++) {
		page->roster.services[i] = view_str(view, page->roster.services[i]);
		if (!page->roster.services[i])
			return false;
	}
	page->region = view_str(view, region);
	return page->region != NULL;
}

/* Also reads the pages that add_summary_sources() skipped as copies of another reporter's. */
static bool index_slices(struct census *census, const struct member *speaker,
			 struct slice_index *index, struct view *view)
{
	for (uint32_t i = 0; i < CONTENT_ROSTER_PAGES; i++) {
		struct roster roster;

		if (!index->slices[i] &&
		    roster_unpack(&census->groups->door,
				  facts_bytes(&speaker->facts, CONTENT_ROSTER + i), &census->arena,
				  &roster))
			index->slices[i] = roster.slice;
	}
	return slices_index(index, &census->arena, view);
}

static bool show_told(struct census *census, const struct word *word, struct view *view,
		      struct view_member *out)
{
	bool is_orphan = word->standing == TOLD_LONG_AGO && member_is_live(word->row->state);

	if (!word->page->region && !copy_names(word->page, word->region, view))
		return false;
	out->region = word->page->region;
	out->state = is_orphan ? MEMBER_DEAD : word->row->state;
	out->post = POST_WARD;
	out->is_told = true;
	out->told_by = word->member->id;
	out->has_secrets = secrets_held(&census->ours, &word->row->secrets);
	if (!describe_row(census->groups, &word->page->roster, word->row, view, out))
		return false;
	if (!word->page->roster.slice)
		return true;
	struct slice_index *slices = word->page->slices;
	return (slices->columns || index_slices(census, word->member, slices, view)) &&
	       slices_describe(slices, view, out);
}

static struct view *show_all(struct census *census)
{
	struct word *words = (void *)census->words.at;
	size_t n = keep_best(words, census->words.len / sizeof(*words));
	struct view *view = view_new(n);

	for (size_t i = 0; view && i < n; i++) {
		view->members[i].remembered = words[i].remembered;
		if (!(words[i].page ? show_told : show_himself)(census, &words[i], view,
								&view->members[i]))
			view_unref(TAKE(view));
	}
	return view;
}

struct view *groups_view(struct groups *groups, const struct swim *past)
{
	struct census census = { .groups = groups,
				 .ours = describe_secrets(groups, groups_me(groups)) };

	arena_init(&census.arena, GROUPS_SCRATCH_BYTES);
	buf_init(&census.words, GROUPS_SCRATCH_BYTES);
	if (groups->post != POST_NONE)
		add_region(&census);
	if (groups->post != POST_WARD) {
		add_wan(&census, groups->in[LEVEL_WAN].swim);
		census.remembered = true;
		add_wan(&census, past);
	}
	struct view *view = census.words.failed ? NULL : show_all(&census);
	service_cache_sweep(groups, false);
	buf_fini(&census.words);
	arena_fini(&census.arena);
	if (!view)
		return NULL;
	view->self = groups->self.id;
	view->is_incomplete = census.is_incomplete;
	view->is_regional = groups->post == POST_WARD;
	view->is_joining = !view->is_regional && !groups->in[LEVEL_WAN].is_settled;
	load_share_out(groups, view);
	return view;
}

mono_t census_run(struct groups *groups)
{
	if (groups_due(groups, groups->view_ends_at)) {
		groups->view_ends_at = MONO_NEVER;
		groups_view_changed(groups);
	}
	return groups->view_ends_at;
}
