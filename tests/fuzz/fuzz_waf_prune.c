/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_waf_prune: pruning changes only the first byte of rules that skip.
 */
#include "core/base/obj.h"
#include "edge/guard/waf_prune.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(free_drop) uint8_t *text = size ? malloc(size) : NULL;

	if (!text)
		return 0;
	memcpy(text, data, size);
	waf_prune_gates(text, size, span_of(data, size));
	for (size_t i = 0; i < size; i++)
		MUST(text[i] == data[i] ||
		     (text[i] == '#' &&
		      span_starts(span_of(data + i, size - i), SPAN_LIT("SecRule TX:"))));
	return 0;
}
