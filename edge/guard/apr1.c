/* SPDX-License-Identifier: Apache-2.0
 *
 * apr1: the $1$ algorithm of crypt(5), with a different magic string.
 */
#include "edge/guard/apr1.h"

#include <stdio.h>

#include "core/base/crypto.h"
#include "core/base/error.h"

enum { MAX_SALT = 8, ROUNDS = 1000 };

static const char prefix[] = "$apr1$";

bool apr1_is_hash(const char *hash)
{
	return strncmp(hash, prefix, sizeof(prefix) - 1) == 0;
}

/* Hashes a digest repeated to the password's length, then one byte per bit of that length. */
static bool apr1_first_digest(struct span password, struct span salt, uint8_t *digest)
{
	const struct span twice[] = { password, salt, password };
	struct span parts[3 + 512 / CRYPTO_MD5_BYTES + 1 + 16] = { password, SPAN_LIT("$apr1$"),
								   salt };
	uint8_t mixed[CRYPTO_MD5_BYTES];
	size_t n = 3;

	if (password.len > 512 || crypto_md5(twice, 3, mixed) < 0)
		return false;
	for (size_t left = password.len; left;) {
		size_t len = left < CRYPTO_MD5_BYTES ? left : CRYPTO_MD5_BYTES;
		parts[n++] = span_of(mixed, len);
		left -= len;
	}
	for (size_t bits = password.len; bits; bits >>= 1)
		parts[n++] = bits & 1 ? span_of("", 1) : span_first(password, 1);
	return crypto_md5(parts, n, digest) == 0;
}

static bool apr1_rounds(struct span password, struct span salt, uint8_t *digest)
{
	for (unsigned i = 0; i < ROUNDS; i++) {
		struct span last = span_of(digest, CRYPTO_MD5_BYTES), parts[4];
		size_t n = 0;
		parts[n++] = i & 1 ? password : last;
		if (i % 3)
			parts[n++] = salt;
		if (i % 7)
			parts[n++] = password;
		parts[n++] = i & 1 ? last : password;
		uint8_t next[CRYPTO_MD5_BYTES];
		if (crypto_md5(parts, n, next) < 0)
			return false;
		memcpy(digest, next, sizeof(next));
	}
	return true;
}

/* The format has its own byte order and base64 alphabet. */
static void apr1_encode(const uint8_t *digest, char *text)
{
	static const char alphabet[] =
		"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	static const uint8_t order[6][3] = { { 0, 6, 12 }, { 1, 7, 13 }, { 2, 8, 14 },
					     { 3, 9, 15 }, { 4, 10, 5 }, { 11, 11, 11 } };

	for (size_t i = 0; i < 6; i++) {
		uint32_t bits = digest[order[i][2]];
		if (i < 5)
			bits |= (uint32_t)digest[order[i][0]] << 16 | (uint32_t)digest[order[i][1]]
									      << 8;
		for (size_t k = 0; k < (i < 5 ? 4 : 2); k++, bits >>= 6)
			*text++ = alphabet[bits & 63];
	}
	*text = '\0';
}

int apr1_hash(struct span password, const char *setting, char ret_hash[APR1_BYTES])
{
	const char *from = setting + sizeof(prefix) - 1;
	struct span salt = span_of(from, strcspn(from, "$"));
	uint8_t digest[CRYPTO_MD5_BYTES];
	char text[32];

	salt = span_first(salt, MAX_SALT);
	if (!apr1_first_digest(password, salt, digest) || !apr1_rounds(password, salt, digest))
		return err_new(-EIO);
	apr1_encode(digest, text);
	snprintf(ret_hash, APR1_BYTES, "%s%.*s$%s", prefix, SPAN_FMT(salt), text);
	crypto_wipe(digest, sizeof(digest));
	return 0;
}
