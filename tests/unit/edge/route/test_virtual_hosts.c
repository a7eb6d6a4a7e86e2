/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/route/service: which service a host belongs to.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "edge/route/virtual_hosts.h"

static const struct route_pools no_pools = { .n = 0 };
static struct route_conf root = {
	.path = { .prefix = "/" },
	.respond = { .set = true, .status = 200, .body = "", .content_type = "" }
};

struct row {
	const char *host, *service; /* NULL: none */
};

static void rows_check(const struct service_conf *confs, size_t n_confs, const char *listener,
		       const struct row *rows, size_t n_rows)
{
	struct regex_scratch *scratch;
	struct service_map *map;

	assert_int_equal(regex_scratch_new(REGEX_MAX_STEPS, &scratch), 0);
	assert_int_equal(service_map_new(confs, n_confs, &no_pools, &map), 0);
	for (size_t i = 0; i < n_rows; i++) {
		const struct service *service =
			service_find(map, span_str(rows[i].host), span_str(listener), scratch);
		if (!rows[i].service) {
			assert_null(service);
			continue;
		}
		assert_non_null(service);
		assert_string_equal(service->conf->name, rows[i].service);
	}
	regex_scratch_free(scratch);
	service_map_free(map);
}

static void exact_wins_over_wildcard_and_longer_over_shorter(void **state)
{
	const char *exact[] = { "WWW.example.com", "192.0.2.1", "[2001:db8::1]" };
	const char *near[] = { "*.api.example.com" };
	const char *far[] = { "*.example.com" };
	const struct service_conf confs[] = {
		{ .name = "far", .hosts = far, .n_hosts = 1, .routes = &root, .n_routes = 1 },
		{ .name = "near", .hosts = near, .n_hosts = 1, .routes = &root, .n_routes = 1 },
		{ .name = "exact", .hosts = exact, .n_hosts = 3, .routes = &root, .n_routes = 1 },
	};
	static const struct row rows[] = {
		{ "www.example.com", "exact" },
		{ "192.0.2.1", "exact" },
		{ "[2001:db8::1]", "exact" },
		{ "a.example.com", "far" },
		{ "a.b.example.com", "far" },
		{ "a.api.example.com", "near" },
		{ "api.example.com", "far" },
		{ "example.com", NULL },
		{ ".example.com", NULL },
		{ "example.org", NULL },
		{ "", NULL },
	};

	(void)state;
	rows_check(confs, ARRAY_LEN(confs), NULL, rows, ARRAY_LEN(rows));
}

static void star_takes_what_is_left(void **state)
{
	const char *one[] = { "one.example" };
	const char *rest[] = { "*" };
	const struct service_conf confs[] = {
		{ .name = "rest", .hosts = rest, .n_hosts = 1, .routes = &root, .n_routes = 1 },
		{ .name = "one", .hosts = one, .n_hosts = 1, .routes = &root, .n_routes = 1 },
	};
	static const struct row rows[] = {
		{ "one.example", "one" },
		{ "two.example", "rest" },
		{ "", "rest" },
	};

	(void)state;
	rows_check(confs, ARRAY_LEN(confs), NULL, rows, ARRAY_LEN(rows));
}

#define NAMED(name_, hosts_) .name = (name_), .hosts = (hosts_), .n_hosts = ARRAY_LEN(hosts_)

static void trailing_wildcards_precede_regular_expressions(void **state)
{
	const char *first[] = { "~^A\\d", "~^(b+)+$" }, *second[] = { "~." };
	const char *brief[] = { "www.*" }, *longer[] = { "www.example.*" };
	const char *leading[] = { "*.org" }, *rest[] = { "*" };
	const struct service_conf confs[] = {
		{ NAMED("first", first) },     { NAMED("second", second) },
		{ NAMED("brief", brief) },     { NAMED("longer", longer) },
		{ NAMED("leading", leading) }, { NAMED("rest", rest) },
	};
	static const struct row rows[] = {
		{ "www.example.org", "leading" },
		{ "www.example.co.uk", "longer" },
		{ "www.example", "brief" },
		{ "www", "second" },
		{ "a1", "first" },
		{ "", "rest" },
		{ "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbc", NULL },
	};

	(void)state;
	rows_check(confs, ARRAY_LEN(confs), NULL, rows, ARRAY_LEN(rows));
}

static void services_of_other_listeners_are_skipped(void **state)
{
	const char *hosts[] = { "a.example", "*.example", "b.*", "~^c", "*" };
	const char *implied[] = { ".example", "_" }, *one[] = { "one" }, *two[] = { "x", "two" };
	const struct service_conf confs[] = {
		{ NAMED("one", hosts), .listeners = one, .n_listeners = 1 },
		{ NAMED("all", implied) },
		{ NAMED("two", hosts), .listeners = two, .n_listeners = 2 },
	};
	static const char *const names[] = { "a.example", "z.example", "b.org", "c", "d" };
	static const char *const winners[][2] = {
		{ "one", "one" }, { "two", "two" }, { "three", "all" }, { NULL, "all" }
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(winners); i++) {
		for (size_t k = 0; k < ARRAY_LEN(names); k++)
			rows_check(confs, ARRAY_LEN(confs), winners[i][0],
				   &(struct row){ names[k], winners[i][1] }, 1);
	}
}

static void endless_host_is_nobodys(void **state)
{
	const char *hosts[] = { "*.example" };
	const struct service_conf conf = {
		.name = "s", .hosts = hosts, .n_hosts = 1, .routes = &root, .n_routes = 1
	};
	struct service_map *map;
	char host[4096];

	(void)state;
	for (size_t i = 0; i < sizeof(host); i++)
		host[i] = i % 2 ? '.' : 'a';
	assert_int_equal(service_map_new(&conf, 1, &no_pools, &map), 0);
	assert_null(service_find(map, span_of(host, sizeof(host)), SPAN_NONE, NULL));
	service_map_free(map);
	service_map_free(NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(exact_wins_over_wildcard_and_longer_over_shorter),
		cmocka_unit_test(star_takes_what_is_left),
		cmocka_unit_test(trailing_wildcards_precede_regular_expressions),
		cmocka_unit_test(services_of_other_listeners_are_skipped),
		cmocka_unit_test(endless_host_is_nobodys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
