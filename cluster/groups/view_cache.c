/* SPDX-License-Identifier: Apache-2.0
 *
 * view_cache: decodes members and summary pages for views, and caches the results.
 *
 * Each entry stores a hash of everything that it was decoded from, so no event has to
 * invalidate it. A decoded part is itself a small view, which the published views borrow from.
 */
#include "cluster/groups/view_cache.h"

#include "core/base/crypto.h"
#include "core/base/release.h"

/* Subscribers usually hold the last two views, and a steering decision may hold an older one. */
enum { N_RECENT_VIEWS = 4 };

struct cached_page {
	uint64_t hash;      /* of its inputs; 0: the page is not used */
	struct view *edges; /* a reference; NULL: unused or invalid */
	uint32_t next_key;
	bool is_sliced; /* its services depend on all pages */
};

struct cached_member {
	UT_hash_handle hh;
	const struct member *member; /* the key; it may have been freed */
	uint64_t decoded_hash, summary_hash;
	struct view *decoded; /* a reference, or NULL */
	bool is_used, is_summary_used;
	uint32_t dropped_pages; /* a bit for each page whose old rows are still in the index */
	struct cached_summary summary;
	struct cached_page pages[FACT_SUMMARY_PAGES];
};
_Static_assert(FACT_SUMMARY_PAGES <= 32 && SUMMARY_MAX_ROWS <= 256, "a row's position fits");

struct view_cache {
	struct groups *groups;
	struct summary_secrets secrets; /* this member's */
	struct cached_member *members;
	struct buf rows, new_rows;           /* of struct cached_row */
	struct view *recent[N_RECENT_VIEWS]; /* references or NULL, newest first */
	struct buf scratch;
	bool has_built, has_failed;
};

/* ---- decoding one member, from its own facts or its row in a region summary ---- */

/* Decoded service reports of more than one page are cached: an edge is decoded whenever its load
 * changes, and decoding thousands of services per edge would keep the cluster thread busy. Entries
 * are keyed by content, so equal reports share one, and are dropped when a view does not use them.
 */
struct cached_services {
	uint64_t key;
	struct view *decoded; /* one member; views that borrow its names hold a reference */
	bool is_used;
	UT_hash_handle hh;
};

static uint64_t service_report_key(const struct facts *facts)
{
	uint64_t key = 0;

	for (uint32_t page = 0; page < FACT_MAX_PAGES; page++) {
		const struct fact *fact = facts_find(facts, FACT_SERVICES + page);

		key += fact ? fact->hash : 0;
	}
	return key;
}

static bool decode_service_report(struct groups *groups, const struct facts *facts,
				  struct view *view, struct view_member *out)
{
	bool ok = service_pages_unpack(&groups->decoder, facts, view, out);

	view_hash_services(out);
	return ok;
}

static struct cached_services *find_cached_services(const struct groups *groups, uint64_t key)
{
	struct cached_services *entry;

	TABLE_FIND(groups->service_cache, span_of(&key, sizeof(key)), entry);
	return entry;
}

/* NULL: out of memory. */
static struct cached_services *find_or_decode_services(struct groups *groups,
						       const struct facts *facts)
{
	uint64_t key = service_report_key(facts);
	struct cached_services *entry = find_cached_services(groups, key);

	if (entry)
		return entry;
	entry = calloc(1, sizeof(*entry));
	if (!entry)
		return NULL;
	entry->key = key;
	entry->decoded = view_new(1);
	if (entry->decoded &&
	    decode_service_report(groups, facts, entry->decoded, entry->decoded->members) &&
	    TABLE_ADD(groups->service_cache, span_of(&entry->key, sizeof(key)), entry))
		return entry;
	view_unref(entry->decoded);
	free(entry);
	return NULL;
}

/* Sets the services of `out` from the member's facts. False: out of memory. */
static bool service_cache_describe(struct groups *groups, const struct member *member,
				   struct view *view, struct view_member *out)
{
	if (!fact_is_allowed(FACT_SERVICES, out->roles))
		return true;
	out->services_incomplete = !service_pages_are_complete(&member->facts);
	if (facts_bytes(&member->facts, FACT_SERVICES + 1).len == 0)
		return decode_service_report(groups, &member->facts, view, out);

	struct cached_services *entry = find_or_decode_services(groups, &member->facts);
	if (!entry || !view_hold(view, entry->decoded))
		return false;
	const struct view_member *decoded = entry->decoded->members;
	entry->is_used = true;
	out->services_hash = decoded->services_hash;
	/* The rows are copied because each view adds its own load figures. */
	out->services = view_services(view, decoded->n_services);
	for (; out->services && out->n_services < decoded->n_services; out->n_services++)
		out->services[out->n_services] = decoded->services[out->n_services];
	return out->services != NULL;
}

void service_cache_sweep(struct groups *groups, bool drop_all)
{
	struct cached_services *entry, *next;

	TABLE_FOREACH (groups->service_cache, entry, next) {
		if ((entry->is_used || view_is_shared(entry->decoded)) && !drop_all) {
			entry->is_used = false;
			continue;
		}
		MUST(groups->service_cache);
		TABLE_DELETE(groups->service_cache, entry);
		view_unref(entry->decoded);
		free(entry);
	}
}

static void decode_node_fact(struct pb_decoder *decoder, struct span bytes, struct view *view,
			     struct view_member *out)
{
	struct node_fact node;

	out->version = "";
	if (bytes.len == 0 || !fact_unpack_node(decoder, bytes, &node))
		return;
	out->has_location = node.has_location;
	out->latitude = node.latitude;
	out->longitude = node.longitude;
	memcpy(out->addresses, node.addresses, node.n_addresses * sizeof(struct addr));
	out->n_addresses = node.n_addresses;
	out->ports = node.ports;
	out->rescue_addr = node.rescue_addr;
	out->can_own_keys = node.can_own_keys;
	out->hides_admin = node.hides_admin;
	out->capacity_rps = node.capacity_rps;
	out->is_too_old = release_is_too_old(node.version);
	const char *version = view_str(view, node.version);
	if (version)
		out->version = version;
}

static void decode_load_fact(struct groups *groups, const struct member *member, struct view *view,
			     struct view_member *out)
{
	struct load_fact load = groups->load;

	if (!fact_is_allowed(FACT_LOAD, out->roles) ||
	    (!member->is_self &&
	     !fact_unpack_load(&groups->decoder, facts_bytes(&member->facts, FACT_LOAD), &load)))
		return;
	out->load_rps = load.requests_per_second;
	out->open_connections = load.open_connections;
	out->busy_permille = load.busy_permille;
	out->traffic = load.traffic;
	out->errors = view_errors(view, &load.errors);
	for (size_t i = 0; i < out->n_services; i++) {
		size_t at = load_fact_find_key(&load, out->services[i].key);

		out->services[i].load_rps = at < load.n_services ? load.services_rps[at] : 0;
	}
}

void member_view_copy_record(const struct member *member, enum record_kind record,
			     struct view *view, struct view_member *out)
{
	if (fact_is_allowed(fact_record_key(record), out->roles))
		out->records[record] =
			view_bytes(view, facts_bytes(&member->facts, fact_record_key(record)));
}

/* Sets the fields that come from membership rather than from facts. */
static void member_view_set_state(const struct member *member, struct view_member *out)
{
	out->state = member->state;
	out->was_refused = member->state == MEMBER_DEAD && member->was_refused;
	out->incarnation = member->incarnation;
	out->gossip_addr = member->alive.addr;
}

bool member_view_from_facts(struct groups *groups, const struct member *member, struct view *view,
			    struct view_member *out)
{
	const struct certificate *certificate = member_certificate(groups, member);

	out->id = member->id;
	member_view_set_state(member, out);
	out->name = view_str(view, certificate->name);
	out->region = view_str(view, certificate->region);
	out->roles = certificate->roles;
	out->issuer = certificate->issuer;
	decode_node_fact(&groups->decoder, facts_bytes(&member->facts, FACT_NODE), view, out);
	if (!service_cache_describe(groups, member, view, out))
		return false;
	decode_load_fact(groups, member, view, out);
	for (enum record_kind record = 0; record < N_RECORD_KINDS; record++)
		member_view_copy_record(member, record, view, out);
	(void)fact_unpack_drain(&groups->decoder, facts_bytes(&member->facts, FACT_DRAIN),
				&out->draining, &out->staleness);
	return out->name && out->region;
}

/* The service names in `summary` must already belong to the view. */
static bool member_view_from_row(struct groups *groups, const struct summary_fact *summary,
				 const struct summary_row *row, struct view *view,
				 struct view_member *out)
{
	out->id = row->id;
	out->incarnation = row->incarnation;
	out->gossip_addr = row->gossip_addr;
	out->name = view_str(view, row->name);
	out->roles = ROLE_EDGE;
	out->gossip_role = GOSSIP_LOCAL;
	out->is_indirect = true;
	out->draining = row->draining;
	out->staleness = row->staleness;
	out->records[RECORD_CONFIG] = view_bytes(view, row->config);
	out->records[RECORD_ROLLOUT] = view_bytes(view, row->rollout);
	decode_node_fact(&groups->decoder, row->node, view, out);
	out->services = view_services(view, summary->n_services);
	for (size_t i = 0; out->services && i < summary->n_services; i++) {
		if (row->health[i] != SUMMARY_NO_SERVICE)
			out->services[out->n_services++] = (struct view_service){
				.name = summary->services[i],
				.health = (enum health_state)row->health[i],
				.capacity_rps = row->capacities_rps ? row->capacities_rps[i] : 0,
			};
	}
	view_hash_services(out);
	return out->name && out->services;
}

/* Only members, which have the secrets anyway, see these fingerprints. */
static struct summary_secrets secret_fingerprints(const struct keyring *keyring)
{
	struct summary_secrets secrets = { .n = 0 };

	for (; secrets.n < keyring->n_secrets; secrets.n++) {
		const struct keyring_secret *secret = &keyring->secrets[secrets.n];
		uint32_t mark = htonl(
			(uint32_t)hash_fixed(span_of(secret->bytes, CRYPTO_KEY_BYTES), secret->id));

		memcpy(secrets.fingerprints[secrets.n], &mark, sizeof(mark));
	}
	return secrets;
}

struct summary_secrets member_view_secrets(struct groups *groups, const struct member *member)
{
	struct summary_secrets secrets = { .n = 0 };
	struct keyring keyring;

	if (fact_unpack_keyring(&groups->decoder, facts_bytes(&member->facts, FACT_KEYRING),
				&keyring))
		secrets = secret_fingerprints(&keyring);
	crypto_wipe(&keyring, sizeof(keyring));
	return secrets;
}

void groups_set_keyring(struct groups *groups, const struct keyring *keyring)
{
	groups->keyring = keyring;
}

/* ---- entries ---- */

static struct cached_member *cached_member_find(struct cached_member *table,
						const struct member *member)
{
	struct cached_member *entry;

	TABLE_FIND(table, span_of(&member, sizeof(void *)), entry);
	return entry;
}

static struct cached_member *cached_member_get(struct view_cache *cache,
					       const struct member *member)
{
	struct cached_member *entry = cached_member_find(cache->members, member);

	if (entry)
		return entry;
	entry = calloc(1, sizeof(*entry));
	if (!entry)
		return NULL;
	entry->member = entry->summary.reporter = member;
	if (!TABLE_ADD(cache->members, span_of(&entry->member, sizeof(void *)), entry))
		free(TAKE(entry));
	return entry;
}

static void drop_cached_page(struct cached_member *entry, uint32_t number)
{
	if (entry->pages[number].edges)
		entry->dropped_pages |= UINT32_C(1) << number;
	view_unref(entry->pages[number].edges);
	entry->pages[number] = (struct cached_page){ 0 };
}

static void drop_cached_summary(struct cached_member *entry)
{
	for (uint32_t i = 0; i < FACT_SUMMARY_PAGES; i++)
		drop_cached_page(entry, i);
	view_unref(TAKE(entry->summary.holder));
}

/* The inputs that all parts of a member have in common. */
static uint64_t hash_member_identity(const struct view_cache *cache, const struct member *member)
{
	const struct certificate *certificate = member_certificate(cache->groups, member);
	uint64_t hash = hash_keyed(span_of(member->id.bytes, MEMBER_ID_BYTES)) + certificate->roles;

	hash = hash_fixed(span_str(certificate->name),
			  hash + member_id_number(&certificate->issuer));
	hash = hash_fixed(span_str(certificate->region), hash);
	return hash_fixed(span_of(&cache->secrets, sizeof(cache->secrets)), hash);
}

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

/* ---- members ---- */

uint8_t view_cache_secrets(struct view_cache *cache, const struct member *member)
{
	const struct summary_secrets remote = member_view_secrets(cache->groups, member);

	return secrets_held(&cache->secrets, &remote);
}

static bool decode_direct_member(struct view_cache *cache, const struct member *member,
				 struct view *view, struct view_member *out)
{
	*out = (struct view_member){ .has_secrets = view_cache_secrets(cache, member),
				     .gossip_role = gateway_role_of(member) };
	return member_view_from_facts(cache->groups, member, view, out);
}

bool view_cache_member(struct view_cache *cache, const struct member *member, struct view *view,
		       struct view_member *out)
{
	/* This member's load is not a fact. A cache's first view may be its only one. */
	if (member->is_self || !cache->has_built)
		return decode_direct_member(cache, member, view, out);
	struct cached_member *entry = cached_member_get(cache, member);
	uint64_t hash = hash_member_identity(cache, member) + member->facts.hash;

	if (!entry)
		return false;
	if (!entry->decoded || entry->decoded_hash != hash) {
		view_unref(entry->decoded);
		entry->decoded = view_new(1);
		entry->decoded_hash = hash;
		if (!entry->decoded ||
		    !decode_direct_member(cache, member, entry->decoded, entry->decoded->members))
			return false;
	}
	entry->is_used = true;
	view_member_assign(out, entry->decoded->members);
	member_view_set_state(member, out);
	return view_hold(view, entry->decoded);
}

/* ---- summary pages ---- */

struct summary_update {
	struct view_cache *cache;
	struct cached_member *entry;
	struct arena arena;
	struct slice_index slices;
	struct view *sliced_services; /* a reference; NULL: `slices` is not filled yet */
};

static bool unpack_summary_page(struct summary_update *update, uint32_t number,
				struct summary_fact *ret_page)
{
	return summary_unpack(&update->cache->groups->decoder,
			      facts_bytes(&update->entry->member->facts, FACT_SUMMARY + number),
			      &update->arena, ret_page);
}

/* Also reads the pages that are skipped as copies of another reporter's. */
static bool index_slices(struct summary_update *update)
{
	struct summary_fact page;

	if (update->sliced_services)
		return true;
	for (uint32_t i = 0; i < FACT_SUMMARY_PAGES; i++)
		update->slices.slices[i] =
			unpack_summary_page(update, i, &page) ? page.slice : NULL;
	update->sliced_services = view_new(0);
	return update->sliced_services &&
	       slices_index(&update->slices, &update->arena, update->sliced_services);
}

static bool keep_service_names(struct summary_update *update, struct summary_fact *page,
			       struct view *edges)
{
	if (page->slice) {
		page->n_services = 0;
		return index_slices(update) && view_hold(edges, update->sliced_services);
	}
	for (size_t i = 0; i < page->n_services; i++) {
		page->services[i] = view_str(edges, page->services[i]);
		if (!page->services[i])
			return false;
	}
	return true;
}

/* False: out of memory. An invalid page has no rows. */
static bool decode_cached_page(struct summary_update *update, uint32_t number)
{
	struct view_cache *cache = update->cache;
	struct summary_fact page;

	if (!unpack_summary_page(update, number, &page))
		return true;
	struct view *edges = view_new(page.n_rows);
	update->entry->pages[number] = (struct cached_page){ .edges = edges,
							     .next_key = page.next_key,
							     .is_sliced = page.slice != NULL };
	if (!edges || !keep_service_names(update, &page, edges))
		return false;
	for (size_t i = 0; i < page.n_rows; i++) {
		const struct summary_row *row = &page.rows[i];
		struct view_member *edge = &edges->members[i];

		if (!member_view_from_row(cache->groups, &page, row, edges, edge) ||
		    (page.slice &&
		     !slices_describe(&update->slices, update->sliced_services, edge)))
			return false;
		edge->reporter = update->entry->member->id;
		edge->has_secrets = secrets_held(&cache->secrets, &row->secrets);
		edge->details_id = view_new_details_id();
		const struct cached_row indexed = { .id = row->id,
						    .edge = edge,
						    .summary = &update->entry->summary,
						    .details_id = edge->details_id,
						    .services = edge->services,
						    .state = row->state,
						    .page = (uint8_t)number,
						    .index = (uint8_t)i,
						    .is_forgotten = row->is_forgotten };
		buf_add(&cache->new_rows, span_of(&indexed, sizeof(indexed)));
	}
	return true;
}

/* Returns the sum of the hashes. An empty page has hash 0, and `member` may be NULL. */
static uint64_t hash_summary_pages(const struct member *member, uint64_t *ret_hashes)
{
	uint64_t sum = 0;

	memset(ret_hashes, 0, FACT_SUMMARY_PAGES * sizeof(*ret_hashes));
	for (size_t i = 0; member && i < member->facts.n; i++) {
		const struct fact *fact = member->facts.all[i];

		if (fact_is_summary(fact->record.key) && fact->record.bytes.len > 0) {
			ret_hashes[fact->record.key - FACT_SUMMARY] = fact->hash;
			sum += fact->hash;
		}
	}
	return sum;
}

static bool update_cached_pages(struct summary_update *update, const struct member *first,
				uint64_t identity)
{
	struct cached_member *entry = update->entry;
	uint64_t hashes[FACT_SUMMARY_PAGES], echoes[FACT_SUMMARY_PAGES];
	uint64_t of_all = hash_summary_pages(entry->member, hashes);

	(void)hash_summary_pages(first, echoes);
	for (uint32_t i = 0; i < FACT_SUMMARY_PAGES; i++) {
		struct cached_page *page = &entry->pages[i];
		bool is_used = hashes[i] && hashes[i] != echoes[i];

		if (is_used && page->hash == identity + (page->is_sliced ? of_all : hashes[i]))
			continue;
		drop_cached_page(entry, i);
		if (!is_used)
			continue;
		if (!decode_cached_page(update, i))
			return false;
		page->hash = identity + (page->is_sliced ? of_all : hashes[i]);
	}
	return true;
}

/* With a holder, a view takes one reference for each reporter instead of one for each page. */
static bool hold_cached_pages(struct cached_member *entry, const char *region)
{
	struct cached_summary *summary = &entry->summary;

	view_unref(summary->holder);
	summary->holder = view_new(0);
	summary->region = summary->holder ? view_str(summary->holder, region) : NULL;
	summary->lacks_page = false;
	for (uint32_t i = 0; summary->region && i < FACT_SUMMARY_PAGES; i++) {
		const struct cached_page *page = &entry->pages[i];

		if (page->edges && !view_hold(summary->holder, page->edges))
			return false;
		summary->lacks_page |=
			page->next_key && !facts_bytes(&entry->member->facts, page->next_key).len;
	}
	return summary->region != NULL;
}

struct cached_summary *view_cache_summary(struct view_cache *cache, const struct member *reporter,
					  const struct member *first)
{
	struct cached_member *entry = cached_member_get(cache, reporter);
	const uint64_t identity = hash_member_identity(cache, reporter);
	const uint64_t facts[] = { reporter->facts.hash, first ? first->facts.hash : 0 };
	const uint64_t hash = hash_fixed(span_of(facts, sizeof(facts)), identity);
	bool ok = entry != NULL;

	if (entry && (!entry->summary.holder || entry->summary_hash != hash)) {
		struct summary_update update = { .cache = cache, .entry = entry };

		arena_init(&update.arena, GROUPS_SCRATCH_BYTES);
		ok = update_cached_pages(&update, first, identity) &&
		     hold_cached_pages(entry, member_certificate(cache->groups, reporter)->region);
		view_unref(update.sliced_services);
		arena_fini(&update.arena);
	}
	cache->has_failed |= !ok;
	if (!ok)
		return NULL;
	entry->summary_hash = hash;
	entry->is_used = entry->is_summary_used = true;
	return &entry->summary;
}

/* ---- the index of rows ---- */

static int compare_cached_rows(const void *a, const void *b)
{
	const struct cached_row *x = a, *y = b;

	return member_id_compare(&x->id, &y->id);
}

static void remove_dropped_rows(struct view_cache *cache)
{
	struct cached_row *rows = (void *)cache->rows.at;
	size_t n = 0;

	for (size_t i = 0; i < cache->rows.len / sizeof(*rows); i++) {
		const struct cached_member *entry =
			CONTAINER_OF(rows[i].summary, struct cached_member, summary);

		if (!(entry->dropped_pages >> rows[i].page & 1))
			rows[n++] = rows[i];
	}
	cache->rows.len = n * sizeof(*rows);
}

/* Merges in place, from the end. */
static void insert_new_rows(struct view_cache *cache)
{
	struct cached_row *added = (void *)cache->new_rows.at;
	size_t n_added = cache->new_rows.len / sizeof(*added), n = cache->rows.len / sizeof(*added);

	if (n_added == 0)
		return;
	qsort(added, n_added, sizeof(*added), compare_cached_rows);
	buf_add(&cache->rows, buf_span(&cache->new_rows));
	for (struct cached_row *rows = (void *)cache->rows.at; n_added && !cache->rows.failed;) {
		struct cached_row *last = &rows[n + n_added - 1];

		*last = n && compare_cached_rows(&rows[n - 1], &added[n_added - 1]) > 0
				? rows[--n]
				: added[--n_added];
	}
}

bool view_cache_rows(struct view_cache *cache, const struct cached_row **ret_rows, size_t *ret_n)
{
	struct cached_member *entry, *next;
	bool any_dropped = false;

	TABLE_FOREACH (cache->members, entry, next) {
		if (entry->summary.holder && !entry->is_summary_used)
			drop_cached_summary(entry);
		any_dropped |= entry->dropped_pages != 0;
	}
	if (any_dropped)
		remove_dropped_rows(cache);
	insert_new_rows(cache);
	*ret_rows = (void *)cache->rows.at;
	*ret_n = cache->rows.len / sizeof(**ret_rows);
	return !cache->has_failed && !cache->rows.failed && !cache->new_rows.failed;
}

/* ---- views ---- */

void *view_cache_scratch(struct view_cache *cache, size_t len)
{
	buf_reset(&cache->scratch);
	return buf_reserve(&cache->scratch, len);
}

/* The members start within a margin, where the middle one keeps its place. A member that is added
 * or removed then moves only those between it and the nearer end. */
static struct view *recycle_aligned(struct view *old, size_t n_members,
				    const struct member_id *middle)
{
	size_t margin = n_members / 64 + (old ? 4 : 0);
	uintptr_t was_at = old ? (uintptr_t)view_member_by_id(old, middle) : 0;
	struct view *view = view_recycle(old, n_members + margin);

	if (!view)
		return NULL;
	size_t first = (was_at - (uintptr_t)view->members) / sizeof(*view->members) - n_members / 2;
	view->members += first <= margin ? first : margin / 2;
	view->n_members = n_members;
	return view;
}

struct view *view_cache_take_view(struct view_cache *cache, size_t n_members,
				  const struct member_id *middle)
{
	struct cached_member *entry, *next;
	size_t at = 0;

	while (at + 1 < N_RECENT_VIEWS && cache->recent[at] && view_is_shared(cache->recent[at]))
		at++;
	struct view *view = recycle_aligned(cache->recent[at], n_members, middle);
	for (; at > 0; at--)
		cache->recent[at] = cache->recent[at - 1];
	cache->recent[0] = view;
	if (!view)
		return NULL;
	TABLE_FOREACH (cache->members, entry, next) {
		if (entry->summary.holder && !view_hold(view, entry->summary.holder))
			return NULL;
	}
	return view_ref(view);
}

void view_cache_begin(struct view_cache *cache, struct groups *groups)
{
	cache->groups = groups;
	cache->secrets = groups->keyring ? secret_fingerprints(groups->keyring)
					 : member_view_secrets(groups, groups_me(groups));
	cache->has_failed = false;
	buf_reset(&cache->new_rows);
}

void view_cache_end(struct view_cache *cache, bool has_failed)
{
	struct cached_member *entry, *next;

	TABLE_FOREACH (cache->members, entry, next) {
		if (entry->is_used && !has_failed) {
			entry->is_used = entry->is_summary_used = false;
			entry->dropped_pages = 0;
			continue;
		}
		MUST(cache->members);
		TABLE_DELETE(cache->members, entry);
		drop_cached_summary(entry);
		view_unref(entry->decoded);
		free(entry);
	}
	if (has_failed)
		buf_reset(&cache->rows);
	cache->has_built = true;
}

struct view_cache *view_cache_new(void)
{
	struct view_cache *cache = calloc(1, sizeof(*cache));

	if (cache) {
		buf_init(&cache->scratch, GROUPS_SCRATCH_BYTES);
		buf_init(&cache->rows, GROUPS_SCRATCH_BYTES);
		buf_init(&cache->new_rows, GROUPS_SCRATCH_BYTES);
	}
	return cache;
}

void view_cache_free(struct view_cache *cache)
{
	if (!cache)
		return;
	view_cache_end(cache, true);
	for (size_t i = 0; i < N_RECENT_VIEWS; i++)
		view_unref(cache->recent[i]);
	buf_fini(&cache->scratch);
	buf_fini(&cache->rows);
	buf_fini(&cache->new_rows);
	free(cache);
}
