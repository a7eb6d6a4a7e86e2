/* SPDX-License-Identifier: Apache-2.0
 *
 * Fuzzes core/format: the version fields of a stored file.
 */
#include "core/base/must.h"
#include "core/state/format_version.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct span text = span_of(data, size);
	uint64_t at_start = format_number_after(text, "version ");
	uint64_t in_line = format_number_in_line(text, "version ");

	MUST(at_start == 0 || at_start == in_line);
	(void)format_number_in_json(text, "version");
	return 0;
}
