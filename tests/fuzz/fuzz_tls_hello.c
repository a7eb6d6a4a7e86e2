/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_tls_hello: any bytes. What is found in a part of them is what is found in all: a client
 * cannot be sent to one server by how it cuts its hello.
 */
#include "core/base/must.h"
#include "edge/tcp/client_hello.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void within(struct span part, const struct tls_hello *hello)
{
	MUST(part.len == 0 || (part.at > hello->message &&
			       part.at + part.len <= hello->message + sizeof(hello->message)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct tls_hello whole, part;
	int outcome = tls_hello_parse(span_of(data, size), &whole);
	struct span rest, protocol;

	if (outcome == TLS_HELLO_PARSED) {
		within(whole.server_name, &whole);
		within(whole.alpn, &whole);
		MUST(whole.server_name.len <= 255);
		rest = whole.alpn;
		while (tls_alpn_next(&rest, &protocol))
			MUST(protocol.len > 0);
		MUST(rest.len == 0);
	}
	for (size_t len = 0; len < size; len += 1 + len / 8) {
		int early = tls_hello_parse(span_of(data, len), &part);
		MUST(early == TLS_HELLO_NEED_MORE || early == outcome);
		if (early == TLS_HELLO_PARSED)
			MUST(span_eq(part.server_name, whole.server_name) &&
			     span_eq(part.alpn, whole.alpn));
	}
	return 0;
}
