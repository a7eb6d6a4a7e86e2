/* SPDX-License-Identifier: Apache-2.0 */
#include "core/conf/conf_yaml.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "core/conf/conf.h"
#include "core/conf/conf_text.h"

static struct buf text;

static int start(void **state)
{
	(void)state;
	buf_init(&text, 8 << 20);
	return 0;
}

static int stop(void **state)
{
	(void)state;
	buf_fini(&text);
	return 0;
}

static void repeat(size_t n, const char *piece)
{
	while (n-- > 0)
		buf_add_str(&text, piece);
}

/* `error` NULL: the text loads. Empties the text. */
static void expect(const char *error)
{
	CLEANUP(conf_yaml_fini) struct conf_yaml yaml;

	assert_int_equal(conf_yaml_load(&yaml, buf_span(&text)), !error);
	assert_false(text.failed);
	if (error && !strstr(yaml.error.text, error))
		fail_msg("expected \"%s\", found \"%s\"", error, yaml.error.text);
	buf_reset(&text);
}

static void nesting_is_limited_in_every_style(void **state)
{
	static const char *const openers[] = { "[", "{a: ", "- ", "? ", "[{a: " };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(openers); i++) {
		repeat(200000, openers[i]);
		assert_false(conf_text_has_key(buf_span(&text), "dns"));
		expect("limit of 64 levels");
	}
	repeat(CONF_YAML_MAX_DEPTH, "[");
	repeat(CONF_YAML_MAX_DEPTH, "]");
	expect(NULL);
}

static void anchors_are_limited(void **state)
{
	(void)state;
	for (int i = 0; i <= CONF_YAML_MAX_ANCHORS; i++)
		buf_printf(&text, "- &a%d x\n", i);
	expect("more than 50000 anchors");
	buf_add_str(&text, "- &a x\n- &a y\n");
	expect("duplicate anchor &a, first defined on line 1");
}

static void aliases_of_long_text_are_limited(void **state)
{
	static const char *const uses[] = { "- *a\n", "- {*a : 1}\n" };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(uses); i++) {
		buf_add_str(&text, "- &a ");
		repeat(50000, "0123456789");
		buf_add_str(&text, "\n");
		repeat(50000, uses[i]);
		expect("more than 32 MiB of text");
	}
}

static void nested_aliases_and_merges_are_limited(void **state)
{
	(void)state;
	buf_add_str(&text, "- &a0 []\n");
	for (int i = 0; i < 100; i++)
		buf_printf(&text, "- &a%d [*a%d, *a%d]\n", i + 1, i, i);
	expect("more than 1000000 values");
	buf_add_str(&text, "- &a0 {a: 1}\n");
	for (int i = 0; i < 5000; i++)
		buf_printf(&text, "- &a%d {<<: *a%d}\n", i + 1, i);
	expect("more than 1000000 values");
	buf_add_str(&text, "&a {b: {<<: *a}}");
	expect("inside its own anchor");
}

static void tags_are_limited(void **state)
{
	(void)state;
	for (int i = 0; i < 100000; i++)
		buf_printf(&text, "%%TAG !t%d! x\n", i);
	expect("more than 100 %TAG");
	buf_add_str(&text, "%TAG ! ");
	repeat(1000, "x");
	buf_add_str(&text, "\n--- !a b\n");
	expect("limit of 256 bytes");
}

static void ten_thousand_items_may_share_a_template(void **state)
{
	(void)state;
	buf_add_str(&text, "- &base {");
	for (int i = 0; i < 60; i++)
		buf_printf(&text, "key%d: value, ", i);
	buf_add_str(&text, "}\n");
	for (int i = 0; i < 10000; i++)
		buf_printf(&text, "- &p%d {<<: *base, name: p%d}\n", i, i);
	expect(NULL);
}

struct big {
	char bytes[4096];
};
struct bigs {
	struct big *items;
	size_t n_items;
};

static void bound_memory_is_limited(void **state)
{
	static const struct conf_key no_keys[] = { CONF_END };
	static const struct conf_section big = { "big", sizeof(struct big), .keys = no_keys };
	static const struct conf_key keys[] = {
		CONF_LIST(struct bigs, items, n_items, &big, CONF_REQUIRED, ""), CONF_END
	};
	static const struct conf_section section = { "", sizeof(struct bigs), .keys = keys };
	struct conf *conf;
	void *root;

	(void)state;
	buf_add_str(&text, "items:\n");
	repeat(25000, "- {}\n");
	assert_int_equal(conf_read_text(buf_span(&text), "x", &section, &conf, &root), 0);
	assert_int_equal(conf_n_errors(conf), 1);
	assert_non_null(strstr(conf_error_at(conf, 0)->text, "more than 96 MiB of memory"));
	conf_free(conf);
}

static void json_of_only_punctuation_is_limited(void **state)
{
	char error[160];

	(void)state;
	buf_add_str(&text, "[");
	repeat(700000, "{},");
	assert_null(json_from(buf_span(&text), text.len, error, sizeof(error)));
	assert_non_null(strstr(error, "limit of 160 MiB"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(nesting_is_limited_in_every_style),
		TEST(anchors_are_limited),
		TEST(aliases_of_long_text_are_limited),
		TEST(nested_aliases_and_merges_are_limited),
		TEST(tags_are_limited),
		TEST(ten_thousand_items_may_share_a_template),
		TEST(bound_memory_is_limited),
		TEST(json_of_only_punctuation_is_limited),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
