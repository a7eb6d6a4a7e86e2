/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/region_share: the parts of a region make a whole.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/control/region_limit_share.h"

static struct view *view_make(const uint32_t *loads, size_t n)
{
	struct view *view = view_new(n + 3);

	assert_non_null(view);
	for (size_t i = 0; i < n + 3; i++)
		view->members[i] = (struct view_member){ .id = { { (uint8_t)(i + 1) } },
							 .region = "here",
							 .roles = ROLE_EDGE,
							 .load_rps = i < n ? loads[i] : 1000000 };
	view->members[n].region = "there";
	view->members[n + 1].roles = ROLE_GTM;
	view->members[n + 2].state = MEMBER_DEAD;
	return view;
}

static uint32_t share_of(struct view *view, size_t i)
{
	view->self = view->members[i].id;
	return region_share(view);
}

static void shares_make_a_whole(void **state)
{
	static const uint32_t loads[][4] = {
		{ 0, 0, 0, 0 }, { 10, 10, 10, 10 }, { 100, 0, 0, 0 }, { 70, 20, 7, 3 }
	};

	(void)state;
	for (size_t row = 0; row < ARRAY_LEN(loads); row++) {
		struct view *view = view_make(loads[row], 4);
		uint32_t sum = 0;
		for (size_t i = 0; i < 4; i++)
			sum += share_of(view, i);
		assert_in_range(sum, REGION_SHARE_ALL - 8, REGION_SHARE_ALL);
		view_unref(view);
	}
}

static void who_is_busy_has_more_and_who_rests_has_some(void **state)
{
	struct view *view = view_make((const uint32_t[]){ 100, 0 }, 2);

	(void)state;
	assert_int_equal(share_of(view, 0), 750);
	assert_int_equal(share_of(view, 1), 250);
	view_unref(view);
	assert_int_equal(region_share(NULL), REGION_SHARE_ALL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shares_make_a_whole),
		cmocka_unit_test(who_is_busy_has_more_and_who_rests_has_some),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
