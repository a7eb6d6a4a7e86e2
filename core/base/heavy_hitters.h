/* SPDX-License-Identifier: Apache-2.0
 *
 * heavy_hitters: finds the heaviest keys of a stream in bounded space, by Space-Saving (Metwally,
 * Agrawal and El Abbadi, 2005). Every key with more than 1/HEAVY_HITTERS_MAX of the total weight is
 * kept. One thread at a time.
 */
#pragma once

#include "core/base/hash_table.h"

enum { HEAVY_HITTERS_MAX = 1024, HEAVY_HITTERS_KEY_BYTES = 256, HEAVY_HITTERS_SUMS = 4 };

struct heavy_hitter {
	UT_hash_handle hh;
	double weight; /* includes that of the keys that it has replaced */
	/* The caller's, and zero for a new key. They miss what came before a key was last added. */
	double sums[HEAVY_HITTERS_SUMS];
	uint16_t heap_at, key_len;
	uint8_t key[HEAVY_HITTERS_KEY_BYTES];
};

/* Starts zeroed. */
struct heavy_hitters {
	struct heavy_hitter *table;
	size_t n;
	struct heavy_hitter *heap[HEAVY_HITTERS_MAX]; /* the lightest first */
	struct heavy_hitter all[HEAVY_HITTERS_MAX];
};

void heavy_hitters_clear(struct heavy_hitters *hitters); /* also frees its memory */
/* Returns the key's entry. A longer key than the limit is cut. A weight of 0 adds no key, so the
 * result may be NULL, as it is without memory. */
struct heavy_hitter *heavy_hitters_add(struct heavy_hitters *hitters, struct span key,
				       double weight);
/* Multiplies all weights and sums. */
void heavy_hitters_decay(struct heavy_hitters *hitters, double factor);
