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

/* A bit for each member that probes the static address 10.0.0.`host` of the region "a". */
static unsigned who_looks(struct view *view, uint8_t host, uint32_t n_points)
{
	const struct addr addr = addr_from_ip(span_of((uint8_t[]){ 10, 0, 0, host }, 4), 0);
	const struct reach_request request = {
		.regions = { { "a", .static_addresses = &addr, .n_static_addresses = 1 } },
		.n_regions = 1,
		.checks = { { "web", 443, false, 1000, 1000, n_points, .regions = 1 } },
		.n_checks = 1,
	};
	CLEANUP(buf_fini) struct buf packed, record;
	CLEANUP(arena_fini) struct arena arena;
	unsigned who = 0;

	buf_init(&packed, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	arena_init(&arena, 1 << 24);
	assert_int_equal(reach_request_pack(&request, &packed), 0);
	assert_int_equal(reach_record_pack(false, buf_span(&packed), NULL, 0, &record), 0);
	for (size_t i = 0; i < view->n_members; i++)
		view->members[i].records[RECORD_REACH] = view_bytes(view, buf_span(&record));
	for (size_t i = 0; i < view->n_members; i++) {
		struct assignment assignment;

		view->self = view->members[i].id;
		assert_int_equal(assignment_make(view, &arena, &assignment), 0);
		who |= (unsigned)assignment.n << i;
	}
	return who;
}

static void all_other_regions_look_and_all_their_members_have_a_part(void **state)
{
	(void)state;
	struct view *view = view_of("aaaabbbbccccdea");
	unsigned ever = 0;

	for (uint8_t host = 1; host < 200; host++) {
		unsigned who = who_looks(view, host, 5);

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
	assert_true(who_looks(view, 1, 1) & 1 << 4);
	view->is_isolated = false;
	view->members[1].state = MEMBER_DEAD;
	view->members[2].is_cached = true;
	view->members[3].gossip_role = GOSSIP_LOCAL;
	assert_int_equal(who_looks(view, 1, 1), 1 << 4);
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
