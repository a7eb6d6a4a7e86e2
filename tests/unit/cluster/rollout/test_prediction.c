/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of cluster/rollout/prediction.
 */
#include "cluster/rollout/prediction.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/json_fields.h"

static json_t *report_of(enum effect_kind kind, double affected, double others)
{
	struct prediction prediction = { .unit = "queries" };

	prediction_begin(&prediction, others);
	prediction_begin(&prediction, affected);
	prediction_add(&prediction, kind, "shop.example A", "would get no answer");
	return prediction_finish(&prediction);
}

static void members_count_by_their_traffic(void **state)
{
	CLEANUP(json_drop) json_t *busy = report_of(EFFECT_LOSS, 41, 49);
	CLEANUP(json_drop) json_t *unused = report_of(EFFECT_LOSS, 0, 10);
	CLEANUP(json_drop) json_t *rare = report_of(EFFECT_LOSS, 1e-6, 1000);
	struct prediction sum = { .unit = "queries" };

	(void)state;
	assert_null(prediction_loss(unused));
	assert_string_equal(prediction_loss(rare),
			    "shop.example A: under 1% of queries would get no answer");
	prediction_merge(&sum, busy, "a");
	prediction_merge(&sum, unused, "b");
	CLEANUP(json_drop) json_t *report = prediction_finish(&sum);
	assert_string_equal(prediction_loss(report),
			    "shop.example A: 41% of queries would get no answer");
}

static void missing_service_is_a_loss_unless_edges_change(void **state)
{
	CLEANUP(json_drop) json_t *gtm = report_of(EFFECT_NEEDS_EDGES, 1, 1);

	(void)state;
	assert_true(prediction_needs_edges(gtm));
	for (int changes = 0; changes < 2; changes++) {
		struct prediction sum = { .unit = "queries", .changes_edges = changes };

		prediction_merge(&sum, gtm, "a");
		CLEANUP(json_drop) json_t *report = prediction_finish(&sum);
		assert_int_equal(prediction_loss(report) == NULL, changes);
	}
}

static void unused_names_displace_neither_a_loss_nor_a_warning(void **state)
{
	struct prediction prediction = { .unit = "requests" };

	(void)state;
	prediction_begin(&prediction, 0);
	for (int i = 0; i < 1000; i++)
		prediction_add(&prediction, EFFECT_LOSS, NULL, "/%d is removed", i);
	prediction_add(&prediction, EFFECT_WARNING, NULL, "/admin/ loses its guard");
	prediction_begin(&prediction, 1);
	prediction_add(&prediction, EFFECT_LOSS, NULL, "/busy is removed");
	CLEANUP(json_drop) json_t *report = prediction_finish(&prediction);
	assert_string_equal(prediction_loss(report), "/busy is removed (100% of requests)");
	assert_string_equal(
		string_at(json_array_get(json_object_get(report, "effects"), 1), "text"),
		"/admin/ loses its guard (no recent requests)");
	assert_int_equal(number_at(report, "omitted"), 1002 - PREDICTION_MAX_EFFECTS);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_count_by_their_traffic),
		cmocka_unit_test(missing_service_is_a_loss_unless_edges_change),
		cmocka_unit_test(unused_names_displace_neither_a_loss_nor_a_warning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
