/* SPDX-License-Identifier: Apache-2.0
 *
 * rescue_targets: the record has its own encoding, because protobuf would need twice a fact's
 * size.
 *
 *     record   regions: names, services: names, u16 n, n rows; later versions may append
 *     names    u16 n, n times a name and a NUL
 *     row      u16 service, u8 region, u8 DRAINED | forward << 2 | n, n targets
 *     target   u8 region, u16 capacity: a 4-bit shift and a 12-bit value
 */
#include "cluster/records/rescue_targets.h"

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/must.h"
#include "core/base/obj.h"

#include <errno.h>
#include <stdlib.h>

enum { MAX_REGIONS = 255, DRAINED = 0x80, COUNT = 0x03, ROOM_BITS = 12, ANY_ROOM = 0xffff };
enum { MIN_ROW_BYTES = 4, FORWARD_SHIFT = 2 };
_Static_assert((int)RESCUE_MAX_TARGETS == (int)COUNT, "a row has room for any count");

struct names {
	const char **at;
	size_t n;
	uint16_t *slots; /* when writing: a hash table of 1 + index in `at`; 0: free */
	size_t n_slots;
};

/* ---- encoding ---- */

/* Adds the name if it is new. */
static size_t number_of(struct names *names, const char *name)
{
	size_t slot = hash_fixed(span_str(name), 0) % names->n_slots;

	for (; names->slots[slot]; slot = (slot + 1) % names->n_slots) {
		if (strcmp(names->at[names->slots[slot] - 1], name) == 0)
			return names->slots[slot] - 1U;
	}
	names->at[names->n++] = name;
	names->slots[slot] = (uint16_t)names->n;
	return names->n - 1;
}

static void put_names(struct buf *out, const struct names *names)
{
	buf_add_u16(out, names->n);
	for (size_t i = 0; i < names->n; i++)
		buf_add(out, span_of(names->at[i], strlen(names->at[i]) + 1));
}

static void put_room(struct buf *out, uint32_t rps)
{
	uint32_t shift = 0;

	while (rps >> shift >> ROOM_BITS)
		shift++;
	buf_add_u16(out, shift > 15 ? ANY_ROOM : shift << ROOM_BITS | rps >> shift);
}

static void put_row(struct buf *out, const struct rescue_row *row, struct names *regions,
		    struct names *services)
{
	MUST(row->n_targets <= RESCUE_MAX_TARGETS && row->forward <= RESCUE_FORWARD_ALL);
	buf_add_u16(out, number_of(services, row->service));
	buf_add_byte(out, (uint8_t)number_of(regions, row->region));
	buf_add_byte(out, (uint8_t)((row->is_drained ? DRAINED : 0) |
				    (unsigned)row->forward << FORWARD_SHIFT | row->n_targets));
	for (size_t i = 0; i < row->n_targets; i++) {
		buf_add_byte(out, (uint8_t)number_of(regions, row->targets[i].region));
		put_room(out, row->targets[i].room_rps);
	}
}

static size_t names_bytes(const struct names *names)
{
	size_t n_bytes = 2;

	for (size_t i = 0; i < names->n; i++)
		n_bytes += strlen(names->at[i]) + 1;
	return n_bytes;
}

int rescue_pack(const struct rescue_row *rows, size_t n, struct buf *out)
{
	if (n > NOTE_MAX_BYTES / MIN_ROW_BYTES)
		return err_new(-EMSGSIZE);
	size_t n_slots = n * (2 + RESCUE_MAX_TARGETS) + 1;
	CLEANUP(free_drop) const char **room = calloc(n_slots, sizeof(*room));
	CLEANUP(free_drop) uint16_t *slots = calloc(2 * n_slots, sizeof(*slots));
	if (!room || !slots)
		return err_new(-ENOMEM);
	struct names services = { room, 0, slots, n_slots };
	struct names regions = { room + n, 0, slots + n_slots, n_slots };
	struct buf table;

	buf_init(&table, (size_t)4 * NOTE_MAX_BYTES);
	buf_add_u16(&table, n);
	for (size_t i = 0; i < n; i++)
		put_row(&table, &rows[i], &regions, &services);
	bool fits = regions.n <= MAX_REGIONS &&
		    names_bytes(&regions) + names_bytes(&services) + table.len <= NOTE_MAX_BYTES;
	if (fits) {
		put_names(out, &regions);
		put_names(out, &services);
		buf_add(out, buf_span(&table));
	}
	bool failed = table.failed || out->failed;
	buf_fini(&table);
	if (!fits)
		return err_new(-EMSGSIZE);
	return failed ? err_new(-ENOMEM) : 0;
}

/* ---- decoding ---- */

static struct names read_names(struct cursor *c, struct arena *arena)
{
	size_t n = cursor_u16(c);
	const char **at = n <= c->rest.len ? arena_take(arena, (n + 1) * sizeof(*at)) : NULL;

	c->failed |= !at;
	for (size_t i = 0; at && i < n; i++)
		at[i] = (const char *)cursor_bytes(c, span_find(c->rest, 0) + 1).at;
	return (struct names){ .at = at, .n = c->failed ? 0 : n };
}

static const char *read_name(struct cursor *c, const struct names *names, size_t n_bytes)
{
	size_t number = cursor_uint(c, n_bytes);

	c->failed |= number >= names->n;
	return number < names->n ? names->at[number] : "";
}

static uint32_t read_room(struct cursor *c)
{
	uint32_t room = cursor_u16(c);

	return room == ANY_ROOM ? RESCUE_ANY_RPS : room % (1u << ROOM_BITS) << (room >> ROOM_BITS);
}

bool rescue_unpack(struct span note, const char *region, struct arena *arena,
		   struct rescue_row **ret_rows, size_t *ret_n)
{
	struct cursor c = cursor_over(note);
	struct names regions = read_names(&c, arena);
	struct names services = read_names(&c, arena);
	struct rescue_row *rows = arena_take(arena, (services.n + 1) * sizeof(*rows));
	size_t n = 0;

	if (!rows)
		return false;
	for (size_t left = cursor_u16(&c); left > 0 && !c.failed; left--) {
		struct rescue_row *row = &rows[n];

		row->service = read_name(&c, &services, 2);
		row->region = read_name(&c, &regions, 1);
		uint8_t flags = cursor_u8(&c);
		row->is_drained = flags & DRAINED;
		row->forward = flags >> FORWARD_SHIFT & RESCUE_FORWARD_ALL;
		row->n_targets = flags & COUNT;
		for (size_t i = 0; i < row->n_targets; i++) {
			row->targets[i].region = read_name(&c, &regions, 1);
			row->targets[i].room_rps = read_room(&c);
		}
		n += strcmp(row->region, region) == 0;
		c.failed |= n > services.n;
	}
	if (c.failed)
		return false;
	*ret_rows = rows;
	*ret_n = n;
	return true;
}
