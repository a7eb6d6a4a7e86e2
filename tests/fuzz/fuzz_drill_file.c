/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a drill's file.
 */
#include "ctl/drill/drill_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(buf_fini) struct buf query;
	struct conf *conf;
	void *drill;

	buf_init(&query, 4096);
	if (conf_read_text(span_of(data, size), "drill.yaml", &drill_section, &conf, &drill) < 0)
		return 0;
	drill_check(conf, drill);
	if (conf_n_errors(conf) == 0) {
		drill_add_fault_query(drill, &query);
		drill_add_target_query(drill, &query);
		MUST(span_find(buf_span(&query), ' ') == query.len);
	}
	conf_free(conf);
	return 0;
}
