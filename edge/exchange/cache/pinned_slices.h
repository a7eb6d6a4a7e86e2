/* SPDX-License-Identifier: Apache-2.0
 *
 * pinned_slices: references to all slices of a response, taken before it begins. A drained edge
 * cannot forward a response midway, so the response must outlast expiry and eviction. A slice on
 * disk is pinned without its body. The worker's thread.
 */
#pragma once

#include "edge/cache/object.h"

enum { PINNED_SLICES_MAX = 16384 };

struct pinned_slices { /* zeros: none */
	struct cache_object **at;
	uint64_t first, n;  /* the slices that the response needs */
	uint64_t n_leading; /* this many, from the first on, are pinned */
};

/* Prepares for the slices `first` to `last`. False: there are too many, or there is no memory. */
bool pinned_slices_init(struct pinned_slices *pins, uint64_t first, uint64_t last);
void pinned_slices_fini(struct pinned_slices *pins);
/* Takes a reference if the slice is needed. A NULL `object` unpins the slice. */
void pinned_slices_set(struct pinned_slices *pins, uint64_t index, struct cache_object *object);
/* The result is borrowed. NULL: the slice is not pinned. */
struct cache_object *pinned_slices_get(const struct pinned_slices *pins, uint64_t index);
/* Returns the first slice that has yet to be pinned, or `otherwise`. */
uint64_t pinned_slices_next(const struct pinned_slices *pins, uint64_t otherwise);
