/* SPDX-License-Identifier: Apache-2.0
 *
 * geofence_record: a record is a sorted set, so that the union of several is at least as strict as
 * each of them.
 *
 *     record   u8 0 if it is complete, then entries
 *     entry    u64 hash of a key, u32 hash of a set of regions
 *
 *     KEY_FENCE     a service and a region     a geofence that has the region
 *     KEY_HOST      a service and a name       the regions that the name excludes
 *     KEY_WILDCARD  the same, without "*."
 *     KEY_HOME      a service and a region     the regions that a name of that region excludes
 *     KEY_EXCLUDED  a region                   an excluded set that has the region
 */
#include "cluster/records/geofence_record.h"

#include <stdlib.h>

#include "core/base/hash.h"

enum { COMPLETE = 0, INCOMPLETE = 1, KEY_BYTES = 8, FENCE_BYTES = 4 };
enum { ENTRY_BYTES = KEY_BYTES + FENCE_BYTES };

enum key_kind { KEY_FENCE, KEY_HOST, KEY_WILDCARD, KEY_HOME, KEY_EXCLUDED };

static uint64_t geofence_key(enum key_kind kind, const char *service, struct span text)
{
	return htobe64(hash_fixed(text, hash_fixed(span_str(service), kind)));
}

/* ---- building ---- */

struct span geofences_none(void)
{
	static const uint8_t header = COMPLETE;

	return span_of(&header, sizeof(header));
}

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

static uint32_t hash_region_set(const char *const *regions, size_t n)
{
	uint32_t set = 0;

	for (size_t i = 0; i < n; i++) /* GTMs may list the regions in different orders */
		set += (uint32_t)hash_fixed(span_str(regions[i]), 0);
	return htobe32(set);
}

static void add_geofence_entry(struct buf *record, uint64_t key, uint32_t set)
{
	buf_add(record, span_of(&key, KEY_BYTES));
	buf_add(record, span_of(&set, FENCE_BYTES));
}

void geofences_add(struct buf *record, const char *service, const char *const *regions, size_t n)
{
	uint32_t fence = hash_region_set(regions, n);

	for (size_t i = 0; i < n; i++)
		add_geofence_entry(record, geofence_key(KEY_FENCE, service, span_str(regions[i])),
				   fence);
}

void geofences_add_name(struct buf *record, const struct name_regions *name)
{
	uint32_t set = hash_region_set(name->excluded, name->n_excluded);
	bool is_wildcard = span_starts(name->host, SPAN_LIT("*."));

	if (record->len > GEOFENCES_BUF_BYTES / 2) /* most entries repeat */
		geofences_end(record);
	if (name->host.len)
		add_geofence_entry(record,
				   geofence_key(is_wildcard ? KEY_WILDCARD : KEY_HOST,
						name->service,
						span_from(name->host, is_wildcard ? 2 : 0)),
				   set);
	for (size_t i = 0; i < name->n_excluded; i++)
		add_geofence_entry(
			record, geofence_key(KEY_EXCLUDED, "", span_str(name->excluded[i])), set);
	for (size_t i = 0; name->n_excluded && i < name->n_homes; i++)
		add_geofence_entry(record,
				   geofence_key(KEY_HOME, name->service, span_str(name->homes[i])),
				   set);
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
	struct span a =
		geofence_entries_of(record, geofence_key(KEY_FENCE, service, span_str(from)));
	struct span b = geofence_entries_of(record, geofence_key(KEY_FENCE, service, span_str(to)));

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

/* The entries of the steered name that matches the host, or else of all names of the region. */
static struct span excluded_sets_of(struct span record, const char *service, struct span host,
				    const char *from)
{
	struct span sets = geofence_entries_of(record, geofence_key(KEY_HOST, service, host)),
		    label;

	while (!sets.len && host.len && span_cut(&host, '.', &label))
		sets = geofence_entries_of(record, geofence_key(KEY_WILDCARD, service, host));
	return sets.len ? sets
			: geofence_entries_of(record,
					      geofence_key(KEY_HOME, service, span_str(from)));
}

bool geofences_allow_host(struct span record, const char *service, struct span host,
			  const char *from, const char *to)
{
	if (strcmp(from, to) == 0)
		return true;
	if (!geofences_are_known(record))
		return false;
	struct span a = geofence_entries_of(record, geofence_key(KEY_EXCLUDED, "", span_str(to)));
	struct span b = a.len ? excluded_sets_of(record, service, host, from) : SPAN_NONE;

	while (a.len && b.len) { /* both are sorted */
		int order = memcmp(a.at + KEY_BYTES, b.at + KEY_BYTES, FENCE_BYTES);

		if (order == 0)
			return false;
		if (order < 0)
			a = span_from(a, ENTRY_BYTES);
		else
			b = span_from(b, ENTRY_BYTES);
	}
	return true;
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

static bool gtm_is_starting(const struct view_member *gtm)
{
	return member_is_known_live(gtm) && !gtm->records[RECORD_GEOFENCES].len;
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
	bool may_have_source = view->is_regional || view->is_joining;
	bool any_starting = false;

	buf_reset(record);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (is_geofence_source(view, member))
			geofences_merge(record, member->records[RECORD_GEOFENCES]);
		if (member->roles & ROLE_GTM) {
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
}
