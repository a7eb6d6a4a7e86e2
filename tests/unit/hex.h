/* SPDX-License-Identifier: Apache-2.0
 *
 * hex: test vectors in hexadecimal. Include it after cmocka.h.
 */
#pragma once

#include "core/base/small_file.h"

/* The bytes of a string literal. They live until the end of the enclosing block. */
#define HEX(text)                   hex_span(text, (uint8_t[sizeof(text) / 2 + 1]){ 0 })
#define assert_hex_equal(at_, text) assert_memory_equal(at_, HEX(text).at, sizeof(text) / 2)

static inline struct span hex_span(const char *text, uint8_t *bytes)
{
	assert_true(hex_read(span_str(text), bytes, strlen(text) / 2));
	return span_of(bytes, strlen(text) / 2);
}
