/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a member's health report. Whatever parses can be judged, and the reason is printable.
 */
#include "cluster/rollout/stage_health_verdict.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct health_sample before, now, period;
	char reason[STAGE_REASON_BYTES];

	if (!health_report_parse(span_of(data, size), &before, &now))
		return 0;
	MUST(health_sample_since(&now, &before, &period) == 0);
	const struct stage_member members[] = { { "a", "r", &before, &now, &period },
						{ "b", "r", &now, &period, &before },
						{ "c", "r", &now, &before, NULL } };
	const struct stage_evidence evidence = { .changed = members,
						 .n_changed = 2,
						 .n_stage = 2,
						 .unchanged = members + 2,
						 .n_unchanged = size % 2,
						 .tolerance_permille = 10,
						 .witnesses = members,
						 .n_witnesses = 3,
						 .time = STAGE_OVERTIME_OVER };
	enum stage_verdict verdict = stage_health_judge(&evidence, reason);
	MUST(verdict != STAGE_UNDECIDED && (verdict != STAGE_NOT_WORSE) == (reason[0] != '\0'));
	for (const char *at = reason; *at; at++)
		MUST(*at >= ' ' && *at <= '~');
	health_sample_fini(&before);
	health_sample_fini(&now);
	health_sample_fini(&period);
	return 0;
}
