/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_tcp: what is wrong with a listener's `tcp`, and what nobody reaches.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"

enum { FILE_BYTES = 2048 };

static struct conf *check(const char *tcp)
{
	char text[FILE_BYTES];
	struct conf *conf;
	void *root;

	snprintf(text, sizeof(text),
		 "node: {name: n, region: r}\n"
		 "pools: [{name: db, origins: [{address: '127.0.0.1:81'}]}]\n"
		 "listeners:\n  - name: l\n    address: '127.0.0.1:80'\n    tcp:\n%s\n",
		 tcp);
	assert_int_equal(conf_read_text(span_str(text), "/edge.yaml", &edge_section, &conf, &root),
			 0);
	edge_conf_check(conf, root);
	return conf;
}

static void each_mistake_is_told_at_its_line(void **state)
{
	static const struct {
		const char *tcp;
		unsigned line;
		const char *word; /* NULL: it is right */
	} rows[] = {
		{ "      pool: db", 0, NULL },
		{ "      routes: [{server_names: ['*.a.example'], pool: db}]", 0, NULL },
		{ "      idle_timeout: 1m", 6, "expected \"pool\" or \"routes\"" },
		{ "      pool: dv", 7, "unknown pool \"dv\": did you mean \"db\"?" },
		{ "      routes:\n        - {server_names: [a], pool: d}", 8,
		  "unknown pool \"d\"" },
		{ "      routes:\n        - {server_names: [a/b], pool: db}", 8,
		  "is not a valid server name" },
		{ "      routes:\n        - {server_names: ['*'], pool: db}", 8,
		  "is not a valid server name" },
		{ "      routes:\n        - {pool: db}", 8, "has no condition" },
		{ "      routes:\n        - {alpn: [''], pool: db}", 8,
		  "expected an ALPN protocol" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct conf *conf = check(rows[i].tcp);
		const struct conf_error *error = conf_error_at(conf, 0);
		if (conf_n_errors(conf) != (rows[i].word != NULL))
			fail_msg("%s: %zu errors", rows[i].tcp, conf_n_errors(conf));
		if (rows[i].word &&
		    (error->line != rows[i].line || !strstr(error->text, rows[i].word)))
			fail_msg("%u: %s", error->line, error->text);
		conf_free(conf);
	}
}

static void name_that_nobody_comes_by_is_warned_of(void **state)
{
	struct conf *conf = check("      routes:\n"
				  "        - {server_names: [x.a.example], alpn: [h2], pool: db}\n"
				  "        - {server_names: ['*.a.example'], pool: db}\n"
				  "        - {server_names: [x.A.example, a.example], pool: db}");
	struct buf text;

	(void)state;
	buf_init(&text, FILE_BYTES);
	conf_print_warnings(conf, &text);
	assert_non_null(strstr(buf_text(&text), "edge.yaml:10:27: warning: this name can never "
						"match: the route on line 9 matches it first\n"));
	assert_null(strstr(buf_text(&text), ":8:"));
	buf_fini(&text);
	conf_free(conf);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_mistake_is_told_at_its_line),
		cmocka_unit_test(name_that_nobody_comes_by_is_warned_of),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
