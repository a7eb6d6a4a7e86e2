/* SPDX-License-Identifier: Apache-2.0
 *
 * consistent_hash: the hash ring and the Maglev table.
 *
 * The ring's points are radix-sorted, because a comparison sort of 250,000 would stall the loop. A
 * lookup reads an index, which has at least one entry per point, and scans a point or two.
 *
 * The table follows "Maglev: A Fast and Reliable Software Network Load Balancer" (NSDI 2016, 3.4).
 * In weighted round robin, each member claims the next free entry in its own permutation of it.
 */
#include "edge/balance/consistent_hash.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

#define TABLE_KIND OBJ_KIND('k', 'e', 'y', 't')

struct key_ring {
	uint64_t *points; /* sorted; high half: position, low half: member index */
	size_t n_points;
	uint32_t *starts; /* index by a hash's high bits: the first candidate point */
	unsigned shift;   /* extracts those bits from a 32-bit hash */
};

struct key_maglev {
	uint32_t *slots;
};

struct key_table {
	uint32_t kind;
	enum key_table_kind of;
	union {
		struct key_ring ring;
		struct key_maglev maglev;
	};
};

/* Returns the member's n-th hash. It depends only on the id, so all edges agree. */
static uint64_t key_draw(const struct key_table_member *member, uint64_t n)
{
	return hash_fixed(span_of(&member->id, sizeof(member->id)), n);
}

static uint32_t key_max_weight(const struct key_table_member *members, size_t n_members)
{
	uint32_t max = 1;

	for (size_t i = 0; i < n_members; i++)
		max = MAX(max, members[i].weight);
	return max;
}

/* ---- ring ---- */

/* 256 points keep the members' shares within 20% of each other. Above LARGE_POOL members, fewer
 * points suffice, because each member matters less. */
enum { POINTS = 256, POINTS_OF_MANY = 64, MANY = 256, DIGITS = 256, DIGIT_BITS = 8 };

/* The heaviest member gets `max_points`, so removing a lighter one changes no other points. */
static size_t n_points_of(const struct key_table_member *member, uint32_t max_weight, size_t most)
{
	size_t n = (most * member->weight + max_weight / 2) / max_weight;

	return MAX(n, 1);
}

static void points_fill(struct key_ring *ring, const struct key_table_member *members,
			size_t n_members, size_t most)
{
	uint32_t max_weight = key_max_weight(members, n_members);

	for (size_t i = 0; i < n_members; i++) {
		size_t n = n_points_of(&members[i], max_weight, most);
		for (uint64_t j = 0; j < n; j++)
			ring->points[ring->n_points++] =
				(key_draw(&members[i], j) & ~(uint64_t)UINT32_MAX) | i;
	}
}

/* One stable pass of the radix sort. */
static void points_sort_by(const uint64_t *from, uint64_t *to, size_t n, unsigned shift)
{
	size_t at[DIGITS + 1] = { 0 };

	for (size_t i = 0; i < n; i++)
		at[(from[i] >> shift) % DIGITS + 1]++;
	for (size_t i = 0; i < DIGITS; i++)
		at[i + 1] += at[i];
	for (size_t i = 0; i < n; i++)
		to[at[(from[i] >> shift) % DIGITS]++] = from[i];
}

static void points_sort(uint64_t *points, uint64_t *other, size_t n)
{
	/* After four passes, an even number, the result is back in `points`. */
	for (unsigned shift = 32; shift < 64; shift += 2 * DIGIT_BITS) {
		points_sort_by(points, other, n, shift);
		points_sort_by(other, points, n, shift + DIGIT_BITS);
	}
}

static void starts_fill(struct key_ring *ring, size_t n_starts)
{
	size_t point = 0;

	for (size_t i = 0; i < n_starts; i++) {
		while (point < ring->n_points &&
		       (ring->points[point] >> 32) < (uint64_t)i << ring->shift)
			point++;
		ring->starts[i] = (uint32_t)point;
	}
}

static int key_ring_init(struct key_ring *ring, const struct key_table_member *members,
			 size_t n_members)
{
	size_t most = n_members > MANY ? POINTS_OF_MANY : POINTS;
	unsigned bits = 1;

	while (((size_t)1 << bits) < most * n_members && bits < 31)
		bits++;
	*ring = (struct key_ring){ .shift = 32 - bits };
	ring->points = calloc(most * n_members, sizeof(*ring->points));
	ring->starts = calloc((size_t)1 << bits, sizeof(*ring->starts));
	CLEANUP(free_drop) uint64_t *other = calloc(most * n_members, sizeof(*other));
	if (!ring->points || !ring->starts || !other)
		return err_new(-ENOMEM);
	points_fill(ring, members, n_members, most);
	points_sort(ring->points, other, ring->n_points);
	starts_fill(ring, (size_t)1 << bits);
	return 0;
}

static uint32_t key_ring_find(const struct key_ring *ring, uint64_t hash)
{
	uint32_t where = (uint32_t)(hash >> 32);
	size_t i = ring->starts[where >> ring->shift];

	while (i < ring->n_points && ring->points[i] >> 32 < where)
		i++;
	return (uint32_t)ring->points[i < ring->n_points ? i : 0];
}

/* ---- Maglev ---- */

/* A prime, so that every skip visits all entries. A larger table moves fewer keys: removing one of
 * 100 members moves 1.5% with 65537 entries, 1.3% with 262147 and 1.2% with this size. The size
 * must not depend on the member count, because resizing would move all keys. */
enum { SLOTS = 655373 };

struct taker {
	uint32_t slot, step; /* next preferred entry; the paper's skip */
	uint32_t credit;
};

static void slot_take(struct key_maglev *maglev, struct taker *taker, uint32_t who)
{
	while (maglev->slots[taker->slot] != UINT32_MAX)
		taker->slot = (taker->slot + taker->step) % SLOTS;
	maglev->slots[taker->slot] = who;
}

static void slots_fill(struct key_maglev *maglev, struct taker *takers,
		       const struct key_table_member *members, size_t n_members)
{
	uint32_t max_weight = key_max_weight(members, n_members);
	size_t n_taken = 0;

	for (size_t i = 0; n_taken < SLOTS; i = (i + 1) % n_members) {
		takers[i].credit += members[i].weight;
		if (takers[i].credit < max_weight)
			continue;
		takers[i].credit -= max_weight;
		slot_take(maglev, &takers[i], (uint32_t)i);
		n_taken++;
	}
}

static int key_maglev_init(struct key_maglev *maglev, const struct key_table_member *members,
			   size_t n_members)
{
	CLEANUP(free_drop) struct taker *takers = calloc(n_members, sizeof(*takers));

	maglev->slots = calloc(SLOTS, sizeof(*maglev->slots));
	if (!maglev->slots || !takers)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < SLOTS; i++)
		maglev->slots[i] = UINT32_MAX;
	for (size_t i = 0; i < n_members; i++) {
		takers[i].slot = (uint32_t)(key_draw(&members[i], 1) % SLOTS);
		takers[i].step = (uint32_t)(key_draw(&members[i], 2) % (SLOTS - 1)) + 1;
	}
	slots_fill(maglev, takers, members, n_members);
	return 0;
}

static uint32_t key_maglev_find(const struct key_maglev *maglev, uint64_t hash)
{
	return maglev->slots[hash % SLOTS];
}

/* ---- public functions ---- */

int key_table_new(enum key_table_kind kind, const struct key_table_member *members,
		  size_t n_members, struct key_table **ret_table)
{
	struct key_table *table = OBJ_NEW(struct key_table, TABLE_KIND);
	int r = 0;

	MUST(n_members > 0);
	if (!table)
		return err_new(-ENOMEM);
	table->of = kind;
	switch (kind) {
	case KEY_TABLE_RING:
		r = key_ring_init(&table->ring, members, n_members);
		break;
	case KEY_TABLE_MAGLEV:
		r = key_maglev_init(&table->maglev, members, n_members);
		break;
	}
	if (r < 0) {
		key_table_free(table);
		return err_pass(r);
	}
	*ret_table = table;
	return 0;
}

void key_table_free(struct key_table *table)
{
	if (!table)
		return;
	switch (table->of) {
	case KEY_TABLE_RING:
		free(table->ring.points);
		free(table->ring.starts);
		break;
	case KEY_TABLE_MAGLEV:
		free(table->maglev.slots);
		break;
	}
	OBJ_FREE(table);
}

uint32_t key_table_find(const struct key_table *table, uint64_t hash)
{
	MUST(table->kind == TABLE_KIND);
	switch (table->of) {
	case KEY_TABLE_RING:
		return key_ring_find(&table->ring, hash);
	case KEY_TABLE_MAGLEV:
		return key_maglev_find(&table->maglev, hash);
	}
	UNREACHABLE();
}
