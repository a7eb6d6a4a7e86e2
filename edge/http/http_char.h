/* SPDX-License-Identifier: Apache-2.0
 *
 * http_char: the character classes of HTTP heads in all versions, and SIMD searches for the first
 * byte outside a class, 16 bytes (one lane) at a time. Any thread.
 *
 * Every x86-64 has SSE2; other CPUs use portable loops that the compiler vectorizes. The unit test
 * checks both against the table. AVX2 is not used: even without run-time dispatch, it saved only 4
 * to 6% on heads of 300 bytes or more, and nothing measurable on short ones.
 */
#pragma once

#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "core/base/span.h"

enum {
	HTTP_CHAR_TOKEN = 1, /* tchar, RFC 9110 5.6.2 */
	HTTP_CHAR_VALUE = 2, /* field-content with its inner spaces: HTAB, SP, VCHAR, obs-text */
	/* VCHAR except '#', and non-ASCII bytes: clients send more than RFC 3986 allows, and the
	 * origin decides */
	HTTP_CHAR_TARGET = 4,
	HTTP_CHAR_LOWER = 8, /* tchar except A to Z: names in HTTP/2 (RFC 9113 8.2.1) */
	HTTP_CHAR_HEX = 16,
	HTTP_CHAR_NAME = 32, /* letters, digits, '-': typical header names */
};

enum { HTTP_LANE_BYTES = 16 };

extern const uint8_t http_chars[256];

static inline bool http_char_is(uint8_t byte, unsigned kinds)
{
	return (http_chars[byte] & kinds) != 0;
}

static inline bool http_all(struct span s, unsigned kinds)
{
	for (size_t i = 0; i < s.len; i++) {
		if (!http_char_is(s.at[i], kinds))
			return false;
	}
	return true;
}

static inline bool http_is_token(struct span s)
{
	return s.len && http_all(s, HTTP_CHAR_TOKEN);
}

/* Returns the value of a hexadecimal digit, or -1. */
static inline int http_hex_value(uint8_t byte)
{
	if (byte >= '0' && byte <= '9')
		return byte - '0';
	byte |= 0x20;
	return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

/* Returns whether '%' and two hexadecimal digits start at `at`. */
static inline bool http_is_escape(struct span text, size_t at)
{
	return text.len - at >= 3 && text.at[at] == '%' &&
	       http_char_is(text.at[at + 1], HTTP_CHAR_HEX) &&
	       http_char_is(text.at[at + 2], HTTP_CHAR_HEX);
}

/* ---- lanes: a mask with one bit for each of 16 bytes ---- */

/* Marks the bytes that are not of this kind. */
static inline unsigned http_lane_portable(const uint8_t *at, unsigned kind)
{
	unsigned mask = 0;

	for (unsigned i = 0; i < HTTP_LANE_BYTES; i++)
		mask |= (unsigned)!(http_chars[at[i]] & kind) << i;
	return mask;
}

static inline unsigned http_lane_equal_portable(const uint8_t *at, uint8_t byte)
{
	unsigned mask = 0;

	for (unsigned i = 0; i < HTTP_LANE_BYTES; i++)
		mask |= (unsigned)(at[i] == byte) << i;
	return mask;
}

#ifdef __SSE2__
static inline __m128i http_lane_load(const uint8_t *at)
{
	return _mm_loadu_si128((const __m128i *)(const void *)at);
}

/* Marks the unsigned bytes from `first` to `last`. */
static inline __m128i http_lane_between(__m128i bytes, uint8_t first, uint8_t last)
{
	__m128i from_first = _mm_sub_epi8(bytes, _mm_set1_epi8((char)first));

	return _mm_cmpeq_epi8(_mm_min_epu8(from_first, _mm_set1_epi8((char)(last - first))),
			      from_first);
}

/* Marks DEL and the bytes below 0x20, except HTAB. */
static inline unsigned http_lane_not_value(const uint8_t *at)
{
	__m128i bytes = http_lane_load(at);
	__m128i low = http_lane_between(bytes, 0, 0x1f);
	__m128i tab = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\t'));
	__m128i del = _mm_cmpeq_epi8(bytes, _mm_set1_epi8(0x7f));

	return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_andnot_si128(tab, low), del));
}

/* 0x20 and below, '#' and DEL. */
static inline unsigned http_lane_not_target(const uint8_t *at)
{
	__m128i bytes = http_lane_load(at);
	__m128i low = http_lane_between(bytes, 0, 0x20);
	__m128i mark = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('#'));
	__m128i del = _mm_cmpeq_epi8(bytes, _mm_set1_epi8(0x7f));

	return (unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_or_si128(mark, low), del));
}

static inline unsigned http_lane_not_name(const uint8_t *at)
{
	__m128i bytes = http_lane_load(at);
	__m128i letter = http_lane_between(_mm_or_si128(bytes, _mm_set1_epi8(0x20)), 'a', 'z');
	__m128i digit = http_lane_between(bytes, '0', '9');
	__m128i dash = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('-'));

	return 0xffff &
	       ~(unsigned)_mm_movemask_epi8(_mm_or_si128(_mm_or_si128(letter, digit), dash));
}

static inline unsigned http_lane_equal(const uint8_t *at, uint8_t byte)
{
	return (unsigned)_mm_movemask_epi8(
		_mm_cmpeq_epi8(http_lane_load(at), _mm_set1_epi8((char)byte)));
}
#else
static inline unsigned http_lane_not_value(const uint8_t *at)
{
	return http_lane_portable(at, HTTP_CHAR_VALUE);
}

static inline unsigned http_lane_not_target(const uint8_t *at)
{
	return http_lane_portable(at, HTTP_CHAR_TARGET);
}

static inline unsigned http_lane_not_name(const uint8_t *at)
{
	return http_lane_portable(at, HTTP_CHAR_NAME);
}

static inline unsigned http_lane_equal(const uint8_t *at, uint8_t byte)
{
	return http_lane_equal_portable(at, byte);
}
#endif

/* Marks which of up to 64 bytes are invalid in a header value. It never reads past `len`: the tail
 * is covered by a last lane that overlaps the previous one. */
static inline uint64_t http_controls(const uint8_t *at, size_t len)
{
	uint64_t mask = 0;
	size_t i = 0;

	if (len == 64)
		return (uint64_t)http_lane_not_value(at) |
		       (uint64_t)http_lane_not_value(at + 16) << 16 |
		       (uint64_t)http_lane_not_value(at + 32) << 32 |
		       (uint64_t)http_lane_not_value(at + 48) << 48;
	if (len < HTTP_LANE_BYTES) {
		for (; i < len; i++)
			mask |= (uint64_t)!http_char_is(at[i], HTTP_CHAR_VALUE) << i;
		return mask;
	}
	for (; i + HTTP_LANE_BYTES <= len; i += HTTP_LANE_BYTES)
		mask |= (uint64_t)http_lane_not_value(at + i) << i;
	i = len - HTTP_LANE_BYTES;
	return mask | (uint64_t)http_lane_not_value(at + i) << i;
}

/* ---- searches: the index of the first match at or after `from`, or s.len ---- */

#define HTTP_FIND(s, from, lane_mask, is_meant)                                                    \
	size_t at = (from);                                                                        \
	for (; (s).len - at >= HTTP_LANE_BYTES; at += HTTP_LANE_BYTES) {                           \
		const uint8_t *lane = (s).at + at;                                                 \
		unsigned mask = (lane_mask);                                                       \
		if (mask)                                                                          \
			return at + (unsigned)__builtin_ctz(mask);                                 \
	}                                                                                          \
	if ((s).len >= HTTP_LANE_BYTES && at < (s).len) {                                          \
		const uint8_t *lane = (s).at + (s).len - HTTP_LANE_BYTES;                          \
		unsigned mask = (lane_mask) >> (at - ((s).len - HTTP_LANE_BYTES));                 \
		return mask ? at + (unsigned)__builtin_ctz(mask) : (s).len;                        \
	}                                                                                          \
	while (at < (s).len && !(is_meant))                                                        \
		at++;                                                                              \
	return at

/* Finds CR, LF or another control character except HTAB. */
static inline size_t http_find_control(struct span s, size_t from)
{
	HTTP_FIND(s, from, http_lane_not_value(lane), !http_char_is(s.at[at], HTTP_CHAR_VALUE));
}

/* Finds the end of a request target, or an invalid byte in it. */
static inline size_t http_find_target_end(struct span s, size_t from)
{
	HTTP_FIND(s, from, http_lane_not_target(lane), !http_char_is(s.at[at], HTTP_CHAR_TARGET));
}

/* Skips letters, digits and '-'. */
static inline size_t http_find_not_name(struct span s, size_t from)
{
	HTTP_FIND(s, from, http_lane_not_name(lane), !http_char_is(s.at[at], HTTP_CHAR_NAME));
}

static inline size_t http_find_cr(struct span s, size_t from)
{
	HTTP_FIND(s, from, http_lane_equal(lane, '\r'), s.at[at] == '\r');
}

#undef HTTP_FIND

/* Returns the length of the token at `from`. A typical header name of up to 15 bytes takes one
 * step. */
static inline size_t http_token_len(struct span s, size_t from)
{
	size_t n = 0;

	if (s.len - from >= HTTP_LANE_BYTES) {
		unsigned mask = http_lane_not_name(s.at + from);
		n = mask ? (unsigned)__builtin_ctz(mask) : HTTP_LANE_BYTES;
		if (mask && s.at[from + n] == ':')
			return n;
	}
	while (n < s.len - from && http_char_is(s.at[from + n], HTTP_CHAR_TOKEN))
		n++;
	return n;
}
