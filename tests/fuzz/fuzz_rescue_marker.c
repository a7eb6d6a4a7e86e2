/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: what another edge says of a client: what is understood can be said again, and breaks no
 * head.
 */
#include "core/base/crypto.h"
#include "edge/rescue/rescue_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum { MAX_BYTES = 4096 };
	char text[CRYPTO_BASE64_BYTES(MAX_BYTES)];
	struct rescue_header marker, again;
	struct arena arena;

	arena_init(&arena, 1 << 20);
	(void)rescue_header_read(span_of(data, size), &arena, &marker);
	crypto_base64(span_first(span_of(data, size), MAX_BYTES), text);
	if (rescue_header_read(span_str(text), &arena, &marker)) {
		MUST(rescue_header_read(rescue_header_write(&marker, &arena), &arena, &again));
		MUST(span_eq(marker.guards, again.guards));
		MUST(span_find(marker.client.id, '\n') == marker.client.id.len);
	}
	arena_fini(&arena);
	return 0;
}
