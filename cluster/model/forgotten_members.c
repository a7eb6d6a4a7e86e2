/* SPDX-License-Identifier: Apache-2.0
 *
 * forgotten_members: a record is a version byte, and then for each entry the id, the incarnation (8
 * bytes) and the time (4 bytes), big-endian.
 */
#include "cluster/model/forgotten_members.h"

#include <stdlib.h>

#include "core/base/cursor.h"
#include "core/base/obj.h"

enum { RECORD_VERSION = 1, ENTRY_BYTES = MEMBER_ID_BYTES + 8 + 4 };
_Static_assert(1 + FORGOTTEN_RECORD_MAX_ENTRIES * ENTRY_BYTES <= GOSSIP_RECORD_MAX_BYTES,
	       "a full record can be published");

void forgotten_init(struct forgotten *list)
{
	buf_init(&list->bytes, FORGOTTEN_MAX_ENTRIES * sizeof(struct forgotten_entry));
}

void forgotten_fini(struct forgotten *list)
{
	buf_fini(&list->bytes);
}

struct forgotten_entry *forgotten_entries(const struct forgotten *list, size_t *ret_n)
{
	*ret_n = list->bytes.len / sizeof(struct forgotten_entry);
	return (void *)list->bytes.at;
}

void forgotten_add(struct forgotten *list, const struct forgotten_entry *entry)
{
	buf_add(&list->bytes, span_of(entry, sizeof(*entry)));
}

static int compare_forgotten(const void *a, const void *b)
{
	const struct forgotten_entry *x = a, *y = b;
	int order = memcmp(x->id.bytes, y->id.bytes, MEMBER_ID_BYTES);

	if (order != 0)
		return order;
	if (x->cause != y->cause)
		return (int)x->cause - (int)y->cause;
	if (x->incarnation != y->incarnation)
		return x->incarnation > y->incarnation ? -1 : 1;
	return (x->at_s < y->at_s) - (x->at_s > y->at_s);
}

void forgotten_sort(struct forgotten *list)
{
	size_t n, n_kept = 0;
	struct forgotten_entry *all = forgotten_entries(list, &n);

	if (n > 0)
		qsort(all, n, sizeof(*all), compare_forgotten);
	for (size_t i = 0; i < n; i++) {
		if (n_kept == 0 || all[i].cause != all[n_kept - 1].cause ||
		    !member_id_equal(&all[i].id, &all[n_kept - 1].id))
			all[n_kept++] = all[i];
	}
	list->bytes.len = n_kept * sizeof(*all);
}

/* Returns the entries of one member. */
static const struct forgotten_entry *find_forgotten(const struct forgotten *list,
						    const struct member_id *id, size_t *ret_n)
{
	size_t n, low = 0;
	const struct forgotten_entry *all = forgotten_entries(list, &n);

	for (size_t high = n; low < high;) {
		size_t middle = low + (high - low) / 2;

		if (memcmp(all[middle].id.bytes, id->bytes, MEMBER_ID_BYTES) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	for (*ret_n = 0; low + *ret_n < n && member_id_equal(&all[low + *ret_n].id, id);)
		++*ret_n;
	return *ret_n ? &all[low] : NULL;
}

unsigned forgotten_causes(const struct forgotten *list, const struct member_id *id,
			  uint64_t incarnation)
{
	size_t n;
	const struct forgotten_entry *entries = find_forgotten(list, id, &n);
	unsigned causes = 0;

	for (size_t i = 0; i < n; i++)
		causes |= incarnation <= entries[i].incarnation ? entries[i].cause : 0;
	return causes;
}

uint64_t forgotten_next_incarnation(const struct forgotten *list, const struct member_id *id)
{
	size_t n;
	const struct forgotten_entry *first = find_forgotten(list, id, &n);

	return first && first->cause == FORGET_BY_OPERATOR ? first->incarnation + 1 : 0;
}

static void add_forgotten_number(struct buf *out, uint64_t value, size_t n_bytes)
{
	while (n_bytes-- > 0)
		buf_add_byte(out, (uint8_t)(value >> 8 * n_bytes));
}

void forgotten_pack(const struct forgotten *list, struct buf *out)
{
	size_t n;
	const struct forgotten_entry *all = forgotten_entries(list, &n);

	if (n > 0)
		buf_add_byte(out, RECORD_VERSION);
	for (size_t i = n - MIN(n, (size_t)FORGOTTEN_RECORD_MAX_ENTRIES); i < n; i++) {
		buf_add(out, span_of(all[i].id.bytes, MEMBER_ID_BYTES));
		add_forgotten_number(out, all[i].incarnation, 8);
		add_forgotten_number(out, all[i].at_s, 4);
	}
}

bool forgotten_unpack(struct span record, struct forgotten *list)
{
	struct cursor in = cursor_over(record);
	size_t n = record.len / ENTRY_BYTES;

	if (record.len == 0)
		return true;
	if (cursor_u8(&in) != RECORD_VERSION || record.len % ENTRY_BYTES != 1 ||
	    n > FORGOTTEN_RECORD_MAX_ENTRIES)
		return false;
	for (size_t i = 0; i < n; i++) {
		struct forgotten_entry entry = { .cause = FORGET_BY_OPERATOR };

		for (size_t k = 0; k < MEMBER_ID_BYTES; k++)
			entry.id.bytes[k] = cursor_u8(&in);
		entry.incarnation = cursor_u64(&in);
		entry.at_s = cursor_u32(&in);
		forgotten_add(list, &entry);
	}
	return true;
}

/* ---- automatic expiry ---- */

/* A dead member ages only while its *peers*, the members with its region and roles, show that its
 * region is reachable. A region that falls silent as a whole therefore stays listed, and the
 * members that had expired before stay forgotten. */

static const mono_t long_ago = { INT64_MIN / 2 }; /* `since` may be before the host's boot */

static int compare_expiry_peers(const struct expiry_member *x, const struct expiry_member *y)
{
	int order = strcmp(x->region, y->region);

	return order != 0 ? order : (int)x->roles - (int)y->roles;
}

static int compare_expiry_members(const void *a, const void *b)
{
	const struct expiry_member *x = a, *y = b;
	int order = compare_expiry_peers(x, y);

	return order != 0 ? order : strcmp(x->name, y->name);
}

static mono_t last_live_at(const struct expiry_member *member, mono_t now)
{
	return member_is_live(member->state) ? now : member->since;
}

/* `reached_at` is the last time that a peer was live, and `named_at` one of the same name. */
static void judge_expiry(const struct expiry_member *member, mono_t reached_at, mono_t named_at,
			 mono_t now, struct forgotten *list)
{
	struct forgotten_entry entry = { .id = member->id, .incarnation = member->incarnation };
	bool has_left = member->state == MEMBER_LEFT;

	if (member_is_live(member->state) || member->forget_after_s == 0 ||
	    (has_left && mono_diff_ms(now, member->since) < EXPIRY_LEFT_MS))
		return;
	if (mono_diff_ms(reached_at, member->since) >= MS_PER_S * (int64_t)member->forget_after_s)
		entry.cause = FORGET_EXPIRED;
	else if (has_left || mono_before(member->since, named_at))
		entry.cause = FORGET_DEPARTED;
	else
		return;
	forgotten_add(list, &entry);
}

/* `connected_at` is the last time that any other member was live. It counts for this member's own
 * peers, because being live itself proves nothing. */
static void judge_peers(const struct expiry_member *peers, size_t n, mono_t connected_at,
			mono_t now, struct forgotten *list)
{
	mono_t reached_at = long_ago;

	for (size_t i = 0; i < n; i++)
		reached_at = mono_max(reached_at, peers[i].is_self ? connected_at
								   : last_live_at(&peers[i], now));
	for (size_t i = 0, end = 0; i < n;) {
		mono_t named_at = long_ago;

		for (; end < n && strcmp(peers[end].name, peers[i].name) == 0; end++)
			named_at = mono_max(named_at, last_live_at(&peers[end], now));
		for (; i < end; i++)
			judge_expiry(&peers[i], reached_at, named_at, now, list);
	}
}

void member_expiry_collect(struct expiry_member *members, size_t n, mono_t now,
			   struct forgotten *list)
{
	mono_t connected_at = long_ago;
	bool may_any_expire = false;

	for (size_t i = 0; i < n; i++) {
		if (!members[i].is_self)
			connected_at = mono_max(connected_at, last_live_at(&members[i], now));
		may_any_expire |= members[i].forget_after_s && !member_is_live(members[i].state);
	}
	if (!may_any_expire)
		return;
	qsort(members, n, sizeof(*members), compare_expiry_members);
	for (size_t i = 0, end = 0; i < n; i = end) {
		while (end < n && compare_expiry_peers(&members[i], &members[end]) == 0)
			end++;
		judge_peers(members + i, end - i, connected_at, now, list);
	}
}
