/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/discover/discover_memory: what an edge begins with while its registry is away.
 */
#include "tests/unit/edge/discover/discover_stage.h"

#include "edge/discover/discover.h"

static const struct discover_conf away = { .set = true,
					   .min_servers = 1,
					   .file = "/nonexistent/list.yaml" };
static const struct origin_conf servers[] = {
	{ .address = "a:1", .weight = 3, .max_connections = 4, .zone = "z \"1\"", .backup = true },
	{ .address = "b:1", .weight = 0 },
};
static char folder[64];

static int folder_make(void **state)
{
	(void)state;
	snprintf(folder, sizeof(folder), "/tmp/meridian-memory-XXXXXX");
	return mkdtemp(folder) ? 0 : -1;
}

static int folder_remove(void **state)
{
	char path[SMALL_FILE_PATH_MAX];

	(void)state;
	assert_int_equal(list_cache_path(folder, "app", path), 0);
	unlink(path);
	return rmdir(folder);
}

static void next_process_begins_with_the_last_list(void **state)
{
	struct discover_stage stage;
	size_t n;

	(void)state;
	for (unsigned life = 0; life < 2; life++) {
		discover_stage_open(&stage, &away);
		stage.state_directory = folder;
		discover_stage_start(&stage, NULL, 0);
		if (life == 0)
			discover_publish(stage.discover, servers, 2);
		const struct origin_conf *known = discover_servers(stage.discover, &n);
		assert_int_equal(n, 2);
		assert_string_equal(known[0].address, "a:1");
		assert_string_equal(known[0].zone, "z \"1\"");
		assert_int_equal(known[0].weight, 3);
		assert_int_equal(known[0].max_connections, 4);
		assert_true(known[0].backup);
		assert_int_equal(known[1].weight, 0);
		discover_stage_close(&stage);
	}
}

static void torn_file_is_no_list_and_no_fault(void **state)
{
	const struct origin_list_conf *list;
	char path[64];
	struct conf *conf;

	(void)state;
	edge_test_file(path, "{\"origins\": [{\"addr");
	assert_int_equal(list_cache_read(path, &conf, &list), 0);
	assert_null(list);
	unlink(path);
	assert_int_equal(list_cache_read(path, &conf, &list), 0);
	assert_null(list);
}

static void name_of_a_pool_leads_to_no_other_folder(void **state)
{
	char path[SMALL_FILE_PATH_MAX], name[300];

	(void)state;
	assert_int_equal(list_cache_path("/s", "../a b", path), 0);
	assert_string_equal(path, "/s/discovered-..%2Fa%20b.json");
	memset(name, 'a', sizeof(name) - 1);
	name[sizeof(name) - 1] = '\0';
	assert_int_equal(list_cache_path("/s", name, path), -ENAMETOOLONG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(next_process_begins_with_the_last_list),
		cmocka_unit_test(torn_file_is_no_list_and_no_fault),
		cmocka_unit_test(name_of_a_pool_leads_to_no_other_folder),
	};

	return cmocka_run_group_tests(tests, folder_make, folder_remove);
}
