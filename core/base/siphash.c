/* SPDX-License-Identifier: Apache-2.0
 *
 * siphash: follows Aumasson and Bernstein, "SipHash: a fast short-input PRF".
 */
#include "core/base/siphash.h"

#include <endian.h>
#include <string.h>

enum { ROUNDS_A_WORD = 2, ROUNDS_AT_THE_END = 4 };

struct state {
	uint64_t a, b, c, d;
};

static uint64_t rotate(uint64_t x, unsigned bits)
{
	return x << bits | x >> (64 - bits);
}

static void mix(struct state *s, int n_rounds)
{
	for (; n_rounds > 0; n_rounds--) {
		s->a += s->b;
		s->c += s->d;
		s->b = rotate(s->b, 13) ^ s->a;
		s->d = rotate(s->d, 16) ^ s->c;
		s->a = rotate(s->a, 32) + s->d;
		s->c += s->b;
		s->d = rotate(s->d, 21) ^ s->a;
		s->b = rotate(s->b, 17) ^ s->c;
		s->c = rotate(s->c, 32);
	}
}

static void take(struct state *s, uint64_t word)
{
	s->d ^= word;
	mix(s, ROUNDS_A_WORD);
	s->a ^= word;
}

/* `len` is at most 8. */
static uint64_t word_at(const uint8_t *at, size_t len)
{
	uint64_t word = 0;

	if (len)
		memcpy(&word, at, len);
	return le64toh(word);
}

uint64_t siphash(const uint8_t key[SIPHASH_KEY_BYTES], struct span bytes)
{
	uint64_t k0 = word_at(key, 8), k1 = word_at(key + 8, 8);
	struct state s = { k0 ^ 0x736f6d6570736575, k1 ^ 0x646f72616e646f6d,
			   k0 ^ 0x6c7967656e657261, k1 ^ 0x7465646279746573 };
	uint64_t len = bytes.len;

	for (; bytes.len >= 8; bytes = span_from(bytes, 8))
		take(&s, word_at(bytes.at, 8));
	take(&s, word_at(bytes.at, bytes.len) | len << 56);
	s.c ^= 0xff;
	mix(&s, ROUNDS_AT_THE_END);
	return s.a ^ s.b ^ s.c ^ s.d;
}
