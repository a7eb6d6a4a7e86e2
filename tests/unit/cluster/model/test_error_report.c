/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/model/error_report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "cluster/codec/fact_codec.h"
#include "core/base/obj.h"
#include "core/base/rng.h"

static void paths_that_differ_in_an_id_count_as_one_if_others_succeed(void **state)
{
	(void)state;
	struct error_sample samples[] = {
		{ 1, 11, 10, .failed = true },  { 2, 12, 10, .failed = true },
		{ 2, 13, 10, .failed = true },  { 5, 14, 10, .failed = true },
		{ 3, 20, 20, .failed = false }, { 4, 20, 20, .failed = false },
	};
	struct error_counts counts = error_counts_of(samples, ARRAY_LEN(samples));

	assert_int_equal(counts.worst_network.key, 2);
	assert_int_equal(counts.worst_path.key, 10);
	assert_int_equal(counts.worst_path.count.failures, 4);
	assert_int_equal(counts.other_paths.requests, 2);
	assert_int_equal(counts.other_paths.failures, 0);

	struct error_sample one_id[] = { { 1, 11, 10, .failed = true },
					 { 2, 12, 10, .failed = false } };
	counts = error_counts_of(one_id, ARRAY_LEN(one_id));
	assert_int_equal(counts.worst_path.key, 11);
	assert_int_equal(counts.other_paths.requests, 1);
}

static struct error_counts random_counts(struct rng *rng, uint32_t service)
{
	struct error_sample samples[40];
	size_t n = 1 + rng_below(rng, ARRAY_LEN(samples));

	for (size_t i = 0; i < n; i++)
		samples[i] = (struct error_sample){ (uint32_t)rng_below(rng, 5),
						    1 + (uint32_t)rng_below(rng, 4), 1,
						    .failed = i == 0 || rng_below(rng, 2) };
	struct error_counts counts = error_counts_of(samples, n);
	counts.service = service;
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
	assert_memory_equal(back.errors.rows, load.errors.rows, sizeof(load.errors.rows));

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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(paths_that_differ_in_an_id_count_as_one_if_others_succeed),
		cmocka_unit_test(a_total_keeps_the_worst_edges_apart_and_merges_before_it_drops),
		cmocka_unit_test(sums_stay_consistent_ordered_and_survive_the_wire),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
