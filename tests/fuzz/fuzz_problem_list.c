/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_problem_list: another member's problems, packed or finished, are merged into a list.
 */
#include "daemon/problems/problem_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char error[160];
	CLEANUP(json_drop)
	json_t *input = json_from(span_of(data, size), size, error, sizeof(error));
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	problem_list_about(&list, "edge-1");
	problem_list_unpack(&list, input);
	CLEANUP(json_drop) json_t *output = problem_list_to_json(&list);
	MUST(output && (json_array_size(output) > 0) == (json_array_size(input) > 0));
	MUST(problem_digest(input) != 0);
	CLEANUP(json_drop) json_t *counts = problem_counts_of(output);
	problem_counts_raise(counts, input);
	problem_list_merge_into(&list, input);
	return 0;
}
