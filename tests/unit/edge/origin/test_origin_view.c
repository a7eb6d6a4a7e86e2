/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_view: identities and shares.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/origin/origin_view.h"

static struct origin_info fact(uint32_t weight, enum origin_state state)
{
	return (struct origin_info){ .weight = weight, .state = state };
}

static void share_counts_weights_and_what_is_unresolved(void **state)
{
	struct origin_info facts[] = { fact(3, ORIGIN_UP), fact(1, ORIGIN_DOWN),
				       fact(2, ORIGIN_UNKNOWN) };
	const struct origin_pool_info pool = {
		.origins = facts, .n_origins = 3, .n_servers_unresolved = 1, .unresolved_weight = 4
	};
	struct origin_share share = { 0 };

	(void)state;
	assert_int_equal(origin_share_pct(&share), 100);
	origin_share_add(&share, &pool);
	assert_int_equal(share.n_origins, 4);
	assert_int_equal(share.n_up, 2);
	assert_int_equal(share.n_pending, 0);
	assert_int_equal(origin_share_pct(&share), 50);
}

static void pool_without_servers_is_missing_one_and_newcomers_take_nothing_away(void **state)
{
	struct origin_info facts[] = { fact(1, ORIGIN_UP), fact(9, ORIGIN_UNKNOWN) };
	const struct origin_pool_info nobody = { .n_origins = 0 },
				      pool = { .origins = facts, .n_origins = 2, .checked = true };
	struct origin_share share = { 0 };

	(void)state;
	facts[1].held = true;
	assert_false(origin_usable(&facts[1]));
	origin_share_add(&share, &pool);
	assert_int_equal(share.n_origins, 1);
	assert_int_equal(origin_share_pct(&share), 100);
	origin_share_add(&share, &nobody);
	assert_int_equal(share.n_origins, 2);
	assert_int_equal(origin_share_pct(&share), 50);
}

static void who_is_ejected_counts_as_down_unless_nobody_else_is_left(void **state)
{
	struct origin_info facts[] = { fact(1, ORIGIN_UP), fact(1, ORIGIN_UP), fact(0, ORIGIN_UP) };
	struct origin_pool_info pool = { .origins = facts, .n_origins = 3 };

	(void)state;
	facts[0].ejection = ORIGIN_EJECTED;
	origin_pool_complete(&pool, 0);
	assert_false(origin_usable(&facts[0]));
	facts[1].state = ORIGIN_DOWN; /* and no new client gets the third */
	origin_pool_complete(&pool, 0);
	assert_true(origin_is_active(&facts[0]));
}

static void pool_panics_below_its_share(void **state)
{
	static const struct {
		uint32_t panic_below_pct;
		const char *states; /* each weighs 1 */
		bool panics;
	} rows[] = {
		{ 0, "dddd", false }, { 1, "dddd", true },  { 50, "uudd", false },
		{ 51, "uudd", true }, { 50, "uddd", true }, { 100, "uuu?", false },
		{ 50, "ueed", true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct origin_info facts[4];
		struct origin_pool_info pool = { .origins = facts, .n_origins = 4 };
		for (size_t j = 0; j < 4; j++) {
			char c = rows[i].states[j];
			facts[j] = fact(1, c == 'd'   ? ORIGIN_DOWN
					   : c == '?' ? ORIGIN_UNKNOWN
						      : ORIGIN_UP);
			facts[j].ejection = c == 'e' ? ORIGIN_EJECTED : ORIGIN_ACTIVE;
		}
		origin_pool_complete(&pool, rows[i].panic_below_pct);
		assert_int_equal(pool.panics, rows[i].panics);
	}
}

static void identity_depends_on_pool_server_and_address(void **state)
{
	struct addr one, two, other_port;

	(void)state;
	assert_true(addr_parse(SPAN_LIT("192.0.2.1:80"), &one));
	assert_true(addr_parse(SPAN_LIT("192.0.2.2:80"), &two));
	assert_true(addr_parse(SPAN_LIT("192.0.2.1:81"), &other_port));
	uint64_t id = origin_id("app", "a:80", &one);
	assert_int_equal(id, origin_id("app", "a:80", &one));
	assert_int_not_equal(id, origin_id("app", "a:80", &two));
	assert_int_not_equal(id, origin_id("app", "b:80", &one));
	assert_int_not_equal(id, origin_id("web", "a:80", &one));
	assert_int_not_equal(id, origin_id("app", "a:80", &other_port));
}

static void pool_is_found_by_name(void **state)
{
	struct origin_view *view = origin_view_new(2);

	(void)state;
	assert_non_null(view);
	view->pools[0].name = "a";
	view->pools[1].name = "b";
	assert_ptr_equal(origin_view_pool(view, "b"), &view->pools[1]);
	assert_null(origin_view_pool(view, "c"));
	origin_view_unref(view);
	origin_view_unref(NULL);
}

static void cookie_says_the_same_of_an_origin_under_one_secret_alone(void **state)
{
	struct span secret = SPAN_LIT("sixteen and more");

	(void)state;
	assert_int_not_equal(origin_sticky(secret, 1), 0);
	assert_int_equal(origin_sticky(secret, 1), origin_sticky(secret, 1));
	assert_int_not_equal(origin_sticky(secret, 1), origin_sticky(secret, 2));
	assert_int_not_equal(origin_sticky(secret, 1), origin_sticky(SPAN_LIT("another one"), 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(share_counts_weights_and_what_is_unresolved),
		cmocka_unit_test(
			pool_without_servers_is_missing_one_and_newcomers_take_nothing_away),
		cmocka_unit_test(who_is_ejected_counts_as_down_unless_nobody_else_is_left),
		cmocka_unit_test(pool_panics_below_its_share),
		cmocka_unit_test(identity_depends_on_pool_server_and_address),
		cmocka_unit_test(cookie_says_the_same_of_an_origin_under_one_secret_alone),
		cmocka_unit_test(pool_is_found_by_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
