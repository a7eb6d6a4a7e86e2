/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of geofence_record: which regions may share, and that doubt forbids it.
 */
#include "cluster/records/geofence_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { EDGE, GTM_1, GTM_2, N_MEMBERS };

static struct view_member members[N_MEMBERS];
static struct view view;
static struct buf none, europe, result;

static int set_up(void **state)
{
	(void)state;
	view = (struct view){ .members = members, .n_members = N_MEMBERS };
	for (size_t i = 0; i < N_MEMBERS; i++)
		members[i] = (struct view_member){ .roles = i == EDGE ? ROLE_EDGE : ROLE_GTM };
	buf_init(&none, GEOFENCES_BUF_BYTES);
	europe = result = none;
	geofences_begin(&none);
	geofences_begin(&europe);
	geofences_add(&europe, "web", (const char *[]){ "ie", "de", "fr" }, 3);
	geofences_add(&europe, "web", (const char *[]){ "fr", "ie", "de" }, 3);
	geofences_add(&europe, "web", (const char *[]){ "fr" }, 1);
	geofences_add(&europe, "web", (const char *[]){ "uk" }, 1);
	geofences_end(&europe);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	buf_fini(&none);
	buf_fini(&europe);
	buf_fini(&result);
	return 0;
}

static const char *verdict(struct span last)
{
	geofences_from_view(&view, last, &result);
	if (geofences_allow(buf_span(&result), "web", "ie", "us"))
		return "open";
	return geofences_are_known(buf_span(&result)) ? "fenced" : "unknown";
}

static bool allows_host(const char *host, const char *from, const char *to)
{
	return geofences_allow_host(buf_span(&result), "web", span_str(host), from, to);
}

static void a_host_stays_in_the_regions_of_its_name(void **state)
{
	static const char *const regions[] = { "ie", "de", "us" };
	const struct name_regions names[] = {
		{ "web", SPAN_LIT("www.test"), regions, NULL, 3, 0 },
		{ "web", SPAN_LIT("*.shop.test"), regions, NULL, 3, 0 },
		{ "web", SPAN_LIT("eu.shop.test"), regions, regions + 2, 2, 1 },
	};

	(void)state;
	assert_false(allows_host("www.test", "ie", "us"));
	geofences_begin(&result);
	for (size_t i = 0; i < 100000; i++)
		geofences_add_name(&result, &names[i % 3]);
	geofences_end(&result);
	assert_true(allows_host("www.test", "ie", "us") &&
		    allows_host("a.b.shop.test", "ie", "us"));
	assert_false(allows_host("eu.shop.test", "ie", "us") ||
		     allows_host("eu.shop.test", "ap", "us"));
	assert_true(allows_host("eu.shop.test", "ie", "de") &&
		    allows_host("eu.shop.test", "ie", "shield"));
	assert_false(allows_host("shop.test", "ie", "us") || allows_host("", "de", "us"));
	assert_true(allows_host("alias.test", "ie", "de") && allows_host("alias.test", "us", "ie"));
	assert_true(geofences_allow_host(buf_span(&result), "api", SPAN_LIT("eu.shop.test"), "ie",
					 "us"));
	assert_true(geofences_allow(buf_span(&result), "web", "ie", "us"));
}

static void regions_share_only_inside_the_same_geofences(void **state)
{
	struct span record = buf_span(&europe);

	(void)state;
	assert_int_equal(record.len, 1 + 5 * 12);
	assert_true(geofences_allow(record, "web", "ie", "de"));
	assert_true(geofences_allow(record, "web", "us", "ap"));
	assert_true(geofences_allow(record, "api", "ie", "us"));
	assert_true(geofences_allow(SPAN_NONE, "web", "ie", "ie"));
	assert_false(geofences_allow(record, "web", "ie", "us"));
	assert_false(geofences_allow(record, "web", "us", "ie"));
	assert_false(geofences_allow(record, "web", "ie", "fr"));
	assert_false(geofences_allow(record, "web", "ie", "uk"));
}

static void too_many_geofences_forbid_all_sharing(void **state)
{
	char service[16];

	(void)state;
	for (int i = 1; i <= 2731; i++) {
		snprintf(service, sizeof(service), "s%d", i);
		geofences_add(&none, service, (const char *[]){ "ie" }, 1);
		if (i < 2730)
			continue;
		geofences_end(&none);
		assert_int_equal(geofences_allow(buf_span(&none), "web", "us", "ap"), i == 2730);
	}
}

static void every_live_gtm_must_allow_it(void **state)
{
	(void)state;
	members[GTM_1].records[RECORD_GEOFENCES] = buf_span(&none);
	members[GTM_2].records[RECORD_GEOFENCES] = buf_span(&europe);
	assert_string_equal(verdict(SPAN_NONE), "fenced");
	members[GTM_2].state = MEMBER_DEAD;
	members[EDGE].records[RECORD_GEOFENCES] = buf_span(&europe);
	assert_string_equal(verdict(buf_span(&europe)), "open");
	members[GTM_1].is_cached = true;
	assert_string_equal(verdict(buf_span(&none)), "unknown");
}

static void a_starting_gtm_changes_nothing(void **state)
{
	(void)state;
	assert_string_equal(verdict(SPAN_NONE), "unknown");
	assert_string_equal(verdict(buf_span(&none)), "open");
	assert_string_equal(verdict(buf_span(&europe)), "fenced");
	members[GTM_1].records[RECORD_GEOFENCES] = buf_span(&none);
	assert_string_equal(verdict(SPAN_NONE), "open");
	assert_string_equal(verdict(buf_span(&europe)), "fenced");
}

static void without_gtms_the_strictest_copy_applies(void **state)
{
	(void)state;
	members[GTM_1].state = members[GTM_2].state = MEMBER_DEAD;
	assert_string_equal(verdict(SPAN_NONE), "unknown");
	assert_string_equal(verdict(SPAN_LIT("damaged")), "unknown");
	assert_string_equal(verdict(buf_span(&none)), "open");
	assert_string_equal(verdict(buf_span(&europe)), "fenced");
	members[EDGE].records[RECORD_GEOFENCES] = buf_span(&europe);
	assert_string_equal(verdict(buf_span(&none)), "fenced");
}

static void an_edge_that_has_never_seen_a_gtm_knows_no_geofence(void **state)
{
	(void)state;
	view.n_members = 1;
	assert_string_equal(verdict(SPAN_NONE), "unknown");
	assert_string_equal(verdict(buf_span(&none)), "open");
	view.is_joining = true;
	assert_string_equal(verdict(buf_span(&none)), "unknown");
}

static void a_local_member_needs_a_reporter(void **state)
{
	(void)state;
	view.n_members = 1;
	view.is_regional = true;
	members[EDGE].records[RECORD_GEOFENCES] = buf_span(&none);
	assert_string_equal(verdict(buf_span(&none)), "unknown");
	members[EDGE].gossip_role = GOSSIP_REPORTER;
	assert_string_equal(verdict(buf_span(&europe)), "open");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(regions_share_only_inside_the_same_geofences,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_host_stays_in_the_regions_of_its_name, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(too_many_geofences_forbid_all_sharing, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(every_live_gtm_must_allow_it, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_starting_gtm_changes_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(without_gtms_the_strictest_copy_applies, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(an_edge_that_has_never_seen_a_gtm_knows_no_geofence,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_local_member_needs_a_reporter, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
