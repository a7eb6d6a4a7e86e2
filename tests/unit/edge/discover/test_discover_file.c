/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/discover_file: files that are replaced, broken, and taken away.
 */
#include "tests/unit/edge/discover/discover_stage.h"

#include <sys/stat.h>

static char folder[64], listed[128];

static int folder_make(void **state)
{
	(void)state;
	snprintf(folder, sizeof(folder), "/tmp/meridian-discover-XXXXXX");
	return mkdtemp(folder) ? 0 : -1;
}

static int folder_remove(void **state)
{
	char command[128];

	(void)state;
	snprintf(command, sizeof(command), "rm -rf %s", folder);
	return system(command); /* NOLINT(cert-env33-c): a path that we made */
}

static const char *path_of(const char *name)
{
	static char path[128];

	snprintf(path, sizeof(path), "%s/%s", folder, name);
	return path;
}

/* As it should be done: written beside, then renamed. */
static void replace(const char *name, const char *text)
{
	char beside[64];

	edge_test_file(beside, text);
	assert_int_equal(rename(beside, path_of(name)), 0);
}

static void open_at(struct discover_stage *stage, const char *path, const struct origin_conf *known,
		    size_t n)
{
	snprintf(listed, sizeof(listed), "%s", path);
	discover_stage_open(
		stage, &(struct discover_conf){ .set = true, .min_servers = 1, .file = listed });
	discover_stage_start(stage, known, n);
}

static void file_is_known_at_once_and_read_again_when_it_is_replaced(void **state)
{
	struct discover_stage stage;

	(void)state;
	replace("list", "origins:\n  - {address: 'a:1', weight: 3}\n");
	open_at(&stage, path_of("list"), NULL, 0);
	assert_true(discover_answered(stage.discover));
	assert_string_equal(discover_stage_text(&stage), "a:1");
	replace("list", "{\"origins\": [\n\t{\"address\": \"b:1\"},\n\t{\"address\": \"a:1\"}]}");
	DISCOVER_UNTIL(&stage, "b:1 a:1");
	discover_stage_close(&stage);
}

static void broken_file_leaves_the_last_list_and_says_where(void **state)
{
	static const struct {
		const char *text, *says;
	} rows[] = {
		{ "origins:\n  - {address: 'b:1', wight: 3}\n", "list:2:" },
		{ "origins:\n  - {address: b}\n", "list:2:" },
		{ "origins: [", "list:" },
		{ "", "origins" },
		{ "a plain text", "list:1:1" },
	};
	struct discover_stage stage;

	(void)state;
	replace("list", "origins: [{address: 'a:1'}]");
	open_at(&stage, path_of("list"), NULL, 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		replace("list", rows[i].text);
		EDGE_LOOP_UNTIL(stage.loop,
				strstr(discover_report(stage.discover).error, rows[i].says));
		assert_string_equal(discover_stage_text(&stage), "a:1");
		replace("list", "origins: [{address: 'a:1'}]");
		EDGE_LOOP_UNTIL(stage.loop, !discover_report(stage.discover).error[0]);
	}
	discover_stage_close(&stage);
}

static void file_that_goes_leaves_its_list_and_may_come_back(void **state)
{
	const struct origin_conf known = { .address = "k:1", .weight = 1 };
	struct discover_stage stage;

	(void)state;
	open_at(&stage, path_of("late"), &known, 1);
	assert_true(discover_answered(stage.discover));
	assert_string_equal(discover_stage_text(&stage), "k:1");
	replace("late", "origins: [{address: 'a:1'}]");
	DISCOVER_UNTIL(&stage, "a:1");
	assert_int_equal(unlink(path_of("late")), 0);
	EDGE_LOOP_UNTIL(stage.loop, discover_report(stage.discover).error[0]);
	assert_string_equal(discover_stage_text(&stage), "a:1");
	discover_stage_close(&stage);
}

static void who_breaks_one_file_of_a_folder_holds_up_no_other(void **state)
{
	struct discover_stage stage;

	(void)state;
	assert_int_equal(mkdir(path_of("all"), 0700), 0);
	replace("all/2.yaml", "origins: [{address: 'b:1'}]");
	replace("all/1.json", "{\"origins\": [{\"address\": \"a:1\"}]}");
	replace("all/3.yaml.tmp", "not a list");
	replace("all/.4.yaml", "not a list");
	assert_int_equal(mkfifo(path_of("all/5.yaml"), 0600), 0); /* to open it would wait */
	open_at(&stage, path_of("all"), NULL, 0);
	assert_string_equal(discover_stage_text(&stage), "a:1 b:1");
	assert_non_null(strstr(discover_report(stage.discover).error, "5.yaml"));
	assert_int_equal(unlink(path_of("all/5.yaml")), 0);
	replace("all/2.yaml", "origins: [{");
	EDGE_LOOP_UNTIL(stage.loop, strstr(discover_report(stage.discover).error, "2.yaml"));
	replace("all/3.yaml", "origins: [{address: 'c:1'}]");
	DISCOVER_UNTIL(&stage, "a:1 b:1 c:1");
	assert_non_null(strstr(discover_report(stage.discover).error, "2.yaml"));
	assert_int_equal(unlink(path_of("all/1.json")), 0);
	DISCOVER_UNTIL(&stage, "b:1 c:1");
	assert_int_equal(unlink(path_of("all/2.yaml")), 0);
	DISCOVER_UNTIL(&stage, "c:1");
	assert_string_equal(discover_report(stage.discover).error, "");
	discover_stage_close(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(file_is_known_at_once_and_read_again_when_it_is_replaced),
		cmocka_unit_test(broken_file_leaves_the_last_list_and_says_where),
		cmocka_unit_test(file_that_goes_leaves_its_list_and_may_come_back),
		cmocka_unit_test(who_breaks_one_file_of_a_folder_holds_up_no_other),
	};

	return cmocka_run_group_tests(tests, folder_make, folder_remove);
}
