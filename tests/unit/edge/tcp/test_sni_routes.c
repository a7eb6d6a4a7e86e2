/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/tcp/tcp_routes: the first that fits.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/tcp/sni_routes.h"

static void first_route_that_fits_has_the_connection(void **state)
{
	static const char *acme[] = { "acme-tls/1" }, *exact[] = { "www.a.example", "a.example" },
			  *below[] = { "*.A.example" }, *h2[] = { "h2" }, *b[] = { "b.example" };
	struct tcp_route_conf confs[] = {
		{ .alpn = acme, .n_alpn = 1, .pool = "acme" },
		{ .server_names = exact, .n_server_names = 2, .pool = "exact" },
		{ .server_names = below, .n_server_names = 1, .pool = "below" },
		{ .server_names = b, .n_server_names = 1, .alpn = h2, .n_alpn = 1, .pool = "b-h2" },
		{ .server_names = b, .n_server_names = 1, .pool = "b" },
	};
	const struct pool_conf pools[] = { { .name = "rest" },  { .name = "b" },
					   { .name = "b-h2" },  { .name = "below" },
					   { .name = "exact" }, { .name = "acme" } };
	static const struct {
		const char *name, *alpn, *pool;
	} rows[] = {
		{ "a.example", "", "exact" },
		{ "WWW.a.EXAMPLE", "", "exact" },
		{ "x.a.example", "", "below" },
		{ "x.y.a.example", "", "below" },
		{ "xa.example", "", "rest" },
		{ ".a.example", "", "rest" }, /* nothing stands before it */
		{ "a.example",
		  "\x02h2\x0a"
		  "acme-tls/1",
		  "acme" },
		{ "b.example", "\x08http/1.1\x02h2", "b-h2" },
		{ "b.example", "\x08http/1.1", "b" },
		{ "b.example", "", "b" },
		{ "", "\x02h2", "rest" },
		{ "", "", "rest" },
	};
	const struct tcp_conf conf = { .pool = "rest", .routes = confs, .n_routes = 5 };
	struct tcp_routes *routes;

	(void)state;
	assert_int_equal(tcp_routes_new(&conf, pools, ARRAY_LEN(pools), &routes), 0);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		uint32_t pool =
			tcp_routes_find(routes, span_str(rows[i].name), span_str(rows[i].alpn));
		assert_true(pool < ARRAY_LEN(pools));
		assert_string_equal(pools[pool].name, rows[i].pool);
	}
	tcp_routes_free(routes);
}

static void who_fits_none_has_none_without_a_pool_for_the_rest(void **state)
{
	static const char *names[] = { "a.example" };
	struct tcp_route_conf route = { .server_names = names, .n_server_names = 1, .pool = "a" };
	const struct pool_conf pool = { .name = "a" };
	const struct tcp_conf conf = { .routes = &route, .n_routes = 1 };
	struct tcp_routes *routes;

	(void)state;
	assert_int_equal(tcp_routes_new(&conf, &pool, 1, &routes), 0);
	assert_int_equal(tcp_routes_find(routes, SPAN_LIT("a.example"), SPAN_NONE), 0);
	assert_int_equal(tcp_routes_find(routes, SPAN_NONE, SPAN_NONE), TCP_NO_POOL);
	tcp_routes_free(routes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(first_route_that_fits_has_the_connection),
		cmocka_unit_test(who_fits_none_has_none_without_a_pool_for_the_rest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
