/* SPDX-License-Identifier: Apache-2.0
 *
 * small_file: what is written is read again, modes are kept, and nothing is overwritten unasked.
 */
#include "tests/unit/cluster/fixture.h"

#include <sys/stat.h>

static void written_bytes_come_back(void **state)
{
	char *folder = fixture_folder();
	struct buf buf;

	(void)state;
	fixture_write(folder, "a", "first");
	fixture_write(folder, "a", "second");
	buf_init(&buf, 64);
	assert_int_equal(small_file_read(fixture_path(folder, "a"), &buf), 0);
	assert_string_equal(buf_text(&buf), "second");
	buf_fini(&buf);
	fixture_folder_free(folder);
}

static void parent_directories_are_created(void **state)
{
	char *dir = fixture_folder(), path[SMALL_FILE_PATH_MAX];

	(void)state;
	assert_int_equal(small_file_path(dir, "a//b/file", path), 0);
	assert_int_equal(make_parent_dirs(path, 0, 0700), 0);
	assert_int_equal(small_file_write(path, SPAN_LIT("x"), 0600), 0);
	assert_int_equal(small_file_path(dir, "a/b/file/c/d/e", path), 0);
	assert_int_equal(make_parent_dirs(path, strlen(dir), 0700), -ENOTDIR);
	assert_string_equal(path, fixture_path(dir, "a/b/file/c"));
	fixture_folder_free(dir);
}

static void too_long_a_file_is_refused(void **state)
{
	char *folder = fixture_folder();
	struct buf buf;

	(void)state;
	fixture_write(folder, "a", "0123456789");
	buf_init(&buf, 9);
	assert_int_equal(small_file_read(fixture_path(folder, "a"), &buf), -EFBIG);
	buf_fini(&buf);
	fixture_folder_free(folder);
}

static void create_never_overwrites(void **state)
{
	char *folder = fixture_folder();
	const char *path = fixture_path(folder, "a");

	(void)state;
	assert_int_equal(small_file_create(path, SPAN_LIT("x"), 0600), 0);
	assert_int_equal(small_file_create(path, SPAN_LIT("y"), 0600), -EEXIST);
	assert_int_equal(small_file_check_private(path), 0);
	assert_int_equal(chmod(path, 0640), 0);
	assert_int_equal(small_file_check_private(path), 0);
	assert_int_equal(chmod(path, 0644), 0);
	assert_int_equal(small_file_check_private(path), -EPERM);
	assert_int_equal(chmod(path, 0660), 0);
	assert_int_equal(small_file_check_private(path), -EPERM);
	fixture_folder_free(folder);
}

/* Whose folder it is may know what root will write next. */
static void a_link_in_the_way_is_not_followed(void **state)
{
	char *folder = fixture_folder();
	char link[SMALL_FILE_PATH_MAX + 16];
	struct stat st;

	(void)state;
	snprintf(link, sizeof(link), "%s.new%d", fixture_path(folder, "a"), (int)getpid());
	assert_int_equal(symlink(fixture_path(folder, "b"), link), 0);
	fixture_write(folder, "a", "text");
	assert_int_equal(stat(fixture_path(folder, "b"), &st), -1);
	assert_int_equal(lstat(fixture_path(folder, "a"), &st), 0);
	assert_true(S_ISREG(st.st_mode));
	fixture_folder_free(folder);
}

static void missing_folder_is_an_error(void **state)
{
	(void)state;
	assert_int_equal(small_file_write("/nonexistent/folder/file", SPAN_LIT("x"), 0600),
			 -ENOENT);
}

static void hex_is_strict(void **state)
{
	uint8_t bytes[2];
	char text[5];

	(void)state;
	assert_true(hex_read(SPAN_LIT("00ff"), bytes, 2));
	assert_int_equal(bytes[1], 255);
	hex_write(span_of(bytes, 2), text);
	assert_string_equal(text, "00ff");
	assert_false(hex_read(SPAN_LIT("00f"), bytes, 2));
	assert_false(hex_read(SPAN_LIT("00FF"), bytes, 2));
	assert_false(hex_read(SPAN_LIT("00f "), bytes, 2));
	assert_false(hex_read(SPAN_LIT("00ff0"), bytes, 2));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(written_bytes_come_back),
		cmocka_unit_test(parent_directories_are_created),
		cmocka_unit_test(too_long_a_file_is_refused),
		cmocka_unit_test(create_never_overwrites),
		cmocka_unit_test(a_link_in_the_way_is_not_followed),
		cmocka_unit_test(missing_folder_is_an_error),
		cmocka_unit_test(hex_is_strict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
