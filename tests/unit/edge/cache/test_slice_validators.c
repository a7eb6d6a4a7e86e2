/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/cache/part: what tells parts of one representation from those of another.
 */
#include "tests/unit/edge/cache/cache_test.h"

#include "edge/cache/slice_validators.h"

static bool part_of(const char *const lines[3], struct cache_part *part)
{
	struct arena arena;

	arena_init(&arena, 65536);
	struct http_head head = head_of_lines(&arena, lines, 3);
	head.status = 206;
	bool is_part = cache_part_read(&head, part);
	arena_fini(&arena);
	return is_part;
}

static void parts_of_one_representation_are_told_from_others(void **state)
{
	static const struct {
		const char *why, *a[3], *b[3];
		bool same;
	} rows[] = {
		/* clang-format off */
		{ "one strong tag", { "Content-Range: bytes 0-3/10", "ETag: \"x\"" }, { "Content-Range: bytes 4-7/10", "ETag: \"x\"" }, true },
		{ "another tag", { "Content-Range: bytes 0-3/10", "ETag: \"x\"" }, { "Content-Range: bytes 4-7/10", "ETag: \"y\"" }, false },
		{ "another length", { "Content-Range: bytes 0-3/10", "ETag: \"x\"" }, { "Content-Range: bytes 4-7/11", "ETag: \"x\"" }, false },
		{ "a strong tag says more than a date", { "Content-Range: bytes 0-3/10", "ETag: \"x\"", "Last-Modified: a" }, { "Content-Range: bytes 4-7/10", "ETag: \"x\"", "Last-Modified: b" }, true },
		{ "one date", { "Content-Range: bytes 0-3/10", "Last-Modified: a" }, { "Content-Range: bytes 4-7/10", "Last-Modified: a" }, true },
		{ "another date", { "Content-Range: bytes 0-3/10", "Last-Modified: a" }, { "Content-Range: bytes 4-7/10", "Last-Modified: b" }, false },
		{ "one date, another length", { "Content-Range: bytes 0-3/10", "Last-Modified: a" }, { "Content-Range: bytes 4-7/11", "Last-Modified: a" }, false },
		{ "one date, another weak tag", { "Content-Range: bytes 0-3/10", "Last-Modified: a", "ETag: W/\"x\"" }, { "Content-Range: bytes 4-7/10", "Last-Modified: a", "ETag: W/\"y\"" }, false },
		/* clang-format on */
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct cache_part a, b;
		assert_true(part_of(rows[i].a, &a));
		assert_true(part_of(rows[i].b, &b));
		if (!a.version || !b.version || (a.version == b.version) != rows[i].same)
			fail_msg("%s", rows[i].why);
	}
}

static void what_names_nothing_strong_is_of_none(void **state)
{
	static const char *const weak[3] = { "Content-Range: bytes 0-3/10", "ETag: W/\"x\"" };
	static const char *const bare[3] = { "Content-Range: bytes 0-3/10" };
	struct cache_part part;

	(void)state;
	assert_true(part_of(weak, &part));
	assert_int_equal(part.version, 0);
	assert_true(part_of(bare, &part));
	assert_int_equal(part.version, 0);
}

static void part_needs_a_range_of_a_known_whole(void **state)
{
	static const char *const rows[][3] = {
		{ "ETag: \"x\"" },
		{ "Content-Range: bytes 0-3/*", "ETag: \"x\"" },
		{ "Content-Range: bytes */10", "ETag: \"x\"" },
		{ "Content-Range: bytes 3-0/10", "ETag: \"x\"" },
		{ "Content-Range: bytes 0-10/10", "ETag: \"x\"" },
		{ "Content-Range: lines 0-3/10", "ETag: \"x\"" },
	};
	struct cache_part part;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		if (part_of(rows[i], &part))
			fail_msg("%s", rows[i][0]);
	}
}

static void slice_is_all_of_its_bytes_and_no_others(void **state)
{
	static const struct {
		struct cache_part part;
		uint64_t index;
		bool is;
	} rows[] = {
		{ { .first = 0, .end = 4, .complete = 10 }, 0, true },
		{ { .first = 4, .end = 8, .complete = 10 }, 1, true },
		{ { .first = 8, .end = 10, .complete = 10 }, 2, true },
		{ { .first = 0, .end = 3, .complete = 3 }, 0, true },
		{ { .first = 0, .end = 3, .complete = 10 }, 0, false },
		{ { .first = 1, .end = 4, .complete = 10 }, 0, false },
		{ { .first = 0, .end = 8, .complete = 10 }, 0, false },
		{ { .first = 4, .end = 8, .complete = 10 }, 0, false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(cache_part_is_slice(&rows[i].part, rows[i].index, 4), rows[i].is);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(parts_of_one_representation_are_told_from_others),
		cmocka_unit_test(what_names_nothing_strong_is_of_none),
		cmocka_unit_test(part_needs_a_range_of_a_known_whole),
		cmocka_unit_test(slice_is_all_of_its_bytes_and_no_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
