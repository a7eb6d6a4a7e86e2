/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_maps and conf_maps: what is wrong with a map, and who names one that is
 * not there.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"

enum { FILE_BYTES = 4096 };

static struct conf *check(const char *maps, const char *header)
{
	char text[FILE_BYTES];
	struct conf *conf;
	void *root;

	snprintf(text, sizeof(text),
		 "node: {name: n, region: r}\nlisteners: [{name: http, address: '127.0.0.1:80'}]\n"
		 "maps: %s\n"
		 "services: [{name: web, hosts: [a], response_headers: {set: {X: '%s'}},\n"
		 "  routes: [{path: {prefix: /}, respond: {}}]}]\n",
		 maps, header);
	assert_int_equal(conf_read_text(span_str(text), "/edge.yaml", &edge_section, &conf, &root),
			 0);
	edge_conf_check(conf, root);
	return conf;
}

static void what_is_right_passes(void **state)
{
	struct conf *conf = check("[{name: a_1, from: $host, exact: {x: ''}, "
				  "wildcard: {'*.x': y}, prefix: {x: y}, regex: {'^x': y}, "
				  "default: z}, {name: b, from: $map_a_1}]",
				  "$map_b");

	(void)state;
	if (conf_n_errors(conf))
		fail_msg("%s", conf_error_at(conf, 0)->text);
	conf_free(conf);
}

static void each_mistake_is_told_at_its_line(void **state)
{
	static const struct {
		const char *maps, *header, *word;
		unsigned line;
	} rows[] = {
		{ "[{name: a, from: $host}]", "$map_b", "no map \"b\"", 4 },
		{ "[{name: a, from: $map_a}]", "", "no map \"a\" before", 3 },
		{ "[{name: a, from: $map_b}, {name: b, from: $host}]", "", "before this one", 3 },
		{ "[{name: a, from: $hots}]", "", "did you mean \"$host\"", 3 },
		{ "[{name: a, from: $host}, {name: a, from: $host}]", "", "another map", 3 },
		{ "[{name: A-b, from: $host}]", "", "not a valid map name", 3 },
		{ "[{name: a}]", "", "from", 3 },
		{ "[{name: a, from: $host, wildcard: {x.y: z}}]", "", "begins with \"*.\"", 3 },
		{ "[{name: a, from: $host, exact: {x: \"y\\nz\"}}]", "", "control characters", 3 },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct conf *conf = check(rows[i].maps, rows[i].header);
		if (conf_n_errors(conf) != 1)
			fail_msg("%s: %zu errors", rows[i].maps, conf_n_errors(conf));
		assert_int_equal(conf_error_at(conf, 0)->line, rows[i].line);
		if (!strstr(conf_error_at(conf, 0)->text, rows[i].word))
			fail_msg("%s: %s", rows[i].maps, conf_error_at(conf, 0)->text);
		conf_free(conf);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_right_passes),
		cmocka_unit_test(each_mistake_is_told_at_its_line),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
