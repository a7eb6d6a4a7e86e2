/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: the cache stream of a binary upgrade. No stream evicts anything or overfills the store.
 */
#include "core/base/obj.h"
#include "edge/cache/transfer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct cache_conf conf = { .name = "main", .memory_bytes = 2048 };
	struct cache *cache;
	struct transfer_reader reader = { .stores = &cache, .n_stores = 1 };
	struct span bytes = span_of(data, size);
	struct cache_stats stats;

	MUST(cache_new(&conf, INT64_C(1) << 50, &cache) == 0);
	(void)transfer_read(&reader, &bytes, 1);
	transfer_reader_fini(&reader);
	cache_stats(cache, &stats);
	MUST(stats.n_objects == reader.n_objects && !stats.n_evicted &&
	     stats.bytes <= conf.memory_bytes);
	cache_unref(cache);
	return 0;
}
