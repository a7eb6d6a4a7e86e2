/* SPDX-License-Identifier: Apache-2.0
 *
 * update_intent: each mark is one record: kind (1), type (2), stamp (4) and RDATA. A header in the
 * same form has the rest of struct update_intent.
 */
#include "gtm/update/update_intent.h"

#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/update/update_rdata.h"
#include "gtm/zone/wire.h"

enum { KIND_HEADER = 0, MARK_HEAD_BYTES = 7 };

int update_intent_reserve(struct update_intent *intent, size_t n, struct arena *arena)
{
	struct intent_mark *marks = arena_take(arena, (intent->n_marks + n + 1) * sizeof(*marks));

	if (!marks)
		return err_new(-ENOMEM);
	if (intent->n_marks)
		memcpy(marks, intent->marks, intent->n_marks * sizeof(*marks));
	intent->marks = marks;
	return 0;
}

int update_intent_read(const struct dynamic_entry *entry, struct arena *arena,
		       struct update_intent *ret_intent)
{
	*ret_intent = (struct update_intent){ 0 };
	if (!entry || !dynamic_entry_is_intent(entry))
		return 0;
	int r = update_intent_reserve(ret_intent, entry->n_deleted, arena);
	for (size_t i = 0; r == 0 && i < entry->n_deleted; i++) {
		struct cursor c = cursor_over(entry->deleted[i]);
		uint8_t kind = cursor_u8(&c);
		uint16_t type = cursor_u16(&c);
		uint32_t stamp = cursor_u32(&c);

		if (kind == KIND_HEADER) {
			ret_intent->had_records = type & 1;
			ret_intent->sequence = stamp;
			ret_intent->digest = cursor_u64(&c);
		} else if (!c.failed && kind <= INTENT_CANCELLED) {
			ret_intent->marks[ret_intent->n_marks++] =
				(struct intent_mark){ kind, type, stamp, c.rest };
		}
	}
	return err_pass(r);
}

static bool encode_intent_mark(const struct intent_mark *mark, struct arena *arena,
			       struct span *ret_bytes)
{
	uint8_t *bytes = arena_take_bytes(arena, MARK_HEAD_BYTES + mark->rdata.len);

	if (!bytes)
		return false;
	bytes[0] = (uint8_t)mark->kind;
	wire_put_u16(bytes + 1, mark->type);
	wire_put_u32(bytes + 3, mark->stamp);
	if (mark->rdata.len)
		memcpy(bytes + MARK_HEAD_BYTES, mark->rdata.at, mark->rdata.len);
	*ret_bytes = span_of(bytes, MARK_HEAD_BYTES + mark->rdata.len);
	return true;
}

static bool encode_intent(const struct update_intent *intent, struct arena *arena,
			  struct dynamic_entry *entry)
{
	struct span *list = arena_take(arena, (intent->n_marks + 1) * sizeof(*list));
	uint8_t digest[sizeof(intent->digest)];

	wire_put_u32(digest, (uint32_t)(intent->digest >> 32));
	wire_put_u32(digest + 4, (uint32_t)intent->digest);
	const struct intent_mark header = { .type = intent->had_records,
					    .stamp = intent->sequence,
					    .rdata = span_of(digest, sizeof(digest)) };
	bool is_done = list && encode_intent_mark(&header, arena, list);
	for (size_t i = 0; is_done && i < intent->n_marks; i++)
		is_done = encode_intent_mark(&intent->marks[i], arena, &list[i + 1]);
	entry->deleted = list;
	if (is_done && intent->n_marks)
		entry->n_deleted = dynamic_rdata_sort(entry->type, list, intent->n_marks + 1);
	return is_done;
}

int update_intent_write(const struct update_intent *intent, struct span name, struct arena *arena,
			struct dynamic_records *records)
{
	const struct dynamic_entry none = { .name = name, .type = DYNAMIC_INTENT_TYPE };
	const struct dynamic_entry *old = dynamic_records_of_name(records, name);
	struct update_intent next = *intent;
	struct dynamic_entry entry = none;

	for (next.digest = 0; old && old->type != none.type; old = dynamic_entry_next_of_name(old))
		next.digest += dynamic_entry_hash(old);
	if (old && !dynamic_entry_is_intent(old)) /* 0.2.0 stored records of this type */
		return 0;
	if (!encode_intent(&next, arena, &entry))
		return err_new(-ENOMEM);
	if (dynamic_entry_is_same(old ?: &none, &entry))
		return 0;
	next.sequence = (uint32_t)dynamic_records_version(records)->sequence;
	if (!encode_intent(&next, arena, &entry))
		return err_new(-ENOMEM);
	return err_pass(dynamic_records_set(records, &entry));
}

/* ---- marks ---- */

struct intent_mark *update_intent_find(const struct update_intent *intent,
				       const struct intent_mark *like)
{
	for (size_t i = 0; i < intent->n_marks; i++) {
		struct intent_mark *mark = &intent->marks[i];
		if (mark->kind == like->kind && mark->type == like->type &&
		    update_rdata_equal(mark->type, mark->rdata, like->rdata))
			return mark;
	}
	return NULL;
}

static bool has_intent_mark(const struct update_intent *intent, enum intent_kind kind,
			    uint16_t type, struct span rdata)
{
	return update_intent_find(intent, &(struct intent_mark){ kind, type, 0, rdata });
}

bool update_intent_clears(const struct update_intent *intent, uint16_t type)
{
	return has_intent_mark(intent, INTENT_CLEARED, type, SPAN_NONE) ||
	       has_intent_mark(intent, INTENT_CLEARED, DNS_TYPE_ANY, SPAN_NONE);
}

bool update_intent_deletes(const struct update_intent *intent, uint16_t type, struct span rdata)
{
	return has_intent_mark(intent, INTENT_DELETED, type, rdata) ||
	       has_intent_mark(intent, INTENT_CANCELLED, type, rdata);
}

void update_intent_remove(struct update_intent *intent, struct intent_mark *mark)
{
	*mark = intent->marks[--intent->n_marks];
}

void update_intent_add(struct update_intent *intent, struct intent_mark mark)
{
	struct intent_mark *same = update_intent_find(intent, &mark);

	if (same && mark.kind == INTENT_ADDED)
		same->stamp = mark.stamp;
	if (same ||
	    (mark.kind >= INTENT_DELETED && update_intent_deletes(intent, mark.type, mark.rdata)))
		return;
	intent->had_records |= mark.kind == INTENT_ADDED || mark.kind == INTENT_CANCELLED;
	intent->marks[intent->n_marks++] = mark;
}

/* ---- names ---- */

struct idle_name {
	struct span name;
	uint32_t age; /* in versions */
	bool had_records;
};

static int compare_idle_names(const void *left, const void *right)
{
	const struct idle_name *a = left, *b = right;

	return (a->age > b->age) - (a->age < b->age);
}

int update_intent_prune(struct dynamic_records *records, const struct zone *file,
			struct arena *arena)
{
	struct idle_name *idle =
		arena_take(arena, (dynamic_records_count_intents(records) + 1) * sizeof(*idle));
	uint32_t now = (uint32_t)dynamic_records_version(records)->sequence;
	size_t n = 0, n_left[] = { INTENT_MAX_DELETED_NAMES, INTENT_MAX_CANCELLED_NAMES };
	struct update_intent intent;
	int r = 0;

	if (!idle)
		return err_new(-ENOMEM);
	for (const struct dynamic_entry *e = dynamic_records_first(records), *last = NULL;
	     r == 0 && e; last = e, e = dynamic_entry_next(e)) {
		if (!dynamic_entry_is_intent(e) || (last && dynamic_entry_next_of_name(last)) ||
		    zone_exact(file, e->name))
			continue;
		r = update_intent_read(e, arena, &intent);
		idle[n++] =
			(struct idle_name){ e->name, now - intent.sequence, intent.had_records };
	}
	qsort(idle, n, sizeof(*idle), compare_idle_names);
	for (size_t i = 0; r == 0 && i < n; i++) {
		if (n_left[idle[i].had_records])
			n_left[idle[i].had_records]--;
		else
			r = update_intent_write(&(struct update_intent){ 0 }, idle[i].name, arena,
						records);
	}
	return err_pass(r);
}
