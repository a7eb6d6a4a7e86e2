/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the rows that are read from a primary record encode to the same bytes.
 */
#include "cluster/records/primary_record.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_of(data, size);
	struct primary_row row;
	struct buf again;

	buf_init(&again, size + 1);
	while (primary_record_next(&rest, &row)) {
		MUST(strlen(row.region) < VIEW_NAME_MAX && strlen(row.other) < VIEW_NAME_MAX);
		primary_record_add(&again, &row);
	}
	MUST(span_eq(buf_span(&again), span_of(data, size - rest.len)));
	buf_fini(&again);
	return 0;
}
