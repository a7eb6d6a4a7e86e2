/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/steer/edge_mismatch_warnings.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "gtm/steer/table_rows.h"
#include "tests/unit/gtm/steer/world.h"

static struct world *w;
static struct view_member *edge; /* the first of two in eu-west */

static int start(void **state)
{
	(void)state;
	w = world_new();
	world_edges(w, "eu-west", 2, HEALTH_UP);
	edge = &w->view->members[0];
	edge->version = "1";
	return 0;
}

static int stop(void **state)
{
	(void)state;
	world_free(w);
	return 0;
}

/* There are n warnings, and the last one contains `text`. */
static void expect(size_t n, const char *text)
{
	world_build(w);
	CLEANUP(json_drop) json_t *warnings = steer_warnings(&w->conf, w->view);

	assert_int_equal(json_array_size(warnings), n);
	if (n)
		assert_non_null(strstr(json_string_value(json_array_get(warnings, n - 1)), text));
}

static const struct site_status *eu_west(void)
{
	return &w->table->rows[0].statuses[0];
}

static void an_edge_without_addresses_is_no_capacity(void **state)
{
	(void)state;
	edge->n_addresses = 0;
	expect(1, "edge-0 in region eu-west has no `node.addresses`");
	assert_int_equal(eu_west()->n_works, 1);
	w->view->members[1].services[0].health = HEALTH_DOWN;
	world_build(w);
	assert_false(eu_west()->is_up);
}

static void a_refused_address_is_named(void **state)
{
	(void)state;
	edge->addresses[edge->n_addresses++] = world_ip("2001:db8::1");
	expect(1, "edge-0 publishes 2001:db8::1, which");
	assert_int_equal(eu_west()->n_works, 2);
	edge->addresses[0] = world_ip("192.0.2.7");
	expect(1, "edge-0 publishes 192.0.2.7, 2001:db8::1, which");
	assert_int_equal(eu_west()->n_works, 1);
	edge->state = MEMBER_LEFT;
	expect(0, NULL);
}

static void edges_behind_static_addresses_need_none(void **state)
{
	struct addr balancer = world_ip("192.0.2.9");

	(void)state;
	w->regions[0].static_addresses = &balancer;
	w->regions[0].n_static_addresses = 1;
	edge->n_addresses = 0;
	expect(0, NULL);
	assert_int_equal(eu_west()->n_works, 2);
}

static void facts_that_have_not_arrived_are_no_mistake(void **state)
{
	(void)state;
	edge->n_addresses = 0;
	edge->version = "";
	edge->n_services = w->view->members[1].n_services = 0;
	expect(0, NULL);
}

static void a_missing_region_is_named(void **state)
{
	(void)state;
	edge->region = "eu-wset";
	expect(1, "edge-0 is in region \"eu-wset\"");
	expect(1, "Did you mean \"eu-west\"?");
}

static void a_service_misspelt_on_the_gtm_is_named(void **state)
{
	(void)state;
	w->name.service = "wbe";
	expect(1, "service \"wbe\", which www.meridian.example needs");
	expect(1, "Did you mean \"web\"?");
}

static void a_service_misspelt_on_one_edge_is_named(void **state)
{
	(void)state;
	edge->services[0].name = "wbe";
	expect(1, "\"wbe\". Did you mean \"web\"?");
	edge->services[0].name = "intranet";
	expect(0, NULL);
}

static void many_warnings_are_counted(void **state)
{
	(void)state;
	world_edges(w, "eu-west", STEER_MAX_WARNINGS + 1, HEALTH_UP);
	for (size_t i = 0; i < w->view->n_members; i++)
		w->view->members[i].addresses[0] = world_ip("192.0.2.7");
	expect(STEER_MAX_WARNINGS + 1, "3 more edges");
	assert_string_equal(eu_west()->why, "no edge has an address that DNS may answer with");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_edge_without_addresses_is_no_capacity),
		TEST(a_refused_address_is_named),
		TEST(edges_behind_static_addresses_need_none),
		TEST(facts_that_have_not_arrived_are_no_mistake),
		TEST(a_missing_region_is_named),
		TEST(a_service_misspelt_on_the_gtm_is_named),
		TEST(a_service_misspelt_on_one_edge_is_named),
		TEST(many_warnings_are_counted),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
