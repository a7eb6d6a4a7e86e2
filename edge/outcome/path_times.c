/* SPDX-License-Identifier: Apache-2.0
 *
 * path_times: the low half of a hash selects the slot, which holds the high half and the
 * peak.
 */
#include "edge/outcome/path_times.h"

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/url_pattern.h"

enum { PEAK_MASK = 0xffff, DECAY = 64, SLOW_MS = 1000 };

static uint64_t hash_parts(struct span text, uint8_t separator, uint64_t hash)
{
	for (struct span part; url_pattern_next(&text, separator, &part);)
		hash = hash_fixed(url_pattern_is_id(part) ? SPAN_LIT("0") : part, hash);
	return hash;
}

uint64_t path_times_pattern(struct span path, struct span query, uint64_t seed)
{
	return hash_parts(query, '&', hash_parts(path, '/', seed));
}

uint64_t path_times_directory(struct span path, uint64_t seed)
{
	size_t len = path.len ? 1 + span_find(span_from(path, 1), '/') : 0;

	return len < path.len ? hash_parts(span_of(path.at, len), '/', ~seed) : 0;
}

static uint32_t path_slot_tag(uint32_t hash_or_slot)
{
	return hash_or_slot & ~(uint32_t)PEAK_MASK;
}

int64_t path_times_peak_ms(const struct path_times *times, uint32_t path)
{
	uint32_t slot =
		atomic_load_explicit(&times->slots[path % PATH_TIMES_SLOTS], memory_order_relaxed);

	return slot && path_slot_tag(slot) == path_slot_tag(path) ? (int64_t)(slot & PEAK_MASK)
								  : PATH_TIME_UNKNOWN;
}

void path_times_add(struct path_times *times, uint32_t path, int64_t took_ms)
{
	_Atomic uint32_t *at = &times->slots[path % PATH_TIMES_SLOTS];
	uint32_t slot = atomic_load_explicit(at, memory_order_relaxed), peak = slot & PEAK_MASK;
	uint32_t took = (uint32_t)MIN(MAX(took_ms, (int64_t)1), (int64_t)PEAK_MASK);
	/* A slow path keeps its slot against fast ones until its peak has decayed. */
	bool keeps_slot = path_slot_tag(slot) == path_slot_tag(path) || peak >= SLOW_MS;

	if (took < peak && keeps_slot)
		slot -= (peak - took + DECAY - 1) / DECAY;
	else
		slot = path_slot_tag(path) | took;
	atomic_store_explicit(at, slot, memory_order_relaxed);
}
