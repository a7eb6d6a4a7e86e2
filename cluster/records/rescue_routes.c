/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_routes: views are sorted by ID, so all members pick the same first live GTM or reporter.
 *
 *     routes   u8 n, n regions, a record of rescue_targets.h
 *     region   its name and a NUL, u16 n, n edges
 *     edge     its ID, u8 n, n bytes of address, u16 port
 */
#include "cluster/records/rescue_routes.h"

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	MAX_REGIONS = 255,
	MAX_EDGES = 256, /* per region */
	MAX_EDGE_BYTES = MEMBER_ID_BYTES + 1 + 16 + 2,
	MAX_REGION_BYTES = VIEW_NAME_MAX + 3, /* without its edges */
	RESERVED_EDGES = 8,                   /* per region; rows are dropped to fit these */
	SCRATCH_BYTES = 16 * 1024 * 1024,
};

static int compare_ranks(const void *a, const void *b, void *seed)
{
	const struct ways_edge *x = a, *y = b;
	uint64_t x_rank = hash_fixed(span_of(x->id.bytes, MEMBER_ID_BYTES), *(uint64_t *)seed);
	uint64_t y_rank = hash_fixed(span_of(y->id.bytes, MEMBER_ID_BYTES), *(uint64_t *)seed);

	return x_rank < y_rank ? -1 : x_rank > y_rank;
}

void ways_narrow(struct ways_region *region, size_t max_edges, uint64_t seed)
{
	if (region->n_edges <= max_edges)
		return;
	qsort_r(region->edges, region->n_edges, sizeof(*region->edges), compare_ranks, &seed);
	region->n_edges = max_edges;
}

/* ---- decoding ---- */

static bool read_region(struct cursor *c, struct arena *arena, struct ways_region *region)
{
	struct span name = cursor_bytes(c, span_find(c->rest, 0) + 1);

	region->name = (const char *)name.at;
	region->n_edges = cursor_u16(c);
	if (c->failed || name.len > VIEW_NAME_MAX || region->n_edges > MAX_EDGES)
		return false;
	region->edges = arena_take(arena, (region->n_edges + 1) * sizeof(*region->edges));
	for (size_t i = 0; region->edges && i < region->n_edges; i++) {
		struct span id = cursor_bytes(c, MEMBER_ID_BYTES);
		struct span ip = cursor_bytes(c, cursor_u8(c));

		region->edges[i].addr = addr_from_ip(ip, cursor_u16(c));
		if (c->failed || !id.at || region->edges[i].addr.len == 0)
			return false;
		memcpy(region->edges[i].id.bytes, id.at, MEMBER_ID_BYTES);
	}
	return region->edges != NULL;
}

bool ways_unpack(struct span bytes, const char *region, struct arena *arena, struct ways *ret_ways)
{
	struct cursor c = cursor_over(bytes);
	struct ways ways = { .n_regions = cursor_u8(&c) };

	ways.regions = arena_take(arena, (ways.n_regions + 1) * sizeof(*ways.regions));
	for (size_t i = 0; i < ways.n_regions; i++) {
		if (!ways.regions || !read_region(&c, arena, &ways.regions[i]))
			return false;
	}
	ways.note = c.rest;
	if (!rescue_unpack(ways.note, region, arena, &ways.rows, &ways.n_rows))
		return false;
	*ret_ways = ways;
	return true;
}

/* ---- routes from this member's view ---- */

struct search {
	const struct view *view;
	const char *home;
	struct arena arena;
	const struct view_member **free; /* unused space for the member lists */
	struct place {
		const char *name;
		const struct view_member **members; /* those that accept rescued requests */
		size_t n;
	} places[MAX_REGIONS];
	size_t n_places;
};

static bool takes_requests(const struct view_member *member)
{
	if (!(member->roles & ROLE_EDGE) || !member_is_live(member->state) || member->draining ||
	    member->rescue_addr.len == 0)
		return false;
	for (size_t i = 0; i < member->n_services; i++) {
		if (member->services[i].health != HEALTH_DOWN)
			return true;
	}
	return false;
}

/* Finds or adds a region. Returns NULL if there are too many, or the name is too long. */
static const struct place *place_of(struct search *search, const char *region)
{
	for (size_t i = 0; i < search->n_places; i++) {
		if (strcmp(search->places[i].name, region) == 0)
			return &search->places[i];
	}
	if (search->n_places == MAX_REGIONS || strlen(region) >= VIEW_NAME_MAX)
		return NULL;
	struct place *place = &search->places[search->n_places++];
	*place = (struct place){ .name = region, .members = search->free };
	for (size_t i = 0; i < search->view->n_members; i++) {
		const struct view_member *member = &search->view->members[i];

		if (strcmp(member->region, region) == 0 && takes_requests(member))
			place->members[place->n++] = member;
	}
	search->free += place->n;
	return place;
}

static bool serves(const struct place *place, const char *name)
{
	for (size_t i = 0; place && i < place->n; i++) {
		const struct view_service *service = view_service_by_name(place->members[i], name);

		if (service && service->health != HEALTH_DOWN)
			return true;
	}
	return false;
}

static void check_row(struct search *search, struct rescue_row *row)
{
	size_t n = 0;

	for (size_t i = 0; i < row->n_targets; i++) {
		const char *region = row->targets[i].region;

		if (strcmp(region, search->home) != 0 &&
		    serves(place_of(search, region), row->service))
			row->targets[n++] = row->targets[i];
	}
	row->n_targets = n;
}

static void put_place(struct search *search, const struct place *place, size_t max_edges,
		      struct buf *out)
{
	struct ways_region region = { .n_edges = place->n };

	region.edges = arena_take(&search->arena, (place->n + 1) * sizeof(*region.edges));
	if (!region.edges) {
		out->failed = true;
		return;
	}
	for (size_t i = 0; i < place->n; i++)
		region.edges[i] =
			(struct ways_edge){ place->members[i]->id, place->members[i]->rescue_addr };
	ways_narrow(&region, max_edges, hash_fixed(span_str(search->home), 0));
	buf_add(out, span_of(place->name, strlen(place->name) + 1));
	buf_add_u16(out, region.n_edges);
	for (size_t i = 0; i < region.n_edges; i++) {
		struct span ip = addr_ip(&region.edges[i].addr);

		buf_add(out, span_of(region.edges[i].id.bytes, MEMBER_ID_BYTES));
		buf_add_byte(out, (uint8_t)ip.len);
		buf_add(out, ip);
		buf_add_u16(out, addr_port(&region.edges[i].addr));
	}
}

/* The regions share the space that the rows leave. */
static int put_all(struct search *search, struct span note, struct buf *out)
{
	size_t each_bytes = (NOTE_MAX_BYTES - note.len) / MAX(search->n_places, (size_t)1);

	if (each_bytes < MAX_REGION_BYTES + MAX_EDGE_BYTES)
		return err_new(-EMSGSIZE);
	size_t max_edges = MIN((each_bytes - MAX_REGION_BYTES) / MAX_EDGE_BYTES, (size_t)MAX_EDGES);
	buf_add_byte(out, (uint8_t)search->n_places);
	for (size_t i = 0; i < search->n_places; i++)
		put_place(search, &search->places[i], max_edges, out);
	buf_add(out, note);
	return 0;
}

static void hear(struct buf *heard, struct span note)
{
	buf_empty(heard);
	buf_add(heard, note);
}

/* Uses the record of a dead GTM only if no record is cached. */
static void listen_to_gtms(struct search *search, struct buf *heard)
{
	for (size_t i = 0; i < search->view->n_members; i++) {
		const struct view_member *member = &search->view->members[i];
		bool lives = member_is_known_live(member);
		struct span note = member->notes[NOTE_RESCUE];
		struct rescue_row *rows;
		size_t n;

		if (!note.len || (!lives && heard->len) ||
		    !rescue_unpack(note, search->home, &search->arena, &rows, &n))
			continue;
		hear(heard, note);
		if (lives)
			return;
	}
}

/* Leaves space for the edges. A GTM whose record is full lists the most urgent rows first. */
static int pack_rows(const struct search *search, const struct rescue_row *rows, size_t n,
		     struct buf *note)
{
	size_t edges_bytes =
		MIN(search->n_places * (MAX_REGION_BYTES + RESERVED_EDGES * MAX_EDGE_BYTES),
		    (size_t)NOTE_MAX_BYTES / 2);
	int r;

	while ((r = rescue_pack(rows, n, note)) == 0 && note->len + edges_bytes > NOTE_MAX_BYTES) {
		buf_empty(note);
		n -= 1 + n / 64;
	}
	return err_pass(r);
}

static int find_ourselves(struct search *search, struct buf *heard, struct buf *out)
{
	struct rescue_row *rows = NULL;
	struct buf note;
	size_t n = 0;

	listen_to_gtms(search, heard);
	search->free = arena_take(&search->arena,
				  search->view->n_members * sizeof(const struct view_member *));
	if (!search->free || (heard->len && !rescue_unpack(buf_span(heard), search->home,
							   &search->arena, &rows, &n)))
		return err_new(-ENOMEM);
	(void)place_of(search, search->home);
	for (size_t i = 0; i < n; i++)
		check_row(search, &rows[i]);
	buf_init(&note, NOTE_MAX_BYTES);
	int r = pack_rows(search, rows, n, &note);
	if (r == 0)
		r = put_all(search, buf_span(&note), out);
	buf_fini(&note);
	return err_pass(r);
}

/* ---- routes from a reporter ---- */

static void listen_to_speakers(struct search *search, struct buf *heard, struct buf *out)
{
	for (size_t i = 0; i < search->view->n_members; i++) {
		const struct view_member *member = &search->view->members[i];
		struct ways ways;

		if (member->post != POST_SPEAKS || !member_is_live(member->state) ||
		    !ways_unpack(member->notes[NOTE_WAYS], search->home, &search->arena, &ways))
			continue;
		if (ways.n_rows == 0 && heard->len)
			continue; /* it has just started, and has no GTM record yet */
		hear(out, member->notes[NOTE_WAYS]);
		if (ways.n_rows > 0) {
			hear(heard, ways.note); /* in case of promotion to reporter */
			return;
		}
	}
}

int ways_find(const struct view *view, struct buf *heard, struct buf *out)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	int r = 0;

	if (!self)
		return 0;
	struct search search = { .view = view, .home = self->region };
	arena_init(&search.arena, SCRATCH_BYTES);
	if (view->is_regional)
		listen_to_speakers(&search, heard, out);
	else
		r = find_ourselves(&search, heard, out);
	arena_fini(&search.arena);
	return r == 0 && (out->failed || heard->failed) ? err_new(-ENOMEM) : err_pass(r);
}
