/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/fields: what becomes of a head.
 */
#include "tests/unit/edge/route/facts_sample.h"

#include "core/base/buf.h"
#include "edge/filter/header_rules.h"

static const char *removed[] = { "server", "X-Debug-*" };
static struct header_conf set[] = { { "X-Region", "$region" }, { "Vary", "" } };
static struct header_conf append[] = { { "Link", "</b>" }, { "X-New", "$header_user_agent" } };
static struct header_conf add[] = { { "Set-Cookie", "r=$region" }, { "X-None", "$cookie_none" } };
static const struct header_rules_conf all = { .remove = removed,
					      .n_remove = 2,
					      .set = set,
					      .n_set = 2,
					      .append = append,
					      .n_append = 2,
					      .add = add,
					      .n_add = 2 };

struct stage {
	struct facts_sample sample;
	struct arena arena;
	struct http_head head;
	struct buf text;
};

static void stage_open(struct stage *stage)
{
	static const struct {
		const char *name, *value;
	} rows[] = {
		{ "Server", "x" },       { "X-Debug-A", "1" }, { "x-debug-", "2" },
		{ "X-Debug", "stays" },  { "x-region", "us" }, { "X-Region", "asia" },
		{ "Vary", "Accept" },    { "Link", "</z>" },   { "link", "</a>" },
		{ "Set-Cookie", "a=b" },
	};

	facts_sample_make(&stage->sample);
	arena_init(&stage->arena, 65536);
	buf_init(&stage->text, 4096);
	assert_int_equal(http_head_init(&stage->head, &stage->arena), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(http_head_add_other(&stage->head, span_str(rows[i].name),
						     span_str(rows[i].value)),
				 0);
}

static void stage_close(struct stage *stage)
{
	buf_fini(&stage->text);
	arena_fini(&stage->arena);
	facts_sample_drop(&stage->sample);
}

static struct header_rules *made(const struct header_rules_conf *conf)
{
	struct header_rules *fields = NULL;
	char reterr[HEADER_RULES_TEXT];
	const void *place;

	assert_int_equal(header_rules_new(conf, &fields, &place, reterr), 0);
	return fields;
}

/* "Name: value|…" */
static const char *said(struct stage *stage)
{
	buf_reset(&stage->text);
	for (size_t i = 0; i < stage->head.n_headers; i++)
		buf_printf(&stage->text, "%.*s: %.*s|", SPAN_FMT(stage->head.headers[i].name),
			   SPAN_FMT(stage->head.headers[i].value));
	return buf_text(&stage->text);
}

static void each_change_does_what_it_says(void **state)
{
	struct header_rules *fields = made(&all);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	assert_int_equal(header_rules_apply(fields, &stage.sample.facts, &stage.head), 0);
	assert_string_equal(said(&stage), "X-Debug: stays|Link: </z>|link: </a>, </b>|"
					  "Set-Cookie: a=b|X-Region: eu|X-New: a \"b\"|"
					  "Set-Cookie: r=eu|");
	stage_close(&stage);
	header_rules_free(fields);
}

/* An origin behind CGI or WSGI reads both as HTTP_X_USER. */
static void name_with_an_underscore_does_not_stay_beside_ours(void **state)
{
	static struct header_conf user[] = { { "X-User", "$region" } };
	static const char *gone[] = { "X-Real-IP", "X-Auth-*" };
	const struct header_rules_conf conf = {
		.set = user, .n_set = 1, .remove = gone, .n_remove = 2
	};
	static const char *const names[] = { "x_user", "X-USER", "X_Real-IP", "x_auth_name",
					     "x_users" };
	struct header_rules *fields = made(&conf);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	stage.head.n_headers = 0;
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		assert_int_equal(
			http_head_add_other(&stage.head, span_str(names[i]), SPAN_LIT("a")), 0);
	assert_int_equal(header_rules_apply(fields, &stage.sample.facts, &stage.head), 0);
	assert_string_equal(said(&stage), "x_users: a|X-User: eu|");
	stage_close(&stage);
	header_rules_free(fields);
}

static void errors_are_left_alone_where_it_says_so(void **state)
{
	struct header_rules_conf conf = { .set = set, .n_set = 1 };
	struct stage stage;

	(void)state;
	stage_open(&stage);
	for (int on_errors = 0; on_errors < 2; on_errors++) {
		conf.on_errors = on_errors;
		struct header_rules *fields = made(&conf);
		stage.head.status = 404;
		assert_int_equal(header_rules_apply(fields, &stage.sample.facts, &stage.head), 0);
		assert_int_equal(strstr(said(&stage), "X-Region: eu") != NULL, on_errors);
		header_rules_free(fields);
	}
	stage_close(&stage);
}

static void no_value_begins_a_line_of_its_own(void **state)
{
	static struct header_conf from_client[] = { { "X-A", "a$header_x_empty" } };
	static const struct header_rules_conf conf = { .set = from_client, .n_set = 1 };
	struct header_rules *fields = made(&conf);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	/* No parser lets this through. */
	stage.sample.fields[1].value = SPAN_LIT("\r\nX-B: \x01"
						"c \n");
	assert_int_equal(header_rules_apply(fields, &stage.sample.facts, &stage.head), 0);
	assert_non_null(strstr(said(&stage), "|X-A: a  X-B:  c|"));
	stage_close(&stage);
	header_rules_free(fields);
}

static void host_is_kept_apart(void **state)
{
	static struct header_conf host[] = { { "host", "$host.internal" } };
	static const struct header_rules_conf conf = { .set = host, .n_set = 1 };
	struct header_rules *fields = made(&conf);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	uint16_t n_before = stage.head.n_headers;
	assert_non_null(header_rules_host(fields));
	assert_int_equal(header_rules_apply(fields, &stage.sample.facts, &stage.head), 0);
	assert_int_equal(stage.head.n_headers, n_before);
	stage_close(&stage);
	header_rules_free(fields);
}

static void what_is_wrong_is_said_and_nothing_is_nothing(void **state)
{
	static struct header_conf wrong[] = { { "A", "b" }, { "B", "$nosuch" } };
	static const struct header_rules_conf conf = { .add = wrong, .n_add = 2 },
					      none = { .n_add = 0 };
	char reterr[HEADER_RULES_TEXT];
	struct header_rules *fields;
	const void *place;

	(void)state;
	assert_int_equal(header_rules_new(&conf, &fields, &place, reterr), -EINVAL);
	assert_ptr_equal(place, &wrong[1].value);
	assert_non_null(strstr(reterr, "nosuch"));
	assert_null(made(&none));
	assert_int_equal(header_rules_apply(NULL, NULL, NULL), 0);
	assert_null(header_rules_host(NULL));
	header_rules_free(NULL);
}

static void sections_apply_in_order_to_their_source(void **state)
{
	static struct header_conf a[] = { { "X", "a" } }, b[] = { { "X", "b" } };
	static const char *name[] = { "X" };
	const struct header_rules_conf of_edge = { .remove = name,
						   .n_remove = 1,
						   .source = HEADER_SOURCE_EDGE };
	const struct header_rules_conf of_origin = {
		.append = b, .n_append = 1, .source = HEADER_SOURCE_ORIGIN, .next = &of_edge
	};
	const struct header_rules_conf first = { .add = a, .n_add = 1, .next = &of_origin };
	struct header_rules *rules = made(&first);
	struct stage stage;

	(void)state;
	stage_open(&stage);
	for (int is_from_origin = 0; is_from_origin < 2; is_from_origin++) {
		stage.head.n_headers = 0;
		stage.sample.facts.is_from_origin = is_from_origin;
		assert_int_equal(header_rules_apply(rules, &stage.sample.facts, &stage.head), 0);
		assert_string_equal(said(&stage), is_from_origin ? "X: a, b|" : "");
	}
	stage_close(&stage);
	header_rules_free(rules);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sections_apply_in_order_to_their_source),
		cmocka_unit_test(each_change_does_what_it_says),
		cmocka_unit_test(name_with_an_underscore_does_not_stay_beside_ours),
		cmocka_unit_test(errors_are_left_alone_where_it_says_so),
		cmocka_unit_test(no_value_begins_a_line_of_its_own),
		cmocka_unit_test(host_is_kept_apart),
		cmocka_unit_test(what_is_wrong_is_said_and_nothing_is_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
