/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a filter of /top and /tail, and the URL of a recorded request. The lines of the input are
 * the filter's status, path, client and host, and then the request's target.
 */
#include "daemon/requests/request_filter.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const char *const names[] = { "status", "path", "client", "host" };
	static const struct request_record record = { .status = 503 };
	CLEANUP(json_drop) json_t *params = json_object();
	CLEANUP(buf_fini) struct buf text;
	struct recorded recorded = { .record = &record };
	struct span rest = span_of(data, size), line;
	struct request_filter filter;

	for (size_t i = 0; i < ARRAY_LEN(names) && span_cut(&rest, '\n', &line); i++)
		json_set_span(params, names[i], line);
	recorded.fields[RECORDED_TARGET] = rest;
	buf_init(&text, 4096);
	if (!request_filter_parse(params, size % 2, &filter))
		(void)request_filter_matches(&filter, &recorded, &text);
	buf_reset(&text);
	recorded_url(&recorded, size % 2, &text);
	for (size_t i = 0; i < text.len; i++)
		MUST(text.at[i] > ' ' && text.at[i] <= '~' && text.at[i] != '=');
	json_decref(recorded_to_json(&recorded, 0));
	return 0;
}
