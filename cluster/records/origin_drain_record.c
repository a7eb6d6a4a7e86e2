/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_drain_record: the lists are short, so they are searched linearly. The edges of a region
 * publish the same bytes, which are parsed once.
 */
#include "cluster/records/origin_drain_record.h"

#include "core/base/hash.h"
#include "core/base/json_fields.h"

enum { DAY_S = 24 * 3600, KEEP_ENDED_S = 7 * DAY_S, MAX_DRAINS = 4096, MAX_SEEN = 256 };

static int64_t drain_changed_s(const json_t *drain)
{
	return number_at(drain, "at_us") / 1000000;
}

bool origin_drain_has_ended(const json_t *drain, int64_t now_s)
{
	int64_t until_s = number_at(drain, "until_s");

	return until_s > 0 && until_s < now_s;
}

bool origin_drain_is_obsolete(const json_t *drain, int64_t now_s)
{
	return origin_drain_has_ended(drain, now_s - KEEP_ENDED_S) &&
	       drain_changed_s(drain) < now_s - KEEP_ENDED_S;
}

/* Copies only the known fields, so that a peer cannot drain the edge itself. NULL: invalid. */
static json_t *origin_drain_read(const json_t *entry, int64_t now_s)
{
	static const char *const texts[] = { "region",      "pool", "server",
					     "shared_with", "who",  "reason" };

	if (!span_at(entry, "region").len || !span_at(entry, "pool").len ||
	    !span_at(entry, "server").len || number_at(entry, "at_us") <= 0 ||
	    drain_changed_s(entry) > now_s + DAY_S || origin_drain_is_obsolete(entry, now_s))
		return NULL;
	json_t *drain = json_pack("{s:I}", "at_us", (json_int_t)number_at(entry, "at_us"));

	for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
		json_t *text = json_object_get(entry, texts[i]);

		if (json_is_string(text))
			json_object_set(drain, texts[i], text);
	}
	if (number_at(entry, "until_s") > 0)
		json_object_set(drain, "until_s", json_object_get(entry, "until_s"));
	return drain;
}

static bool is_same_origin(const json_t *known, const json_t *drain)
{
	return has_text(known, "server", string_at(drain, "server")) &&
	       has_text(known, "pool", string_at(drain, "pool")) &&
	       (!json_object_get(known, "region") ||
		has_text(known, "region", string_at(drain, "region")));
}

static bool origin_drain_adopt(json_t *drains, json_t *drain)
{
	for (size_t i = 0; i < json_array_size(drains); i++) {
		const json_t *known = json_array_get(drains, i);

		if (is_same_origin(known, drain))
			return number_at(drain, "at_us") > number_at(known, "at_us") &&
			       json_array_set(drains, i, drain) == 0;
	}
	return json_array_size(drains) < MAX_DRAINS && json_array_append(drains, drain) == 0;
}

bool origin_drains_merge(json_t *drains, struct span record, const char *region, int64_t now_s)
{
	char why[160];
	CLEANUP(json_drop)
	json_t *entries = json_from(record, GOSSIP_RECORD_MAX_BYTES, why, sizeof(why));
	bool has_changed = false;

	JSON_EACH (entry, entries) {
		CLEANUP(json_drop) json_t *drain = origin_drain_read(entry, now_s);

		if (drain && (!region || has_text(drain, "region", region)))
			has_changed |= origin_drain_adopt(drains, drain);
	}
	return has_changed;
}

bool origin_drains_gather(json_t *drains, const struct view *view, const char *region,
			  int64_t now_s)
{
	uint64_t seen[MAX_SEEN] = { 0 };
	bool has_changed = false;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		const struct span record = member->records[RECORD_ORIGIN_DRAINS];
		const char *trusted = member->roles & ROLE_GTM ? region : member->region;

		if (!record.len || (region && strcmp(region, trusted) != 0))
			continue;
		uint64_t hash = hash_fixed(record, hash_fixed(span_str(trusted), 0));
		if (seen[hash % MAX_SEEN] != hash)
			has_changed |= origin_drains_merge(drains, record, trusted, now_s);
		seen[hash % MAX_SEEN] = hash;
	}
	return has_changed;
}

/* Leaves space for the closing bracket. */
static void origin_drain_pack(const json_t *drain, struct buf *record)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, GOSSIP_RECORD_MAX_BYTES);
	json_into(&text, drain);
	if (text.failed || record->len + text.len + 2 > GOSSIP_RECORD_MAX_BYTES)
		return;
	buf_add_byte(record, record->len ? ',' : '[');
	buf_add(record, buf_span(&text));
}

bool origin_drains_pack(const json_t *drains, const struct view *view, int64_t now_s,
			struct buf *record)
{
	const struct view_member *self = view_member_by_id(view, &view->self);
	CLEANUP(json_drop) json_t *sorted = list_sorted(drains, json_compare_at_us);

	for (int ended = 0; ended <= 1; ended++) {
		for (size_t i = json_array_size(sorted); i-- > 0;) {
			CLEANUP(json_drop)
			json_t *drain = origin_drain_read(json_array_get(sorted, i), now_s);

			if (drain && origin_drain_has_ended(drain, now_s) == ended)
				origin_drain_pack(drain, record);
		}
	}
	if (record->len)
		buf_add_byte(record, ']');
	return self && sorted && !record->failed &&
	       !span_eq(buf_span(record), self->records[RECORD_ORIGIN_DRAINS]);
}
