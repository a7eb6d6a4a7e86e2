/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: another edge's stamp, as text and as the bytes inside it. No stamp gets an object past a
 * local purge, unless it dates the object after that purge.
 */
#include "core/base/crypto.h"
#include "core/base/obj.h"
#include "edge/cache/coherence.h"

enum { MAX_BYTES = 600 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct cache *cache;
	static uint64_t before_purge;
	const struct cache_key key = { .text = SPAN_LIT("/"), .url_len = 1 };
	char text[CRYPTO_BASE64_BYTES(MAX_BYTES)];
	struct cache_inflight *inflight;
	uint64_t seq;

	if (!cache) {
		const struct cache_conf conf = { .name = "fuzz", .memory_bytes = 1 << 20 };
		MUST(cache_new(&conf, INT64_C(1) << 50, &cache) == 0);
		before_purge = cache_next_seq(cache);
		MUST(cache_purge(cache, &(struct purge){ .kind = PURGE_ALL }, &seq) == 0);
	}
	MUST(cache_lead(cache, &key, &inflight) == 0);
	crypto_base64(span_of(data, MIN(size, (size_t)MAX_BYTES)), text);
	const struct span stamps[] = { span_of(data, size), span_str(text) };
	for (size_t i = 0; i < ARRAY_LEN(stamps); i++) {
		if (coherence_check(inflight, stamps[i], NULL, 0, &seq) != PURGE_HARD)
			MUST(seq > before_purge && seq <= inflight_fetch_seq(inflight));
	}
	inflight_retry(inflight);
	inflight_unref(inflight);
	return 0;
}
