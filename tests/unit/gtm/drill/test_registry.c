/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/drill/registry.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct steer_time at(int64_t ms)
{
	return (struct steer_time){ mono_add_ms((mono_t){ 1 }, ms), 1000000 + ms };
}

static bool take(struct drill_registry *board, const char *gtm, const char *id, int64_t ms)
{
	struct drill_lease drill = { .is_local = false };

	drill_text_set(drill.texts[DRILL_ID], id);
	drill_text_set(drill.texts[DRILL_GTM], gtm);
	return drills_take_lease(board, &drill, 30000, at(ms));
}

static void tell(const struct drill_registry *from, const char *teller, struct drill_registry *to,
		 int64_t ms)
{
	CLEANUP(buf_fini) struct buf note;

	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	drills_pack(from, &note);
	drills_merge(to, buf_span(&note), teller, at(ms).now);
	drills_abort_due(to, at(ms));
}

static void a_lease_lapses_and_no_renewal_gives_more_than_its_time(void **state)
{
	struct drill_registry a = { 0 };

	(void)state;
	assert_true(take(&a, "a", "1", 0));
	assert_int_equal(drill_fault_lease_ms(a.drills, at(7000).now), 1000);
	assert_false(drill_renew(a.drills, NULL, at(8000).now));
	assert_true(take(&a, "a", "2", 10000));
	for (int64_t ms = 10000; ms < 40000; ms += 1000)
		assert_true(drill_renew(a.drills, "observe", at(ms).now));
	assert_int_equal(drill_fault_lease_ms(a.drills, at(39000).now), 1000);
	drills_abort_due(&a, at(40000));
	assert_string_equal(a.drills[0].texts[DRILL_REASON], "its maximum duration has ended");
}

static void who_is_cut_off_does_not_end_a_drill_but_his_lever_does(void **state)
{
	struct drill_registry a = { 0 }, b = { 0 };

	(void)state;
	assert_true(take(&a, "a", "1", 0));
	tell(&a, "c", &b, 0);
	assert_null(drills_running(&b, at(0).now));
	tell(&a, "a", &b, 0);
	assert_false(take(&b, "b", "2", 0));
	assert_int_equal(drill_fault_lease_ms(b.drills, at(0).now), 0);
	assert_true(drill_renew(a.drills, NULL, at(7000).now));
	tell(&a, NULL, &b, 9000);
	assert_null(drills_running(&b, at(9000).now));
	tell(&b, "b", &a, 9000);
	assert_non_null(drills_running(&a, at(9000).now));

	drill_end(b.drills, "aborted", "the lever", at(9000));
	tell(&a, "a", &b, 9000);
	tell(&b, "b", &a, 9000);
	assert_false(drill_renew(a.drills, NULL, at(9000).now));
	assert_string_equal(a.drills[0].texts[DRILL_REASON], "the lever");
}

static void who_hears_of_another_drill_ends_his_own(void **state)
{
	struct drill_registry a = { 0 }, b = { 0 };

	(void)state;
	assert_true(take(&a, "a", "1", 0) && take(&b, "b", "2", 0));
	tell(&a, "a", &b, 100);
	tell(&b, "b", &a, 200);
	assert_string_equal(drills_find(&a, "2")->texts[DRILL_OUTCOME], "aborted");
	assert_ptr_equal(drills_running(&b, at(200).now), drills_find(&b, "1"));
}

static void the_later_word_holds_whatever_the_clocks_say(void **state)
{
	struct drill_registry a = { 0 }, b = { 0 };

	(void)state;
	drills_set_incident(&a, (struct incident){ .is_open = true }, at(3600000));
	tell(&a, "a", &b, 0);
	assert_false(take(&b, "b", "1", 0));
	drills_set_incident(&b, (struct incident){ .is_open = false }, at(0));
	tell(&a, "a", &b, 0);
	for (char id[] = "a"; id[0] <= 'z'; id[0]++) {
		assert_true(take(&b, "b", id, 1000 - id[0]));
		drill_end(drills_find(&b, id), "pass", NULL, at(0));
		tell(&b, "b", &a, 0);
	}
	assert_false(a.incident.is_open);
	assert_int_equal(a.n_drills, REGISTRY_DRILLS);
	assert_string_equal(a.drills[0].texts[DRILL_ID], "z");
}

static int64_t passed_at_ms(struct drill_registry *registry, const char *region)
{
	CLEANUP(json_drop) json_t *json = drills_to_json(registry, at(0).now);

	return json_integer_value(json_object_get(json_object_get(json, "passed_at_ms"), region));
}

static void a_pass_outlasts_the_history_and_a_restart(void **state)
{
	struct drill_registry a = { 0 }, b = { 0 }, restarted = { 0 };
	CLEANUP(buf_fini) struct buf file;

	(void)state;
	drills_note_pass(&a, SPAN_LIT("eu"), 5);
	drills_note_pass(&a, SPAN_LIT("us"), 9);
	drills_note_pass(&b, SPAN_LIT("eu"), 7);
	for (char id[] = "a"; id[0] <= 'z'; id[0]++) {
		assert_true(take(&a, "a", id, 0));
		drill_end(drills_find(&a, id), "fail", NULL, at(0));
	}
	tell(&a, "a", &b, 0);
	buf_init(&file, GOSSIP_RECORD_MAX_BYTES);
	drills_pack(&b, &file);
	drills_restore(&restarted, buf_span(&file), at(0));
	assert_int_equal(passed_at_ms(&restarted, "eu"), 7);
	assert_int_equal(passed_at_ms(&restarted, "us"), 9);
	assert_int_equal(passed_at_ms(&restarted, "ap"), 0);
}

static void a_full_registry_drops_the_oldest_pass(void **state)
{
	struct drill_registry a = { 0 };

	(void)state;
	for (int i = 0; i <= REGISTRY_REGIONS; i++) {
		const char name[] = { (char)('a' + i / 26), (char)('a' + i % 26), '\0' };

		drills_note_pass(&a, span_str(name), 10 + i);
	}
	drills_note_pass(&a, SPAN_LIT("older"), 1);
	assert_int_equal(passed_at_ms(&a, "aa"), 0);
	assert_int_equal(passed_at_ms(&a, "older"), 0);
	assert_int_equal(passed_at_ms(&a, "ab"), 11);
	assert_int_equal(passed_at_ms(&a, "cm"), 10 + REGISTRY_REGIONS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lease_lapses_and_no_renewal_gives_more_than_its_time),
		cmocka_unit_test(who_is_cut_off_does_not_end_a_drill_but_his_lever_does),
		cmocka_unit_test(who_hears_of_another_drill_ends_his_own),
		cmocka_unit_test(the_later_word_holds_whatever_the_clocks_say),
		cmocka_unit_test(a_pass_outlasts_the_history_and_a_restart),
		cmocka_unit_test(a_full_registry_drops_the_oldest_pass),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
