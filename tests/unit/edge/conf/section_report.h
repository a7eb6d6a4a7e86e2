/* SPDX-License-Identifier: Apache-2.0
 *
 * section_report: what --check prints for a part of an edge's configuration.
 */
#pragma once

#include "tests/unit/edge/edge_test.h"

#include "edge/conf/edge_conf.h"

struct report_row {
	const char *keys;
	const char *expected; /* part of the report; NULL: the report is empty */
	bool is_error;
};

/* `before`, the row's keys and `after` make the file. No report may contain the word SECRET. */
static inline void reports_assert(const char *before, const char *after,
				  const struct report_row *rows, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		CLEANUP(buf_fini) struct buf text, report;
		struct conf *conf;
		void *root;

		buf_init(&text, 65536);
		buf_init(&report, 65536);
		buf_printf(&text,
			   "node: {name: n, region: r}\n"
			   "services: [{name: s, hosts: ['*'], routes: [{path: {prefix: /}, "
			   "respond: {}}]}]\n%s%s%s\n",
			   before, rows[i].keys, after);
		assert_int_equal(
			conf_read_text(buf_span(&text), "/edge.yaml", &edge_section, &conf, &root),
			0);
		edge_conf_check(conf, root);
		bool is_error = conf_n_errors(conf) > 0;
		if (is_error)
			conf_print_errors(conf, &report);
		conf_print_warnings(conf, &report);
		conf_free(conf);
		const char *found = buf_text(&report);
		if (is_error != rows[i].is_error || strstr(found, "SECRET") ||
		    (rows[i].expected ? !strstr(found, rows[i].expected) : found[0]))
			fail_msg("%s: %s", rows[i].keys, found);
	}
}
