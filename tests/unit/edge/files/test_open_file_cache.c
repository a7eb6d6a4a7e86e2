/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/action/file_shelf: how long files stay, and how many.
 */
#include "tests/unit/edge/files/folder.h"

#include "edge/files/open_file.h"

static struct file *make(const struct folder *folder, const char *name)
{
	const struct file_request place = {
		.dir_fd = folder->fd, .name = "a", .may_block = true, .key = span_str(name)
	};
	struct file *file;

	assert_int_equal(file_open(&place, &file), FILE_OPEN);
	return file;
}

static void put(struct file_cache *shelf, const struct folder *folder, const char *name)
{
	struct file *file = make(folder, name);

	file_cache_put(shelf, file);
	file_unref(file);
}

static void file_stays_for_a_second(void **state)
{
	struct file_cache *shelf;
	struct folder folder;
	struct loop *loop;

	(void)state;
	folder_open(&folder);
	folder_text(&folder, "a", "a");
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(file_cache_new(loop, &shelf), 0);
	assert_null(file_cache_find(shelf, SPAN_LIT("x")));
	put(shelf, &folder, "x");
	struct file *first = file_cache_find(shelf, SPAN_LIT("x"));
	assert_non_null(first);
	put(shelf, &folder, "x"); /* who comes later finds the same */
	assert_ptr_equal(file_cache_find(shelf, SPAN_LIT("x")), first);
	file_ref(first);
	EDGE_LOOP_UNTIL(loop, first->owner.n_refs == 1); /* it leaves by itself */
	assert_null(file_cache_find(shelf, SPAN_LIT("x")));
	assert_memory_equal(first->bytes, "a", 1);
	file_unref(first);
	file_cache_free(shelf);
	loop_free(loop);
	folder_close(&folder);
}

static void oldest_leaves_when_there_are_too_many(void **state)
{
	struct file_cache *shelf;
	struct folder folder;
	struct loop *loop;
	char name[16];

	(void)state;
	folder_open(&folder);
	folder_text(&folder, "a", "a");
	assert_int_equal(loop_new("test", &loop), 0);
	assert_int_equal(file_cache_new(loop, &shelf), 0);
	struct file *oldest = make(&folder, "0");
	file_cache_put(shelf, oldest);
	for (int i = 1; i <= FILE_CACHE_MAX; i++) {
		assert_int_equal(oldest->owner.n_refs, 2);
		snprintf(name, sizeof(name), "%d", i);
		put(shelf, &folder, name);
	}
	assert_int_equal(oldest->owner.n_refs, 1);
	file_unref(oldest);
	file_cache_clear(shelf);
	assert_null(file_cache_find(shelf, span_str(name)));
	put(shelf, &folder, "left");
	file_cache_free(shelf);
	loop_free(loop);
	folder_close(&folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(file_stays_for_a_second),
		cmocka_unit_test(oldest_leaves_when_there_are_too_many),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
