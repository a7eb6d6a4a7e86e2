/* SPDX-License-Identifier: Apache-2.0
 *
 * span: a borrowed range of bytes. It is not NUL-terminated and is never cast to a struct. Its
 * owner defines how long it is valid.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

struct span {
	const uint8_t *at;
	size_t len;
};

#define SPAN_LIT(literal) ((struct span){ (const uint8_t *)(literal), sizeof(literal) - 1 })
#define SPAN_NONE         ((struct span){ NULL, 0 })
/* printf("%.*s", SPAN_FMT(s)) */
#define SPAN_FMT(s) (int)(s).len, (const char *)(s).at

static inline struct span span_of(const void *at, size_t len)
{
	return (struct span){ at, len };
}

static inline struct span span_str(const char *s)
{
	return (struct span){ (const uint8_t *)s, s ? strlen(s) : 0 };
}

static inline bool span_eq(struct span a, struct span b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.at, b.at, a.len) == 0);
}

/* Ignores ASCII case: for host names, header names and schemes. */
static inline bool span_ieq(struct span a, struct span b)
{
	return a.len == b.len &&
	       (a.len == 0 || strncasecmp((const char *)a.at, (const char *)b.at, a.len) == 0);
}

/* Bytewise, as strcmp(): a prefix sorts first. */
static inline int span_compare(struct span a, struct span b)
{
	size_t len = a.len < b.len ? a.len : b.len;
	int order = len ? memcmp(a.at, b.at, len) : 0;

	return order ? order : (a.len > b.len) - (a.len < b.len);
}

static inline bool span_starts(struct span s, struct span prefix)
{
	return s.len >= prefix.len && (prefix.len == 0 || memcmp(s.at, prefix.at, prefix.len) == 0);
}

static inline bool span_ends(struct span s, struct span suffix)
{
	return s.len >= suffix.len &&
	       (suffix.len == 0 || memcmp(s.at + s.len - suffix.len, suffix.at, suffix.len) == 0);
}

/* From `from` to the end; empty past the end. */
static inline struct span span_from(struct span s, size_t from)
{
	if (from > s.len)
		from = s.len;
	if (from) { /* NULL + 0 is undefined in C */
		s.at += from;
		s.len -= from;
	}
	return s;
}

/* Without a leading UTF-8 byte order mark. */
static inline struct span span_skip_bom(struct span s)
{
	return span_starts(s, SPAN_LIT("\xef\xbb\xbf")) ? span_from(s, 3) : s;
}

/* At most the first `n` bytes. */
static inline struct span span_first(struct span s, size_t n)
{
	return (struct span){ s.at, n < s.len ? n : s.len };
}

/* Index of a byte, or s.len. */
static inline size_t span_find(struct span s, uint8_t byte)
{
	const uint8_t *at = s.len ? memchr(s.at, byte, s.len) : NULL;

	return at ? (size_t)(at - s.at) : s.len;
}

/* Removes spaces and tabs from both ends (OWS, RFC 9110 5.6.3). */
static inline struct span span_trim(struct span s)
{
	while (s.len && (s.at[0] == ' ' || s.at[0] == '\t')) {
		s.at++;
		s.len--;
	}
	while (s.len && (s.at[s.len - 1] == ' ' || s.at[s.len - 1] == '\t'))
		s.len--;
	return s;
}

/* Splits off the part before the first `separator`, or everything if there is none. False after the
 * last part. */
static inline bool span_cut(struct span *rest, uint8_t separator, struct span *ret_part)
{
	if (!rest->at)
		return false;
	size_t at = span_find(*rest, separator);
	*ret_part = span_first(*rest, at);
	*rest = at < rest->len ? span_from(*rest, at + 1) : SPAN_NONE;
	return true;
}

/* Whether the comma-separated list has exactly this item. */
static inline bool span_list_has(struct span list, struct span item)
{
	for (struct span one; span_cut(&list, ',', &one);) {
		if (span_eq(one, item))
			return true;
	}
	return false;
}

static inline bool span_in(struct span s, const char *const *strings, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (span_eq(s, span_str(strings[i])))
			return true;
	}
	return false;
}

static inline bool span_in_nocase(struct span s, const char *const *strings, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (span_ieq(s, span_str(strings[i])))
			return true;
	}
	return false;
}

/* NULL, such as an invalid value of a configuration, equals nothing on either side. */
static inline bool string_in(const char *s, const char *const *strings, size_t n)
{
	for (size_t i = 0; s && i < n; i++) {
		if (strings[i] && strcmp(s, strings[i]) == 0)
			return true;
	}
	return false;
}

/* Accepts only decimal digits, at least one, with a value up to `max`. */
static inline bool span_to_u64(struct span s, uint64_t max, uint64_t *ret_value)
{
	uint64_t value = 0;

	if (s.len == 0)
		return false;
	for (size_t i = 0; i < s.len; i++) {
		if (s.at[i] < '0' || s.at[i] > '9' || __builtin_mul_overflow(value, 10, &value) ||
		    __builtin_add_overflow(value, (uint64_t)(s.at[i] - '0'), &value))
			return false;
	}
	if (value > max)
		return false;
	*ret_value = value;
	return true;
}

enum { U64_MAX_DIGITS = 20 };

/* The number in decimal, at the end of `digits`. Hot paths use this instead of snprintf(). */
static inline struct span span_of_u64(uint64_t value, uint8_t digits[static U64_MAX_DIGITS])
{
	size_t at = U64_MAX_DIGITS;

	do {
		digits[--at] = (uint8_t)('0' + value % 10);
		value /= 10;
	} while (value);
	return span_of(digits + at, U64_MAX_DIGITS - at);
}
