/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/action/file_types: content types by the ends of names.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/files/mime_types.h"

static void type_is(const struct mime_types *types, const char *extension, const char *type)
{
	struct span found = mime_types_find(types, span_str(extension));

	assert_int_equal(found.len, strlen(type));
	assert_memory_equal(found.at, type, found.len);
}

static void all_that_are_known_are_found(void **state)
{
	static const char *const rows[][2] = {
#define X(extension, type) { extension, type },
#include "edge/files/mime_types.def"
#undef X
	};
	struct mime_types *types;

	(void)state;
	assert_int_equal(
		mime_types_new(&(struct mime_types_conf){ .default_type = "x/y" }, &types, NULL),
		0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		type_is(types, rows[i][0], rows[i][1]);
	type_is(types, "HTML", "text/html");
	type_is(types, "", "x/y");
	type_is(types, "htmlx", "x/y");
	type_is(types, "ht", "x/y");
	mime_types_free(types);
}

static void configuration_comes_first_and_text_gets_its_charset(void **state)
{
	static const struct file_type_conf confs[] = { { "js", "application/javascript" },
						       { "page", "text/html" },
						       { "svg", "image/x" } };
	struct mime_types *types;

	(void)state;
	const struct mime_types_conf conf = { .types = confs,
					      .n_types = ARRAY_LEN(confs),
					      .charset = "utf-8",
					      .default_type = "text/plain" };

	assert_int_equal(mime_types_new(&conf, &types, NULL), 0);
	type_is(types, "js", "application/javascript");
	type_is(types, "page", "text/html; charset=utf-8");
	type_is(types, "svg", "image/x");
	type_is(types, "xml", "application/xml; charset=utf-8");
	type_is(types, "png", "image/png");
	type_is(types, "other", "text/plain; charset=utf-8");
	mime_types_free(types);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_that_are_known_are_found),
		cmocka_unit_test(configuration_comes_first_and_text_gets_its_charset),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
