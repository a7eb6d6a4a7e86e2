/* SPDX-License-Identifier: Apache-2.0
 *
 * vantage: members that decide alone make the right number, far apart.
 */
#include "daemon/probe/vantage_points.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/obj.h"

/* Each letter is a member and its region; the last is a GTM. */
static struct view *view_of(const char *regions)
{
	struct view *view = view_new(strlen(regions));

	for (size_t i = 0; i < view->n_members; i++)
		view->members[i] =
			(struct view_member){ .id = { { (uint8_t)i } },
					      .region = view_str(view, (char[]){ regions[i], 0 }),
					      .roles = regions[i + 1] ? ROLE_EDGE : ROLE_GTM };
	return view;
}

/* A bit for each who looks at the region "a". */
static unsigned who_looks(struct view *view, const char *service, uint32_t n_points)
{
	unsigned who = 0;

	for (size_t i = 0; i < view->n_members; i++) {
		struct vantage *vantage;

		view->self = view->members[i].id;
		assert_int_equal(vantage_new(view, &vantage), 0);
		who |= (unsigned)vantage_is_selected(vantage, service, "a", n_points) << i;
		vantage_free(vantage);
	}
	return who;
}

static void all_other_regions_look_and_all_their_members_have_a_part(void **state)
{
	(void)state;
	struct view *view = view_of("aaaabbbbccccdea");
	unsigned ever = 0;

	for (char service[] = "A"; service[0] <= 'z'; service[0]++) {
		unsigned who = who_looks(view, service, 5);

		assert_int_equal(__builtin_popcount(who), 5);
		assert_true(who & 0xf0 && who & 0xf00 && who & 0x1000 && who & 0x2000);
		ever |= who;
	}
	assert_int_equal(ever, 0x3ff0);
	view_unref(view);
}

static void a_gtm_that_hears_nobody_looks_itself(void **state)
{
	(void)state;
	struct view *view = view_of("abcda");

	view->is_isolated = true;
	assert_true(who_looks(view, "web", 1) & 1 << 4);
	view->is_isolated = false;
	view->members[1].state = MEMBER_DEAD;
	view->members[2].is_cached = true;
	view->members[3].gossip_role = GOSSIP_LOCAL;
	assert_int_equal(who_looks(view, "web", 1), 1 << 4);
	view_unref(view);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_other_regions_look_and_all_their_members_have_a_part),
		cmocka_unit_test(a_gtm_that_hears_nobody_looks_itself),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
