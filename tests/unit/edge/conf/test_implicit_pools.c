/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/implicit_pools: names, sharing, and the pools of the file beside them.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"

#define LONG "a-rather-long-host-name.internal.example.com"

static void routes_share_pools_by_their_origins(void **state)
{
	static const char text[] = "interpolate: true\n"
				   "node: {name: n}\n"
				   "listeners: 8080\n"
				   "pools: [{origins: a:1, name: '${node.name}'}]\n"
				   "services:\n"
				   "- routes:\n"
				   "  - {path: /0, proxy: {}}\n"
				   "  - {path: /1, proxy: n}\n"
				   "  - {path: /2, proxy: [b:80, a:80]}\n"
				   "  - {path: /3, proxy: {origins: ['http://A', 'http://b']}}\n"
				   "  - {path: /4, proxy: {origin: 'https://a:80'}}\n"
				   "  - {path: /5, proxy: [" LONG ":1, " LONG ":2]}\n"
				   "  - {path: /6, proxy: [" LONG ":1, " LONG ":3]}\n";
	static const char *const names[] = { "n", "n", "a:80,b:80", "a:80,b:80", "https://a:80" };
	struct conf *conf;
	void *root;

	(void)state;
	assert_int_equal(conf_read_text(SPAN_LIT(text), "/e.yaml", &edge_section, &conf, &root), 0);
	edge_conf_check(conf, root);
	assert_int_equal(conf_n_errors(conf), 0);
	const struct edge_conf *edge = root;

	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		assert_string_equal(edge->services[0].routes[i].proxy.pool, names[i]);
	assert_int_equal(edge->n_pools, 5);
	assert_int_equal(conf_line(conf, &edge->pools[0].name), 4);
	assert_string_equal(conf_template(conf, &edge->pools[0].name), "${node.name}");
	assert_int_equal(conf_line(conf, &edge->pools[1].origins[1]), 9);
	assert_int_equal(edge->pools[1].origins[1].weight, 1);
	assert_int_equal(edge->pools[1].retries, edge->pools[0].retries);
	assert_false(pool_uses_tls(&edge->pools[1]));
	assert_true(pool_uses_tls(&edge->pools[2]) && edge->pools[2].tls.verify);
	assert_int_equal(strlen(edge->pools[3].name), 63);
	assert_string_not_equal(edge->pools[3].name, edge->pools[4].name);
	conf_free(conf);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(routes_share_pools_by_their_origins) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
