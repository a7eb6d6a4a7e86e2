/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/update/dynamic_merge_edits.h"

#include <stdio.h>

#include "core/base/rng.h"
#include "gtm/zone/rdata_parse.h"
#include "gtm/zone/zone_build.h"
#include "tests/unit/gtm/update/dynamic_fixture.h"

#define SOA_AND_NS "@ 300 SOA ns. admin. 100 1 1 1 1\n@ 300 NS ns1.\n"

static struct {
	struct arena arena;
	struct zone_rdata *reader;
	struct dynamic_records *records;
	struct zone *file;
	struct dynamic_merge *merge;
	struct rng rng;
} world;

static const struct dynamic_steered steered = { { (const uint8_t *)"\1s\1d\4test", 10 },
						{ .has_a = true, .has_https = true } };

static int start_merge_world(void **state)
{
	(void)state;
	arena_init(&world.arena, SIZE_MAX);
	assert_int_equal(zone_rdata_new(&world.reader), 0);
	assert_int_equal(dynamic_records_new(TEST_APEX, &world.records), 0);
	dynamic_records_begin(world.records);
	return dynamic_records_start_term(world.records, "gtm-1", 0, 1);
}

static int stop_merge_world(void **state)
{
	(void)state;
	dynamic_merge_free(TAKE(world.merge));
	zone_free(TAKE(world.file));
	dynamic_records_free(world.records);
	zone_rdata_free(world.reader);
	arena_fini(&world.arena);
	return 0;
}

static struct span merge_test_name(struct span label)
{
	uint8_t name[ZONE_MAX_NAME];

	if (span_eq(label, SPAN_LIT("@")))
		return TEST_APEX;
	const char *text = arena_printf(&world.arena, "%.*s.test", SPAN_FMT(label));
	return arena_copy(&world.arena, span_of(name, zone_name_from_text(text, name)));
}

/* Reads "LABEL TTL TYPE DATA". */
static struct zone_record merge_test_record(struct span line)
{
	struct span label = SPAN_NONE, ttl = SPAN_NONE, type = SPAN_NONE;
	uint64_t ttl_s = 0;

	assert_true(span_cut(&line, ' ', &label) && span_cut(&line, ' ', &ttl) &&
		    span_cut(&line, ' ', &type) && span_to_u64(ttl, UINT32_MAX, &ttl_s));
	assert_int_not_equal(zone_rdata_read(world.reader, type, line, TEST_APEX),
			     ZONE_RDATA_INVALID);
	return (struct zone_record){ .name = merge_test_name(label),
				     .type = zone_rdata_type(world.reader),
				     .ttl_s = (uint32_t)ttl_s,
				     .rdata = arena_copy(&world.arena,
							 zone_rdata_bytes(world.reader)) };
}

static void keep_build_error(struct zone_pos place, const char *reason, void *arg)
{
	(void)place;
	snprintf(arg, 200, "%s", reason);
}

/* Returns false if the builder rejects the file. */
static bool load_merge_file(const char *text)
{
	struct zone_builder *builder;
	struct zone *file;
	char error[200];

	assert_int_equal(zone_builder_new(TEST_APEX, &builder), 0);
	for (struct span rest = span_str(text), line; span_cut(&rest, '\n', &line) && line.len;) {
		const struct zone_record record = merge_test_record(line);
		assert_int_equal(zone_builder_add(builder, &record), 0);
	}
	assert_int_equal(zone_builder_steer(builder, steered.name, &steered.steered), 0);
	if (zone_builder_finish(builder, keep_build_error, error, &file) < 0)
		return false;
	dynamic_merge_free(world.merge);
	zone_free(world.file);
	world.file = file;
	const struct dynamic_merge_source source = { file, &steered, 1, true, .max_ttl_s = 1000 };
	assert_int_equal(dynamic_merge_new(&source, &world.merge), 0);
	return true;
}

static struct zone *build_merged_zone(void)
{
	struct zone_builder *builder;
	struct zone *zone = NULL;
	char error[200] = "";

	assert_int_equal(zone_builder_new(TEST_APEX, &builder), 0);
	assert_int_equal(dynamic_merge_build(world.merge, world.records, builder), 0);
	int r = zone_builder_finish(builder, keep_build_error, error, &zone);
	assert_string_equal(error, "");
	assert_int_equal(r, 0);
	return zone;
}

/* The lines are one RRset. With `is_delete`, they only name it. */
static struct rrset_edit merge_test_rrset(const char *text, bool is_delete)
{
	struct span *list = arena_take(&world.arena, 8 * sizeof(*list));
	struct rrset_edit edit = { 0 };
	size_t n = 0;

	for (struct span rest = span_str(text), line; span_cut(&rest, '\n', &line) && line.len;) {
		const struct zone_record record = merge_test_record(line);
		list[n++] = record.rdata;
		edit = (struct rrset_edit){ record.name, record.type, record.ttl_s, list, 0 };
	}
	edit.n_rdata = is_delete ? 0 : dynamic_rdata_sort(edit.type, list, n);
	return edit;
}

/* As an UPDATE that adds each record of the edit, or deletes the RRset. */
static int apply_test_edit(const struct rrset_edit *edit)
{
	struct update_record steps[8] = { { edit->name, edit->type, .class = UPDATE_CLASS_ANY } };
	const struct update_result update = {
		.edits = edit, .n_edits = 1, .steps = steps, .n_steps = edit->n_rdata ?: 1
	};
	struct span name;

	for (size_t i = 0; i < edit->n_rdata; i++)
		steps[i] = (struct update_record){ edit->name, edit->type, UPDATE_CLASS_IN,
						   edit->ttl_s, edit->rdata[i] };
	return dynamic_merge_apply(world.merge, world.records, &update, &name);
}

static int apply_test_rrset(const char *text, bool is_delete)
{
	const struct rrset_edit edit = merge_test_rrset(text, is_delete);

	return apply_test_edit(&edit);
}

static void assert_rrset_served(const struct rrset_edit *wanted)
{
	struct rrset_edit *rrsets, found = { 0 };
	size_t n;

	assert_int_equal(dynamic_merge_name(world.merge, world.records, wanted->name, &world.arena,
					    &rrsets, &n),
			 0);
	for (size_t i = 0; i < n; i++) {
		if (rrsets[i].type == wanted->type)
			found = rrsets[i];
	}
	assert_int_equal(found.n_rdata, wanted->n_rdata);
	for (size_t i = 0; i < found.n_rdata; i++) {
		assert_int_equal(found.ttl_s, MIN(wanted->ttl_s, 1000U));
		assert_true(dynamic_rdata_contains(found.type, wanted->rdata, wanted->n_rdata,
						   found.rdata[i]));
	}
}

static void assert_text_served(const char *text)
{
	const struct rrset_edit wanted = merge_test_rrset(text, false);

	assert_rrset_served(&wanted);
}

struct note_counts {
	int of_kind[3];
	enum dynamic_conflict conflict;
};

static void count_merge_note(const struct dynamic_note *note, void *arg)
{
	struct note_counts *counts = arg;

	counts->of_kind[note->kind]++;
	counts->conflict = note->conflict ?: counts->conflict;
}

static struct note_counts merge_notes(void)
{
	struct note_counts counts = { 0 };

	assert_int_equal(dynamic_merge_report(world.merge, world.records, SPAN_NONE,
					      count_merge_note, &counts),
			 0);
	return counts;
}

static void file_edits_and_updates_both_survive(void **state)
{
	(void)state;
	assert_true(load_merge_file(SOA_AND_NS "a 300 TXT old\n"));
	assert_int_equal(apply_test_rrset("a 60 TXT dynamic", false), 0);
	assert_true(load_merge_file(SOA_AND_NS "a 300 TXT old\na 300 TXT new\n"));
	assert_text_served("a 60 TXT dynamic\na 60 TXT new");
	assert_int_equal(merge_notes().of_kind[DYNAMIC_NOTE_HIDDEN], 1);
	assert_int_equal(merge_notes().of_kind[DYNAMIC_NOTE_TTL], 1);
	assert_text_served("@ 300 SOA ns. admin. 102 1 1 1 1");

	/* An update under a file that has adopted the changes survives that file's rollback. */
	assert_true(load_merge_file(SOA_AND_NS "a 60 TXT dynamic\n"));
	assert_int_equal(merge_notes().of_kind[DYNAMIC_NOTE_HIDDEN], 0);
	assert_int_equal(apply_test_rrset("a 60 TXT dynamic\na 60 TXT more", false), 0);
	assert_true(load_merge_file(SOA_AND_NS "a 60 TXT old\n"));
	assert_text_served("a 60 TXT dynamic\na 60 TXT more");

	assert_int_equal(apply_test_rrset("@ 300 SOA ns. other. 7 2 2 2 2", false), 0);
	assert_text_served("@ 300 SOA ns. other. 104 2 2 2 2");
}

static void a_later_file_wins_a_conflict(void **state)
{
	static const struct {
		const char *update, *file;
		enum dynamic_conflict conflict;
	} cases[] = {
		{ "a 60 CNAME x.", "a 60 TXT x", DYNAMIC_CONFLICT_CNAME },
		{ "a 60 TXT x", "a 60 CNAME x.", DYNAMIC_CONFLICT_CNAME },
		{ "a 60 CNAME x.", "a 60 CNAME y.", DYNAMIC_CONFLICT_SINGLETON },
		{ "a 60 DNAME x.", "a 60 DNAME y.", DYNAMIC_CONFLICT_SINGLETON },
		{ "a 60 TYPE65401 \\# 3 017800", "a 60 A 192.0.2.1", DYNAMIC_CONFLICT_ALIAS },
	};
	struct span name;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		assert_true(load_merge_file(SOA_AND_NS));
		assert_int_equal(apply_test_rrset(cases[i].update, false), 0);
		assert_true(load_merge_file(arena_printf(
			&world.arena, "@ 300 SOA ns. admin. 101 1 1 1 1\n@ 300 NS ns1.\n%s\n",
			cases[i].file)));
		assert_text_served(cases[i].file);
		assert_int_equal(merge_notes().conflict, cases[i].conflict);
		assert_int_equal(dynamic_merge_delete_conflicting(world.merge, world.records,
								  SPAN_LIT("\1a\4test\0"),
								  DNS_TYPE_ANY, NULL),
				 0);
		assert_int_equal(dynamic_merge_apply(world.merge, world.records,
						     &(struct update_result){ 0 }, &name),
				 0);
		assert_int_equal(dynamic_records_count(world.records), 0);
	}
}

static void an_edit_that_cannot_be_served_is_refused(void **state)
{
	(void)state;
	assert_true(load_merge_file(SOA_AND_NS));
	assert_int_equal(apply_test_rrset("s.d 60 A 192.0.2.1", false), DYNAMIC_CONFLICT_STEERED);
	assert_int_equal(apply_test_rrset("s.d 60 HTTPS 1 .", false), DYNAMIC_CONFLICT_STEERED);
	assert_int_equal(apply_test_rrset("d 60 NS x.", false), DYNAMIC_CONFLICT_ABOVE_STEERED);
	assert_int_equal(apply_test_rrset("@ 60 NS ns1.", true), DYNAMIC_CONFLICT_APEX_NS);
	assert_int_equal(apply_test_rrset("@ 60 DNSKEY 256 3 15 AAAA", false),
			 DYNAMIC_CONFLICT_DNSSEC);
	assert_int_equal(dynamic_records_count(world.records), 0);
	assert_int_equal(dynamic_records_version(world.records)->sequence, 1);
}

/* ---- random files, entries and updates ---- */

static const char *const labels[] = { "@", "a", "d", "s.d", "x.s.d", "*.a" };

/* Returns up to two lines of one RRset. Two large records exceed an RRset's limit. */
static const char *random_rrset_text(void)
{
	static const char *const kinds[][2] = {
		{ "A 192.0.2.", "" },
		{ "AAAA ::", "" },
		{ "TXT t", "" },
		{ "NS ns", "." },
		{ "NS NS", "." },
		{ "CNAME c", ".TEST." },
		{ "DNAME d", "." },
		{ "MX 1 m", "" },
		{ "HTTPS ", " ." },
		{ "SOA ns. admin. 5 ", " 1 1 1" },
		{ "CDS ",
		  " 13 2 0000000000000000000000000000000000000000000000000000000000000000" },
		{ "NSEC3 1 0 ", " - 00000000000000000000000000000000 A" },
		{ "TYPE65401 \\# 3 013", "00" },
		{ "TYPE999 \\# 33000 0", NULL },
	};
	static char large[2 * 32999 + 1];
	const char *label = labels[rng_below(&world.rng, ARRAY_LEN(labels))], *text = "";
	const char *const *kind = kinds[rng_below(&world.rng, ARRAY_LEN(kinds))];
	int ttl_s = rng_below(&world.rng, 2) ? 60 : 300;

	memset(large, '0', sizeof(large) - 1);
	for (int n = rng_below(&world.rng, 4) ? 1 : 2; n > 0; n--)
		text = arena_printf(&world.arena, "%s%s %d %s%d%s\n", text, label, ttl_s, kind[0],
				    1 + (int)rng_below(&world.rng, 3), kind[1] ?: large);
	return text;
}

static void load_random_file(void)
{
	const char *text = SOA_AND_NS;

	assert_true(load_merge_file(text));
	for (int i = 0; i < 10; i++) {
		const char *more = arena_printf(&world.arena, "%s%s", text, random_rrset_text());
		if (load_merge_file(more))
			text = more;
	}
}

/* As if it came from a primary with another zone file. */
static void set_random_entry(void)
{
	const struct rrset_edit rrset = merge_test_rrset(random_rrset_text(), false);
	const struct dynamic_entry entry = {
		.name = rrset.name,
		.type = rrset.type,
		.ttl_s = rng_below(&world.rng, 2) ? rrset.ttl_s : 5000,
		.overrides_ttl = rng_below(&world.rng, 2),
		.added = rrset.rdata + rrset.n_rdata - 1,
		.n_added = rng_below(&world.rng, 2),
		.deleted = rrset.rdata,
		.n_deleted = rng_below(&world.rng, rrset.n_rdata + 1),
	};

	assert_int_equal(dynamic_records_set(world.records, &entry), 0);
	dynamic_records_end_version(world.records, 0);
}

static void apply_random_edit(void)
{
	const struct rrset_edit edit =
		merge_test_rrset(random_rrset_text(), rng_below(&world.rng, 2));
	uint64_t digest = dynamic_records_version(world.records)->digest;
	int r = apply_test_edit(&edit);

	assert_true(r >= 0);
	if (r > 0)
		assert_int_equal(dynamic_records_version(world.records)->digest, digest);
	else if (edit.type != DNS_TYPE_SOA)
		assert_rrset_served(&edit);
}

struct served_rrsets {
	struct rrset_edit at[200];
	size_t n;
};

static void put_served_rrsets(struct served_rrsets *served, const struct rrset_edit *edits,
			      size_t n)
{
	for (const struct rrset_edit *edit = edits; edit < edits + n; edit++) {
		size_t i = 0;
		while (i < served->n && !(served->at[i].type == edit->type &&
					  span_eq(served->at[i].name, edit->name)))
			i++;
		served->at[i] = *edit;
		served->n = MAX(served->n, i + 1);
	}
}

static void assert_zone_has_exactly(const struct served_rrsets *served)
{
	struct zone *merged = build_merged_zone(), *expected;
	struct zone_builder *builder;
	char error[200];

	assert_int_equal(zone_builder_new(TEST_APEX, &builder), 0);
	for (const struct rrset_edit *set = served->at; set < served->at + served->n; set++) {
		for (size_t i = 0; i < set->n_rdata; i++) {
			const struct zone_record record = { .name = set->name,
							    .type = set->type,
							    .ttl_s = set->ttl_s,
							    .rdata = set->rdata[i] };
			assert_true(set->ttl_s <= 1000);
			assert_int_equal(zone_builder_add(builder, &record), 0);
		}
	}
	assert_int_equal(zone_builder_steer(builder, steered.name, &steered.steered), 0);
	assert_int_equal(zone_builder_finish(builder, keep_build_error, error, &expected), 0);
	assert_true(zone_is_same(merged, expected));
	assert_int_equal(zone_serial(merged),
			 100 + dynamic_records_version(world.records)->sequence);
	zone_free(merged);
	zone_free(expected);
}

static void names_edits_and_the_whole_zone_agree(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 150; seed++) {
		struct served_rrsets served = { 0 };
		struct dynamic_edits edits;
		rng_seed(&world.rng, seed);
		arena_reset(&world.arena);
		if (seed % 3 == 0) {
			dynamic_records_rollback(world.records);
			dynamic_records_begin(world.records);
			assert_int_equal(dynamic_records_start_term(world.records, "g", 0, 1), 0);
		}
		load_random_file();
		for (size_t i = 0; i < ARRAY_LEN(labels); i++) {
			assert_int_equal(dynamic_merge_name(world.merge, world.records,
							    merge_test_name(span_str(labels[i])),
							    &world.arena, &edits.at, &edits.n),
					 0);
			put_served_rrsets(&served, edits.at, edits.n);
		}
		for (int batch = 0; batch < 8; batch++) {
			uint64_t since = dynamic_records_version(world.records)->sequence;
			assert_zone_has_exactly(&served);
			set_random_entry();
			apply_random_edit();
			apply_random_edit();
			assert_int_equal(dynamic_merge_edits(world.merge, world.records, since,
							     &world.arena, &edits),
					 0);
			put_served_rrsets(&served, edits.at, edits.n);
		}
	}
}

/* ---- whole updates, and other zone files ---- */

static int lookup_test_name(struct span name, struct arena *arena,
			    const struct rrset_edit **ret_rrsets, size_t *ret_n, void *arg)
{
	struct rrset_edit *rrsets = NULL;
	int r = dynamic_merge_name(world.merge, world.records, name, arena, &rrsets, ret_n);

	(void)arg;
	*ret_rrsets = rrsets;
	return r;
}

/* A record follows '+' to add it, '-' to delete it, '=' to delete its RRset, or '*' its name. */
static void send_test_update(const char *text)
{
	struct update_record records[4];
	struct update_message message = { .zone = TEST_APEX, .updates = records };
	const struct update_zone zone = { .apex = TEST_APEX, .lookup = lookup_test_name };
	struct update_result result;
	struct span name;

	for (struct span rest = span_str(text), line; span_cut(&rest, '\n', &line) && line.len;) {
		const struct zone_record given = merge_test_record(span_from(line, 1));
		struct update_record *record = &records[message.n_updates++];
		uint8_t action = line.at[0];

		*record = (struct update_record){ given.name,
						  action == '*' ? DNS_TYPE_ANY : given.type,
						  .class = UPDATE_CLASS_ANY };
		if (action != '+' && action != '-')
			continue;
		record->class = action == '+' ? UPDATE_CLASS_IN : UPDATE_CLASS_NONE;
		record->ttl_s = action == '+' ? given.ttl_s : 0;
		record->rdata = given.rdata;
	}
	assert_int_equal(update_evaluate(&message, &zone, &(struct update_client){ 0 },
					 &world.arena, &result),
			 0);
	assert_int_equal(result.rcode, UPDATE_NOERROR);
	assert_int_equal(dynamic_merge_apply(world.merge, world.records, &result, &name), 0);
}

static void an_update_holds_with_an_earlier_file(void **state)
{
	static const struct {
		const char *file, *update, *earlier, *served;
	} cases[] = {
		{ "a 9 TXT 2", "=a 0 TXT x\n+a 9 TXT 3", "a 9 TXT 1", "a 9 TXT 3" },
		{ "a 9 TXT 2", "=a 0 TXT x\n+a 9 TXT 2", "a 9 TXT 1", "a 9 TXT 2" },
		{ "a 9 TXT 2", "+a 9 TXT 2", "", "a 9 TXT 2" },
		{ "a 9 TXT 2", "+a 9 TXT 3", "a 5 TXT 1", "a 9 TXT 1\na 9 TXT 3" },
		{ "", "-a 0 TXT 1", "a 9 TXT 1\na 9 TXT 2", "a 9 TXT 2" },
		{ "", "+a 9 TXT 1\n-a 0 TXT 1", "a 9 TXT 1", NULL },
		{ "", "-a 0 TXT 1\n+a 9 TXT 1", "a 9 TXT 1", "a 9 TXT 1" },
		{ "", "=a 0 TXT x", "a 9 TXT 1\na 9 MX 1 m", "a 9 MX 1 m" },
		{ "", "*a 0 TXT x", "a 9 TXT 1\na 9 MX 1 m", NULL },
		{ "", "*@ 0 TXT x", "", NULL },
		{ "", "+a 9 CNAME x.", "a 9 TXT 1", "a 9 CNAME x." },
		{ "", "+a 9 TXT 1", "a 9 CNAME x.", "a 9 TXT 1" },
		{ "a 9 CNAME y.", "+a 9 CNAME z.", "a 9 CNAME x.", "a 9 CNAME z." },
		{ "a 9 CNAME y.", "+a 9 TXT ignored", "a 5 TXT 1", "a 5 TXT 1" },
	};
	const struct rrset_edit *rrsets;
	size_t n;

	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		assert_true(load_merge_file(
			arena_printf(&world.arena, SOA_AND_NS "%s", cases[i].file)));
		send_test_update(cases[i].update);
		uint64_t sequence = dynamic_records_version(world.records)->sequence;
		send_test_update(cases[i].update);
		assert_int_equal(dynamic_records_version(world.records)->sequence, sequence);
		assert_true(load_merge_file(
			arena_printf(&world.arena, SOA_AND_NS "%s", cases[i].earlier)));
		assert_int_equal(
			lookup_test_name(SPAN_LIT("\1a\4test\0"), &world.arena, &rrsets, &n, NULL),
			0);
		assert_int_equal(n, cases[i].served != NULL);
		if (cases[i].served)
			assert_text_served(cases[i].served);
		assert_int_equal(merge_notes().conflict, DYNAMIC_NO_CONFLICT);
		stop_merge_world(state);
		start_merge_world(state);
	}
}

static void churn_is_bounded_and_displaces_no_other_deletion(void **state)
{
	(void)state;
	assert_true(load_merge_file(SOA_AND_NS));
	send_test_update("-a 0 TXT old\n=b 0 TXT x");
	for (int i = 0; i < 3000; i++) {
		send_test_update(arena_printf(&world.arena,
					      "=n%d 0 TXT x\n+n%d 9 TXT x\n+a 9 TXT %d", i, i, i));
		send_test_update(arena_printf(&world.arena, "-n%d 0 TXT x\n-a 0 TXT %d", i, i));
	}
	assert_int_equal(dynamic_records_count(world.records), 0);
	assert_in_range(dynamic_records_count_intents(world.records), 1000, 1300);
	assert_in_range(dynamic_records_of_name(world.records, SPAN_LIT("\1a\4test\0"))->n_deleted,
			1, 20);
	assert_true(
		load_merge_file(SOA_AND_NS "a 9 TXT old\na 9 TXT 2999\nb 9 TXT x\nn2999 9 TXT x"));
	assert_int_equal(merge_notes().of_kind[DYNAMIC_NOTE_HIDDEN], 4);
}

static void an_update_below_a_new_delegation_is_reported(void **state)
{
	(void)state;
	assert_true(load_merge_file(SOA_AND_NS));
	send_test_update("+x.a 9 TXT x\n+glue.a 9 A 192.0.2.1");
	assert_true(load_merge_file(SOA_AND_NS "a 9 NS glue.a"));
	assert_int_equal(merge_notes().of_kind[DYNAMIC_NOTE_CONFLICT], 1);
}

#define MERGE_TEST(test) cmocka_unit_test_setup_teardown(test, start_merge_world, stop_merge_world)

int main(void)
{
	const struct CMUnitTest tests[] = {
		MERGE_TEST(file_edits_and_updates_both_survive),
		MERGE_TEST(a_later_file_wins_a_conflict),
		MERGE_TEST(an_edit_that_cannot_be_served_is_refused),
		MERGE_TEST(an_update_holds_with_an_earlier_file),
		MERGE_TEST(churn_is_bounded_and_displaces_no_other_deletion),
		MERGE_TEST(an_update_below_a_new_delegation_is_reported),
		MERGE_TEST(names_edits_and_the_whole_zone_agree),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
