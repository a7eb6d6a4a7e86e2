/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/conf/check_outliers: what a pool says of origins that fail, right and wrong.
 */
#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"

enum { FILE_BYTES = 4096 };

/* A file whose only pool has these keys, too. */
static struct conf *check(const char *keys, struct edge_conf **ret_edge)
{
	char text[FILE_BYTES];
	struct conf *conf;
	void *root;

	snprintf(text, sizeof(text),
		 "node: {name: n, region: r}\nlisteners: [{name: http, address: '127.0.0.1:80'}]\n"
		 "services: [{name: web, hosts: [a], routes: [{path: {prefix: /}, proxy: {pool: "
		 "app}}]}]\n"
		 "pools: [{name: app, origins: [{address: 'a:1'}], %s}]\n",
		 keys);
	assert_int_equal(conf_read_text(span_str(text), "/edge.yaml", &edge_section, &conf, &root),
			 0);
	edge_conf_check(conf, root);
	*ret_edge = root;
	return conf;
}

static void what_is_right_passes_and_says_whether_anybody_is_ejected(void **state)
{
	static const struct {
		const char *keys;
		bool ejects;
	} rows[] = {
		{ "panic_threshold: 50", false },
		{ "max_fails: 3", true },
		{ "max_fails: 0, fail_timeout: 30s", false },
		{ "outlier_detection: {consecutive_5xx: 5, max_ejected: 10}", true },
		{ "outlier_detection: {consecutive_gateway_errors: 5}", true },
		{ "outlier_detection: {consecutive_unanswered: 5, return_on_check: false}", true },
		{ "outlier_detection: {failure_rate: {}}", true },
		{ "outlier_detection: {latency: {factor: 5, above: 100ms}, window: 30s}", true },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct edge_conf *edge;
		struct conf *conf = check(rows[i].keys, &edge);
		if (conf_n_errors(conf))
			print_message("%s: %s\n", rows[i].keys, conf_error_at(conf, 0)->text);
		assert_int_equal(conf_n_errors(conf), 0);
		assert_int_equal(pool_ejects(&edge->pools[0]), rows[i].ejects);
		assert_int_equal(edge->pools[0].outlier_detection.ejection_time_ms, 30000);
		conf_free(conf);
	}
}

static void each_mistake_is_told(void **state)
{
	static const struct {
		const char *keys, *word;
	} rows[] = {
		{ "outlier_detection: {}", "has no rule" },
		{ "outlier_detection: {ejection_time: 1s}", "has no rule" },
		{ "outlier_detection: {consecutive_5xx: 5, ejection_time: 10m}",
		  "at least \"ejection_time\"" },
		{ "outlier_detection: {consecutive_5xx: 5, max_ejected: 0}", "1" },
		{ "panic_threshold: 101", "100" },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
		struct edge_conf *edge;
		struct conf *conf = check(rows[i].keys, &edge);
		assert_int_equal(conf_n_errors(conf), 1);
		assert_non_null(strstr(conf_error_at(conf, 0)->text, rows[i].word));
		conf_free(conf);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_is_right_passes_and_says_whether_anybody_is_ejected),
		cmocka_unit_test(each_mistake_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
