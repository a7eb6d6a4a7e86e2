/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a purge as another edge says it: what is understood is said in the same way again.
 */
#include "core/base/must.h"
#include "edge/purge/cluster_purge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct edge_purge purge;
	struct buf again;

	if (!purge_event_read(span_of(data, size), &purge))
		return 0;
	buf_init(&again, 8192);
	purge_event_put(&again, &purge);
	MUST(span_eq(buf_span(&again), span_of(data, size)));
	buf_fini(&again);
	return 0;
}
