/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of cluster/records/origin_drain_record: which entries are adopted, and which are published.
 */
#include "cluster/records/origin_drain_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/base/json_fields.h"

#define DRAIN(region, rest)                                                                        \
	"[{\"region\":\"" region "\",\"pool\":\"app\",\"server\":\"a:1\"," rest "}]"

enum { NOW_S = 1000, WEEK_S = 7 * 24 * 3600 };

static void the_later_entry_wins(void **state)
{
	CLEANUP(json_drop) json_t *drains = json_array();
	const struct span on = SPAN_LIT(DRAIN("eu", "\"at_us\":1"));
	const struct span off = SPAN_LIT(DRAIN("eu", "\"at_us\":2,\"until_s\":1"));

	(void)state;
	assert_true(origin_drains_merge(drains, on, "eu", NOW_S));
	assert_true(origin_drains_merge(drains, off, "eu", NOW_S));
	assert_false(origin_drains_merge(drains, on, "eu", NOW_S));
	assert_int_equal(json_array_size(drains), 1);
	assert_true(origin_drain_has_ended(json_array_get(drains, 0), NOW_S));
	assert_false(origin_drain_is_obsolete(json_array_get(drains, 0), NOW_S));
	assert_true(origin_drain_is_obsolete(json_array_get(drains, 0), NOW_S + WEEK_S));
}

static void an_edge_is_trusted_only_for_origins_of_its_region(void **state)
{
	struct view_member member = { .region = "us", .roles = ROLE_EDGE };
	const struct view view = { .members = &member, .n_members = 1 };
	CLEANUP(json_drop) json_t *drains = json_array();

	(void)state;
	member.records[RECORD_ORIGIN_DRAINS] =
		SPAN_LIT(DRAIN("eu", "\"at_us\":1,\"bad_content\":true"));
	assert_false(origin_drains_gather(drains, &view, "eu", NOW_S));
	assert_false(origin_drains_gather(drains, &view, NULL, NOW_S));
	member.roles = ROLE_GTM;
	assert_false(origin_drains_gather(drains, &view, "us", NOW_S));
	assert_true(origin_drains_gather(drains, &view, "eu", NOW_S));
	assert_false(flag_at(json_array_get(drains, 0), "bad_content"));
	assert_false(origin_drains_merge(drains, SPAN_LIT("[{\"region\":\"eu\",\"at_us\":5}]"),
					 "eu", NOW_S));
}

static void ended_drains_are_left_out_first(void **state)
{
	struct view_member self = { .region = "eu" };
	const struct view view = { .members = &self, .n_members = 1 };
	CLEANUP(json_drop) json_t *drains = json_array();
	CLEANUP(json_drop) json_t *received = json_array();
	CLEANUP(buf_fini) struct buf record;

	(void)state;
	buf_init(&record, GOSSIP_RECORD_MAX_BYTES);
	for (int i = 1; i <= 1000; i++)
		json_array_append_new(drains,
				      json_pack("{s:s, s:s, s:o, s:i, s:i}", "region", "eu", "pool",
						"app", "server", json_sprintf("a:%d", i), "at_us",
						i, "until_s", i > 1));
	assert_true(origin_drains_pack(drains, &view, NOW_S, &record));
	assert_true(origin_drains_merge(received, buf_span(&record), "eu", NOW_S));
	assert_in_range(json_array_size(received), 100, 999);
	assert_true(has_text(json_array_get(received, 0), "server", "a:1"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_later_entry_wins),
		cmocka_unit_test(an_edge_is_trusted_only_for_origins_of_its_region),
		cmocka_unit_test(ended_drains_are_left_out_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
