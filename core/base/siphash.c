/* SPDX-License-Identifier: Apache-2.0
 *
 * siphash: follows Aumasson and Bernstein, "SipHash: a fast short-input PRF".
 */
#include "core/base/siphash.h"

#include <endian.h>
#include <string.h>

enum { COMPRESSION_ROUNDS = 2, FINALIZATION_ROUNDS = 4 };

struct sip_state {
	uint64_t a, b, c, d;
};

static uint64_t sip_rotl(uint64_t x, unsigned bits)
{
	return x << bits | x >> (64 - bits);
}

static void sip_rounds(struct sip_state *s, int n_rounds)
{
	for (; n_rounds > 0; n_rounds--) {
		s->a += s->b;
		s->c += s->d;
		s->b = sip_rotl(s->b, 13) ^ s->a;
		s->d = sip_rotl(s->d, 16) ^ s->c;
		s->a = sip_rotl(s->a, 32) + s->d;
		s->c += s->b;
		s->d = sip_rotl(s->d, 21) ^ s->a;
		s->b = sip_rotl(s->b, 17) ^ s->c;
		s->c = sip_rotl(s->c, 32);
	}
}

static void sip_compress(struct sip_state *s, uint64_t word)
{
	s->d ^= word;
	sip_rounds(s, COMPRESSION_ROUNDS);
	s->a ^= word;
}

/* `len` is at most 8. */
static uint64_t load_le64(const uint8_t *at, size_t len)
{
	uint64_t word = 0;

	if (len)
		memcpy(&word, at, len);
	return le64toh(word);
}

uint64_t siphash(const uint8_t key[SIPHASH_KEY_BYTES], struct span bytes)
{
	uint64_t k0 = load_le64(key, 8), k1 = load_le64(key + 8, 8);
	struct sip_state s = { k0 ^ 0x736f6d6570736575, k1 ^ 0x646f72616e646f6d,
			       k0 ^ 0x6c7967656e657261, k1 ^ 0x7465646279746573 };
	uint64_t len = bytes.len;

	for (; bytes.len >= 8; bytes = span_from(bytes, 8))
		sip_compress(&s, load_le64(bytes.at, 8));
	sip_compress(&s, load_le64(bytes.at, bytes.len) | len << 56);
	s.c ^= 0xff;
	sip_rounds(&s, FINALIZATION_ROUNDS);
	return s.a ^ s.b ^ s.c ^ s.d;
}
