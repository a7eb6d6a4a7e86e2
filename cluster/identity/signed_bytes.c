/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_bytes: signs and verifies a body within a domain.
 */
#include "cluster/identity/signed_bytes.h"

#include "core/base/error.h"
#include "core/base/obj.h"

static void init_signing_input(struct buf *input, const char *domain, struct span body)
{
	buf_init(input, SIZE_MAX);
	buf_add(input, span_of(domain, strlen(domain) + 1));
	buf_add(input, body);
}

int signed_bytes_pack(const struct sign_key *key, const char *domain, struct span body,
		      struct buf *out)
{
	CLEANUP(buf_fini) struct buf input;
	uint8_t signature[CRYPTO_SIGNATURE_BYTES];

	init_signing_input(&input, domain, body);
	int r = input.failed ? err_new(-ENOMEM) : crypto_sign(key, buf_span(&input), signature);
	if (r < 0)
		return err_pass(r);
	buf_add(out, span_of(signature, sizeof(signature)));
	buf_add(out, body);
	return out->failed ? err_new(-ENOMEM) : 0;
}

bool signed_bytes_verify(const struct verify_key *key, const char *domain, struct span bytes,
			 struct span *ret_body)
{
	CLEANUP(buf_fini) struct buf input;

	*ret_body = span_from(bytes, CRYPTO_SIGNATURE_BYTES);
	init_signing_input(&input, domain, *ret_body);
	return bytes.len >= CRYPTO_SIGNATURE_BYTES && !input.failed &&
	       crypto_verify(key, buf_span(&input), span_first(bytes, CRYPTO_SIGNATURE_BYTES));
}

bool signed_bytes_open(const uint8_t public_key[CRYPTO_KEY_BYTES], const char *domain,
		       struct span bytes, struct span *ret_body)
{
	struct verify_key *key;

	*ret_body = span_from(bytes, CRYPTO_SIGNATURE_BYTES);
	if (verify_key_new(public_key, &key) < 0)
		return false;
	bool is_valid = signed_bytes_verify(key, domain, bytes, ret_body);
	verify_key_free(key);
	return is_valid;
}
