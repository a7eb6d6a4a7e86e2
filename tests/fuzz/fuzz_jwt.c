/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_jwt: a token before anybody knows whether it is a good one, and its claims as if it were.
 * The first byte says whether the rest is the whole of it, or a head and a payload not yet in
 * base64url, a line each.
 */
#include "core/base/crypto.h"
#include "core/base/obj.h"
#include "edge/guard/jwt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void url64(struct span bytes, struct buf *out)
{
	char *text = malloc(CRYPTO_BASE64_BYTES(bytes.len));

	MUST(text);
	crypto_base64(bytes, text);
	for (const char *at = text; *at && *at != '='; at++)
		buf_add_byte(out, *at == '+' ? '-' : *at == '/' ? '_' : (uint8_t)*at);
	free(text);
}

static void token_look(struct span text)
{
	struct jwt_token token;
	struct buf identity;

	if (!jwt_token_read(text, &token))
		return;
	MUST(token.alg > JWT_ALG_NONE && token.alg < JWT_N_ALGS);
	MUST(token.signature_bytes <= JWT_MAX_SIGNATURE && token.signed_part.len < text.len);
	buf_init(&identity, JWT_MAX_BYTES);
	if (jwt_token_identity(&token, &identity) && !identity.failed) {
		struct span claims = buf_span(&identity), user, name, value;
		MUST(span_cut(&claims, '\0', &user));
		struct span rest = claims;
		while (rest.len && span_cut(&rest, '\0', &name)) {
			MUST(span_cut(&rest, '\0', &value));
			MUST(jwt_claim(claims, name).at);
		}
		(void)jwt_claims_time(claims, 1000000, 10);
	}
	buf_fini(&identity);
	jwt_token_fini(&token);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_from(span_of(data, size), 1), head;
	struct buf text;

	if (size == 0)
		return 0;
	if (data[0] == '=') {
		token_look(rest);
		return 0;
	}
	buf_init(&text, 1 << 20);
	if (span_cut(&rest, '\n', &head)) {
		url64(head, &text);
		buf_add_byte(&text, '.');
		url64(rest, &text);
		buf_add_str(&text, ".AAAA");
		token_look(buf_span(&text));
	}
	buf_fini(&text);
	return 0;
}
