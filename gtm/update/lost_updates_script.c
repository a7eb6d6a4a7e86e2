/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_updates_script: the script turns a base into the local entries. The base is the common
 * version if the undo log reaches it. Otherwise it is the winner, whose own changes would then look
 * like local ones in reverse, so those lines are comments.
 */
#include "gtm/update/lost_updates_script.h"

#include <inttypes.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/update/update_intent.h"
#include "gtm/zone/rdata_print.h"
#include "gtm/zone/record_types.h"
#include "gtm/zone/zone.h"

enum { TYPE_CAA = 257 };

struct loss_script {
	struct buf *out;
	struct zone_rdata *reader;
	bool has_base;
	const struct dynamic_records *local;
	struct arena *arena;
};

/* nsupdate may not know a newer type, but reads the generic form of each (RFC 3597 5). */
static void print_script_data(const struct loss_script *script, uint16_t type,
			      const struct span *rdata)
{
	bool is_known = type <= DNS_TYPE_HTTPS || type == TYPE_CAA;
	char text[ZONE_TYPE_TEXT];

	if (is_known)
		buf_printf(script->out, " %s", zone_type_text(type, text));
	else if (type != DNS_TYPE_ANY)
		buf_printf(script->out, " TYPE%u", type);
	if (!rdata)
		return;
	buf_add_byte(script->out, ' ');
	if (is_known)
		rdata_print(script->out, script->reader, type, *rdata);
	else
		rdata_print_generic(script->out, *rdata);
}

struct script_lines {
	bool is_add, is_comment;
	const struct span *rdata, *except;
	size_t n_rdata, n_except;
};

static void print_script_lines(const struct loss_script *script, const struct dynamic_entry *entry,
			       const struct script_lines *lines)
{
	struct buf *out = script->out;

	for (size_t i = 0; i < lines->n_rdata; i++) {
		if (dynamic_rdata_contains(entry->type, lines->except, lines->n_except,
					   lines->rdata[i]))
			continue;
		/* An SOA needs a new serial. An entry without added records may have no TTL. */
		bool lacks_ttl = lines->is_add && !entry->n_added && !entry->overrides_ttl;
		if (lines->is_comment || entry->type == DNS_TYPE_SOA || lacks_ttl)
			buf_add_str(out, "; ");
		buf_add_str(out, lines->is_add ? "update add " : "update delete ");
		rdata_print_name(out, entry->name, false);
		if (lacks_ttl)
			buf_add_str(out, " TTL");
		else if (lines->is_add)
			buf_printf(out, " %" PRIu32, entry->ttl_s);
		print_script_data(script, entry->type, &lines->rdata[i]);
		buf_add_byte(out, '\n');
	}
}

static void print_lost_deletions(const struct loss_script *script,
				 const struct dynamic_change *change)
{
	const struct dynamic_entry *base = change->before, *local = change->after;

	print_script_lines(script, local,
			   &(struct script_lines){ false, false, local->deleted, base->deleted,
						   local->n_deleted, base->n_deleted });
	print_script_lines(script, local,
			   &(struct script_lines){ false, !script->has_base, base->added,
						   local->added, base->n_added, local->n_added });
}

static void print_lost_additions(const struct loss_script *script,
				 const struct dynamic_change *change)
{
	const struct dynamic_entry *base = change->before, *local = change->after;
	bool has_new_ttl =
		local->ttl_s != base->ttl_s || local->overrides_ttl != base->overrides_ttl;

	print_script_lines(script, local,
			   &(struct script_lines){ true, false, local->added, base->added,
						   local->n_added,
						   has_new_ttl ? 0 : base->n_added });
	print_script_lines(script, local,
			   &(struct script_lines){ true, !script->has_base, base->deleted,
						   local->deleted, base->n_deleted,
						   local->n_deleted });
	if (!has_new_ttl || local->n_added || (!local->overrides_ttl && base->n_added))
		return;
	char type[ZONE_TYPE_TEXT];
	buf_add_str(script->out, "; ");
	rdata_print_name(script->out, local->name, false);
	buf_printf(script->out, " %s had ", zone_type_text(local->type, type));
	if (local->overrides_ttl)
		buf_printf(script->out, "the TTL %" PRIu32 "\n", local->ttl_s);
	else
		buf_add_str(script->out, "the zone file's TTL\n");
}

/* Returns the deletions that only the local marks have. */
static struct update_intent find_lost_marks(const struct loss_script *script,
					    const struct dynamic_change *change)
{
	struct update_intent base, lost;

	script->out->failed |= update_intent_read(change->before, script->arena, &base) < 0;
	script->out->failed |= update_intent_read(change->after, script->arena, &lost) < 0;
	for (size_t i = lost.n_marks; i-- > 0;) {
		if (lost.marks[i].kind == INTENT_ADDED || update_intent_find(&base, &lost.marks[i]))
			update_intent_remove(&lost, &lost.marks[i]);
	}
	return lost;
}

static void print_lost_marks(const struct loss_script *script, struct span name,
			     const struct update_intent *lost)
{
	for (size_t i = 0; i < lost->n_marks; i++) {
		const struct intent_mark *mark = &lost->marks[i];

		buf_add_str(script->out, script->has_base ? "update delete " : "; update delete ");
		rdata_print_name(script->out, name, false);
		print_script_data(script, mark->type,
				  mark->kind == INTENT_CLEARED ? NULL : &mark->rdata);
		buf_add_byte(script->out, '\n');
	}
}

/* Each name is one UPDATE, with the deletions first, so that a CNAME can replace other records.
 * The script has no empty lines, which nsupdate reads as `send`. Returns the number of RRsets. */
static size_t print_lost_name(const struct loss_script *script,
			      const struct dynamic_change *changes, size_t n)
{
	const struct update_intent lost = find_lost_marks(script, &changes[n - 1]);
	struct span name = changes->after->name;

	n -= dynamic_entry_is_intent(changes[n - 1].after);
	if (!n && !lost.n_marks)
		return 0;
	print_lost_marks(script, name, &lost);
	for (size_t i = 0; i < n; i++)
		print_lost_deletions(script, &changes[i]);
	for (size_t i = 0; i < n; i++) {
		if (!update_intent_clears(&lost, changes[i].after->type))
			print_lost_additions(script, &changes[i]);
	}
	for (const struct dynamic_entry *e = dynamic_records_of_name(script->local, name); e;
	     e = dynamic_entry_next_of_name(e)) {
		if (update_intent_clears(&lost, e->type))
			print_script_lines(script, e,
					   &(struct script_lines){ .is_add = true,
								   .rdata = e->added,
								   .n_rdata = e->n_added });
	}
	buf_add_str(script->out, "send\n");
	return n ?: 1;
}

static size_t print_lost_changes(const struct loss_script *script,
				 const struct dynamic_change *changes, size_t n)
{
	size_t n_rrsets = 0;

	for (size_t first = 0, end = 0; first < n; first = end) {
		while (end < n && span_eq(changes[end].after->name, changes[first].after->name))
			end++;
		n_rrsets += print_lost_name(script, changes + first, end - first);
	}
	return n_rrsets;
}

static void print_script_version(struct buf *out, const char *role,
				 const struct dynamic_records *records)
{
	const struct dynamic_version *version = dynamic_records_version(records);
	const struct dynamic_term *term = dynamic_version_term(version);

	if (term)
		buf_printf(out, "; %s: term %" PRIu32 " of primary %s, sequence %" PRIu64 "\n",
			   role, term->number, term->primary, version->sequence);
}

static void print_script_header(const struct loss_script *script,
				const struct dynamic_records *local,
				const struct dynamic_records *winner)
{
	struct buf *out = script->out;

	buf_add_str(out, "; Dynamic updates that this GTM lost when it adopted another history.\n");
	print_script_version(out, "lost", local);
	print_script_version(out, "adopted", winner);
	if (!script->has_base)
		buf_add_str(out, "; The common version is unknown, so every difference is listed.\n"
				 "; A line may undo an update of the adopted history.\n");
	buf_add_str(out, "; Review the lines, add `server ADDRESS`, and run: nsupdate -k KEY FILE\n"
			 "check-names no\nzone ");
	rdata_print_name(out, dynamic_records_apex(local), false);
	buf_add_byte(out, '\n');
}

static const struct dynamic_entry *entry_or_empty(const struct dynamic_records *records,
						  const struct dynamic_entry *key,
						  struct dynamic_entry *empty)
{
	*empty = (struct dynamic_entry){ .name = key->name, .type = key->type };
	return dynamic_records_find(records, key->name, key->type) ?: empty;
}

/* Lists every entry of either side, with the winner as the base. */
static int list_all_entry_pairs(const struct dynamic_records *local,
				const struct dynamic_records *winner, struct arena *arena,
				struct dynamic_change **ret_changes, size_t *ret_n)
{
	size_t max = dynamic_records_count(local) + dynamic_records_count_intents(local) +
		     dynamic_records_count(winner) + 1,
	       n = 0;
	struct dynamic_change *changes = arena_take(arena, max * sizeof(*changes));
	struct dynamic_entry *empty = arena_take(arena, max * sizeof(*empty));
	const struct dynamic_entry *e;

	if (!changes || !empty)
		return err_new(-ENOMEM);
	for (e = dynamic_records_first(winner); e; e = dynamic_entry_next(e)) {
		if (dynamic_entry_is_intent(e) || entry_or_empty(local, e, &empty[n]) != &empty[n])
			continue;
		changes[n] = (struct dynamic_change){ e, &empty[n] };
		n++;
	}
	for (e = dynamic_records_first(local); e; e = dynamic_entry_next(e), n++)
		changes[n] = (struct dynamic_change){ entry_or_empty(winner, e, &empty[n]), e };
	*ret_changes = changes;
	*ret_n = n;
	return 0;
}

int dynamic_loss_script(const struct dynamic_records *local, const struct dynamic_records *winner,
			bool has_diverged, struct buf *out, size_t *ret_n_rrsets)
{
	uint64_t common = dynamic_version_common(dynamic_records_version(local),
						 dynamic_records_version(winner));
	CLEANUP(arena_fini) struct arena arena = { 0 };
	struct dynamic_change *changes = NULL;
	struct dynamic_entry empty;
	size_t n = 0, n_lost = 0;

	arena_init(&arena, SIZE_MAX);
	int r = has_diverged ? DYNAMIC_TOO_OLD
			     : dynamic_records_changes(local, common, &arena, &changes, &n);
	struct loss_script script = {
		.out = out, .has_base = r == 0, .local = local, .arena = &arena
	};
	if (r == DYNAMIC_TOO_OLD)
		r = list_all_entry_pairs(local, winner, &arena, &changes, &n);
	if (r == 0)
		r = zone_rdata_new(&script.reader);
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < n; i++) {
		const struct dynamic_entry *after = changes[i].after;
		if (!dynamic_entry_is_same(changes[i].before, after) &&
		    !dynamic_entry_is_same(entry_or_empty(winner, after, &empty), after))
			changes[n_lost++] = changes[i];
	}
	print_script_header(&script, local, winner);
	*ret_n_rrsets = print_lost_changes(&script, changes, n_lost);
	zone_rdata_free(script.reader);
	return out->failed ? err_new(-ENOMEM) : 0;
}
