/* SPDX-License-Identifier: Apache-2.0
 *
 * target_snapshot: what an edge makes of a GTM's rows.
 */
#include "edge/rescue/target_snapshot.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"

/* The GTM's record has rows for two services, and this one. */
static bool keeps_all(const char *row, const char *region, const char *service)
{
	const struct rescue_row rows[] = { { row, .region = region },
					   { "web", .region = "home" },
					   { "api", .region = "home" } };
	struct view *view = view_new(2);
	CLEANUP(buf_fini) struct buf record;
	CLEANUP(buf_fini) struct buf heard;
	CLEANUP(buf_fini) struct buf routes;

	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&heard, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&routes, GOSSIP_RECORD_MAX_BYTES);
	assert_int_equal(rescue_pack(rows, ARRAY_LEN(rows), &record), 0);
	view->members[0] = (struct view_member){ .roles = ROLE_EDGE, .region = "home" };
	view->members[1] =
		(struct view_member){ .id = { { 1 } },
				      .roles = ROLE_GTM,
				      .region = "home",
				      .records[RECORD_RESCUE_TARGETS] = buf_span(&record) };
	assert_int_equal(rescue_routes_find(view, SPAN_NONE, &heard, &routes), 0);
	struct target_snapshot *snap = target_snapshot_new(
		&(struct target_source){ .routes = buf_span(&routes) }, &view->self, "home");
	bool keeps = target_snapshot_row(snap, service)->keeps_all;

	target_snapshot_unref(snap);
	view_unref(view);
	return keeps;
}

static void a_keep_row_applies_to_its_region_and_to_one_service_or_all(void **state)
{
	(void)state;
	assert_true(keeps_all("keep web", "home", "web"));
	assert_false(keeps_all("keep web", "home", "api"));
	assert_true(keeps_all("keep ", "home", "api"));
	assert_false(keeps_all("keep ", "far", "api"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_keep_row_applies_to_its_region_and_to_one_service_or_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
