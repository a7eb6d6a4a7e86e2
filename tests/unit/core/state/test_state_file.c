/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of core/saved: what was written is read; what is missing or damaged is nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/state/state_file.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/conf/conf.h"

struct note {
	uint32_t n;
};

static const struct conf_key note_keys[] = {
	{ .name = "n", .type = CONF_TYPE_COUNT, .offset = offsetof(struct note, n), .help = "" },
	CONF_END
};
static const struct conf_section note_section = {
	.name = "a note", .struct_size = sizeof(struct note), .keys = note_keys, .help = ""
};

static char path[64];

static int path_make(void **state)
{
	(void)state;
	snprintf(path, sizeof(path), "/tmp/meridian-saved-%d.json", (int)getpid());
	return 0;
}

static int path_remove(void **state)
{
	(void)state;
	unlink(path);
	return 0;
}

static void next_life_reads_what_was_written(void **state)
{
	json_t *root = json_pack("{s:i}", "n", 7);
	struct conf *conf;
	struct stat stat_of;
	void *note;

	(void)state;
	for (int sync = 0; sync < 2; sync++) {
		assert_int_equal(
			state_file_save_json(sync ? &state_json : &state_json_cache, path, root),
			0);
		assert_int_equal(state_file_load_json(path, &note_section, &conf, &note), 0);
		assert_non_null(conf);
		assert_int_equal(((struct note *)note)->n, 7);
		conf_free(conf);
	}
	assert_int_equal(stat(path, &stat_of), 0);
	assert_int_equal(stat_of.st_mode & 0777, 0600);
	json_decref(root);
}

static void what_is_missing_or_damaged_is_nothing(void **state)
{
	struct conf *conf;
	void *note;

	(void)state;
	unlink(path);
	assert_int_equal(state_file_load_json(path, &note_section, &conf, &note), 0);
	assert_null(conf);
	FILE *file = fopen(path, "we");
	assert_non_null(file);
	fputs("{\"n\": 7", file);
	fclose(file);
	assert_int_equal(state_file_load_json(path, &note_section, &conf, &note), 0);
	assert_null(conf);
	assert_null(note);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(next_life_reads_what_was_written),
		cmocka_unit_test(what_is_missing_or_damaged_is_nothing),
	};

	return cmocka_run_group_tests(tests, path_make, path_remove);
}
