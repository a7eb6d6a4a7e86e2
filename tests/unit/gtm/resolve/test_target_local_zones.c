/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/resolve/target_local_zones.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/unit/gtm/answer/dns_stage.h"

static struct zone_set *chain_zones(void)
{
	const struct zone_steer_name steered = { "app.t", { .has_a = true } };
	struct zone_set *zones;

	assert_int_equal(zone_set_new(&zones), 0);
	assert_int_equal(
		zone_set_add(zones,
			     stage_zone("t",
					"$TTL 60\n@ SOA ns h 1 1 1 1 30\n@ NS ns\nns A "
					"192.0.2.1\nsub NS ns\n"
					"a 5 ALIAS B\nb CNAME x.sub\nl ALIAS l\ns ALIAS app\n",
					&steered, 1)),
		0);
	return zones;
}

static void a_chain_has_one_of_five_ends(void **state)
{
	(void)state;
	struct zone_set *zones = chain_zones();
	struct target_chain chain;

	target_chain_follow(zones, SPAN_LIT("\1a\1t\0"), &chain);
	assert_true(chain.end == CHAIN_OUTSIDE && chain.ttl_s == 5);
	assert_true(span_eq(span_of(chain.name, chain.name_len), SPAN_LIT("\1x\3sub\1t\0")));
	target_chain_follow(zones, SPAN_LIT("\2ns\1t\0"), &chain);
	assert_int_equal(chain.end, CHAIN_NODE);
	target_chain_follow(zones, SPAN_LIT("\1s\1t\0"), &chain);
	assert_int_equal(chain.end, CHAIN_STEERED);
	target_chain_follow(zones, SPAN_LIT("\1n\1t\0"), &chain);
	assert_int_equal(chain.end, CHAIN_NXDOMAIN);
	target_chain_follow(zones, SPAN_LIT("\1l\1t\0"), &chain);
	assert_int_equal(chain.end, CHAIN_LOOP);
	snapshot_unref(zone_set_snapshot(zones));
}

static size_t two_endpoints(const void *arg, size_t steer, size_t i, uint8_t name[ZONE_MAX_NAME])
{
	(void)arg;
	assert_int_equal(steer, 0);
	return i < 2 ? zone_name_from_text(i ? "s.t" : "a.t", name) : 0;
}

static void finds_a_loop_through_endpoints(void **state)
{
	(void)state;
	struct zone_set *zones = chain_zones();
	struct loop_search search = { .zones = zones };
	struct buf path;

	buf_init(&path, SIZE_MAX);
	assert_false(target_chain_find_loop(&search, SPAN_LIT("\1s\1t\0"), &path));
	search.endpoint = two_endpoints;
	assert_true(target_chain_find_loop(&search, SPAN_LIT("\1s\1t\0"), &path));
	assert_string_equal(buf_text(&path), "s.t. -> app.t. -> s.t.");
	buf_fini(&path);
	snapshot_unref(zone_set_snapshot(zones));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_chain_has_one_of_five_ends),
		cmocka_unit_test(finds_a_loop_through_endpoints),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
