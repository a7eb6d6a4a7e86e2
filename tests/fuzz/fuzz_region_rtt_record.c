/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a record of round-trip times between regions is decoded, encoded and decoded again.
 */
#include "cluster/records/region_rtt_record.h"
#include "core/base/obj.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct region_rtts first, second;
	CLEANUP(buf_fini) struct buf record;

	buf_init(&record, size + 1);
	region_rtts_unpack(span_of(data, size), &first);
	region_rtts_pack(&first, &record);
	region_rtts_unpack(buf_span(&record), &second);
	MUST(!record.failed && first.n == second.n && !region_rtts_have_changed(&first, &second));
	return 0;
}
