/* SPDX-License-Identifier: Apache-2.0
 *
 * geofence_record: a record is a sorted set, so that the union of several is at least as strict as
 * each of them.
 *
 *     record   u8 0 if it is complete, then entries
 *     entry    u64 hash of a service and a region, u32 hash of a geofence that has the region
 */
#include "cluster/records/geofence_record.h"

#include <stdlib.h>

#include "core/base/hash.h"

enum { COMPLETE = 0, INCOMPLETE = 1, KEY_BYTES = 8, FENCE_BYTES = 4 };
enum { ENTRY_BYTES = KEY_BYTES + FENCE_BYTES };

static uint64_t geofence_key(const char *service, const char *region)
{
	return htobe64(hash_fixed(span_str(region), hash_fixed(span_str(service), 0)));
}

/* ---- building ---- */

void geofences_begin(struct buf *record)
{
	buf_reset(record);
	buf_add_byte(record, COMPLETE);
}

void geofences_set_unknown(struct buf *record)
{
	buf_reset(record);
	buf_add_byte(record, INCOMPLETE);
}

void geofences_add(struct buf *record, const char *service, const char *const *regions, size_t n)
{
	uint32_t fence = 0;

	for (size_t i = 0; i < n; i++) /* GTMs may list the regions in different orders */
		fence += (uint32_t)hash_fixed(span_str(regions[i]), 0);
	fence = htobe32(fence);
	for (size_t i = 0; i < n; i++) {
		uint64_t key = geofence_key(service, regions[i]);

		buf_add(record, span_of(&key, KEY_BYTES));
		buf_add(record, span_of(&fence, FENCE_BYTES));
	}
}

static int compare_geofence_entries(const void *a, const void *b)
{
	return memcmp(a, b, ENTRY_BYTES);
}

void geofences_end(struct buf *record)
{
	size_t len = 1;

	if (record->len == 0)
		return;
	qsort(record->at + 1, (record->len - 1) / ENTRY_BYTES, ENTRY_BYTES,
	      compare_geofence_entries);
	for (size_t i = 1; i + ENTRY_BYTES <= record->len; i += ENTRY_BYTES) {
		if (len > 1 &&
		    memcmp(record->at + len - ENTRY_BYTES, record->at + i, ENTRY_BYTES) == 0)
			continue;
		memmove(record->at + len, record->at + i, ENTRY_BYTES);
		len += ENTRY_BYTES;
	}
	record->len = len;
	if (record->failed || len > GOSSIP_RECORD_MAX_BYTES || record->at[0] != COMPLETE)
		geofences_set_unknown(record);
}

/* ---- reading ---- */

bool geofences_are_known(struct span record)
{
	return record.len % ENTRY_BYTES == 1 && record.at[0] == COMPLETE;
}

static struct span geofence_entries_of(struct span record, uint64_t key)
{
	const uint8_t *entries = record.at + 1;
	size_t n = record.len / ENTRY_BYTES, first = 0, end = n;

	while (first < end) {
		size_t middle = (first + end) / 2;

		if (memcmp(entries + middle * ENTRY_BYTES, &key, KEY_BYTES) < 0)
			first = middle + 1;
		else
			end = middle;
	}
	while (end < n && memcmp(entries + end * ENTRY_BYTES, &key, KEY_BYTES) == 0)
		end++;
	return span_of(entries + first * ENTRY_BYTES, (end - first) * ENTRY_BYTES);
}

bool geofences_keep(struct span record, const char *service, const char *from, const char *to)
{
	if (strcmp(from, to) == 0)
		return true;
	if (!geofences_are_known(record))
		return false;
	struct span a = geofence_entries_of(record, geofence_key(service, from));
	struct span b = geofence_entries_of(record, geofence_key(service, to));

	for (; a.len && b.len; b = span_from(b, ENTRY_BYTES)) { /* both are sorted */
		if (memcmp(a.at + KEY_BYTES, b.at + KEY_BYTES, FENCE_BYTES) == 0)
			a = span_from(a, ENTRY_BYTES);
	}
	return a.len == 0;
}

bool geofences_allow(struct span record, const char *service, const char *region, const char *other)
{
	return geofences_keep(record, service, region, other) &&
	       geofences_keep(record, service, other, region);
}

/* ---- an edge's copy ---- */

static void geofences_merge(struct buf *record, struct span other)
{
	if (record->len == 0)
		geofences_begin(record);
	if (span_eq(buf_span(record), other))
		return;
	if (geofences_are_known(other))
		buf_add(record, span_from(other, 1));
	else
		geofences_set_unknown(record);
	geofences_end(record);
}

/* Releases up to 0.2.0 publish no record, and may have any geofence. */
static bool gtm_is_starting(const struct view_member *gtm)
{
	return member_is_known_live(gtm) && !gtm->records[RECORD_GEOFENCES].len &&
	       !member_is_older(gtm, "0.3.");
}

static bool is_geofence_source(const struct view *view, const struct view_member *member)
{
	if (!member_is_known_live(member))
		return false;
	if (view->is_regional)
		return member->gossip_role == GOSSIP_REPORTER &&
		       member->records[RECORD_GEOFENCES].len;
	return (member->roles & ROLE_GTM) && !gtm_is_starting(member);
}

void geofences_from_view(const struct view *view, struct span last, struct buf *record)
{
	bool has_gtm = false, may_have_source = view->is_regional || view->is_joining;
	bool any_starting = false;

	buf_reset(record);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (is_geofence_source(view, member))
			geofences_merge(record, member->records[RECORD_GEOFENCES]);
		if (member->roles & ROLE_GTM) {
			has_gtm = true;
			any_starting |= gtm_is_starting(member);
			may_have_source |=
				member_is_live(member->state) && !gtm_is_starting(member);
		}
	}
	if (any_starting && record->len && geofences_are_known(last))
		geofences_merge(record, last); /* it may have a geofence that the others lack */
	if (may_have_source)
		return;
	if (last.len)
		geofences_merge(record, last);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_known_live(member) && !member->is_indirect &&
		    member->records[RECORD_GEOFENCES].len)
			geofences_merge(record, member->records[RECORD_GEOFENCES]);
	}
	if (record->len == 0 && !has_gtm)
		geofences_begin(record);
}
