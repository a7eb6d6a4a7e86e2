/* SPDX-License-Identifier: Apache-2.0
 *
 * region_summary: publishes a large region's edges and their service health (the roster) to the WAN
 * group, as facts of the reporter. An edge's id selects its page, so one change costs one page.
 * GTMs steer by the summary and get it directly as well as by gossip. If the services do not fit
 * the pages of their edges, all pages carry slices (region_summary_shards.c).
 */
#include "cluster/groups/groups_priv.h"

enum {
	SPACING_MS = 50,
	/* For each page. A forgotten edge keeps a short row: it overrides the summaries of former
	 * reporters, and lets edges that were down fetch its purges. */
	MAX_FORGOTTEN_ROWS = 32,
};

struct summary_page {
	const struct member **members; /* live members first, then by id; forgotten ones last */
	size_t n, n_listed;            /* all; those that are not forgotten */
	uint32_t next_key;
	const struct summary_slice *slice; /* NULL: the region is not sliced */
	size_t max_services;               /* the rows list only this many, by name */
	struct view *view;                 /* of `members`, in the same order */
	struct arena *arena;
};

static uint32_t summary_page_of(const struct member *member)
{
	return member->id.bytes[0] % FACT_SUMMARY_PAGES;
}

static int compare_live_first(const void *a, const void *b)
{
	const struct member *x = *(const struct member *const *)a,
			    *y = *(const struct member *const *)b;
	int order = member_is_live(y->state) - member_is_live(x->state);

	return order != 0 ? order : memcmp(x->id.bytes, y->id.bytes, MEMBER_ID_BYTES);
}

static int compare_newest_first(const void *a, const void *b)
{
	const struct member *x = *(const struct member *const *)a,
			    *y = *(const struct member *const *)b;

	return mono_before(x->since, y->since) - mono_before(y->since, x->since);
}

/* Returns the number of the other members. */
static size_t move_forgotten_last(const struct groups *groups, const struct member **members,
				  size_t n)
{
	size_t n_listed = 0;

	for (size_t i = 0; i < n; i++) {
		const struct member *member = members[i];

		if (groups_forget_causes(groups, member))
			continue;
		members[i] = members[n_listed];
		members[n_listed++] = member;
	}
	qsort(members + n_listed, n - n_listed, sizeof(const struct member *),
	      compare_newest_first);
	return n_listed;
}

static int compare_page_services(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* ---- one page ---- */

static bool collect_page_services(const struct summary_page *page, struct summary_fact *summary)
{
	size_t n = 0, n_listed = MIN(summary->n_rows, page->n_listed);

	for (size_t i = 0; i < n_listed; i++)
		n += MIN(page->view->members[i].n_services, page->max_services);
	const char **names = arena_take(page->arena, (n + 1) * sizeof(*names));
	if (!names)
		return false;
	for (size_t i = 0, at = 0; i < n_listed; i++) {
		const struct view_member *member = &page->view->members[i];

		for (size_t k = 0; k < MIN(member->n_services, page->max_services); k++)
			names[at++] = member->services[k].name;
	}
	qsort(names, n, sizeof(*names), compare_page_services);
	summary->services = names;
	for (size_t i = 0; i < n && summary->n_services < page->max_services; i++) {
		if (i == 0 || strcmp(names[i], names[i - 1]) != 0)
			names[summary->n_services++] = names[i];
	}
	return true;
}

static struct span summary_record(const struct member *member, enum record_kind kind)
{
	struct span bytes = facts_bytes(&member->facts, fact_record_key(kind));

	return bytes.len <= SUMMARY_RECORD_MAX_BYTES ? bytes : SPAN_NONE;
}

/* A live edge's row does not change with each refutation. But it counts as dead if its reporter
 * dies, so it must outdate any entry that remains from an earlier death, as at a stopped GTM. */
static uint64_t summary_incarnation(const struct groups *groups, const struct member *member)
{
	return member_is_live(member->state)
		       ? forgotten_next_incarnation(&groups->forgotten, &member->id)
		       : member->incarnation;
}

/* A suspect is reported as alive, because suspicion is temporary. */
static bool fill_summary_row(struct groups *groups, const struct summary_page *page, size_t i,
			     struct summary_fact *summary)
{
	const struct member *member = page->members[i];
	static const struct view_member undescribed;
	bool is_forgotten = i >= page->n_listed;
	const struct view_member *described = is_forgotten ? &undescribed : &page->view->members[i];
	struct span node = is_forgotten ? SPAN_NONE : facts_bytes(&member->facts, FACT_NODE);
	uint8_t *health = arena_take_bytes(page->arena, summary->n_services + 1);
	uint32_t *capacities_rps =
		arena_take(page->arena, (summary->n_services + 1) * sizeof(uint32_t));
	bool has_capacity = false;

	if (!health || !capacities_rps)
		return false;
	for (size_t k = 0; k < summary->n_services; k++) {
		const struct view_service *service =
			view_service_by_name(described, summary->services[k]);

		health[k] = service ? (uint8_t)service->health : SUMMARY_NO_SERVICE;
		capacities_rps[k] = service ? service->capacity_rps : 0;
		has_capacity |= capacities_rps[k] != 0;
	}
	summary->rows[i] = (struct summary_row){
		.id = member->id,
		.state = member_is_live(member->state) ? MEMBER_ALIVE : member->state,
		.incarnation = summary_incarnation(groups, member),
		.is_forgotten = is_forgotten,
		.draining = described->draining,
		.staleness = described->staleness,
		.gossip_addr = member->alive.addr,
		.node = node.len <= SUMMARY_MAX_NODE_BYTES ? node : SPAN_NONE,
		.config = is_forgotten ? SPAN_NONE : summary_record(member, RECORD_CONFIG),
		.rollout = is_forgotten ? SPAN_NONE : summary_record(member, RECORD_ROLLOUT),
		.health = health,
		.capacities_rps = has_capacity ? capacities_rps : NULL,
		.secrets = member_view_secrets(groups, member),
	};
	_Static_assert((int)VIEW_NAME_MAX == (int)CERTIFICATE_NAME_MAX, "a row has any name");
	memcpy(summary->rows[i].name, member_certificate(groups, member)->name, VIEW_NAME_MAX);
	return true;
}

/* Returns an empty span if that many rows do not fit. */
static struct span pack_first_rows(struct groups *groups, const struct summary_page *page,
				   size_t n_rows)
{
	struct summary_fact summary = { .rows = arena_take(page->arena,
							   n_rows * sizeof(struct summary_row)),
					.n_rows = n_rows,
					.next_key = page->next_key,
					.slice = page->slice };
	uint8_t *at = arena_take_bytes(page->arena, SWIM_MAX_FACT_BYTES);
	bool ok = summary.rows && at && collect_page_services(page, &summary);

	for (size_t i = 0; ok && i < n_rows; i++)
		ok = fill_summary_row(groups, page, i, &summary);
	return ok ? span_of(at, summary_pack(&groups->decoder, &summary, at, SWIM_MAX_FACT_BYTES))
		  : SPAN_NONE;
}

/* Sorts the members, live ones first, and decodes up to `max` of them. NULL: out of memory. */
static struct view *decode_first_members(struct groups *groups, const struct member **members,
					 size_t n, size_t max)
{
	struct view *view = view_new(MIN(n, max));

	qsort(members, n, sizeof(const struct member *), compare_live_first);
	for (size_t i = 0; view && i < view->n_members; i++) {
		if (!member_view_from_facts(groups, members[i], view, &view->members[i]))
			view_unref(TAKE(view));
	}
	return view;
}

/* Packs as many rows as fit, dropping dead and departed edges first. False: out of memory. */
static bool pack_summary_page(struct groups *groups, struct summary_page *page,
			      struct span *ret_bytes, size_t *ret_n_omitted)
{
	page->n_listed = move_forgotten_last(groups, page->members, page->n);
	page->view = decode_first_members(groups, page->members, page->n_listed, SUMMARY_MAX_ROWS);
	if (!page->view)
		return false;
	size_t n_rows = MIN(page->n, page->n_listed + MAX_FORGOTTEN_ROWS);

	n_rows = MIN(n_rows, (size_t)SUMMARY_MAX_ROWS);

	/* Without a slice, one service too many makes the encoder fail. */
	page->max_services = page->slice ? 0 : FACT_MAX_SERVICES + 1;
	*ret_bytes = SPAN_NONE;
	while ((n_rows > 0 || page->slice) &&
	       (*ret_bytes = pack_first_rows(groups, page, n_rows)).len == 0 && n_rows > 0) {
		if (n_rows > page->n_listed)
			n_rows = page->n_listed;
		else
			n_rows -= 1 + n_rows / 8;
	}
	view_unref(TAKE(page->view));
	*ret_n_omitted = 0;
	for (size_t i = n_rows; i < page->n; i++)
		*ret_n_omitted += member_is_live(page->members[i]->state);
	return !page->slice || ret_bytes->len > 0;
}

/* ---- publishing ---- */

/* Pages that have not been sent to the GTMs yet. */
struct summary_changes {
	uint32_t keys[FACT_SUMMARY_PAGES];
	size_t n, n_bytes;
};

static const struct facts *local_wan_facts(const struct groups *groups)
{
	return &swim_me(groups->in[LEVEL_WAN].swim)->facts;
}

/* A rollout changes all pages at once. A page with a health change must not wait in TCP behind the
 * others, so every page that fits a datagram is sent in one. */
static void send_summary_datagrams(struct groups *groups, const struct member *to,
				   const struct swim_fact *facts, size_t n_facts)
{
	for (size_t first = 0, n; first < n_facts; first += MAX(n, (size_t)1)) {
		size_t n_bytes = SWIM_HEAD_BYTES;

		for (n = 0; first + n < n_facts; n++) {
			n_bytes += swim_fact_bytes(&facts[first + n]);
			if (n_bytes > SWIM_MAX_DATAGRAM_BYTES)
				break;
		}
		if (n > 0)
			groups_send(groups, &to->id, &to->alive.addr, SWIM_UDP,
				    &(struct swim_message){ .kind = SWIM_GOSSIP,
							    .facts = facts + first,
							    .n_facts = n });
	}
}

/* Uses both transports: UDP is faster, while TCP may have to connect but is reliable. */
static void push_summary_to_gtms(struct groups *groups, struct summary_changes *changes)
{
	struct swim_fact facts[FACT_SUMMARY_PAGES];
	struct swim_message message = { .kind = SWIM_GOSSIP, .facts = facts };
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_WAN, &n);

	for (size_t i = 0; i < changes->n; i++) {
		const struct fact *fact = facts_find(local_wan_facts(groups), changes->keys[i]);

		if (fact)
			facts[message.n_facts++] = fact->record;
	}
	for (size_t i = 0; message.n_facts > 0 && i < n; i++) {
		if (all[i]->is_self || !member_is_live(all[i]->state) ||
		    !(member_certificate(groups, all[i])->roles & ROLE_GTM))
			continue;
		send_summary_datagrams(groups, all[i], facts, message.n_facts);
		groups_send(groups, &all[i]->id, &all[i]->alive.addr, SWIM_TCP, &message);
	}
	changes->n = changes->n_bytes = 0;
}

static void publish_summary_page(struct groups *groups, uint32_t key, struct span bytes,
				 struct summary_changes *changes)
{
	size_t n_bytes = SWIM_FACT_BYTES + bytes.len;

	if (span_eq(facts_bytes(local_wan_facts(groups), key), bytes))
		return;
	group_publish(groups, LEVEL_WAN, key, bytes);
	if (!span_eq(facts_bytes(local_wan_facts(groups), key), bytes))
		return; /* cluster/swim has counted the failure */
	if (SWIM_HEAD_BYTES + changes->n_bytes + n_bytes > SWIM_MAX_STREAM_BYTES)
		push_summary_to_gtms(groups, changes);
	changes->keys[changes->n++] = key;
	changes->n_bytes += n_bytes;
}

/* 0: the page itself is empty. */
static uint32_t next_key_of(const uint64_t sums[FACT_SUMMARY_PAGES], uint32_t number)
{
	if (sums[number] == 0)
		return 0;
	do
		number = (number + 1) % FACT_SUMMARY_PAGES;
	while (sums[number] == 0);
	return FACT_SUMMARY + number;
}

/* A page that is about to be published. */
struct summary_draft {
	struct summary_page_state state;
	bool is_due;
	struct buf bytes;
};

/* The page is empty if this member is no longer a reporter. False: out of memory. */
static bool draft_page(struct groups *groups, uint32_t number, const struct summary_slice *slice,
		       struct summary_draft *draft)
{
	CLEANUP(arena_fini) struct arena arena;
	struct span bytes;
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_REGION, &n);

	arena_init(&arena, GROUPS_SCRATCH_BYTES);
	struct summary_page page = { .members = arena_take(&arena,
							   (n + 1) * sizeof(const struct member *)),
				     .next_key = draft->state.next_key,
				     .slice = slice,
				     .arena = &arena };
	for (size_t i = 0; page.members && groups->role == GOSSIP_REPORTER && i < n; i++) {
		if (summary_page_of(all[i]) == number && !groups_is_evicted(groups, &all[i]->id))
			page.members[page.n++] = all[i];
	}
	if (!page.members || !pack_summary_page(groups, &page, &bytes, &draft->state.n_omitted))
		return false;
	buf_reset(&draft->bytes);
	buf_add(&draft->bytes, bytes);
	return !draft->bytes.failed;
}

/* An edge whose report is incomplete is left out, so readers keep its previous services. */
static void drop_incomplete(struct view *edges)
{
	size_t n = 0;

	for (size_t i = 0; i < edges->n_members; i++) {
		if (!edges->members[i].services_incomplete)
			edges->members[n++] = edges->members[i];
	}
	edges->n_members = n;
}

static bool draft_sliced(struct groups *groups, struct summary_draft *drafts)
{
	struct summary_slice slices[FACT_SUMMARY_PAGES];
	CLEANUP(arena_fini) struct arena arena;
	size_t n, n_truncated = 0;
	const struct member *const *all = group_members(groups, LEVEL_REGION, &n);

	arena_init(&arena, GROUPS_SCRATCH_BYTES);
	const struct member **members = arena_take(&arena, (n + 1) * sizeof(const struct member *));
	if (!members)
		return false;
	memcpy(members, all, n * sizeof(const struct member *));
	n = move_forgotten_last(groups, members, n);
	struct view *edges = decode_first_members(groups, members, n, SLICES_MAX_EDGES);
	if (!edges)
		return false;
	drop_incomplete(edges);
	bool done = slices_build(edges, &arena, slices, &n_truncated);
	for (uint32_t number = 0; done && number < FACT_SUMMARY_PAGES; number++) {
		drafts[number].is_due = true;
		done = draft_page(groups, number, &slices[number], &drafts[number]);
	}
	drafts[0].state.n_omitted += n_truncated;
	view_unref(edges);
	return done;
}

/* Slices are used only if a live edge would be left out without them. False: out of memory. */
static bool draft_summary_pages(struct groups *groups, struct summary_draft *drafts,
				bool *ret_is_sliced)
{
	bool may_slice = group_n_live(groups, LEVEL_REGION) <= SLICES_MAX_EDGES;

	*ret_is_sliced = false;
	for (uint32_t number = 0; number < FACT_SUMMARY_PAGES; number++) {
		struct summary_draft *draft = &drafts[number];

		draft->is_due |= groups->is_sliced;
		if (draft->is_due && !draft_page(groups, number, NULL, draft))
			return false;
		*ret_is_sliced = may_slice && draft->state.n_omitted > 0;
		if (*ret_is_sliced)
			return draft_sliced(groups, drafts);
	}
	return true;
}

/* False: no page has changed. */
static bool drafts_init(const struct groups *groups, struct summary_draft *drafts)
{
	uint64_t sums[FACT_SUMMARY_PAGES] = { 0 };
	bool is_any_due = false;
	size_t n;
	const struct member *const *all = group_members(groups, LEVEL_REGION, &n);

	for (size_t i = 0; groups->role == GOSSIP_REPORTER && i < n; i++) {
		/* Other regions cannot tell which listed edges an evicted issuer has signed. */
		if (!groups_is_evicted(groups, &all[i]->id))
			sums[summary_page_of(all[i])] +=
				all[i]->hash + summary_incarnation(groups, all[i]) +
				(groups_forget_causes(groups, all[i])
					 ? 2
					 : 1); /* an expiring tombstone's hash is 0 */
	}
	for (uint32_t number = 0; number < FACT_SUMMARY_PAGES; number++) {
		const struct summary_page_state *page = &groups->pages[number];
		uint32_t next_key = next_key_of(sums, number);

		drafts[number] = (struct summary_draft){
			.state = { sums[number], next_key, page->n_omitted },
			.is_due = sums[number] != page->sum || next_key != page->next_key,
		};
		buf_init(&drafts[number].bytes, SWIM_MAX_FACT_BYTES);
		is_any_due |= drafts[number].is_due;
	}
	return is_any_due;
}

mono_t summary_run(struct groups *groups)
{
	struct summary_draft drafts[FACT_SUMMARY_PAGES];
	struct summary_changes changes = { .n = 0 };
	bool is_sliced;

	if (!groups->region_changed || groups->role < GOSSIP_GATEWAY)
		return MONO_NEVER;
	if (!groups_due(groups, groups->summary_at))
		return groups->summary_at;
	groups->region_changed = false;
	groups->summary_at = mono_add_ms(groups->now, SPACING_MS);
	if (!drafts_init(groups, drafts))
		return MONO_NEVER;

	bool done = draft_summary_pages(groups, drafts, &is_sliced);
	for (uint32_t number = 0; number < FACT_SUMMARY_PAGES; number++) {
		if (done && drafts[number].is_due) {
			publish_summary_page(groups, FACT_SUMMARY + number,
					     buf_span(&drafts[number].bytes), &changes);
			groups->pages[number] = drafts[number].state;
		}
		buf_fini(&drafts[number].bytes);
	}
	if (done)
		groups->is_sliced = is_sliced;
	groups->region_changed |= !done;
	push_summary_to_gtms(groups, &changes);
	return groups->region_changed ? groups->summary_at : MONO_NEVER;
}
