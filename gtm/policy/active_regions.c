/* SPDX-License-Identifier: Apache-2.0
 *
 * active_regions: proto/steering.proto describes the encoding.
 */
#include "gtm/policy/active_regions.h"

#include "cluster/model/thresholds.h"
#include "core/base/cursor.h"
#include "core/base/must.h"

struct active_region *active_regions_find(struct active_regions *set, uint64_t service)
{
	for (size_t i = 0; i < set->n; i++) {
		if (set->all[i].service == service)
			return &set->all[i];
	}
	return NULL;
}

struct active_region *active_regions_add(struct active_regions *set, uint64_t service)
{
	size_t at = set->n;

	if (set->n < MAX_ACTIVE_REGIONS)
		set->n++;
	for (size_t i = 0; at == MAX_ACTIVE_REGIONS && i < set->n; i++)
		at = set->all[i].is_configured ? at : i;
	MUST(at < MAX_ACTIVE_REGIONS); /* the configuration has no more services */
	set->all[at] = (struct active_region){ .service = service };
	return &set->all[at];
}

void active_regions_expire(struct active_regions *set, mono_t now)
{
	for (size_t i = set->n; i-- > 0;) {
		if (set->all[i].is_configured)
			set->all[i].seen_at = now;
		else if (mono_diff_ms(now, set->all[i].seen_at) > ACTIVE_REGION_MEMORY_MS)
			set->all[i] = set->all[--set->n];
	}
}

static void add_big_endian(struct buf *out, uint64_t value, size_t n_bytes)
{
	while (n_bytes-- > 0)
		buf_add_byte(out, (uint8_t)(value >> 8 * n_bytes));
}

void active_regions_pack(const struct active_regions *set, struct buf *out)
{
	for (const struct active_region *entry = set->all; entry < set->all + set->n; entry++) {
		if (!entry->is_configured)
			continue;
		add_big_endian(out, entry->service, sizeof(entry->service));
		add_big_endian(out, entry->number, sizeof(entry->number));
		add_big_endian(out, entry->region, sizeof(entry->region));
	}
}

bool active_regions_merge(struct active_regions *set, struct span bytes, mono_t now)
{
	struct cursor c = cursor_over(bytes);
	bool has_changed = false;

	while (c.rest.len >= ACTIVE_REGION_BYTES) {
		uint64_t service = cursor_uint(&c, sizeof(service));
		uint64_t number = cursor_uint(&c, sizeof(number));
		uint32_t region = (uint32_t)cursor_uint(&c, sizeof(region));
		struct active_region *entry = active_regions_find(set, service);

		if (number > INT64_MAX || (!entry && set->n == MAX_ACTIVE_REGIONS))
			continue;
		entry = entry ? entry : active_regions_add(set, service);
		if (number < entry->number || (number == entry->number && region < entry->region))
			continue;
		entry->seen_at = now;
		if (number == entry->number && region == entry->region)
			continue;
		entry->was_followed &= region == entry->region;
		entry->number = number;
		entry->region = region;
		has_changed |= entry->is_configured;
	}
	return has_changed;
}
