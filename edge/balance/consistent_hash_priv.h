/* SPDX-License-Identifier: Apache-2.0
 *
 * consistent_hash_priv: the interface of hash_ring.c and hash_maglev.c.
 */
#pragma once

#include "edge/balance/consistent_hash.h"

struct key_ring {
	uint64_t *points; /* sorted; high half: position, low half: member index */
	size_t n_points;
	uint32_t *starts; /* index by a hash's high bits: the first candidate point */
	unsigned shift;   /* extracts those bits from a 32-bit hash */
};
int key_ring_init(struct key_ring *ring, const struct key_table_member *members, size_t n_members);
void key_ring_fini(struct key_ring *ring);
uint32_t key_ring_find(const struct key_ring *ring, uint64_t hash);

struct key_maglev {
	uint32_t *slots;
};
int key_maglev_init(struct key_maglev *maglev, const struct key_table_member *members,
		    size_t n_members);
void key_maglev_fini(struct key_maglev *maglev);
uint32_t key_maglev_find(const struct key_maglev *maglev, uint64_t hash);

/* Returns the member's n-th pseudo-random number. */
uint64_t key_draw(const struct key_table_member *member, uint64_t n);
uint32_t key_max_weight(const struct key_table_member *members, size_t n_members);
