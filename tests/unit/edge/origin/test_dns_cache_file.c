/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/origin/origin_memory: addresses that outlast a process.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/origin/dns_cache_file.h"

static struct origin_info fact(const char *pool, const char *server, const char *address)
{
	struct origin_info fact = { .server = server, .state = ORIGIN_DOWN };

	assert_true(addr_parse(span_str(address), &fact.addr));
	fact.id = origin_id(pool, server, &fact.addr);
	return fact;
}

static void names_find_their_addresses_again(void **state)
{
	struct origin_info app[] = { fact("app", "a.test:80", "192.0.2.1:80"),
				     fact("app", "a.test:80", "[2001:db8::1]:80"),
				     fact("app", "192.0.2.9:80", "192.0.2.9:80") },
			   web[] = { fact("web", "b.test:81", "192.0.2.2:81") };
	struct origin_pool_info pools[] = { { .name = "app", .origins = app, .n_origins = 3 },
					    { .name = "none" },
					    { .name = "web", .origins = web, .n_origins = 1 } };
	const struct origin_view view = { .n_pools = 3, .pools = pools };
	struct origin_view *again;

	(void)state;
	CLEANUP(json_drop) json_t *root = dns_cache_to_json(&view, false);
	CLEANUP(free_drop) char *text = json_dumps(root, 0);
	assert_int_equal(dns_cache_parse(span_str(text), "test", &again), 0);
	const struct origin_pool_info *pool = origin_view_pool(again, "app");
	assert_int_equal(pool->n_origins, 3);
	for (size_t i = 0; i < 3; i++) {
		assert_int_equal(pool->origins[i].id, app[i].id);
		assert_true(addr_eq(&pool->origins[i].addr, &app[i].addr));
		assert_int_equal(pool->origins[i].state, ORIGIN_UNKNOWN);
	}
	assert_string_equal(origin_view_pool(again, "web")->origins[0].server, "b.test:81");
	assert_null(origin_view_pool(again, "none"));
	origin_view_unref(again);
}

static void addresses_alone_are_not_worth_a_file(void **state)
{
	struct origin_info facts[] = { fact("app", "192.0.2.9:80", "192.0.2.9:80"),
				       fact("app", "a.test:80", "192.0.2.1:80") };
	struct origin_pool_info pool = { .name = "app", .origins = facts, .n_origins = 1 };
	const struct origin_view view = { .n_pools = 1, .pools = &pool };

	(void)state;
	assert_int_equal(dns_cache_hash(&view), 0);
	pool.n_origins = 2;
	uint64_t stamp = dns_cache_hash(&view);
	assert_int_not_equal(stamp, 0);
	facts[1] = fact("app", "a.test:80", "192.0.2.2:80");
	assert_int_not_equal(dns_cache_hash(&view), stamp);
}

static void torn_file_is_nothing(void **state)
{
	struct origin_view *view;

	(void)state;
	assert_int_equal(
		dns_cache_parse(SPAN_LIT("{\"addresses\": [{\"pool\": \"app\""), "test", &view), 0);
	assert_null(view);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_find_their_addresses_again),
		cmocka_unit_test(addresses_alone_are_not_worth_a_file),
		cmocka_unit_test(torn_file_is_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
