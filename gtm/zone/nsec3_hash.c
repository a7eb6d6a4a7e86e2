/* SPDX-License-Identifier: Apache-2.0
 *
 * nsec3_hash: NSEC3 parameters, iterated SHA-1 and base32hex labels.
 */
#include "gtm/zone/nsec3_hash.h"

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "gtm/zone/wire.h"

enum { SHA1 = 1, SALT_AT = 5, WORD_BYTES = 5, WORD_CHARS = 8, CHAR_BITS = 5 };

bool nsec3_params_read(struct span rdata, struct nsec3_params *ret_params)
{
	if (rdata.len < SALT_AT || rdata.at[0] != SHA1 ||
	    rdata.len != (size_t)SALT_AT + rdata.at[4] ||
	    wire_get_u16(rdata.at + 2) > NSEC3_MAX_ITERATIONS)
		return false;
	ret_params->iterations = wire_get_u16(rdata.at + 2);
	ret_params->salt_len = rdata.at[4];
	memcpy(ret_params->salt, rdata.at + SALT_AT, ret_params->salt_len);
	return true;
}

int nsec3_hash(const struct nsec3_params *params, struct span name, uint8_t ret_hash[NSEC3_HASH])
{
	uint8_t salted[WIRE_MAX_NAME + sizeof(params->salt)];
	size_t len = name.len;
	int r = 0;

	memcpy(salted, name.at, name.len);
	for (unsigned i = 0; r == 0 && i <= params->iterations; i++) {
		memcpy(salted + len, params->salt, params->salt_len);
		r = crypto_sha1(span_of(salted, len + params->salt_len), ret_hash);
		memcpy(salted, ret_hash, NSEC3_HASH);
		len = NSEC3_HASH;
	}
	return err_pass(r);
}

void nsec3_label(const uint8_t hash[NSEC3_HASH], uint8_t ret_label[NSEC3_LABEL])
{
	static const char digits[] = "0123456789abcdefghijklmnopqrstuv";
	uint8_t *at = ret_label;

	*at++ = NSEC3_LABEL - 1;
	for (size_t i = 0; i < NSEC3_HASH; i += WORD_BYTES) {
		uint64_t word = (uint64_t)hash[i] << 32 | wire_get_u32(hash + i + 1);
		for (unsigned k = WORD_CHARS; k-- > 0;)
			*at++ = (uint8_t)digits[word >> k * CHAR_BITS & 31];
	}
}
