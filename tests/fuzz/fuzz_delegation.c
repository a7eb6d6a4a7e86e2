/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the responses that a delegation check reads. The input is a list of messages, each after
 * its length. A question gets the first message whose ID is the type that it asks for.
 */
#include "core/base/cursor.h"
#include "core/base/json_fields.h"
#include "core/base/must.h"
#include "gtm/delegation/delegation.h"
#include "gtm/delegation/delegation_alerts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool answer(const struct survey_question *question, struct survey_answer *ret_answer,
		   void *arg)
{
	struct cursor c = cursor_over(*(const struct span *)arg);

	*ret_answer = (struct survey_answer){ .r = -ETIMEDOUT };
	while (c.rest.len && !c.failed) {
		struct span message = cursor_bytes(&c, cursor_u16(&c));

		if (message.len > 2 && ldns_read_uint16(message.at) == question->type) {
			*ret_answer = survey_parse(message);
			break;
		}
	}
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct loop *loop;
	struct span input = span_of(data, size);
	struct delegation_alerts alerts = { 0 };
	ldns_rdf *zone = ldns_dname_new_frm_str("test");

	MUST(loop || loop_new("fuzz", &loop) == 0);
	struct survey *survey =
		survey_start(&(struct survey_setup){ loop, .answer = answer, .arg = &input });
	json_t *report = delegation_check(
		survey, &(struct delegation_input){ zone, zone, .now_s = 1800000000 });

	MUST(has_text(report, "zone", "test."));
	MUST(!has_text(report, "result", "ok") ||
	     !json_array_size(json_object_get(report, "findings")));
	delegation_alerts_update(&alerts, report, 0, 0);
	MUST(flag_at(report, "delegated") || !json_array_size(alerts.raised));
	delegation_alerts_fini(&alerts);
	json_decref(report);
	survey_free(survey);
	ldns_rdf_deep_free(zone);
	return 0;
}
