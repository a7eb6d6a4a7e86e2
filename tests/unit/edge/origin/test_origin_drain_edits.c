/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_edits: what was said, merged, applied, saved and read again.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/origin/origin_drain_edits.h"

/* As a request says it. */
static void say(struct origin_edits *edits, const char *text)
{
	struct origin_edit edit;
	struct conf *conf;

	assert_int_equal(origin_edit_read(span_str(text), &conf, &edit), 0);
	assert_int_equal(conf_n_errors(conf), 0);
	const struct origin_edit *before = origin_edits_find(edits, edit.pool, edit.address);
	struct origin_edit next = before ? origin_edit_merge(before, &edit) : edit;
	assert_int_equal(origin_edits_put(edits, &next), 0);
	conf_free(conf);
}

static void only_what_was_said_is_applied(void **state)
{
	struct origin_conf conf = { .address = "a:1", .weight = 5, .max_connections = 6 };
	struct origin_edits *edits;

	(void)state;
	assert_int_equal(origin_edits_new(&edits), 0);
	say(edits, "{pool: app, address: 'a:1', max_connections: '9'}");
	origin_edit_apply(origin_edits_find(edits, "app", "a:1"), &conf);
	assert_int_equal(conf.weight, 5);
	assert_int_equal(conf.max_connections, 9);
	say(edits, "{pool: app, address: 'a:1', weight: 0}");
	origin_edit_apply(origin_edits_find(edits, "app", "a:1"), &conf);
	assert_int_equal(conf.weight, 0);
	assert_null(origin_edits_find(edits, "web", "a:1"));
	assert_null(origin_edits_find(edits, "app", "b:1"));
	origin_edits_free(edits);
}

static void who_is_as_listed_again_is_forgotten(void **state)
{
	const struct origin_edit nothing = { .pool = "app", .address = "a:1" };
	struct origin_edits *edits;

	(void)state;
	assert_int_equal(origin_edits_new(&edits), 0);
	say(edits, "{pool: app, address: 'a:1', removed: true}");
	say(edits, "{pool: app, address: 'b:1', weight: 1}");
	assert_int_equal(origin_edits_put(edits, &nothing), 0);
	assert_int_equal(origin_edits_count(edits), 1);
	assert_string_equal(origin_edits_at(edits, 0)->address, "b:1");
	assert_int_equal(origin_edits_put(edits, &nothing), 0);
	assert_int_equal(origin_edits_count(edits), 1);
	origin_edits_free(edits);
}

static void saved_edits_are_read_again(void **state)
{
	struct origin_edits *edits, *again;

	(void)state;
	assert_int_equal(origin_edits_new(&edits), 0);
	say(edits, "{pool: \"a \\\"b\", address: 'a:1', weight: 0, added: true, zone: \"z: #\"}");
	say(edits, "{pool: app, address: 'b:1', removed: true}");
	CLEANUP(json_drop) json_t *root = origin_edits_to_json(edits);
	CLEANUP(free_drop) char *text = json_dumps(root, 0);
	assert_int_equal(origin_edits_new(&again), 0);
	assert_int_equal(origin_edits_parse(again, span_str(text), "test"), 0);
	assert_int_equal(origin_edits_count(again), 2);
	const struct origin_edit *edit = origin_edits_find(again, "a \"b", "a:1");
	assert_non_null(edit);
	assert_true(edit->has[ORIGIN_WEIGHT] && edit->has[ORIGIN_ZONE]);
	assert_false(edit->has[ORIGIN_BACKUP] || edit->has[ORIGIN_MAX_CONNECTIONS]);
	assert_true(edit->added);
	assert_string_equal(edit->zone, "z: #");
	assert_true(origin_edits_find(again, "app", "b:1")->removed);
	origin_edits_free(again);
	origin_edits_free(edits);
}

static void broken_file_says_nothing(void **state)
{
	struct origin_edits *edits;

	(void)state;
	const struct span text = span_str(
		"{\"servers\": [{\"pool\": \"app\", \"address\": \"a:1\", \"added\": true}, {}]}");
	assert_int_equal(origin_edits_new(&edits), 0);
	assert_int_equal(origin_edits_parse(edits, text, "test"), 0);
	assert_int_equal(origin_edits_count(edits), 0);
	origin_edits_free(edits);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_what_was_said_is_applied),
		cmocka_unit_test(who_is_as_listed_again_is_forgotten),
		cmocka_unit_test(saved_edits_are_read_again),
		cmocka_unit_test(broken_file_says_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
