/* SPDX-License-Identifier: Apache-2.0
 *
 * hash_ring: ring consistent hashing. Points are radix-sorted, because a comparison sort of 250,000
 * would stall the loop. A lookup reads an index (one entry per point or more) and scans 1-2 points.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/balance/consistent_hash_priv.h"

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

int key_ring_init(struct key_ring *ring, const struct key_table_member *members, size_t n_members)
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

void key_ring_fini(struct key_ring *ring)
{
	free(ring->points);
	free(ring->starts);
}

uint32_t key_ring_find(const struct key_ring *ring, uint64_t hash)
{
	uint32_t where = (uint32_t)(hash >> 32);
	size_t i = ring->starts[where >> ring->shift];

	while (i < ring->n_points && ring->points[i] >> 32 < where)
		i++;
	return (uint32_t)ring->points[i < ring->n_points ? i : 0];
}
