/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_prediction: a member's predicted effects and CAA records. Any JSON merges into a bounded
 * report.
 */
#include "cluster/rollout/caa_check.h"
#include "cluster/rollout/prediction.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct prediction sum = { .unit = "queries" };
	char why[160];
	CLEANUP(json_drop) json_t *report = json_from(span_of(data, size), size, why, sizeof(why));

	caa_check(report, report);
	prediction_merge(&sum, report, "a");
	prediction_merge(&sum, report, "b");
	CLEANUP(json_drop) json_t *merged = prediction_finish(&sum);
	MUST(merged &&
	     json_array_size(json_object_get(merged, "effects")) <= PREDICTION_MAX_EFFECTS);
	MUST(!prediction_loss(report) || prediction_loss(merged));
	return 0;
}
