/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/report/access_log_rules: who gets a line.
 */
#include "tests/unit/edge/edge_test.h"

#include "core/base/error.h"
#include "edge/log/access_log.h"

static const char *services[] = { "api", "www" };
static const char *refused[] = { "4xx", "503" };

#define SAMPLE(n)                                                                                  \
	{                                                                                          \
		.one_in = (n)                                                                      \
	}

/* clang-format off */
static const struct {
	struct access_log_conf conf;
	struct request_info facts;
	uint64_t draw;
	uint32_t weight;
} cases[] = {
	{ { .sample = SAMPLE(1) },                          { .status = 200 }, 7, 1 },
	{ { .sample = SAMPLE(10) },                         { .status = 200 }, 7, 0 },
	{ { .sample = SAMPLE(10) },                         { .status = 200 }, 20, 10 },
	{ { .sample = SAMPLE(0) },                          { .status = 200 }, 0, 0 },
	{ { .sample = SAMPLE(10) },                         { .status = 503 }, 7, 1 },
	{ { .sample = SAMPLE(10) },                         { .status = 503 }, 20, 1 },
	{ { .sample = SAMPLE(0) },                          { .status = 500 }, 7, 1 },
	{ { .sample = SAMPLE(10) },                         { .status = 404 }, 7, 0 },
	/* It had begun well. */
	{ { .sample = SAMPLE(10) },                         { .status = 200, .reason = REASON_ORIGIN_CLOSED }, 7, 1 },
	{ { .sample = SAMPLE(10) },                         { .status = 200, .reason = REASON_CLIENT_GONE }, 7, 0 },
	/* TCP has no status. */
	{ { .sample = SAMPLE(10) },                         { .reason = REASON_ORIGIN_CONNECT }, 7, 1 },
	{ { .sample = { 10, refused, 2, true, 0 } }, { .status = 404 }, 7, 1 },
	{ { .sample = { 10, refused, 2, true, 0 } }, { .status = 500 }, 7, 0 },
	{ { .sample = { 10, NULL, 0, true, 0 } },           { .status = 500 }, 7, 0 },
	{ { .sample = { 10, NULL, 0, false, 250 } },        { .status = 200, .duration_us = 250001 }, 7, 1 },
	{ { .sample = { 10, NULL, 0, false, 250 } },        { .status = 200, .duration_us = 250000 }, 7, 0 },
	{ { .sample = SAMPLE(1), .services = services, .n_services = 2 }, { .status = 200, .service = "www" }, 7, 1 },
	{ { .sample = SAMPLE(1), .services = services, .n_services = 2 }, { .status = 500, .service = "ww" }, 7, 0 },
	{ { .sample = SAMPLE(1), .services = services, .n_services = 2 }, { .status = 421 }, 7, 0 },
};
/* clang-format on */

static void errors_and_slow_ones_always_have_a_line_and_others_by_chance(void **state)
{
	char reterr[160] = "";

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct access_log_rules rules;
		assert_int_equal(access_log_rules_init(&rules, &cases[i].conf, reterr), 0);
		uint32_t weight = access_log_weight(&rules, &cases[i].facts, cases[i].draw);
		if (weight != cases[i].weight)
			fail_msg("case %zu: %u", i, weight);
		access_log_rules_fini(&rules);
	}
}

static void template_with_an_unknown_variable_is_refused(void **state)
{
	const struct access_log_conf conf = { .template = "$nope" };
	struct access_log_rules rules;
	char reterr[160] = "";

	(void)state;
	assert_int_equal(access_log_rules_init(&rules, &conf, reterr), -EINVAL);
	assert_non_null(strstr(reterr, "nope"));
}

static void sampled_line_that_hides_its_weight_is_known(void **state)
{
	static const struct {
		struct access_log_conf conf;
		bool lacks;
	} formats[] = {
		{ { .format = ACCESS_LOG_TEXT, .sample = SAMPLE(10) }, false },
		{ { .format = ACCESS_LOG_JSON, .sample = SAMPLE(10) }, false },
		{ { .format = ACCESS_LOG_COMBINED, .sample = SAMPLE(10) }, true },
		{ { .template = "$status", .sample = SAMPLE(10) }, true },
		{ { .template = "$status $log_weight", .sample = SAMPLE(10) }, false },
		{ { .template = "$status", .sample = SAMPLE(1) }, false },
		{ { .template = "$status", .sample = SAMPLE(0) }, false },
	};
	char reterr[160] = "";

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(formats); i++) {
		struct access_log_rules rules;
		assert_int_equal(access_log_rules_init(&rules, &formats[i].conf, reterr), 0);
		assert_int_equal(access_log_rules_lack_weight(&rules), formats[i].lacks);
		access_log_rules_fini(&rules);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(errors_and_slow_ones_always_have_a_line_and_others_by_chance),
		cmocka_unit_test(template_with_an_unknown_variable_is_refused),
		cmocka_unit_test(sampled_line_that_hides_its_weight_is_known),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
