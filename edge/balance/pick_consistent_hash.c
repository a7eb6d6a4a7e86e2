/* SPDX-License-Identifier: Apache-2.0
 *
 * pick_consistent_hash: the hash ring, the Maglev table, and the policy that picks from them.
 *
 * The ring's points are radix-sorted, because a comparison sort of 250,000 would stall the loop. A
 * lookup reads an index, which has at least one entry per point, and scans a point or two.
 *
 * The table follows "Maglev: A Fast and Reliable Software Network Load Balancer" (NSDI 2016, 3.4).
 * In weighted round robin, each member claims the next free entry in its own permutation of it.
 */
#include "edge/balance/pick_consistent_hash.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/balance/pool_priv.h"

#define CHASH_KIND OBJ_KIND('k', 'e', 'y', 't')

struct hash_ring {
	uint64_t *points; /* sorted; high half: position, low half: member index */
	size_t n_points;
	uint32_t *starts; /* index by a hash's high bits: the first candidate point */
	unsigned shift;   /* extracts those bits from a 32-bit hash */
};

struct chash {
	uint32_t kind;
	struct hash_ring ring; /* zeroed if `maglev` is set */
	uint32_t *maglev;      /* N_ENTRIES member indexes; NULL for a ring */
};

/* Returns the member's n-th hash. It depends only on the id, so all edges agree. */
static uint64_t chash_member_hash(const struct chash_member *member, uint64_t n)
{
	return hash_fixed(span_of(&member->id, sizeof(member->id)), n);
}

static uint32_t chash_max_weight(const struct chash_member *members, size_t n_members)
{
	uint32_t max = 1;

	for (size_t i = 0; i < n_members; i++)
		max = MAX(max, members[i].weight);
	return max;
}

/* ---- ring ---- */

/* 256 points keep the members' shares within 20% of each other. Above LARGE_POOL members, fewer
 * points suffice, because each member matters less. */
enum { POINTS = 256, POINTS_LARGE = 64, LARGE_POOL = 256, DIGITS = 256, DIGIT_BITS = 8 };

/* The heaviest member gets `max_points`, so removing a lighter one changes no other points. */
static size_t ring_member_points(const struct chash_member *member, uint32_t max_weight,
				 size_t max_points)
{
	size_t n = (max_points * member->weight + max_weight / 2) / max_weight;

	return MAX(n, 1);
}

static void ring_add_points(struct hash_ring *ring, const struct chash_member *members,
			    size_t n_members, size_t max_points)
{
	uint32_t max_weight = chash_max_weight(members, n_members);

	for (size_t i = 0; i < n_members; i++) {
		size_t n = ring_member_points(&members[i], max_weight, max_points);
		for (uint64_t j = 0; j < n; j++)
			ring->points[ring->n_points++] =
				(chash_member_hash(&members[i], j) & ~(uint64_t)UINT32_MAX) | i;
	}
}

/* One stable pass of the radix sort. */
static void ring_sort_pass(const uint64_t *from, uint64_t *to, size_t n, unsigned shift)
{
	size_t at[DIGITS + 1] = { 0 };

	for (size_t i = 0; i < n; i++)
		at[(from[i] >> shift) % DIGITS + 1]++;
	for (size_t i = 0; i < DIGITS; i++)
		at[i + 1] += at[i];
	for (size_t i = 0; i < n; i++)
		to[at[(from[i] >> shift) % DIGITS]++] = from[i];
}

static void ring_sort_points(uint64_t *points, uint64_t *scratch, size_t n)
{
	/* After four passes, an even number, the result is back in `points`. */
	for (unsigned shift = 32; shift < 64; shift += 2 * DIGIT_BITS) {
		ring_sort_pass(points, scratch, n, shift);
		ring_sort_pass(scratch, points, n, shift + DIGIT_BITS);
	}
}

static void ring_build_index(struct hash_ring *ring, size_t n_starts)
{
	size_t point = 0;

	for (size_t i = 0; i < n_starts; i++) {
		while (point < ring->n_points &&
		       (ring->points[point] >> 32) < (uint64_t)i << ring->shift)
			point++;
		ring->starts[i] = (uint32_t)point;
	}
}

static int hash_ring_init(struct hash_ring *ring, const struct chash_member *members,
			  size_t n_members)
{
	size_t max_points = n_members > LARGE_POOL ? POINTS_LARGE : POINTS;
	unsigned bits = 1;

	while (((size_t)1 << bits) < max_points * n_members && bits < 31)
		bits++;
	*ring = (struct hash_ring){ .shift = 32 - bits };
	ring->points = calloc(max_points * n_members, sizeof(*ring->points));
	ring->starts = calloc((size_t)1 << bits, sizeof(*ring->starts));
	CLEANUP(free_drop) uint64_t *scratch = calloc(max_points * n_members, sizeof(*scratch));
	if (!ring->points || !ring->starts || !scratch)
		return err_new(-ENOMEM);
	ring_add_points(ring, members, n_members, max_points);
	ring_sort_points(ring->points, scratch, ring->n_points);
	ring_build_index(ring, (size_t)1 << bits);
	return 0;
}

static uint32_t hash_ring_find(const struct hash_ring *ring, uint64_t hash)
{
	uint32_t pos = (uint32_t)(hash >> 32);
	size_t i = ring->starts[pos >> ring->shift];

	while (i < ring->n_points && ring->points[i] >> 32 < pos)
		i++;
	return (uint32_t)ring->points[i < ring->n_points ? i : 0];
}

/* ---- Maglev ---- */

/* A prime, so that every skip visits all entries. A larger table moves fewer keys: removing one of
 * 100 members moves 1.5% with 65537 entries, 1.3% with 262147 and 1.2% with this size. The size
 * must not depend on the member count, because resizing would move all keys. */
enum { N_ENTRIES = 655373 };

struct permutation {
	uint32_t next, skip; /* next preferred entry; the paper's skip */
	uint32_t credit;
};

static void maglev_claim_entry(uint32_t *entries, struct permutation *perm, uint32_t member)
{
	while (entries[perm->next] != UINT32_MAX)
		perm->next = (perm->next + perm->skip) % N_ENTRIES;
	entries[perm->next] = member;
}

static void maglev_populate(uint32_t *entries, struct permutation *perms,
			    const struct chash_member *members, size_t n_members)
{
	uint32_t max_weight = chash_max_weight(members, n_members);
	size_t n_filled = 0;

	for (size_t i = 0; n_filled < N_ENTRIES; i = (i + 1) % n_members) {
		perms[i].credit += members[i].weight;
		if (perms[i].credit < max_weight)
			continue;
		perms[i].credit -= max_weight;
		maglev_claim_entry(entries, &perms[i], (uint32_t)i);
		n_filled++;
	}
}

static int maglev_init(uint32_t **ret_entries, const struct chash_member *members, size_t n_members)
{
	CLEANUP(free_drop) struct permutation *perms = calloc(n_members, sizeof(*perms));
	uint32_t *entries = calloc(N_ENTRIES, sizeof(*entries));

	*ret_entries = entries; /* the caller frees it, also after an error */
	if (!entries || !perms)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < N_ENTRIES; i++)
		entries[i] = UINT32_MAX;
	for (size_t i = 0; i < n_members; i++) {
		perms[i].next = (uint32_t)(chash_member_hash(&members[i], 1) % N_ENTRIES);
		perms[i].skip = (uint32_t)(chash_member_hash(&members[i], 2) % (N_ENTRIES - 1)) + 1;
	}
	maglev_populate(entries, perms, members, n_members);
	return 0;
}

/* ---- either table ---- */

int chash_new(enum chash_kind kind, const struct chash_member *members, size_t n_members,
	      struct chash **ret_table)
{
	struct chash *table = OBJ_NEW(struct chash, CHASH_KIND);

	MUST(n_members > 0);
	if (!table)
		return err_new(-ENOMEM);
	int r = kind == CHASH_RING ? hash_ring_init(&table->ring, members, n_members)
				   : maglev_init(&table->maglev, members, n_members);
	if (r < 0) {
		chash_free(table);
		return err_pass(r);
	}
	*ret_table = table;
	return 0;
}

void chash_free(struct chash *table)
{
	if (!table)
		return;
	free(table->ring.points);
	free(table->ring.starts);
	free(table->maglev);
	OBJ_FREE(table);
}

uint32_t chash_find(const struct chash *table, uint64_t hash)
{
	MUST(table->kind == CHASH_KIND);
	if (table->maglev)
		return table->maglev[hash % N_ENTRIES];
	return hash_ring_find(&table->ring, hash);
}

/* ---- picking ---- */

/* If a key's origin is unavailable, the key is rehashed in a fixed sequence. This spreads the
 * origin's keys over all others, instead of its neighbour on the ring.
 *
 * Bounded loads (Mirrokni, Thorup, Zadimoghaddam, 2016): no origin gets more than load_factor times
 * its share of the requests in flight, so a hot key cannot overload it. The bound does not apply up
 * to load_floor requests.
 */

enum { MAX_REHASHES = 32 };

/* splitmix64. */
static uint64_t rehash_key(uint64_t hash)
{
	uint64_t z = hash + UINT64_C(0x9e3779b97f4a7c15);

	z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
	z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
	return z ^ (z >> 31);
}

static bool over_load_bound(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	const struct pool *pool = ctx->pool;
	uint64_t load = (uint64_t)origin_stats_busy(slot->member.stats) + 1;

	if (pool->setup.load_factor_pct == 0 || load <= pool->setup.load_floor)
		return false;
	uint64_t total = (uint64_t)origin_stats_busy(pool->all) + 1;
	/* load > ceil(factor * total * weight / weights) */
	return (load - 1) * 100 * ctx->tier->weight_up >=
	       pool->setup.load_factor_pct * total * slot->member.weight;
}

/* During slow start, keys move to the origin gradually and then stay. */
static bool ramp_admits_key(const struct pick_ctx *ctx, const struct pool_slot *slot)
{
	uint32_t pct = pool_slot_ramp_pct(ctx, slot);

	return pct == 100 || rehash_key(ctx->request->key_hash ^ slot->member.id) % 100 < pct;
}

/* Some origin is within its bound, because not all can be above the mean. */
static struct pool_slot *pick_within_bound(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;
	size_t at = ctx->request->key_hash % tier->n_slots;

	for (size_t i = 0; i < tier->n_slots; i++) {
		struct pool_slot *slot = tier->slots[(at + i) % tier->n_slots];
		if (pool_slot_usable(ctx, slot) && !over_load_bound(ctx, slot))
			return slot;
	}
	return NULL;
}

struct pool_slot *pick_hash(const struct pick_ctx *ctx)
{
	const struct pool_tier *tier = ctx->tier;
	uint64_t hash = ctx->request->key_hash;

	if (hash == 0)
		return pick_random_two(ctx);
	if (!tier->table || tier->n_up == 0)
		return NULL;
	for (unsigned i = 0; i < MAX_REHASHES; i++, hash = rehash_key(hash)) {
		struct pool_slot *slot = tier->slots[chash_find(tier->table, hash)];
		if (pool_slot_usable(ctx, slot) && ramp_admits_key(ctx, slot) &&
		    !over_load_bound(ctx, slot))
			return slot;
	}
	return pick_within_bound(ctx);
}
