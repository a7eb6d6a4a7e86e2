/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/http/path: which file a path names.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/http/path_normalize.h"
#include "edge/http/uri_escape.h"

static void path_has_one_normal_form(void **state)
{
	static const struct {
		const char *path, *normal; /* NULL: it names nothing */
	} rows[] = {
		{ "/", "/" },
		{ "/a/b.c", "/a/b.c" },
		{ "/a/b/", "/a/b/" },
		{ "/%61%2Db%2e", "/a-b." },
		{ "/a%20b", "/a b" },
		{ "/%2561", "/%61" }, /* once */
		{ "//a///b//", "/a/b/" },
		{ "/./a/./b/.", "/a/b/" },
		{ "/.", "/" },
		{ "/%2e/a", "/a" },
		{ "/.a/..b/c..", "/.a/..b/c.." },
		{ "/...", "/..." },
		{ "/..", NULL },
		{ "/a/../b", NULL },
		{ "/a/..", NULL },
		{ "/%2e%2E/b", NULL },
		{ "/a/.%2e", NULL },
		{ "/a%2fb", NULL },
		{ "/a%2Fb", NULL },
		{ "/a%00b", NULL },
		{ "/%", NULL },
		{ "/%4", NULL },
		{ "/%4g", NULL },
		{ "/%g4", NULL },
		{ "", NULL },
		{ "*", NULL },
		{ "a", NULL },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span normal = SPAN_NONE;
		int r = path_normalize(span_str(rows[i].path), &arena, &normal);
		assert_int_equal(r, rows[i].normal ? PATH_OK : PATH_INVALID);
		assert_true(span_eq(normal, span_str(rows[i].normal)));
	}
	arena_fini(&arena);
}

static void path_is_read_as_an_obliging_origin_would(void **state)
{
	static const char *const rows[][2] = {
		{ "/", "/" },
		{ "/a/b.c", "/a/b.c" },
		{ "/%61dmin/", "/admin/" },
		{ "//admin/", "/admin/" },
		{ "/x/../admin/", "/admin/" },
		{ "/x/%2e%2E/admin", "/admin" },
		{ "/x%2f..%2Fadmin", "/admin" },
		{ "/x\\..\\admin", "/admin" },
		{ "/x%5c..%5Cadmin", "/admin" },
		{ "/./admin/.", "/admin/" },
		{ "/admin;a=b/c;d", "/admin/c" },
		{ "/x/..;/admin", "/admin" },
		{ "/../../admin", "/admin" },
		{ "/a/b/..", "/a/" },
		{ "/a/..", "/" },
		{ "/..", "/" },
		{ "/%", "/%" },
		{ "/%4", "/%4" },
		{ "/%4g%", "/%4g%" },
		{ "/%2561", "/%61" },
		{ "/caf%C3%A9", "/caf\xc3\xa9" },
		{ "*", "*" },
		{ "", "" },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span read;
		assert_int_equal(path_resolve_lenient(span_str(rows[i][0]), &arena, &read), 0);
		if (!span_eq(read, span_str(rows[i][1])))
			fail_msg("%s: %.*s", rows[i][0], SPAN_FMT(read));
	}
	arena_fini(&arena);
}

static void path_is_resolved_as_in_nginx(void **state)
{
	/* The path, its resolved form (NULL: invalid), and its canonical form. */
	static const char *const rows[][3] = {
		{ "/a/b", "/a/b", "/a/b" },
		{ "//%61/./b/..", "/a/", "/a/" },
		{ "/a%2F..%2Fb", "/b", "/b" },
		{ "/%2561%3f%20", "/%61? ", "/%2561%3F%20" },
		{ "/..;x/\\/[.]", "/..;x/\\/[.]", "/..;x/%5C/[.]" },
		{ "/a/../..", NULL, "/" },
		{ "/a%00", NULL, "/a%00" },
		{ "/%%41", NULL, "/%25A" },
		{ "*", NULL, "*" },
	};
	struct arena arena;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span path = span_str(rows[i][0]), resolved = SPAN_NONE;
		assert_int_equal(path_resolve(path, &arena, &resolved),
				 rows[i][1] ? PATH_OK : PATH_INVALID);
		assert_true(span_eq(resolved, span_str(rows[i][1])));
		assert_true(span_eq(path_canonical(path, &arena), span_str(rows[i][2])));
	}
	assert_true(span_eq(path_decode(SPAN_LIT("//%2e./%z"), &arena), SPAN_LIT("//../%z")));
	arena_fini(&arena);
}

static void path_is_coded_again(void **state)
{
	static const char *const rows[][2] = {
		{ "/a/b-c.d~e", "/a/b-c.d~e" },
		{ "/a b", "/a%20b" },
		{ "/100%?#\r\n", "/100%25%3F%23%0D%0A" },
		{ "/\xc3\xa9", "/%C3%A9" },
	};
	struct arena arena;
	struct span again;

	(void)state;
	arena_init(&arena, 65536);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct span coded = uri_encode(span_str(rows[i][0]), URI_FILE_PATH, &arena);
		assert_true(span_eq(coded, span_str(rows[i][1])));
		assert_int_equal(path_normalize(coded, &arena, &again), PATH_OK);
		assert_true(span_eq(again, span_str(rows[i][0])));
	}
	arena_fini(&arena);
}

static void dot_hides_but_what_is_well_known(void **state)
{
	static const struct {
		const char *path;
		bool hidden;
	} rows[] = {
		{ "/", false },
		{ "/a.b/c.", false },
		{ "/.git/config", true },
		{ "/a/.b", true },
		{ "/.well-known/acme-challenge/x", false },
		{ "/.well-known/.x", true },
		{ "/.well-known", true },
		{ "/a/.well-known/x", true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(path_is_hidden(span_str(rows[i].path)), rows[i].hidden);
}

static void extension_is_behind_the_last_dot(void **state)
{
	static const char *const rows[][2] = {
		{ "/a.b.c", "c" }, { "/a.b/c", "" }, { "/a.", "" }, { "", "" }, { "/.x", "x" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_true(span_eq(path_extension(span_str(rows[i][0])), span_str(rows[i][1])));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(path_has_one_normal_form),
		cmocka_unit_test(path_is_read_as_an_obliging_origin_would),
		cmocka_unit_test(path_is_resolved_as_in_nginx),
		cmocka_unit_test(path_is_coded_again),
		cmocka_unit_test(dot_hides_but_what_is_well_known),
		cmocka_unit_test(extension_is_behind_the_last_dot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
