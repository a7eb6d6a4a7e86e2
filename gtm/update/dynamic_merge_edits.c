/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_merge_edits: derives RRsets, edits, whole zones and reports from the view of each name,
 * and inverts the merge for updates. dynamic_merge_rules.c has the rules.
 */
#include "gtm/update/dynamic_merge_edits.h"

#include "gtm/dnssec/soa_serial.h"
#include "gtm/update/dynamic_merge_rules.h"
#include "gtm/update/update_rdata.h"
#include "gtm/zone/zone_build.h"

enum { MAX_DELETED = 2 * MAX_RECORDS }; /* per entry, with those that have left the file */

/* ---- setup ---- */

static struct special_name *find_added_special(const struct dynamic_merge *merge, struct span name)
{
	struct special_name *special;

	TABLE_FIND(merge->special, name, special);
	return special;
}

static struct special_name *add_special_name(struct dynamic_merge *merge, struct span name)
{
	struct special_name *special = find_added_special(merge, name);

	if (special)
		return special;
	special = ARENA_NEW(&merge->names, struct special_name);
	if (!special)
		return NULL;
	special->steering.name = arena_copy(&merge->names, name);
	if (!special->steering.name.at)
		return NULL;
	return TABLE_ADD(merge->special, special->steering.name, special) ? special : NULL;
}

static int index_steered_name(struct dynamic_merge *merge, const struct dynamic_steered *steered)
{
	struct span apex = zone_name(merge->file);

	MUST(wire_is_below(steered->name, apex));
	for (struct span name = steered->name;; name = wire_parent(name)) {
		struct special_name *special = add_special_name(merge, name);
		if (!special)
			return err_new(-ENOMEM);
		special->covers_steered = true;
		if (name.len == steered->name.len) {
			special->is_steered = true;
			special->steering.steered = steered->steered;
		}
		if (name.len == apex.len)
			return 0;
	}
}

static int index_nsec3_owners(struct dynamic_merge *merge)
{
	uint8_t name[ZONE_MAX_NAME];

	for (const struct zone_node *node = zone_first(merge->file); node;
	     node = zone_next(merge->file, node)) {
		if (!(node->flags & ZONE_NSEC3_OWNER))
			continue;
		struct special_name *special =
			add_special_name(merge, zone_node_name(merge->file, node, name));
		if (!special)
			return err_new(-ENOMEM);
		special->nsec3_owner = node;
	}
	return 0;
}

int dynamic_merge_new(const struct dynamic_merge_source *source, struct dynamic_merge **ret_merge)
{
	struct dynamic_merge *merge = calloc(1, sizeof(*merge));

	if (!merge)
		return err_new(-ENOMEM);
	merge->file = source->file;
	merge->is_signed = source->is_signed;
	merge->has_nsec3 = source->has_nsec3;
	merge->max_ttl_s = source->max_ttl_s ?: INT32_MAX; /* RFC 2181 8 */
	arena_init(&merge->names, SIZE_MAX);
	arena_init(&merge->scratch, SIZE_MAX);
	buf_init(&merge->encoded, SIZE_MAX);
	int r = index_nsec3_owners(merge);
	for (size_t i = 0; r == 0 && i < source->n_steered; i++)
		r = index_steered_name(merge, &source->steered[i]);
	if (r < 0) {
		dynamic_merge_free(merge);
		return err_pass(r);
	}
	*ret_merge = merge;
	return 0;
}

void dynamic_merge_free(struct dynamic_merge *merge)
{
	if (!merge)
		return;
	TABLE_CLEAR(merge->special);
	arena_fini(&merge->names);
	arena_fini(&merge->scratch);
	buf_fini(&merge->encoded);
	free(merge);
}

const char *dynamic_conflict_text(enum dynamic_conflict conflict)
{
	static const char *const texts[] = {
		[DYNAMIC_NO_CONFLICT] = "there is no conflict",
		[DYNAMIC_CONFLICT_CNAME] = "a name cannot have a CNAME and other records",
		[DYNAMIC_CONFLICT_SINGLETON] =
			"a name can have only one CNAME, DNAME or ALIAS, and a zone only one SOA",
		[DYNAMIC_CONFLICT_ALIAS] = "a name cannot have an ALIAS and A or AAAA records",
		[DYNAMIC_CONFLICT_STEERED] = "the name is steered",
		[DYNAMIC_CONFLICT_ABOVE_STEERED] = "an NS or DNAME here would hide a steered name",
		[DYNAMIC_CONFLICT_TOO_LARGE] =
			"the limit is 4096 records, 65023 bytes and 500 types per name",
		[DYNAMIC_CONFLICT_MALFORMED] = "the record's data is malformed",
		[DYNAMIC_CONFLICT_APEX_NS] = "the zone apex would have no NS record",
		[DYNAMIC_CONFLICT_DNSSEC] = "the zone's signer manages this type",
		[DYNAMIC_CONFLICT_NSEC3] = "a DNAME at the apex would occlude the NSEC3 records",
	};

	return texts[conflict];
}

/* ---- served RRsets ---- */

static int view_current_name(struct dynamic_merge *merge, const struct dynamic_records *records,
			     struct span name, struct arena *arena, struct dynamic_view *ret_view)
{
	const struct dynamic_view_source source = { .records = records, .name = name };

	return err_pass(dynamic_view_build(merge, &source, arena, ret_view));
}

/* Builds the view, with the serial of version `sequence`. */
static int view_with_serial(struct dynamic_merge *merge, const struct dynamic_view_source *source,
			    uint64_t sequence, struct arena *arena, struct dynamic_view *ret_view)
{
	uint32_t serial = soa_serial_after_updates(merge->file, sequence);
	int r = dynamic_view_build(merge, source, arena, ret_view);

	for (size_t i = 0; r == 0 && ret_view->is_apex && i < ret_view->n_slots; i++) {
		if (ret_view->slots[i].served.type == DNS_TYPE_SOA)
			r = update_soa_set_serial(&ret_view->slots[i].served, serial, arena);
	}
	return err_pass(r);
}

int dynamic_merge_name(struct dynamic_merge *merge, const struct dynamic_records *records,
		       struct span name, struct arena *arena, struct rrset_edit **ret_rrsets,
		       size_t *ret_n)
{
	const struct dynamic_view_source source = { .records = records, .name = name };
	uint64_t sequence = dynamic_records_version(records)->sequence;
	struct dynamic_view view;
	int r = view_with_serial(merge, &source, sequence, arena, &view);

	if (r < 0)
		return err_pass(r);
	struct rrset_edit *rrsets = arena_take(arena, (view.n_slots + 1) * sizeof(*rrsets));
	if (!rrsets)
		return err_new(-ENOMEM);
	*ret_rrsets = rrsets;
	*ret_n = 0;
	for (size_t i = 0; i < view.n_slots; i++) {
		if (view.slots[i].served.n_rdata)
			rrsets[(*ret_n)++] = view.slots[i].served;
	}
	return 0;
}

/* Both are sorted. A different spelling of a name counts only if `is_exact`. */
static bool sorted_rrsets_match(const struct rrset_edit *a, const struct rrset_edit *b,
				bool is_exact)
{
	if (a->n_rdata != b->n_rdata || (a->n_rdata && a->ttl_s != b->ttl_s))
		return false;
	for (size_t i = 0; i < a->n_rdata; i++) {
		if (is_exact ? !span_eq(a->rdata[i], b->rdata[i])
			     : update_rdata_compare(a->type, a->rdata[i], b->rdata[i]) != 0)
			return false;
	}
	return true;
}

/* Appends struct rrset_edit. The earlier view has a slot for every type that either view serves. */
static int list_edits_of_name(struct dynamic_merge *merge, const struct dynamic_view_source *source,
			      uint64_t since, struct arena *arena, struct buf *edits)
{
	const struct dynamic_view_source now = { .records = source->records, .name = source->name };
	uint64_t sequence = dynamic_records_version(source->records)->sequence;
	struct dynamic_view before, after;

	arena_reset(&merge->scratch);
	int r = view_with_serial(merge, source, since, &merge->scratch, &before);
	if (r == 0)
		r = view_with_serial(merge, &now, sequence, arena, &after);
	for (size_t i = 0; r == 0 && i < before.n_slots; i++) {
		const struct rrset_edit *old = &before.slots[i].served;
		struct rrset_edit edit = dynamic_view_slot(&after, old->type)->served;
		edit.name = after.name;
		edit.type = old->type;
		if (!sorted_rrsets_match(old, &edit, true))
			buf_add(edits, span_of(&edit, sizeof(edit)));
	}
	return err_pass(r);
}

int dynamic_merge_edits(struct dynamic_merge *merge, const struct dynamic_records *records,
			uint64_t since, struct arena *arena, struct dynamic_edits *ret_edits)
{
	const struct dynamic_view_source apex = { .records = records,
						  .name = zone_name(merge->file) };
	CLEANUP(buf_fini) struct buf edits = { 0 };
	struct dynamic_change *changes;
	bool has_apex = false;
	size_t n;

	buf_init(&edits, SIZE_MAX);
	int r = dynamic_records_changes(records, since, arena, &changes, &n);
	if (r != 0)
		return r < 0 ? err_pass(r) : DYNAMIC_TOO_OLD;
	for (size_t i = 0; r == 0 && i < n;) {
		struct dynamic_view_source source = { records, changes[i].after->name, &changes[i],
						      0 };
		for (; i < n && span_eq(changes[i].after->name, source.name); i++)
			source.n_undone++;
		has_apex |= span_eq(source.name, apex.name);
		r = list_edits_of_name(merge, &source, since, arena, &edits);
	}
	if (r == 0 && !has_apex)
		r = list_edits_of_name(merge, &apex, since, arena, &edits);
	if (r < 0)
		return err_pass(r);
	ret_edits->at = arena_take(arena, edits.len + 1);
	ret_edits->n = edits.len / sizeof(struct rrset_edit);
	if (edits.failed || !ret_edits->at)
		return err_new(-ENOMEM);
	if (edits.len)
		memcpy(ret_edits->at, edits.at, edits.len);
	return 0;
}

/* ---- the whole zone ---- */

static int build_merged_name(struct dynamic_merge *merge, const struct dynamic_records *records,
			     struct span name, struct zone_builder *builder)
{
	struct rrset_edit *rrsets;
	size_t n;

	arena_reset(&merge->scratch);
	int r = dynamic_merge_name(merge, records, name, &merge->scratch, &rrsets, &n);
	for (size_t i = 0; r == 0 && i < n; i++) {
		struct zone_record record = { .name = name,
					      .type = rrsets[i].type,
					      .ttl_s = rrsets[i].ttl_s };
		for (size_t k = 0; r == 0 && k < rrsets[i].n_rdata; k++) {
			record.rdata = rrsets[i].rdata[k];
			r = zone_builder_add(builder, &record);
		}
	}
	return err_pass(r);
}

/* Adds what build_merged_name() does not. */
static int build_unmerged_rrsets(struct dynamic_merge *merge, const struct dynamic_records *records,
				 const struct zone_node *node, struct zone_builder *builder)
{
	uint8_t name[ZONE_MAX_NAME];
	struct zone_record record = { .name = zone_node_name(merge->file, node, name) };
	bool is_merged = node->name_len == 0 || dynamic_records_of_name(records, record.name);
	const struct rrset_wire *set = zone_first_rrset(node);
	struct rrset_reader reader;
	size_t len;
	int r = 0;

	for (unsigned i = 0; r == 0 && i < node->n_rrsets; i++, set = rrset_next(set)) {
		if (is_merged && set->type != DNS_TYPE_RRSIG)
			continue;
		record.type = set->type;
		record.ttl_s = rrset_ttl_s(set);
		rrset_read_begin(&reader, zone_name(merge->file), set, merge->packet);
		while (r == 0 && rrset_read_next(&reader, merge->rdata, &len)) {
			record.rdata = span_of(merge->rdata, len);
			r = zone_builder_add(builder, &record);
		}
	}
	return err_pass(r);
}

static const struct dynamic_entry *first_entry_of_next_name(const struct dynamic_entry *entry)
{
	while (dynamic_entry_next_of_name(entry))
		entry = dynamic_entry_next_of_name(entry);
	return dynamic_entry_next(entry);
}

int dynamic_merge_build(struct dynamic_merge *merge, const struct dynamic_records *records,
			struct zone_builder *builder)
{
	struct span apex = zone_name(merge->file);
	int r = build_merged_name(merge, records, apex, builder);

	for (const struct zone_node *node = zone_first(merge->file); r == 0 && node;
	     node = zone_next(merge->file, node))
		r = build_unmerged_rrsets(merge, records, node, builder);
	for (const struct dynamic_entry *entry = dynamic_records_first(records); r == 0 && entry;
	     entry = first_entry_of_next_name(entry)) {
		if (!span_eq(entry->name, apex))
			r = build_merged_name(merge, records, entry->name, builder);
	}
	for (const struct special_name *s = merge->special; r == 0 && s; s = s->hh.next) {
		if (s->is_steered)
			r = zone_builder_steer(builder, s->steering.name, &s->steering.steered);
	}
	return err_pass(r);
}

/* ---- the inverse ---- */

static bool rrset_has_rdata(const struct rrset_edit *rrset, struct span rdata)
{
	return dynamic_rdata_contains(rrset->type, rrset->rdata, rrset->n_rdata, rdata);
}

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
static int set_entry_for_rrset(struct dynamic_merge *merge, struct dynamic_records *records,
			       const struct dynamic_slot *slot, const struct rrset_edit *wanted)
{
	const struct dynamic_entry none = { .name = wanted->name, .type = wanted->type };
	const struct dynamic_entry *old = slot->entry ?: &none;
	const struct rrset_edit *file = &slot->file;
	size_t n = wanted->n_rdata + file->n_rdata + old->n_deleted + 1;
	struct span *added = arena_take(&merge->scratch, n * sizeof(*added));
	struct dynamic_entry entry = none;
	bool is_soa = wanted->type == DNS_TYPE_SOA;

	if (!added)
		return err_new(-ENOMEM);
	struct span *deleted = added + wanted->n_rdata;
	for (size_t i = 0; i < wanted->n_rdata; i++) {
		struct span rdata = wanted->rdata[i];
		if (!rrset_has_rdata(file, rdata) ||
		    (!is_soa && dynamic_rdata_contains(old->type, old->added, old->n_added, rdata)))
			added[entry.n_added++] = rdata;
	}
	for (size_t i = 0; !is_soa && i < file->n_rdata; i++) {
		if (!rrset_has_rdata(wanted, file->rdata[i]))
			deleted[entry.n_deleted++] = file->rdata[i];
	}
	for (size_t i = 0; i < old->n_deleted && entry.n_deleted < MAX_DELETED; i++) {
		if (!rrset_has_rdata(wanted, old->deleted[i]) &&
		    !rrset_has_rdata(file, old->deleted[i]))
			deleted[entry.n_deleted++] = old->deleted[i];
	}
	entry.added = added;
	entry.deleted = deleted;
	entry.n_deleted = dynamic_rdata_sort(entry.type, deleted, entry.n_deleted);
	entry.ttl_s = wanted->ttl_s;
	entry.overrides_ttl = wanted->n_rdata && (!file->n_rdata || wanted->ttl_s != file->ttl_s);
	if (dynamic_entry_is_same(old, &entry))
		return 0;
	int r = dynamic_records_set(records, &entry);
	return r == -EINVAL ? DYNAMIC_CONFLICT_MALFORMED : err_pass(r);
}

/* The edits must be served, and must not push another entry of the name into a conflict. */
static int check_edited_view(const struct dynamic_view *before, const struct dynamic_view *after,
			     const struct rrset_edit *wanted, size_t n, size_t *ret_index)
{
	for (size_t i = 0; i < n; i++) {
		const struct dynamic_slot *slot = dynamic_view_slot(after, wanted[i].type);
		*ret_index = i;
		if (!sorted_rrsets_match(&slot->served, &wanted[i], false))
			return (int)(slot->conflict ?: DYNAMIC_CONFLICT_MALFORMED);
	}
	*ret_index = 0;
	for (size_t i = 0; i < after->n_slots; i++) {
		const struct dynamic_slot *slot = &after->slots[i];
		if (slot->conflict && !dynamic_view_slot(before, slot->file.type)->conflict)
			return (int)slot->conflict;
	}
	return 0;
}

static int apply_edits_of_name(struct dynamic_merge *merge, struct dynamic_records *records,
			       const struct rrset_edit *edits, size_t n, size_t *ret_index)
{
	struct dynamic_view before, after;

	arena_reset(&merge->scratch);
	struct rrset_edit *wanted = arena_take(&merge->scratch, n * sizeof(*wanted));
	if (!wanted)
		return err_new(-ENOMEM);
	int r = view_current_name(merge, records, edits->name, &merge->scratch, &before);
	for (size_t i = 0; r == 0 && i < n; i++) {
		const struct dynamic_slot *slot = dynamic_view_slot(&before, edits[i].type);
		*ret_index = i;
		/* The edit is based on the served records, and would drop all the others. */
		if (slot->conflict == DYNAMIC_CONFLICT_TOO_LARGE && edits[i].n_rdata)
			return DYNAMIC_CONFLICT_TOO_LARGE;
		r = normalize_edit(merge, &edits[i], &wanted[i]);
		if (r == 0)
			r = set_entry_for_rrset(merge, records, slot, &wanted[i]);
	}
	if (r == 0)
		r = view_current_name(merge, records, edits->name, &merge->scratch, &after);
	return r == 0 ? check_edited_view(&before, &after, wanted, n, ret_index) : r;
}

int dynamic_merge_apply(struct dynamic_merge *merge, struct dynamic_records *records,
			const struct rrset_edit *edits, size_t n_edits, size_t *ret_index)
{
	size_t max_bytes = MAX(dynamic_records_bytes(records), (size_t)DYNAMIC_MAX_BYTES);
	int r = 0;

	*ret_index = 0;
	for (size_t i = 0, n; r == 0 && i < n_edits; i += n) {
		size_t index = 0;
		n = 1;
		while (i + n < n_edits && span_eq(edits[i + n].name, edits[i].name))
			n++;
		r = apply_edits_of_name(merge, records, edits + i, n, &index);
		*ret_index = i + index;
	}
	if (r == 0 && dynamic_records_bytes(records) > max_bytes)
		r = err_new(-E2BIG);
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
	struct dynamic_view view;

	if (!dynamic_records_of_name(records, name))
		return 0;
	arena_reset(&merge->scratch);
	int r = view_current_name(merge, records, name, &merge->scratch, &view);
	for (size_t i = 0; r == 0 && i < view.n_slots; i++) {
		const struct dynamic_slot *slot = &view.slots[i];
		if (slot->conflict && (type == DNS_TYPE_ANY || type == slot->entry->type))
			r = delete_added_rdata(merge, records, slot->entry, rdata);
	}
	return err_pass(r);
}

/* ---- reports ---- */

static void report_dynamic_slot(const struct dynamic_slot *slot, dynamic_note_fn fn, void *arg)
{
	const struct rrset_edit *file = &slot->file, *served = &slot->served;
	struct dynamic_note note = { .kind = DYNAMIC_NOTE_CONFLICT,
				     .entry = slot->entry,
				     .conflict = slot->conflict,
				     .file_ttl_s = file->ttl_s };

	if (slot->conflict)
		fn(&note, arg);
	note.kind = DYNAMIC_NOTE_TTL;
	if (file->n_rdata && served->n_rdata && file->ttl_s != served->ttl_s)
		fn(&note, arg);
	note.kind = DYNAMIC_NOTE_HIDDEN;
	for (size_t i = 0; i < file->n_rdata; i++) {
		note.rdata = file->rdata[i];
		if (!rrset_has_rdata(served, note.rdata))
			fn(&note, arg);
	}
}

int dynamic_merge_report(struct dynamic_merge *merge, const struct dynamic_records *records,
			 struct span name, dynamic_note_fn fn, void *arg)
{
	const struct dynamic_entry *entry =
		name.len ? dynamic_records_of_name(records, name) : dynamic_records_first(records);
	struct dynamic_view view;

	for (; entry; entry = name.len ? NULL : first_entry_of_next_name(entry)) {
		arena_reset(&merge->scratch);
		int r = view_current_name(merge, records, entry->name, &merge->scratch, &view);
		if (r < 0)
			return err_pass(r);
		for (size_t i = 0; i < view.n_slots; i++) {
			if (view.slots[i].entry)
				report_dynamic_slot(&view.slots[i], fn, arg);
		}
	}
	return 0;
}
