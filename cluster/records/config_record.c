/* SPDX-License-Identifier: Apache-2.0
 *
 * config_record: the layout, in big-endian byte order, with sizes in bytes:
 *
 *     record  version:1 role:1 group:4 public_hash:4 n:1 section:3*n [flags:1 bucket*]
 *     bucket  index:2 hash:4 length:2 zone*
 *     zone    length:1 name flags:1 serial:4 content:4 steering:4 keys:4 n:1 tag:2*n
 *
 * n is 17, and the last two sections hold `problems`.
 *
 * Hashes of different versions are not comparable, so a reader skips a record of another version.
 */
#include "cluster/records/config_record.h"

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum { VERSION = 1, HEAD_BYTES = 11, SECTION_BYTES = 3, BUCKET_BYTES = 8, ZONE_BYTES = 19 };
enum { PROBLEMS_SLOTS = 2, N_SLOTS = CONFIG_MAX_SECTIONS + PROBLEMS_SLOTS };
_Static_assert(HEAD_BYTES + SECTION_BYTES * N_SLOTS + 1 <= SUMMARY_RECORD_MAX_BYTES,
	       "an edge's record must reach region summaries");

const struct config_section *config_sections(enum member_role role)
{
	static const struct config_section edge[CONFIG_MAX_SECTIONS + 1] = {
		{ "listeners", false }, { "pools", false },       { "services", false },
		{ "guards", false },    { "lists", false },       { "maps", false },
		{ "acme", false },      { "error_pages", false }, { "forwarded", false },
		{ "limits", false },    { "timeouts", false },    { "tls", false },
		{ "http2", false },     { "purge", false },       { "trusted_proxies", true },
	};
	static const struct config_section gtm[CONFIG_MAX_SECTIONS + 1] = {
		{ "dns", false },      { "regions", false },   { "fallback", false },
		{ "steering", false }, { "geography", false },
	};

	return role == ROLE_GTM ? gtm : edge;
}

int config_section_index(enum member_role role, const char *name)
{
	const struct config_section *sections = config_sections(role);

	for (int i = 0; sections[i].name; i++) {
		if (strcmp(sections[i].name, name) == 0)
			return i;
	}
	return -1;
}

/* ---- writing ---- */

static void put_config_field(struct buf *out, uint64_t value, unsigned n_bytes)
{
	while (n_bytes-- > 0)
		buf_add_byte(out, (uint8_t)(value >> 8 * n_bytes));
}

static size_t zone_bucket_index(const struct zone_summary *zone)
{
	return hash_fixed(zone->name, 0) % ZONE_BUCKETS;
}

static int compare_zone_buckets(const void *a, const void *b)
{
	return (int)zone_bucket_index(a) - (int)zone_bucket_index(b);
}

static size_t zone_summary_bytes(const struct zone_summary *zone)
{
	return ZONE_BYTES + zone->name.len + 2 * (size_t)zone->n_tags;
}

static void put_zone_summary(struct buf *out, const struct zone_summary *zone)
{
	MUST(zone->name.len > 0 && zone->name.len <= UINT8_MAX);
	put_config_field(out, zone->name.len, 1);
	buf_add(out, zone->name);
	put_config_field(out, zone->flags, 1);
	put_config_field(out, zone->serial, 4);
	put_config_field(out, zone->content, 4);
	put_config_field(out, zone->steering, 4);
	put_config_field(out, zone->keys, 4);
	put_config_field(out, zone->n_tags, 1);
	for (size_t i = 0; i < zone->n_tags; i++)
		put_config_field(out, zone->tags[i], 2);
}

/* Lists the zones if they fit into `room`. Returns the bytes of the list. */
static size_t put_zone_bucket(struct buf *out, const struct zone_summary *zones, size_t n,
			      size_t room)
{
	size_t bytes = 0;
	uint64_t hash = 0;

	for (const struct zone_summary *zone = zones; zone < zones + n; zone++) {
		bytes += zone_summary_bytes(zone);
		hash += hash_fixed(zone->name, (uint64_t)zone->content << 32 | zone->steering) ^
			hash_fixed(zone->name, ~((uint64_t)zone->keys << 32 | zone->serial));
		hash += zone->flags;
	}
	bytes = bytes <= room ? bytes : 0;
	put_config_field(out, zone_bucket_index(zones), 2);
	put_config_field(out, (uint32_t)hash, 4);
	put_config_field(out, bytes, 2);
	for (size_t i = 0; bytes && i < n; i++)
		put_zone_summary(out, &zones[i]);
	return bytes;
}

static void put_zone_buckets(struct buf *out, struct zone_summary *zones, size_t n_zones,
			     const bool *differs)
{
	size_t room =
		CONFIG_RECORD_MAX_BYTES - SUMMARY_RECORD_MAX_BYTES - ZONE_BUCKETS * BUCKET_BYTES;
	size_t flags_at = out->len - 1, all_bytes = 0;

	if (n_zones)
		qsort(zones, n_zones, sizeof(*zones), compare_zone_buckets);
	for (size_t i = 0; i < n_zones; i++)
		all_bytes += zone_summary_bytes(&zones[i]);
	bool lists_all = all_bytes <= room;
	for (size_t first = 0, end = 0; first < n_zones; first = end) {
		size_t index = zone_bucket_index(&zones[first]);
		bool is_wanted = lists_all || differs[index];

		while (end < n_zones && zone_bucket_index(&zones[end]) == index)
			end++;
		size_t bytes =
			put_zone_bucket(out, zones + first, end - first, is_wanted ? room : 0);
		room -= bytes;
		if (is_wanted && bytes == 0 && !out->failed)
			out->at[flags_at] |= CONFIG_TRUNCATED;
	}
}

int config_record_pack(const struct config_record *head, struct zone_summary *zones, size_t n_zones,
		       const bool *differs, struct buf *out)
{
	put_config_field(out, VERSION, 1);
	put_config_field(out, head->role, 1);
	put_config_field(out, head->group, 4);
	put_config_field(out, head->public_hash, 4);
	put_config_field(out, N_SLOTS, 1);
	for (size_t i = 0; i < CONFIG_MAX_SECTIONS; i++)
		put_config_field(out, config_sections(head->role)[i].name ? head->sections[i] : 0,
				 SECTION_BYTES);
	put_config_field(out, head->problems, PROBLEMS_SLOTS * SECTION_BYTES);
	if (head->role == ROLE_GTM || head->flags)
		buf_add_byte(out, head->flags);
	if (head->role == ROLE_GTM)
		put_zone_buckets(out, zones, n_zones, differs);
	return out->failed ? err_new(-ENOMEM) : 0;
}

/* ---- reading ---- */

bool config_record_read(const struct view_member *member, struct config_record *ret_record)
{
	struct cursor in = cursor_over(member->records[RECORD_CONFIG]);
	unsigned version = cursor_u8(&in), role = cursor_u8(&in);

	if (version != VERSION || (role != ROLE_EDGE && role != ROLE_GTM) ||
	    !(member->roles & role))
		return false;
	*ret_record = (struct config_record){ .role = (enum member_role)role };
	ret_record->group = cursor_u32(&in);
	ret_record->public_hash = cursor_u32(&in);
	for (size_t i = 0, n = cursor_u8(&in); i < n; i++) {
		uint32_t hash = (uint32_t)cursor_uint(&in, SECTION_BYTES);

		if (i < CONFIG_MAX_SECTIONS)
			ret_record->sections[i] = hash;
		else if (i < N_SLOTS)
			ret_record->problems = ret_record->problems << 8 * SECTION_BYTES | hash;
	}
	if (role == ROLE_GTM || in.rest.len)
		ret_record->flags = cursor_u8(&in);
	if (role == ROLE_GTM)
		ret_record->buckets = in.rest;
	return !in.failed;
}

bool zone_bucket_next(struct span *rest, struct zone_bucket *ret_bucket)
{
	struct cursor in = cursor_over(*rest);

	ret_bucket->index = cursor_u16(&in);
	ret_bucket->hash = cursor_u32(&in);
	ret_bucket->zones = cursor_bytes(&in, cursor_u16(&in));
	*rest = in.rest;
	return !in.failed && ret_bucket->index < ZONE_BUCKETS;
}

bool zone_summary_next(struct span *rest, struct zone_summary *ret_zone)
{
	struct cursor in = cursor_over(*rest);

	ret_zone->name = cursor_bytes(&in, cursor_u8(&in));
	ret_zone->flags = cursor_u8(&in);
	ret_zone->serial = cursor_u32(&in);
	ret_zone->content = cursor_u32(&in);
	ret_zone->steering = cursor_u32(&in);
	ret_zone->keys = cursor_u32(&in);
	ret_zone->n_tags = cursor_u8(&in);
	in.failed |= ret_zone->name.len == 0 || ret_zone->n_tags > ZONE_SUMMARY_MAX_TAGS;
	for (size_t i = 0; !in.failed && i < ret_zone->n_tags; i++)
		ret_zone->tags[i] = cursor_u16(&in);
	for (size_t i = 0; i < ret_zone->name.len; i++)
		in.failed |= ret_zone->name.at[i] < ' ' || ret_zone->name.at[i] > '~';
	*rest = in.rest;
	return !in.failed;
}

void zone_buckets_compare(const struct view *view, uint32_t group, bool *ret_differs)
{
	uint32_t first[ZONE_BUCKETS];
	bool has_first = false;

	memset(ret_differs, 0, ZONE_BUCKETS * sizeof(*ret_differs));
	for (size_t i = 0; i < view->n_members; i++) {
		struct config_record record;
		struct zone_bucket bucket;

		if (!member_is_known_live(&view->members[i]) ||
		    !config_record_read(&view->members[i], &record) || record.role != ROLE_GTM ||
		    record.group != group)
			continue;
		uint32_t hashes[ZONE_BUCKETS] = { 0 };
		while (zone_bucket_next(&record.buckets, &bucket))
			hashes[bucket.index] = bucket.hash;
		if (!has_first)
			memcpy(first, hashes, sizeof(first));
		has_first = true;
		for (size_t k = 0; k < ZONE_BUCKETS; k++)
			ret_differs[k] |= hashes[k] != first[k];
	}
}
