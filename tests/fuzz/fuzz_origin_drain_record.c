/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a record of origin drains adds only origins of the region, and nothing the second time.
 */
#include "cluster/records/origin_drain_record.h"
#include "core/base/json_fields.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(json_drop) json_t *drains = json_array();

	(void)origin_drains_merge(drains, span_of(data, size), "eu", 1000);
	MUST(!origin_drains_merge(drains, span_of(data, size), "eu", 1000));
	JSON_EACH (drain, drains)
		MUST(has_text(drain, "region", "eu") && span_at(drain, "pool").len);
	return 0;
}
