/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/match/match: conditions besides the path.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/match/match.h"

struct stage {
	struct arena arena;
	struct http_head head;
	struct addr client;
	struct match_request request;
};

static int open_stage(void **state)
{
	static struct stage stage;

	stage = (struct stage){ 0 };
	arena_init(&stage.arena, 65536);
	assert_int_equal(http_head_init(&stage.head, &stage.arena), 0);
	stage.head.method = HTTP_METHOD_GET;
	stage.head.method_text = SPAN_LIT("GET");
	assert_true(addr_parse(SPAN_LIT("10.1.2.3:99"), &stage.client));
	stage.request = (struct match_request){ .head = &stage.head,
						.path = SPAN_LIT("/"),
						.client = &stage.client,
						.arena = &stage.arena };
	*state = &stage;
	return regex_scratch_new(1000, &stage.request.scratch);
}

static int close_stage(void **state)
{
	struct stage *stage = *state;

	regex_scratch_free(stage->request.scratch);
	arena_fini(&stage->arena);
	return 0;
}

static struct match *made(const struct match_conf *conf)
{
	struct match *match = NULL;
	const void *place;
	char why[REGEX_ERROR_BYTES];

	assert_int_equal(match_new(conf, &match, &place, why), 0);
	return match;
}

static bool holds(struct stage *stage, const struct match_conf *conf)
{
	struct span groups[8];
	struct match *match = made(conf);

	assert_true(match_groups(match, NULL) <= ARRAY_LEN(groups));
	bool is = match_evaluate(match, &stage->request, groups);
	match_free(match);
	return is;
}

static bool header_holds(struct stage *stage, struct match_value_conf value)
{
	return holds(stage, &(struct match_conf){ .headers = &value, .n_headers = 1 });
}

static void method_is_one_of_several(void **state)
{
	struct stage *stage = *state;
	const char *methods[] = { "HEAD", "GET", "PURGE" };
	const struct match_conf conf = { .methods = methods, .n_methods = 3 };

	assert_true(holds(stage, &conf));
	stage->head.method = HTTP_METHOD_POST;
	assert_false(holds(stage, &conf));
	stage->head.method = HTTP_METHOD_OTHER;
	stage->head.method_text = SPAN_LIT("PURGE");
	assert_true(holds(stage, &conf));
	stage->head.method_text = SPAN_LIT("purge");
	assert_false(holds(stage, &conf));
}

static void client_is_in_one_of_several_prefixes(void **state)
{
	struct stage *stage = *state;
	struct prefix clients[2];
	struct match_conf conf = { .clients = clients, .n_clients = 2 };

	assert_true(prefix_parse(SPAN_LIT("2001:db8::/32"), &clients[0]));
	assert_true(prefix_parse(SPAN_LIT("10.0.0.0/8"), &clients[1]));
	assert_true(holds(stage, &conf));
	conf.n_clients = 1;
	assert_false(holds(stage, &conf));
	assert_true(addr_parse(SPAN_LIT("[2001:db8::1]:99"), &stage->client));
	assert_true(holds(stage, &conf));
}

static void scheme_is_the_clients(void **state)
{
	struct stage *stage = *state;
	const struct match_conf http = { .scheme = SCHEME_HTTP },
				https = { .scheme = SCHEME_HTTPS };

	stage->request.secure = false;
	assert_true(holds(stage, &http) && !holds(stage, &https));
	stage->request.secure = true;
	assert_true(holds(stage, &https) && !holds(stage, &http));
}

static void field_fits_by_one_of_its_lines(void **state)
{
	struct stage *stage = *state;

	assert_int_equal(http_head_add_other(&stage->head, SPAN_LIT("X-Beta"), SPAN_LIT("no")), 0);
	assert_int_equal(http_head_add_other(&stage->head, SPAN_LIT("x-beta"), SPAN_LIT("yes")), 0);
	assert_int_equal(http_head_add(&stage->head, HTTP_NAME_USER_AGENT, SPAN_LIT("curl/8")), 0);
	assert_true(header_holds(stage, (struct match_value_conf){ .name = "X-BETA" }));
	assert_true(header_holds(stage, (struct match_value_conf){ "x-beta", .value = "yes" }));
	assert_false(header_holds(stage, (struct match_value_conf){ "x-beta", .value = "Yes" }));
	assert_true(
		header_holds(stage, (struct match_value_conf){ "user-agent", .prefix = "curl" }));
	assert_true(header_holds(stage, (struct match_value_conf){ "x-beta", .regex = "^y.s$" }));
	assert_false(header_holds(stage, (struct match_value_conf){ "x-beta", .regex = "^y$" }));
	assert_false(header_holds(stage, (struct match_value_conf){ .name = "x-gamma" }));
	assert_true(header_holds(stage, (struct match_value_conf){ "x-gamma", .invert = true }));
	assert_false(header_holds(
		stage, (struct match_value_conf){ "x-beta", .value = "yes", .invert = true }));
}

static void host_and_upgrade_are_fields_too(void **state)
{
	struct stage *stage = *state;

	assert_false(header_holds(stage, (struct match_value_conf){ .name = "Host" }));
	stage->head.authority = SPAN_LIT("a.example:81");
	stage->head.upgrade = SPAN_LIT("websocket");
	assert_true(
		header_holds(stage, (struct match_value_conf){ "Host", .value = "a.example:81" }));
	assert_true(
		header_holds(stage, (struct match_value_conf){ "upgrade", .value = "websocket" }));
}

static void parameters_and_cookies_fit_by_one_of_their_name(void **state)
{
	struct stage *stage = *state;
	struct match_value_conf version = { .name = "v", .value = "2" };
	struct match_value_conf flag = { .name = "beta" };
	const struct match_conf query = { .query = &version, .n_query = 1 };
	const struct match_conf cookies = { .cookies = &flag, .n_cookies = 1 };
	const struct match_conf both = {
		.query = &version, .n_query = 1, .cookies = &flag, .n_cookies = 1
	};

	stage->head.query = SPAN_LIT("v=1&v=2");
	assert_true(holds(stage, &query));
	assert_false(holds(stage, &cookies));
	assert_false(holds(stage, &both));
	assert_int_equal(http_head_add(&stage->head, HTTP_NAME_COOKIE, SPAN_LIT("x=1; beta")), 0);
	assert_true(holds(stage, &cookies));
	assert_true(holds(stage, &both));
	stage->head.query = SPAN_LIT("V=2&v=%322");
	assert_false(holds(stage, &both));
	stage->head.query = SPAN_LIT("%76=%32");
	assert_true(holds(stage, &both));
}

static void groups_of_all_expressions_stand_in_a_row(void **state)
{
	struct stage *stage = *state;
	struct match_value_conf headers[] = {
		{ .name = "a", .regex = "(?<first>.)" },
		{ .name = "b", .regex = "(?<none>z)", .invert = true },
		{ .name = "c", .regex = "(?<second>.)$" },
	};
	const struct match_conf conf = { .headers = headers, .n_headers = 3 };
	struct span groups[4], names[4];
	struct match *match = made(&conf);

	assert_int_equal(match_groups(match, names), 4);
	assert_true(span_eq(names[1], SPAN_LIT("first")));
	assert_true(span_eq(names[3], SPAN_LIT("second")));
	assert_int_equal(http_head_add_other(&stage->head, SPAN_LIT("a"), SPAN_LIT("12")), 0);
	assert_int_equal(http_head_add_other(&stage->head, SPAN_LIT("c"), SPAN_LIT("34")), 0);
	assert_true(match_evaluate(match, &stage->request, groups));
	assert_true(span_eq(groups[1], SPAN_LIT("1")));
	assert_true(span_eq(groups[3], SPAN_LIT("4")));
	match_free(match);
}

static void expression_at_its_limit_neither_fits_nor_fits_not(void **state)
{
	struct stage *stage = *state;
	const struct span text = SPAN_LIT("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!");

	assert_int_equal(http_head_add_other(&stage->head, SPAN_LIT("a"), text), 0);
	assert_false(header_holds(stage, (struct match_value_conf){ "a", .regex = "^(a+)+$" }));
	assert_int_equal(stage->request.n_limits, 1);
	assert_false(header_holds(
		stage, (struct match_value_conf){ "a", .regex = "^(a+)+$", .invert = true }));
	assert_int_equal(stage->request.n_limits, 2);
}

static void expression_that_is_none_is_said(void **state)
{
	struct match_value_conf query[] = { { .name = "a" }, { .name = "b", .regex = "(" } };
	const struct match_conf conf = { .query = query, .n_query = 2 };
	struct match *match = NULL;
	const void *place = NULL;
	char why[REGEX_ERROR_BYTES];

	(void)state;
	assert_int_equal(match_new(&conf, &match, &place, why), -EINVAL);
	assert_ptr_equal(place, &query[1].regex);
	assert_null(match);
}

static bool covers(const struct match_conf *wide, const struct match_conf *narrow)
{
	struct match *a = wide ? made(wide) : NULL, *b = narrow ? made(narrow) : NULL;
	bool is = match_covers(a, b);

	match_free(a);
	match_free(b);
	return is;
}

static void wider_conditions_cover_narrower(void **state)
{
	struct match_value_conf there = { .name = "a" }, one = { "A", .value = "xy" },
				begins = { "a", .prefix = "x" }, gone = { "a", .invert = true },
				not_one = { "a", .value = "xy", .invert = true };
	const char *get[] = { "GET" }, *both[] = { "GET", "HEAD" };
	struct prefix net[2];
	assert_true(prefix_parse(SPAN_LIT("10.0.0.0/8"), &net[0]));
	assert_true(prefix_parse(SPAN_LIT("10.1.0.0/16"), &net[1]));
	const struct match_conf confs[] = {
		{ .headers = &there, .n_headers = 1 },
		{ .headers = &one, .n_headers = 1 },
		{ .headers = &begins, .n_headers = 1 },
		{ .headers = &gone, .n_headers = 1 },
		{ .headers = &not_one, .n_headers = 1 },
		{ .methods = both, .n_methods = 2 },
		{ .methods = get, .n_methods = 1 },
		{ .clients = &net[0], .n_clients = 1 },
		{ .clients = &net[1], .n_clients = 1 },
		{ .query = &there, .n_query = 1 },
		{ .scheme = SCHEME_HTTP },
		{ .scheme = SCHEME_HTTPS },
	};
	static const uint8_t yes[][2] = {
		{ 0, 1 }, { 0, 2 }, { 2, 1 }, { 4, 3 }, { 5, 6 }, { 7, 8 }
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(confs); i++) {
		assert_true(covers(NULL, &confs[i]));
		assert_false(covers(&confs[i], NULL));
		for (size_t j = 0; j < ARRAY_LEN(confs); j++) {
			bool expected = i == j;
			for (size_t k = 0; k < ARRAY_LEN(yes); k++)
				expected |= yes[k][0] == i && yes[k][1] == j;
			assert_int_equal(covers(&confs[i], &confs[j]), expected);
		}
	}
}

static void what_must_and_must_not_be_contradicts(void **state)
{
	struct match_value_conf headers[] = { { .name = "b" },
					      { .name = "a", .value = "xy" },
					      { .name = "A", .prefix = "x", .invert = true } };
	const struct match_conf conf = { .headers = headers, .n_headers = 3 };
	const void *place = NULL;
	struct match *match = made(&conf);

	(void)state;
	assert_true(match_is_contradictory(match, &place));
	assert_ptr_equal(place, &headers[2]);
	match_free(match);
	headers[2].prefix = "z";
	match = made(&conf);
	assert_false(match_is_contradictory(match, &place));
	match_free(match);
	assert_false(match_is_contradictory(NULL, &place));
}

static void describe_nothing(const void *subject, struct request_info *ret_info)
{
	(void)subject;
	*ret_info = (struct request_info){ 0 };
}

static void variables_are_expanded_and_tested(void **state)
{
	struct stage *stage = *state;
	static const struct {
		struct match_value_conf value;
		bool matches;
	} rows[] = {
		{ { .name = "$query_one" }, true },
		{ { .name = "$query_zero" }, false },
		{ { .name = "$query_none" }, false },
		{ { .name = "$query_zero", .invert = true }, true },
		{ { .name = "$query_none", .value = "" }, true },
		{ { .name = "$method:$query_zero", .value = "GET:0" }, true },
		{ { .name = "$query", .prefix = "zero" }, false },
		{ { .name = "$query", .regex = "o=(0)$" }, true },
	};

	stage->head.query = SPAN_LIT("one=1&zero=0");
	stage->request.describe = describe_nothing;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct match_value_conf value = rows[i].value;
		const struct match_conf conf = { .variables = &value, .n_variables = 1 };
		assert_int_equal(holds(stage, &conf), rows[i].matches);
	}
}

static void excluded_clients_override_included_ones(void **state)
{
	struct stage *stage = *state;
	struct prefix wide = prefix_of(&stage->client, 8), narrow = prefix_of(&stage->client, 24);
	const struct match_conf conf = {
		.clients = &wide, .n_clients = 1, .except_clients = &narrow, .n_except_clients = 1
	};
	const struct match_conf fewer = { .except_clients = &wide, .n_except_clients = 1 };
	const struct match_conf more = { .except_clients = &narrow, .n_except_clients = 1 };
	struct match *few = made(&fewer), *many = made(&more);

	assert_false(holds(stage, &conf));
	assert_true(addr_parse(SPAN_LIT("10.9.9.9:99"), &stage->client));
	assert_true(holds(stage, &conf));
	assert_true(match_covers(many, few));
	assert_false(match_covers(few, many) || match_covers(many, NULL));
	match_free(few);
	match_free(many);
}

#define STAGED(test) cmocka_unit_test_setup_teardown(test, open_stage, close_stage)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(method_is_one_of_several),
		STAGED(client_is_in_one_of_several_prefixes),
		STAGED(excluded_clients_override_included_ones),
		STAGED(variables_are_expanded_and_tested),
		STAGED(scheme_is_the_clients),
		STAGED(field_fits_by_one_of_its_lines),
		STAGED(host_and_upgrade_are_fields_too),
		STAGED(parameters_and_cookies_fit_by_one_of_their_name),
		STAGED(groups_of_all_expressions_stand_in_a_row),
		STAGED(expression_at_its_limit_neither_fits_nor_fits_not),
		cmocka_unit_test(expression_that_is_none_is_said),
		cmocka_unit_test(wider_conditions_cover_narrower),
		cmocka_unit_test(what_must_and_must_not_be_contradicts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
