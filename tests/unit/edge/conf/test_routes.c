/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_routes: what is wrong with a route, and which can never match.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/compiled.h"

static void check(const char *routes, struct buf *said, enum edge_config_outcome expected)
{
	char path[64], text[4096];
	struct edge_config *plan = NULL;

	snprintf(text, sizeof(text),
		 "node: {name: n, region: r}\n"
		 "listeners: [{name: http, address: '127.0.0.1:80'}]\n"
		 "pools: [{name: app, origins: [{address: '127.0.0.1:81'}]}]\n"
		 "services: [{name: web, hosts: [a.example], routes: [\n%s]}]\n",
		 routes);
	edge_test_file(path, text);
	buf_init(said, 65536);
	assert_int_equal(edge_config_read(path, NULL, said, &plan), expected);
	unlink(path);
	edge_config_unref(plan);
}

/* Routes stand from line 5 on. */
static void each_mistake_is_told_at_its_line(void **state)
{
	static const struct {
		const char *routes, *line, *word;
	} rows[] = {
		{ "{path: api, respond: {}}", ":5:", "a prefix that begins with \"/\"" },
		{ "{path: {exact: /a, prefix: /a}, respond: {}}",
		  ":5:", "expected either \"exact\"" },
		{ "{path: {exact: a}, respond: {}}", ":5:", "a path that begins with \"/\"" },
		{ "{path: {exact: '/a?b'}, respond: {}}", ":5:", "cannot contain \"?\"" },
		{ "{path: {regex: '(a'}, respond: {}}", ":5:", "parenthesis, at byte 3" },
		{ "{path: {regex: a, before_regex: true}, respond: {}}",
		  ":5:", "needs a \"prefix\" without" },
		{ "{path: {prefix: /},\nmatch: {methods: ['G T']}, respond: {}}",
		  ":6:", "not a valid method" },
		{ "{path: {prefix: /},\nmatch: {headers: [{name: 'a b'}]}, respond: {}}",
		  ":6:", "not a valid header name" },
		{ "{path: {prefix: /},\nmatch: {headers: [{name: connection}]}, respond: {}}",
		  ":6:", "hop-by-hop or framing header" },
		{ "{path: {prefix: /},\nmatch: {query: [{name: a, value: b, prefix: c}]}, "
		  "respond: {}}",
		  ":6:", "at most one of" },
		{ "{path: {prefix: /},\nmatch: {query: [{name: a, regex: '['}]}, respond: {}}",
		  ":6:", "at byte" },
		{ "{path: {prefix: /},\nmatch: {cookies: [{name: ''}]}, respond: {}}",
		  ":6:", "expected a name" },
		{ "{path: {prefix: /},\nmatch: {clients: [10.0.0.1/8]}, respond: {}}",
		  ":6:", "10.0.0.1/8" },
		{ "{path: {prefix: /}, proxy: {\npool: ap}}", ":6:", "did you mean \"app\"" },
		{ "{path: {prefix: /},\nproxy: []}", ":6:", "either \"pool\" or \"split\"" },
		{ "{path: {prefix: /},\nproxy: {pool: app, split: {app: 1}}}",
		  ":6:", "either \"pool\" or \"split\"" },
		{ "{path: {prefix: /}, proxy: {split: {\nap: 1}}}", ":6:", "unknown pool" },
		{ "{path: {prefix: /}, proxy: {\nsplit: {app: 0}}}", ":6:", "weight above 0" },
		{ "{path: {prefix: /}, proxy: {split: {app: 1},\nsplit_by: $x}}",
		  ":6:", "unknown variable" },
		{ "{path: {prefix: /}, proxy: {split: {app: 1},\nsplit_cookie: a=b}}",
		  ":6:", "not a valid cookie name" },
		{ "{path: {prefix: /}, proxy: {pool: app,\nsplit_cookie: a}}",
		  ":6:", "needs \"split\"" },
		{ "{path: {prefix: /}, proxy: {pool: app}, rewrite: {\npath: a}}",
		  ":6:", "begins with \"/\"" },
		{ "{path: {prefix: /}, proxy: {pool: app}, rewrite: {\npath: '/a?b=$capture_1'}}",
		  ":6:", "rewrite.query.set" },
		{ "{path: {prefix: /}, proxy: {pool: app}, rewrite: {prefix: /,\npath: /}}",
		  ":6:", "not both" },
		{ "{path: {exact: /}, proxy: {pool: app}, rewrite: {\nprefix: /}}",
		  ":6:", "needs a route with \"path.prefix\"" },
		{ "{path: {prefix: /}, proxy: {pool: app}, rewrite: {query: {set: {\n'a&b': c}}}}",
		  ":6:", "query parameter name" },
		{ "{path: {prefix: /}, respond: {},\nrewrite: {path: /}}",
		  ":6:", "\"rewrite\" needs \"proxy\"" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct buf said;
		check(rows[i].routes, &said, EDGE_CONFIG_INVALID);
		const char *text = buf_text(&said);
		if (!strstr(text, rows[i].line) || !strstr(text, rows[i].word) ||
		    !strstr(text, ": 1 error"))
			fail_msg("%s: %s", rows[i].routes, text);
		buf_fini(&said);
	}
}

static void route_that_can_never_match_is_warned_of(void **state)
{
	static const struct {
		const char *routes, *said;
	} rows[] = {
		{ "{path: {prefix: /}, respond: {}},\n{path: {prefix: /}, respond: {}}",
		  ":6:17: warning: this route can never match: the route on line 5 takes "
		  "precedence for all of its requests\n" },
		{ "{path: {regex: '^a'}, respond: {}}",
		  ":5:16: warning: this route can never match: no path matches its regular "
		  "expression" },
		{ "{path: {prefix: /}, match: {methods: [TRACE]}, respond: {}}",
		  "warning: this route can never match: CONNECT is always refused, and TRACE needs "
		  "`trace: true` on the service\n" },
		{ "{path: {prefix: /}, match: {headers: [{name: a},\n{name: A, not: true}]}, "
		  "respond: {}}",
		  ":6:8: warning: this route can never match: its conditions contradict each "
		  "other\n" },
	};
	struct buf said;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		check(rows[i].routes, &said, EDGE_CONFIG_OK);
		if (!strstr(buf_text(&said), rows[i].said))
			fail_msg("%s: %s", rows[i].routes, buf_text(&said));
		buf_fini(&said);
	}
	check("{path: {prefix: /}, proxy: {pool: app}}", &said, EDGE_CONFIG_OK);
	assert_string_equal(buf_text(&said), "");
	buf_fini(&said);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_mistake_is_told_at_its_line),
		cmocka_unit_test(route_that_can_never_match_is_warned_of),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
