/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/model/error_report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/codec/fact_codec.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

enum { KIND = 2, NETWORK = 3 };

static void a_sum_keeps_the_kinds_and_the_networks_with_the_most_failures(void **state)
{
	(void)state;
	struct error_counts sum = { 0 };

	for (uint32_t i = 1; i <= 20; i++) {
		struct error_counts one = { .all = { 100, i } };

		error_counts_add_group(&one, (struct error_group){ KIND * i, { 50, i } });
		error_counts_add_group(&one, (struct error_group){ NETWORK, { 10, 1 } });
		error_counts_add_group(&one, (struct error_group){ 0, { 1, 0 } });
		error_counts_add(&sum, &one);
	}
	assert_int_equal(sum.all.requests, 2000);
	for (uint32_t i = 1; i <= 20; i++)
		assert_int_equal(error_counts_group(&sum, KIND * i).failures,
				 i > 20 - ERROR_MAX_KINDS ? i : 0);
	assert_int_equal(error_counts_group(&sum, NETWORK).requests, 200);
}

static void parts_must_fit_into_the_whole(void **state)
{
	(void)state;
	static const struct error_counts invalid[] = {
		{ .all = { 10, 11 } },
		{ .all = { 10, 5 }, .n_slow = 3, .n_refused = 3 },
		{ .all = { 10, 5 }, .n_slow = 2, .n_refused = UINT32_MAX },
		{ .all = { 10, 5 }, .suspects = { 3, 3 }, .ignored = { 3, 3 } },
		{ .all = { 10, 5 }, .ignored = { 6, 0 } },
		{ .all = { 10, 5 }, .suspects = { 3, 3 }, .groups[0] = { KIND, { 3, 3 } } },
		{ .all = { 10, 5 }, .groups[ERROR_MAX_KINDS] = { NETWORK, { 6, 6 } } },
	};

	for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
		assert_false(error_counts_valid(&invalid[i]));
}

static struct error_counts random_counts(struct rng *rng, uint32_t service)
{
	struct error_counts counts = { .service = service };

	for (size_t i = 1 + rng_below(rng, 40); i-- > 0;) {
		const struct error_ratio one = { 1, i == 0 || rng_below(rng, 2) };
		struct error_counts sample = { .all = one };
		uint32_t kind = 1 + (uint32_t)rng_below(rng, 9);

		*(rng_below(rng, 2) ? &sample.n_slow : &sample.n_refused) = one.failures;
		if (kind > 2)
			sample.groups[0] = (struct error_group){ KIND * kind, one };
		else
			*(kind == 1 ? &sample.suspects : &sample.ignored) = one;
		sample.groups[ERROR_MAX_KINDS] =
			(struct error_group){ error_network_key(rng_below(rng, 10)), one };
		error_counts_add(&counts, &sample);
	}
	return counts;
}

static void sums_stay_consistent_ordered_and_survive_the_wire(void **state)
{
	(void)state;
	CLEANUP(pb_decoder_fini) struct pb_decoder door;
	struct load_fact load = { .errors.is_present = true }, back;
	uint8_t bytes[FACT_MAX_BYTES];
	uint32_t n_failures = 0;
	struct rng rng;

	pb_decoder_init(&door, FACT_MAX_BYTES);
	rng_seed(&rng, 1);
	for (uint32_t i = 0; i < 1000; i++) {
		const struct error_counts counts = random_counts(&rng, i % ERROR_MAX_SERVICES);

		n_failures += counts.all.failures;
		error_report_add_row(&load.errors, &counts);
	}
	for (size_t i = 0; i < ERROR_MAX_SERVICES; i++) {
		n_failures -= load.errors.rows[i].all.failures;
		assert_true(i == 0 || load.errors.rows[i].all.failures <=
					      load.errors.rows[i - 1].all.failures);
	}
	assert_int_equal(n_failures, 0);
	assert_false(load.errors.is_truncated);

	const struct error_counts one_more = random_counts(&rng, ERROR_MAX_SERVICES);
	error_report_add_row(&load.errors, &one_more);
	for (size_t i = 0; i < ERROR_MAX_SERVICES; i++)
		assert_int_not_equal(load.errors.rows[i].service, ERROR_MAX_SERVICES);
	assert_true(fact_unpack_load(&door, span_of(bytes, fact_pack_load(&load, bytes)), &back));
	assert_true(back.errors.is_present && back.errors.is_truncated);
	assert_int_equal(back.errors.n_rows, ERROR_MAX_SERVICES);
	assert_memory_equal(back.errors.rows, load.errors.rows, 32 * sizeof(*load.errors.rows));

	load.errors.rows[0].all.requests = 0;
	assert_false(fact_unpack_load(&door, span_of(bytes, fact_pack_load(&load, bytes)), &back));
}

static void a_total_keeps_the_worst_edges_apart_and_merges_before_it_drops(void **state)
{
	(void)state;
	static const uint32_t n_services[] = { 1, 10, 30, ERROR_MAX_SERVICES };

	for (size_t k = 0; k < ARRAY_LEN(n_services); k++) {
		struct error_report total = { 0 };

		for (uint32_t i = 0; i < 20 * n_services[k]; i++) {
			uint32_t edge = 1 + i / n_services[k];

			error_report_add_row(&total, &(struct error_counts){
							     .service = i % n_services[k],
							     .edge = edge,
							     .all = { 100, edge == 9 ? 100 : 1 } });
		}
		assert_int_equal(total.rows[0].edge, n_services[k] < ERROR_MAX_SERVICES ? 9 : 0);
		while (total.n_rows > n_services[k])
			error_report_shrink(&total);
		assert_false(total.is_truncated);
		for (size_t i = 0; i < n_services[k]; i++)
			assert_int_equal(total.rows[i].all.failures, 119);
	}
}

/* Two edges fail for service 0, and the other services answer other regions' rows. */
static struct error_report report_with_witnesses(uint32_t n_witnesses)
{
	struct error_report report = { .is_present = true };
	struct error_counts row = { .all = { 10, 0 }, .groups[0] = { KIND, { 5, 0 } } };

	for (row.service = 1; row.service <= n_witnesses; row.service++)
		error_report_add_row(&report, &row);
	row = (struct error_counts){ .all = { 10, 5 }, .groups[0] = { KIND, { 5, 5 } } };
	for (row.edge = 1; row.edge <= 2; row.edge++)
		error_report_add_row(&report, &row);
	return report;
}

static void rows_without_failures_give_way_first(void **state)
{
	(void)state;
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;
	const struct load_fact load = { .errors = report_with_witnesses(ERROR_MAX_SERVICES) };
	struct load_fact back;
	uint8_t bytes[FACT_MAX_BYTES];

	pb_decoder_init(&decoder, FACT_MAX_BYTES);
	for (size_t max = 250; max <= FACT_MAX_BYTES; max *= 2) {
		size_t len = fact_pack_load_within(&load, max, bytes);

		assert_in_range(len, 1, max);
		assert_true(fact_unpack_load(&decoder, span_of(bytes, len), &back));
		assert_memory_equal(back.errors.rows, load.errors.rows,
				    back.errors.n_rows * sizeof(*back.errors.rows));
		assert_int_equal(back.errors.rows[1].edge, 2);
		assert_true(back.errors.lacks_groups && !back.errors.is_truncated);
	}
}

static void groups_give_way_before_the_rows_of_edges(void **state)
{
	(void)state;
	struct error_report report = report_with_witnesses(0);

	assert_false(report.lacks_groups);
	error_report_shrink(&report);
	error_report_shrink(&report);
	assert_true(report.lacks_groups);
	assert_int_equal(report.n_rows, 2);
	assert_int_equal(error_counts_group(&report.rows[0], KIND).requests, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_sum_keeps_the_kinds_and_the_networks_with_the_most_failures),
		cmocka_unit_test(parts_must_fit_into_the_whole),
		cmocka_unit_test(rows_without_failures_give_way_first),
		cmocka_unit_test(groups_give_way_before_the_rows_of_edges),
		cmocka_unit_test(a_total_keeps_the_worst_edges_apart_and_merges_before_it_drops),
		cmocka_unit_test(sums_stay_consistent_ordered_and_survive_the_wire),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
