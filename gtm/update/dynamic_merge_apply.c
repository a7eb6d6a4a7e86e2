/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_merge_apply: the inverse of the merge. It turns an evaluated UPDATE into entries, which
 * give the right records with the current zone file, and into marks, which do so with any other.
 */
#include "gtm/update/dynamic_merge_rules.h"
#include "gtm/update/update_rdata.h"
#include "gtm/zone/zone_build.h"

enum { MAX_DELETED = 2 * MAX_RECORDS }; /* per entry, with those that have left the file */

enum {
	MIN_PRUNE_PERIOD = 256,
	/* Above it, no mark is added, so that a deletion always frees memory. */
	MAX_BYTES_FOR_MARKS = DYNAMIC_MAX_BYTES / 8 * 7,
};

/* One name's part of an UPDATE. */
struct name_update {
	struct dynamic_merge *merge;
	struct dynamic_records *records;
	struct span name;
	const struct rrset_edit *edits;
	const struct update_record *steps;
	size_t n_edits, n_steps;
	struct dynamic_view view; /* from before the update, except for its marks */
};

/* A NULL `rdata` matches all records. */
static bool name_update_adds(const struct name_update *u, uint16_t type, const struct span *rdata)
{
	for (size_t i = 0; i < u->n_steps; i++) {
		const struct update_record *step = &u->steps[i];
		if (step->class == UPDATE_CLASS_IN && step->type == type &&
		    (!rdata || type == DNS_TYPE_SOA ||
		     update_rdata_equal(type, step->rdata, *rdata)))
			return true;
	}
	return false;
}

static bool entry_adds(const struct dynamic_entry *entry, struct span rdata)
{
	return entry && dynamic_rdata_contains(entry->type, entry->added, entry->n_added, rdata);
}

/* ---- entries ---- */

/* Copies the edit into the form of a view's RRset. Returns 0, a conflict or -ENOMEM. */
static int normalize_edit(struct dynamic_merge *merge, const struct rrset_edit *edit,
			  struct rrset_edit *ret_wanted)
{
	struct span *list = arena_take(&merge->scratch, (edit->n_rdata + 1) * sizeof(*list));

	if (!list)
		return err_new(-ENOMEM);
	if (edit->n_rdata > MAX_RECORDS)
		return DYNAMIC_CONFLICT_TOO_LARGE;
	for (size_t i = 0; i < edit->n_rdata; i++)
		list[i] = edit->rdata[i];
	*ret_wanted = *edit;
	ret_wanted->ttl_s = MIN(edit->ttl_s, merge->max_ttl_s);
	ret_wanted->rdata = list;
	ret_wanted->n_rdata = dynamic_rdata_sort(edit->type, list, edit->n_rdata);
	if (edit->type != DNS_TYPE_SOA)
		return 0;
	if (ret_wanted->n_rdata != 1)
		return DYNAMIC_CONFLICT_SINGLETON;
	if (list[0].len < SOA_TAIL + 2)
		return DYNAMIC_CONFLICT_MALFORMED;
	return err_pass(update_soa_set_serial(ret_wanted, 0, &merge->scratch));
}

/* Earlier additions and deletions stay in the entry even if this zone file makes them redundant:
 * other GTMs may have another version of the file, and a rollback may restore an older one. */
static int set_entry_for_rrset(const struct name_update *u, const struct dynamic_slot *slot,
			       const struct rrset_edit *wanted)
{
	const struct dynamic_entry none = { .name = wanted->name, .type = wanted->type };
	const struct dynamic_entry *old = slot->entry ?: &none;
	const struct rrset_edit *file = &slot->file;
	size_t n = wanted->n_rdata + file->n_rdata + old->n_deleted + 1;
	struct span *added = arena_take(&u->merge->scratch, n * sizeof(*added));
	struct dynamic_entry entry = none;
	bool is_soa = wanted->type == DNS_TYPE_SOA;

	if (!added)
		return err_new(-ENOMEM);
	struct span *deleted = added + wanted->n_rdata;
	for (size_t i = 0; i < wanted->n_rdata; i++) {
		struct span rdata = wanted->rdata[i];
		if (!dynamic_rrset_has(file, rdata) || entry_adds(old, rdata) ||
		    name_update_adds(u, wanted->type, &rdata))
			added[entry.n_added++] = rdata;
	}
	for (size_t i = 0; !is_soa && i < file->n_rdata; i++) {
		if (!dynamic_rrset_has(wanted, file->rdata[i]))
			deleted[entry.n_deleted++] = file->rdata[i];
	}
	for (size_t i = 0; i < old->n_deleted && entry.n_deleted < MAX_DELETED; i++) {
		if (!dynamic_rrset_has(wanted, old->deleted[i]) &&
		    !dynamic_rrset_has(file, old->deleted[i]))
			deleted[entry.n_deleted++] = old->deleted[i];
	}
	entry.added = added;
	entry.deleted = deleted;
	entry.n_deleted = dynamic_rdata_sort(entry.type, deleted, entry.n_deleted);
	entry.ttl_s = wanted->ttl_s;
	entry.overrides_ttl =
		wanted->n_rdata && (!file->n_rdata || wanted->ttl_s != file->ttl_s ||
				    old->overrides_ttl || name_update_adds(u, wanted->type, NULL));
	if (dynamic_entry_is_same(old, &entry))
		return 0;
	int r = dynamic_records_set(u->records, &entry);
	return r == -EINVAL ? DYNAMIC_CONFLICT_MALFORMED : err_pass(r);
}

/* The edits must be served, and must not push another entry of the name into a conflict. */
static int check_edited_view(const struct dynamic_view *before, const struct dynamic_view *after,
			     const struct rrset_edit *wanted, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const struct dynamic_slot *slot = dynamic_view_slot(after, wanted[i].type);
		if (!dynamic_rrsets_match(&slot->served, &wanted[i], false))
			return (int)(slot->conflict ?: DYNAMIC_CONFLICT_MALFORMED);
	}
	for (size_t i = 0; i < after->n_slots; i++) {
		const struct dynamic_slot *slot = &after->slots[i];
		if (slot->conflict && !dynamic_view_slot(before, slot->file.type)->conflict)
			return (int)slot->conflict;
	}
	return 0;
}

/* Adding a record that is already served is no edit, but the entry must have it. */
static size_t list_wanted_rrsets(const struct name_update *u, struct rrset_edit *wanted)
{
	size_t n = 0;

	for (; n < u->n_edits; n++)
		wanted[n] = u->edits[n];
	for (size_t i = 0; i < u->view.n_slots; i++) {
		const struct rrset_edit *served = &u->view.slots[i].served;
		size_t k = 0;

		while (k < u->n_edits && u->edits[k].type != served->type)
			k++;
		if (k == u->n_edits && served->n_rdata && name_update_adds(u, served->type, NULL))
			wanted[n++] = *served;
	}
	return n;
}

/* ---- marks ---- */

static void mark_update_step(struct name_update *u, const struct update_record *step)
{
	struct intent_mark mark = { INTENT_CLEARED, step->type,
				    (uint32_t)dynamic_records_version(u->records)->sequence,
				    step->rdata };

	/* nsupdate would reject the recovery script that repeats such a deletion. */
	if (step->class == UPDATE_CLASS_NONE && !update_rdata_is_valid(step->type, step->rdata))
		return;
	if (step->class == UPDATE_CLASS_IN)
		mark = (struct intent_mark){ INTENT_ADDED, step->type, u->merge->file_serial,
					     SPAN_NONE };
	if (step->class == UPDATE_CLASS_NONE)
		mark.kind = entry_adds(dynamic_view_slot(&u->view, step->type)->entry, step->rdata)
				    ? INTENT_CANCELLED
				    : INTENT_DELETED;
	if (dynamic_records_bytes(u->records) < MAX_BYTES_FOR_MARKS &&
	    mark.rdata.len < UPDATE_MAX_RRSET_BYTES)
		update_intent_add(&u->view.intent, mark);
}

static bool is_mark_redundant(const struct name_update *u, const struct intent_mark *mark)
{
	const struct dynamic_entry *entry = dynamic_records_find(u->records, u->name, mark->type);

	if (mark->kind == INTENT_ADDED)
		return !entry || !entry->n_added;
	if (mark->kind == INTENT_CLEARED)
		return mark->type != DNS_TYPE_ANY &&
		       update_intent_clears(&u->view.intent, DNS_TYPE_ANY);
	return dynamic_view_is_cleared(&u->view, mark->type) || entry_adds(entry, mark->rdata) ||
	       (entry &&
		dynamic_rdata_contains(mark->type, entry->deleted, entry->n_deleted, mark->rdata));
}

static bool is_mark_idle(const struct name_update *u, const struct intent_mark *mark)
{
	const struct rrset_edit *file = &dynamic_view_slot(&u->view, mark->type)->file;

	if (mark->kind == INTENT_CLEARED)
		return mark->type != DNS_TYPE_ANY && !file->n_rdata &&
		       !dynamic_records_find(u->records, u->name, mark->type);
	return mark->kind != INTENT_ADDED && !dynamic_rrset_has(file, mark->rdata);
}

static int compare_marks_oldest_first(const void *left, const void *right, void *now)
{
	uint32_t a = *(uint32_t *)now - ((const struct intent_mark *)left)->stamp;
	uint32_t b = *(uint32_t *)now - ((const struct intent_mark *)right)->stamp;

	return (a < b) - (a > b);
}

/* Call it after changing any entry of the name. */
static int store_name_marks(struct name_update *u)
{
	struct update_intent *intent = &u->view.intent;
	uint32_t now = (uint32_t)dynamic_records_version(u->records)->sequence;
	size_t n_idle[INTENT_CANCELLED + 1] = { 0 };

	if (intent->n_marks)
		qsort_r(intent->marks, intent->n_marks, sizeof(*intent->marks),
			compare_marks_oldest_first, &now);
	for (size_t i = intent->n_marks; i-- > 0;) {
		struct intent_mark *mark = &intent->marks[i];
		size_t max =
			mark->kind == INTENT_CANCELLED ? INTENT_MAX_CANCELLED : INTENT_MAX_DELETED;

		if (is_mark_redundant(u, mark) ||
		    (is_mark_idle(u, mark) && ++n_idle[mark->kind] > max))
			update_intent_remove(intent, mark);
	}
	return err_pass(update_intent_write(intent, u->name, &u->merge->scratch, u->records));
}

/* ---- one name ---- */

/* Forgets the updates of one type or of all. If the name was deleted, its other types stay so. */
static int release_to_file(struct name_update *u, uint16_t type)
{
	struct update_intent *intent = &u->view.intent;
	int r = 0;

	for (size_t i = 0; r == 0 && i < u->view.n_slots; i++) {
		const struct dynamic_entry empty = { .name = u->name,
						     .type = u->view.slots[i].file.type };

		if (empty.type == DYNAMIC_INTENT_TYPE)
			continue;
		if (dynamic_view_is_cleared(&u->view, empty.type))
			update_intent_add(intent,
					  (struct intent_mark){ INTENT_CLEARED, empty.type,
								intent->sequence, SPAN_NONE });
		if ((type == DNS_TYPE_ANY || type == empty.type) &&
		    dynamic_records_find(u->records, u->name, empty.type))
			r = dynamic_records_set(u->records, &empty);
	}
	for (size_t i = intent->n_marks; i-- > 0;) {
		struct intent_mark *mark = &intent->marks[i];
		if (type == DNS_TYPE_ANY || mark->type == DNS_TYPE_ANY || mark->type == type)
			update_intent_remove(intent, mark);
	}
	return err_pass(r < 0 ? r : store_name_marks(u));
}

static int edit_name_entries(struct name_update *u)
{
	struct rrset_edit *wanted = arena_take(
		&u->merge->scratch, (u->n_edits + u->view.n_slots + 1) * sizeof(*wanted));
	struct dynamic_view after;
	int r = 0;

	if (!wanted)
		return err_new(-ENOMEM);
	size_t n = list_wanted_rrsets(u, wanted);
	for (size_t i = 0; r == 0 && i < n; i++) {
		const struct rrset_edit edit = wanted[i];
		const struct dynamic_slot *slot = dynamic_view_slot(&u->view, edit.type);
		/* The edit is based on the served records, and would drop all the others. */
		if (slot->conflict == DYNAMIC_CONFLICT_TOO_LARGE && edit.n_rdata)
			return DYNAMIC_CONFLICT_TOO_LARGE;
		r = normalize_edit(u->merge, &edit, &wanted[i]);
		if (r == 0)
			r = set_entry_for_rrset(u, slot, &wanted[i]);
	}
	for (size_t i = 0; r == 0 && i < u->n_steps; i++)
		mark_update_step(u, &u->steps[i]);
	if (r == 0)
		r = store_name_marks(u);
	if (r == 0)
		r = dynamic_view_current(u->merge, u->records, u->name, &after);
	return r == 0 ? check_edited_view(&u->view, &after, wanted, n) : r;
}

static int apply_name_update(struct name_update *u)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < u->n_steps; i++) {
		if (u->steps[i].class == UPDATE_CLASS_ANY && u->steps[i].type == DNS_TYPE_ANY)
			r = dynamic_merge_delete_conflicting(u->merge, u->records, u->name,
							     DNS_TYPE_ANY, NULL);
	}
	arena_reset(&u->merge->scratch);
	if (r == 0)
		r = dynamic_view_current(u->merge, u->records, u->name, &u->view);
	if (r == 0)
		r = update_intent_reserve(&u->view.intent, u->n_steps + u->view.n_slots,
					  &u->merge->scratch);
	if (r < 0)
		return err_pass(r);
	u->merge->prune_in -= u->merge->prune_in > 0;
	return u->steps->class == UPDATE_CLASS_RELEASE ? release_to_file(u, u->steps->type)
						       : edit_name_entries(u);
}

/* ---- one UPDATE ---- */

int dynamic_merge_apply(struct dynamic_merge *merge, struct dynamic_records *records,
			const struct update_result *update, struct span *ret_name)
{
	size_t max_bytes = MAX(dynamic_records_bytes(records), (size_t)DYNAMIC_MAX_BYTES);
	int r = 0;

	for (size_t step = 0, edit = 0; r == 0 && step < update->n_steps;) {
		struct name_update u = { merge, records, update->steps[step].name,
					 .edits = update->edits + edit,
					 .steps = update->steps + step };

		for (; step < update->n_steps && span_eq(update->steps[step].name, u.name); step++)
			u.n_steps++;
		for (; edit < update->n_edits && span_eq(update->edits[edit].name, u.name); edit++)
			u.n_edits++;
		*ret_name = u.name;
		r = apply_name_update(&u);
	}
	if (r == 0 && dynamic_records_bytes(records) > max_bytes)
		r = err_new(-E2BIG);
	if (r == 0 && !merge->prune_in && dynamic_records_is_changed(records)) {
		r = update_intent_prune(records, merge->file, &merge->scratch);
		merge->prune_in = MIN_PRUNE_PERIOD + dynamic_records_count(records) / 2;
	}
	if (r != 0)
		dynamic_records_discard(records);
	else if (dynamic_records_is_changed(records))
		dynamic_records_end_version(records, 0);
	return r;
}

static int delete_added_rdata(struct dynamic_merge *merge, struct dynamic_records *records,
			      const struct dynamic_entry *old, const struct span *rdata)
{
	struct span *kept = arena_take(&merge->scratch, (old->n_added + 1) * sizeof(*kept));
	struct dynamic_entry entry = *old;

	if (!kept)
		return err_new(-ENOMEM);
	entry.added = kept;
	entry.n_added = 0;
	for (size_t i = 0; rdata && i < old->n_added; i++) {
		if (update_rdata_compare(old->type, old->added[i], *rdata) != 0)
			kept[entry.n_added++] = old->added[i];
	}
	if (entry.n_added == old->n_added)
		return 0;
	entry.overrides_ttl &= entry.n_added > 0;
	return err_pass(dynamic_records_set(records, &entry));
}

int dynamic_merge_delete_conflicting(struct dynamic_merge *merge, struct dynamic_records *records,
				     struct span name, uint16_t type, const struct span *rdata)
{
	struct name_update u = { merge, records, .name = name };
	uint64_t digest = dynamic_records_version(records)->digest;

	if (!dynamic_records_of_name(records, name))
		return 0;
	arena_reset(&merge->scratch);
	int r = dynamic_view_current(merge, records, name, &u.view);
	for (size_t i = 0; r == 0 && i < u.view.n_slots; i++) {
		const struct dynamic_slot *slot = &u.view.slots[i];
		if (slot->conflict && (type == DNS_TYPE_ANY || type == slot->entry->type))
			r = delete_added_rdata(merge, records, slot->entry, rdata);
	}
	if (r == 0 && dynamic_records_version(records)->digest != digest)
		r = store_name_marks(&u);
	return err_pass(r);
}
