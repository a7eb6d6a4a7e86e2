/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the JSON of drills: a script for a member, a visit from one, a report from a file.
 */
#include "ctl/drill/report_html.h"
#include "ctl/drill/report_text.h"
#include "daemon/drill/synthetic_clients.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char error[160];
	CLEANUP(json_drop)
	json_t *json = json_from(span_of(data, size), size, error, sizeof(error));
	CLEANUP(buf_fini) struct buf out;
	struct script script;
	struct synthetic_request visit;

	buf_init(&out, 1 << 20);
	if (script_from_json(json, &script))
		MUST(script_subnet_of(&script, script.n_clients - 1).bits >= script.subnet.bits);
	if (synthetic_from_json(json, MONO_ZERO, &visit))
		MUST(visit.client < SCRIPT_MAX_CLIENTS && visit.outcome < N_OUTCOMES);
	report_html_write(&out, json);
	MUST(!memmem(out.at, out.len, "<script", strlen("<script")));
	buf_reset(&out);
	drill_print_report(&out, json);
	drill_print_plan(&out, json_object_get(json, "plan"));
	MUST(span_find(buf_span(&out), '\033') == out.len);
	return 0;
}
