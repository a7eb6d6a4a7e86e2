/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_fields: what cannot be said of fields, and where clients cannot be sent.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/compiled.h"

static void check(const char *keys, struct buf *said, enum edge_config_outcome expected)
{
	char path[64], text[4096];
	struct edge_config *plan = NULL;

	snprintf(text, sizeof(text),
		 "node: {name: n, region: r}\n"
		 "listeners: [{name: http, address: '127.0.0.1:80'}]\n"
		 "services: [{name: web, hosts: [a.example], routes: [{path: {prefix: "
		 "/},\n%s}]}]\n%s",
		 keys,
		 strstr(keys, "pool: a}") ? "pools: [{name: a, origins: [{address: 'a:1'}]}]" : "");
	edge_test_file(path, text);
	buf_init(said, 65536);
	assert_int_equal(edge_config_read(path, NULL, said, &plan), expected);
	unlink(path);
	edge_config_unref(plan);
}

/* Keys stand from line 4 on. */
static void each_mistake_is_told_at_its_line(void **state)
{
	static const struct {
		const char *keys, *word;
	} rows[] = {
		{ "respond: {}, response_headers: {set: {Content-Length: 1}}",
		  "hop-by-hop or framing header" },
		{ "respond: {}, response_headers: {remove: [Transfer-Encoding]}",
		  "hop-by-hop or framing header" },
		{ "respond: {}, request_headers: {add: {Expect: 100-continue}}",
		  "cannot be changed" },
		{ "respond: {}, request_headers: {add: {'': a}}", "expected a key" },
		{ "respond: {}, request_headers: {add: {'a b': a}}", "not a valid header name" },
		{ "respond: {}, request_headers: {add: {Host: a}}",
		  "only with \"request_headers.set\"" },
		{ "respond: {}, request_headers: {remove: [host]}",
		  "only with \"request_headers.set\"" },
		{ "respond: {}, response_headers: {set: {Host: a}}",
		  "\"Host\" can be changed only" },
		{ "respond: {}, response_headers: {set: {A: \"b\\r\\nC: d\"}}", "one line" },
		{ "respond: {}, response_headers: {append: {A: $regoin}}", "$region" },
		{ "respond: {}, request_headers: {set: {Authorization: a$ecret}}",
		  "does not start a variable" },
		{ "respond: {}, response_headers: [{}, {set: {A: $regoin}}]", "$region" },
		{ "respond: {}, response_headers: [[]]", "expected a section" },
		{ "respond: {}, request_headers: {source: edge}", "unknown key" },
		{ "respond: {body: $server_addr}", "use $server_ip" },
		{ "respond: {body: $request_time}", "use $duration_s" },
		{ "respond: {body: $msec}", "use $time_unix" },
		{ "respond: {}, rewrite: {locations: [{from: a, to: b}]}", "add \"proxy\"" },
		{ "proxy: {pool: a}, rewrite: {locations: [{to: b}]}", "\"from\" or \"regex\"" },
		{ "proxy: {pool: a}, rewrite: {locations: [{from: a}]}", "\"to\" is missing" },
		{ "proxy: {pool: a}, rewrite: {cookie_paths: {regex: (a), to: $2}}",
		  "no such group" },
		{ "proxy: {pool: a}, rewrite: {cookie_domains: {regex: (, to: $1}}",
		  "parenthesis" },
		{ "proxy: {pool: a}, rewrite: {locations: {from: a, to: \"a\\nb\"}}", "one line" },
		{ "proxy: {pool: a}, rewrite: {query: {replace: '?a'}}", "leading \"?\"" },
		{ "respond: {body: $bdy}", "unknown variable" },
		{ "redirect: {}", "expected either \"location\"" },
		{ "redirect: {location: /a, host: b}", "expected either \"location\"" },
		{ "redirect: {location: \"/a\\nb\"}", "on one line" },
		{ "redirect: {location: $nosuch}", "unknown variable" },
		{ "redirect: {host: a, status: 304}", "expected one of" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf said;
		check(rows[i].keys, &said, EDGE_CONFIG_INVALID);
		const char *text = buf_text(&said);
		if (!strstr(text, ":4:") || !strstr(text, rows[i].word) ||
		    !strstr(text, ": 1 error"))
			fail_msg("%s: %s", rows[i].keys, text);
		buf_fini(&said);
	}
}

static void redirect_to_itself_is_warned_of(void **state)
{
	static const struct {
		const char *keys;
		bool warns;
	} rows[] = {
		{ "redirect: {host: A.example}", true },
		{ "redirect: {host: b.example}", false },
		{ "redirect: {scheme: http}", true },
		{ "redirect: {scheme: https}", false }, /* nobody comes by https here */
		{ "redirect: {host: a.example}, rewrite: {prefix: /b}", false },
		{ "redirect: {host: a.example}, match: {scheme: http}", true },
		{ "redirect: {scheme: http}, match: {scheme: https}", false },
	};
	struct buf said;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		check(rows[i].keys, &said, EDGE_CONFIG_OK);
		bool warns =
			strstr(buf_text(&said), ":4:") && strstr(buf_text(&said), "redirect loop");
		if (warns != rows[i].warns)
			fail_msg("%s: %s", rows[i].keys, buf_text(&said));
		buf_fini(&said);
	}
}

static void what_is_right_is_taken(void **state)
{
	static const char *const rows[] = {
		"proxy: {pool: a}, request_headers: {set: {Host: $host, X-A: ''}, remove: [X-*]}",
		"respond: {}, response_headers: {add: {Link: </a>}, on_errors: false}",
		"redirect: {scheme: https, status: 308}",
	};
	struct buf said;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		check(rows[i], &said, EDGE_CONFIG_OK);
		assert_string_equal(buf_text(&said), "");
		buf_fini(&said);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_mistake_is_told_at_its_line),
		cmocka_unit_test(redirect_to_itself_is_warned_of),
		cmocka_unit_test(what_is_right_is_taken),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
