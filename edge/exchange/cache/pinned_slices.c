/* SPDX-License-Identifier: Apache-2.0
 *
 * pinned_slices: an array on the heap, because it may be larger than an exchange's arena.
 */
#include "edge/exchange/cache/pinned_slices.h"

#include <stdlib.h>

bool pinned_slices_init(struct pinned_slices *pins, uint64_t first, uint64_t last)
{
	uint64_t n = last - first + 1;
	struct cache_object **at =
		n <= PINNED_SLICES_MAX ? calloc(n, sizeof(struct cache_object *)) : NULL;

	*pins = (struct pinned_slices){ .at = at, .first = first, .n = at ? n : 0 };
	return at != NULL;
}

void pinned_slices_fini(struct pinned_slices *pins)
{
	for (uint64_t i = 0; i < pins->n; i++)
		cache_object_unref(pins->at[i]);
	free(pins->at);
	*pins = (struct pinned_slices){ .at = NULL };
}

void pinned_slices_set(struct pinned_slices *pins, uint64_t index, struct cache_object *object)
{
	if (index < pins->first || index - pins->first >= pins->n)
		return;
	struct cache_object *old = pins->at[index - pins->first];
	pins->at[index - pins->first] = object ? cache_object_ref(object) : NULL;
	cache_object_unref(old);
	while (pins->n_leading < pins->n && pins->at[pins->n_leading])
		pins->n_leading++;
}

struct cache_object *pinned_slices_get(const struct pinned_slices *pins, uint64_t index)
{
	return index >= pins->first && index - pins->first < pins->n ? pins->at[index - pins->first]
								     : NULL;
}

uint64_t pinned_slices_next(const struct pinned_slices *pins, uint64_t otherwise)
{
	return pins->n_leading < pins->n ? pins->first + pins->n_leading : otherwise;
}
