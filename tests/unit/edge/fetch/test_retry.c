/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/fetch/retry: what is sent again, and how often.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/fetch/retry.h"

/* clang-format off */
static const char *usual[1] = { NULL };
static const char *resets[] = { "reset", "timeout" };
static const char *statuses[] = { "connect_failure", "502-504" };
static const char *posts[] = { "POST" };
/* clang-format on */

static struct pool_conf conf_of(const char **on, size_t n_on)
{
	return (struct pool_conf){ .retries = 2,
				   .retry = { .on = on,
					      .n_on = n_on,
					      .budget = 20,
					      .budget_floor = 2,
					      .max_body_bytes = 1 } };
}

static void each_cause_has_its_rule(void **state)
{
	static const struct {
		const char **on;
		size_t n_on;
		struct retry_attempt what;
		int verdict;
	} rows[] = {
		/* Nobody has acted: any method, and it costs nothing. */
		{ usual, 0, { RETRY_CONNECT_FAILURE, 0, HTTP_METHOD_POST, 1, false }, RETRY_FREE },
		{ usual, 0, { RETRY_REFUSED_STREAM, 0, HTTP_METHOD_PATCH, 2, false }, RETRY_FREE },
		{ usual, 0, { RETRY_CONNECT_FAILURE, 0, HTTP_METHOD_GET, 3, false }, RETRY_DENIED },
		{ usual, 0, { RETRY_REFUSED_STREAM, 0, HTTP_METHOD_GET, 1, true }, RETRY_DENIED },
		{ usual, 0, { RETRY_RESET, 0, HTTP_METHOD_POST, 1, false }, RETRY_DENIED },
		{ usual, 0, { RETRY_STATUS, 503, HTTP_METHOD_GET, 1, false }, RETRY_DENIED },
		{ usual, 0, { RETRY_NEVER, 0, HTTP_METHOD_GET, 1, false }, RETRY_DENIED },
		/* Somebody may have: RFC 9110 9.2.2. */
		{ usual, 0, { RETRY_RESET, 0, HTTP_METHOD_GET, 1, false }, RETRY_BUDGETED },
		{ resets, 2, { RETRY_RESET, 0, HTTP_METHOD_GET, 1, false }, RETRY_BUDGETED },
		{ resets, 2, { RETRY_TIMEOUT, 0, HTTP_METHOD_DELETE, 1, false }, RETRY_BUDGETED },
		{ resets, 2, { RETRY_RESET, 0, HTTP_METHOD_POST, 1, false }, RETRY_DENIED },
		{ resets, 2, { RETRY_RESET, 0, HTTP_METHOD_OTHER, 1, false }, RETRY_DENIED },
		{ resets,
		  2,
		  { RETRY_CONNECT_FAILURE, 0, HTTP_METHOD_GET, 1, false },
		  RETRY_DENIED },
		{ statuses, 2, { RETRY_STATUS, 503, HTTP_METHOD_PUT, 1, false }, RETRY_BUDGETED },
		{ statuses, 2, { RETRY_STATUS, 500, HTTP_METHOD_GET, 1, false }, RETRY_DENIED },
		{ statuses, 2, { RETRY_STATUS, 502, HTTP_METHOD_PUT, 1, true }, RETRY_DENIED },
		{ statuses, 2, { RETRY_STATUS, 504, HTTP_METHOD_GET, 3, false }, RETRY_DENIED },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		const struct pool_conf conf = conf_of(rows[i].on, rows[i].n_on);
		const struct retry_rules rules = retry_rules_of(&conf);
		if (retry_decide(&rules, &rows[i].what) != rows[i].verdict)
			fail_msg("row %zu", i);
	}
}

static void methods_are_the_configuration_s_if_it_names_some(void **state)
{
	struct pool_conf conf = conf_of(resets, 2);
	const struct retry_attempt post = { RETRY_RESET, 0, HTTP_METHOD_POST, 1, false };
	const struct retry_attempt get = { RETRY_RESET, 0, HTTP_METHOD_GET, 1, false };

	(void)state;
	conf.retry.methods = posts;
	conf.retry.n_methods = 1;
	const struct retry_rules rules = retry_rules_of(&conf);
	assert_int_equal(retry_decide(&rules, &post), RETRY_BUDGETED);
	assert_int_equal(retry_decide(&rules, &get), RETRY_DENIED);
}

static void bodies_are_held_only_where_that_is_of_use(void **state)
{
	struct pool_conf plain = conf_of(usual, 0), full = conf_of(statuses, 2);

	(void)state;
	const struct retry_rules defaults = retry_rules_of(&plain);
	assert_true(retry_keeps_body(&defaults, HTTP_METHOD_PUT));
	assert_false(retry_keeps_body(&defaults, HTTP_METHOD_POST));
	assert_true(retry_rules_of(&full).may_duplicate);
	full.retries = 0;
	assert_false(retry_rules_of(&full).may_duplicate);
}

static void reasons_have_causes(void **state)
{
	static const struct {
		enum close_reason reason;
		bool untouched;
		enum retry_cause cause;
	} rows[] = {
		{ REASON_ORIGIN_CONNECT, true, RETRY_CONNECT_FAILURE },
		{ REASON_ORIGIN_CONNECT_TIMEOUT, true, RETRY_CONNECT_FAILURE },
		{ REASON_ORIGIN_TLS, true, RETRY_CONNECT_FAILURE },
		{ REASON_ORIGIN_CLOSED, true, RETRY_REFUSED_STREAM },
		{ REASON_ORIGIN_CLOSED, false, RETRY_RESET },
		{ REASON_ORIGIN_FIRST_BYTE, false, RETRY_TIMEOUT },
		{ REASON_ORIGIN_SEND_TIMEOUT, false, RETRY_TIMEOUT },
		{ REASON_ORIGIN_MALFORMED, false, RETRY_NEVER },
		{ REASON_MEMORY, true, RETRY_NEVER },
		{ REASON_UPGRADE_REFUSED, true, RETRY_NEVER },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		assert_int_equal(retry_cause_of(rows[i].reason, rows[i].untouched), rows[i].cause);
}

static unsigned take_all(struct retry_budget *budget, const struct retry_rules *rules, mono_t now)
{
	unsigned n = 0;

	while (n < 1000 && retry_budget_charge(budget, rules, now))
		n++;
	return n;
}

static void budget_is_a_share_of_the_requests_and_is_never_less_than_its_floor(void **state)
{
	const struct pool_conf conf = conf_of(statuses, 2);
	const struct retry_rules rules = retry_rules_of(&conf);
	struct retry_budget budget = { 0 };
	mono_t now = { 1000 * RETRY_WINDOW_MS * NS_PER_MS };

	(void)state;
	assert_int_equal(take_all(&budget, &rules, now), 2);
	for (int i = 0; i < 100; i++)
		retry_budget_count(&budget, now);
	assert_int_equal(take_all(&budget, &rules, now), 18);
	/* Half of both is forgotten, then all. */
	now = mono_add_ms(now, RETRY_WINDOW_MS);
	assert_int_equal(take_all(&budget, &rules, now), 0);
	for (int i = 0; i < 50; i++)
		retry_budget_count(&budget, now);
	assert_int_equal(take_all(&budget, &rules, now), 10);
	now = mono_add_ms(now, 100 * RETRY_WINDOW_MS);
	assert_int_equal(take_all(&budget, &rules, now), 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_cause_has_its_rule),
		cmocka_unit_test(methods_are_the_configuration_s_if_it_names_some),
		cmocka_unit_test(bodies_are_held_only_where_that_is_of_use),
		cmocka_unit_test(reasons_have_causes),
		cmocka_unit_test(
			budget_is_a_share_of_the_requests_and_is_never_less_than_its_floor),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
