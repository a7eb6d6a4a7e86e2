/* SPDX-License-Identifier: Apache-2.0
 *
 * test_limit: what a limit says to a request, and what outlives a reload. Rates are so slow that
 * no time goes by.
 */
#include "core/base/rate_table.h"
#include "tests/unit/edge/guard/visitor.h"

static const char *const here = "192.0.2.1", *const there = "192.0.2.2";

struct fixture {
	struct guard_worker site;
	struct limit_conf limit;
	struct guard_conf conf;
	struct visitor visitor;
};

static void fixture_init(struct fixture *fixture, struct limit_conf limit,
			 const struct guard *before)
{
	if (!limit.key)
		limit.key = "$client_address";
	limit.name = "most";
	limit.max_keys = 100;
	limit.status = 429;
	fixture->limit = limit;
	fixture->conf =
		(struct guard_conf){ .name = "door", .limits = &fixture->limit, .n_limits = 1 };
	assert_int_equal(loop_new("test", &fixture->site.loop), 0);
	visitor_init(&fixture->visitor, &fixture->conf, before);
}

static void fixture_fini(struct fixture *fixture)
{
	visitor_fini(&fixture->visitor);
	loop_free(fixture->site.loop);
}

static enum guard_outcome comes(struct fixture *fixture, const char *from)
{
	return visitor_comes(&fixture->visitor, from, &fixture->site);
}

/* "-": it says none. */
static const char *said(const struct fixture *fixture, const char *name)
{
	static char text[200];

	for (const struct guard_header *field = fixture->visitor.visit.headers; field;
	     field = field->next) {
		if (!span_eq(field->name, span_str(name)))
			continue;
		snprintf(text, sizeof(text), "%.*s", SPAN_FMT(field->value));
		return text;
	}
	return "-";
}

static void test_each_key_has_its_rate_and_is_told(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture, (struct limit_conf){ .rate_per_s = 1.0 / 3600, .burst = 1 }, NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_string_equal(said(&fixture, "RateLimit"), "-");
	assert_int_equal(comes(&fixture, here), GUARD_REFUSED);
	assert_int_equal(fixture.visitor.visit.refusal.status, 429);
	assert_int_equal(fixture.visitor.visit.refusal.reason, REASON_GUARD_RATE);
	assert_string_equal(said(&fixture, "RateLimit-Policy"), "\"most\";q=2;w=7200");
	assert_string_equal(said(&fixture, "RateLimit"), "\"most\";r=0;t=3600");
	assert_string_equal(said(&fixture, "Retry-After"), "3600");
	assert_int_equal(comes(&fixture, there), GUARD_PASSED);
	fixture_fini(&fixture);
}

static void test_who_passes_can_be_told_too(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture,
		     (struct limit_conf){ .rate_per_s = 1.0 / 60,
					  .burst = 3,
					  .ratelimit_headers = LIMIT_ANNOUNCE_ALWAYS },
		     NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_string_equal(said(&fixture, "RateLimit"), "\"most\";r=3;t=180");
	assert_string_equal(said(&fixture, "Retry-After"), "-");
	fixture_fini(&fixture);
}

static void test_a_request_without_a_key_is_not_limited(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture,
		     (struct limit_conf){ .rate_per_s = 1.0 / 3600, .key = "$header_x_key" }, NULL);
	for (int i = 0; i < 3; i++)
		assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	fixture_fini(&fixture);
}

static void test_a_dry_run_refuses_and_delays_nobody(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture,
		     (struct limit_conf){ .rate_per_s = 1.0 / 3600,
					  .burst = 1,
					  .delays = true,
					  .dry_run = true,
					  .ratelimit_headers = LIMIT_ANNOUNCE_ALWAYS },
		     NULL);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(comes(&fixture, here), GUARD_PASSED);
		assert_null(fixture.visitor.visit.rejected_by);
	}
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_string_equal(fixture.visitor.visit.rejected_by->name, "door/most");
	assert_string_equal(said(&fixture, "RateLimit"), "-");
	assert_int_equal(metric_read("meridian_edge_limit_delayed_total", NULL), 1);
	fixture_fini(&fixture);
}

static void test_who_comes_before_his_time_waits_for_it(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture,
		     (struct limit_conf){
			     .rate_per_s = 20, .burst = 1000, .delays = true, .delay_after = 1 },
		     NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	enum guard_outcome outcome = comes(&fixture, here);
	for (int i = 0; i < 1000 && outcome == GUARD_PASSED; i++) /* a slow machine */
		outcome = comes(&fixture, here);
	assert_int_equal(outcome, GUARD_WAITS);
	EDGE_LOOP_UNTIL(fixture.site.loop, fixture.visitor.n_decided);
	assert_int_equal(fixture.visitor.decided, GUARD_PASSED);
	fixture_fini(&fixture);
}

static void test_who_goes_is_not_waited_for(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture,
		     (struct limit_conf){ .rate_per_s = 1.0 / 3600, .burst = 1000, .delays = true },
		     NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_int_equal(comes(&fixture, here), GUARD_WAITS);
	visitor_leaves(&fixture.visitor);
	assert_int_equal(loop_turn(fixture.site.loop, 0), 0);
	fixture_fini(&fixture);
}

static void test_so_many_are_in_hand_until_they_end(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture, (struct limit_conf){ .concurrent = 2 }, NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	struct guard_request first = fixture.visitor.visit;
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	struct guard_request second = fixture.visitor.visit;
	assert_int_equal(comes(&fixture, here), GUARD_REFUSED);
	assert_string_equal(said(&fixture, "RateLimit"), "\"most\";r=0");
	assert_string_equal(said(&fixture, "RateLimit-Policy"),
			    "\"most\";q=2;qu=\"concurrent-requests\"");
	visitor_leaves(&fixture.visitor); /* was never counted */
	assert_int_equal(comes(&fixture, here), GUARD_REFUSED);
	assert_int_equal(comes(&fixture, there), GUARD_PASSED);
	visitor_leaves(&fixture.visitor);
	guard_finish(&first);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	visitor_leaves(&fixture.visitor);
	guard_finish(&second);
	fixture_fini(&fixture);
}

/* How long the next so many bytes have to wait. */
static int64_t ask_ms(const struct fixture *fixture, size_t bytes)
{
	struct guard_throttle *pace = fixture->visitor.visit.throttles;

	assert_non_null(pace);
	return pace->delay(pace, bytes, (mono_t){ NS_PER_MS }) / NS_PER_MS;
}

static void test_responses_of_a_key_share_their_bandwidth(void **state)
{
	(void)state;
	struct fixture fixture;

	fixture_init(&fixture, (struct limit_conf){ .bandwidth_bytes = 1000, .after_bytes = 500 },
		     NULL);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_int_equal(ask_ms(&fixture, 1500), 0);
	assert_int_equal(ask_ms(&fixture, 100), 0);
	assert_int_equal(ask_ms(&fixture, 100), 100);
	assert_int_equal(comes(&fixture, here), GUARD_PASSED);
	assert_int_equal(ask_ms(&fixture, 500), 0); /* its own first ones */
	assert_int_equal(ask_ms(&fixture, 1), 200);
	assert_int_equal(comes(&fixture, there), GUARD_PASSED);
	assert_int_equal(ask_ms(&fixture, 1000), 0);
	fixture_fini(&fixture);
}

static void test_a_reload_forgets_nothing(void **state)
{
	(void)state;
	struct fixture before, after;
	const struct limit_conf limit = { .rate_per_s = 1.0 / 3600 };

	fixture_init(&before, limit, NULL);
	assert_int_equal(comes(&before, here), GUARD_PASSED);
	fixture_init(&after, limit, before.visitor.guard);
	fixture_fini(&before);
	assert_int_equal(comes(&after, here), GUARD_REFUSED);
	assert_int_equal(comes(&after, there), GUARD_PASSED);
	fixture_fini(&after);
}

static bool is_held_back(struct fixture *fixture)
{
	return comes(fixture, here) == GUARD_REFUSED ||
	       (fixture->limit.bandwidth_bytes && ask_ms(fixture, 10000) > 0);
}

static void test_a_reload_resets_counters_that_no_longer_apply(void **state)
{
	(void)state;
	const struct {
		struct limit_conf before, after;
		bool is_kept;
	} rows[] = {
		{ { .rate_per_s = 0.01 }, { .rate_per_s = 60 }, false },
		{ { .rate_per_s = 0.01 }, { .rate_per_s = 0.001 }, true },
		{ { .rate_per_s = 0.01, .burst = 9 }, { .rate_per_s = 0.01 }, false },
		{ { .rate_per_s = 0.01, .scope = LIMIT_SCOPE_REGION },
		  { .rate_per_s = 0.01 },
		  false },
		{ { .bandwidth_bytes = 10 }, { .bandwidth_bytes = 100000 }, false },
		{ { .bandwidth_bytes = 10 }, { .bandwidth_bytes = 10 }, true },
		{ { .bandwidth_bytes = 10, .dry_run = true }, { .bandwidth_bytes = 10 }, false },
	};

	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct fixture before, after;

		fixture_init(&before, rows[i].before, NULL);
		assert_false(is_held_back(&before));
		fixture_init(&after, rows[i].after, before.visitor.guard);
		fixture_fini(&before);
		assert_int_equal(is_held_back(&after), rows[i].is_kept);
		fixture_fini(&after);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_each_key_has_its_rate_and_is_told),
		cmocka_unit_test(test_who_passes_can_be_told_too),
		cmocka_unit_test(test_a_request_without_a_key_is_not_limited),
		cmocka_unit_test(test_a_dry_run_refuses_and_delays_nobody),
		cmocka_unit_test(test_who_comes_before_his_time_waits_for_it),
		cmocka_unit_test(test_who_goes_is_not_waited_for),
		cmocka_unit_test(test_so_many_are_in_hand_until_they_end),
		cmocka_unit_test(test_responses_of_a_key_share_their_bandwidth),
		cmocka_unit_test(test_a_reload_forgets_nothing),
		cmocka_unit_test(test_a_reload_resets_counters_that_no_longer_apply),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
