/* SPDX-License-Identifier: Apache-2.0
 *
 * hpack_encode: a header is a name index or literal, then a length and a literal value.
 */
#include "edge/http2/hpack_encode.h"

#include <stdio.h>

#include "core/base/obj.h"

enum {
	/* RFC 7541 6. */
	INDEXED = 0x80,
	NOT_INDEXED = 0x00,
	NEVER_INDEXED = 0x10,
	/* RFC 7541 appendix A. */
	STATIC_AUTHORITY = 1,
	STATIC_GET = 2,
	STATIC_POST = 3,
	STATIC_PATH = 4,
	STATIC_PATH_ROOT = 4,
	STATIC_SCHEME_HTTP = 6,
	STATIC_SCHEME_HTTPS = 7,
	STATIC_STATUS = 8,
	INT_MAX_BYTES = 6,
};

struct known_name {
	uint8_t index; /* in the static table; 0: it is not there */
	bool secret;
};

/* clang-format off */
static const struct known_name known_names[HTTP_N_NAMES] = {
	[HTTP_NAME_AUTHORIZATION]  = { 23, true },
	[HTTP_NAME_CONTENT_LENGTH] = { 28, false },
	[HTTP_NAME_CONTENT_TYPE]   = { 31, false },
	[HTTP_NAME_COOKIE]         = { 32, true },
	[HTTP_NAME_DATE]           = { 33, false },
	[HTTP_NAME_EXPECT]         = { 35, false },
	[HTTP_NAME_LOCATION]       = { 46, false },
	[HTTP_NAME_MAX_FORWARDS]   = { 47, false },
	[HTTP_NAME_REFERER]        = { 51, false },
	[HTTP_NAME_RETRY_AFTER]    = { 53, false },
	[HTTP_NAME_SERVER]         = { 54, false },
	[HTTP_NAME_USER_AGENT]     = { 58, false },
	[HTTP_NAME_VIA]            = { 60, false },
};
/* clang-format on */

/* RFC 7541 5.1: an integer whose prefix follows the high bits of `first`. */
static uint8_t *hpack_put_int(uint8_t *at, uint8_t first, unsigned prefix_bits, uint64_t value)
{
	uint8_t max = (uint8_t)((1u << prefix_bits) - 1);

	if (value < max) {
		*at++ = first | (uint8_t)value;
		return at;
	}
	*at++ = first | max;
	for (value -= max; value >= 0x80; value >>= 7)
		*at++ = (uint8_t)(0x80 | (value & 0x7f));
	*at++ = (uint8_t)value;
	return at;
}

static uint8_t *hpack_put_string(uint8_t *at, struct span bytes)
{
	at = hpack_put_int(at, 0, 7, bytes.len);
	if (bytes.len)
		memcpy(at, bytes.at, bytes.len);
	return at + bytes.len;
}

static uint8_t *hpack_put_lower(uint8_t *at, struct span name)
{
	at = hpack_put_int(at, 0, 7, name.len);
	for (size_t i = 0; i < name.len; i++) {
		uint8_t c = name.at[i];
		at[i] = c >= 'A' && c <= 'Z' ? c | 0x20 : c;
	}
	return at + name.len;
}

static void hpack_put_indexed(struct buf *block, uint8_t index)
{
	buf_add_byte(block, INDEXED | index);
}

/* Writes the name as its static table index or, if that is 0, as a literal. */
static void hpack_put_header(struct buf *block, struct known_name known, struct span name,
			     struct span value)
{
	uint8_t *from = buf_reserve(block, (size_t)3 * INT_MAX_BYTES + name.len + value.len);

	if (!from)
		return;
	uint8_t *at =
		hpack_put_int(from, known.secret ? NEVER_INDEXED : NOT_INDEXED, 4, known.index);
	if (!known.index)
		at = hpack_put_lower(at, name);
	at = hpack_put_string(at, value);
	buf_grew(block, (size_t)(at - from));
}

static void hpack_put_known(struct buf *block, uint8_t index, struct span value)
{
	hpack_put_header(block, (struct known_name){ .index = index }, SPAN_NONE, value);
}

static void hpack_put_headers(struct buf *block, const struct http_head *head)
{
	for (size_t i = 0; i < head->n_headers; i++) {
		const struct http_header *header = &head->headers[i];
		struct known_name known = known_names[header->id];
		if (!known.index && span_ieq(header->name, SPAN_LIT("set-cookie")))
			known = (struct known_name){ 55, true };
		hpack_put_header(block, known, header->name, header->value);
	}
}

static void hpack_put_length(struct buf *block, uint64_t length)
{
	uint8_t digits[U64_MAX_DIGITS];

	hpack_put_known(block, known_names[HTTP_NAME_CONTENT_LENGTH].index,
			span_of_u64(length, digits));
}

static void hpack_put_status(struct buf *block, unsigned status)
{
	/* The static table's entries from STATIC_STATUS on. */
	static const uint16_t known[] = { 200, 204, 206, 304, 400, 404, 500 };

	for (size_t i = 0; i < ARRAY_LEN(known); i++) {
		if (known[i] == status) {
			hpack_put_indexed(block, (uint8_t)(STATIC_STATUS + i));
			return;
		}
	}
	const char text[3] = { (char)('0' + status / 100 % 10), (char)('0' + status / 10 % 10),
			       (char)('0' + status % 10) };
	hpack_put_known(block, STATIC_STATUS, span_of(text, sizeof(text)));
}

void h2_encode_response(struct buf *block, const struct http_head *head, struct span date)
{
	bool tunnel = head->body == HTTP_BODY_TUNNEL;

	hpack_put_status(block, tunnel ? 200 : head->status);
	hpack_put_headers(block, head);
	if (head->has_length && !tunnel)
		hpack_put_length(block, head->body_length);
	if (date.len && !http_head_find(head, HTTP_NAME_DATE))
		hpack_put_known(block, known_names[HTTP_NAME_DATE].index, date);
}

static void hpack_put_method(struct buf *block, const struct http_head *head)
{
	if (head->upgrade.len)
		hpack_put_known(block, STATIC_GET, SPAN_LIT("CONNECT"));
	else if (head->method == HTTP_METHOD_GET)
		hpack_put_indexed(block, STATIC_GET);
	else if (head->method == HTTP_METHOD_POST)
		hpack_put_indexed(block, STATIC_POST);
	else
		hpack_put_known(block, STATIC_GET, head->method_text);
}

void h2_encode_request(struct buf *block, const struct http_head *head)
{
	bool https = span_eq(head->scheme, SPAN_LIT("https"));

	hpack_put_method(block, head);
	hpack_put_indexed(block, https ? STATIC_SCHEME_HTTPS : STATIC_SCHEME_HTTP);
	if (span_eq(head->target, SPAN_LIT("/")))
		hpack_put_indexed(block, STATIC_PATH_ROOT);
	else
		hpack_put_known(block, STATIC_PATH, head->target);
	if (head->authority.len)
		hpack_put_known(block, STATIC_AUTHORITY, head->authority);
	if (head->upgrade.len)
		hpack_put_header(block, (struct known_name){ 0 }, SPAN_LIT(":protocol"),
				 head->upgrade);
	hpack_put_headers(block, head);
	if (head->has_length && !head->upgrade.len)
		hpack_put_length(block, head->body_length);
	if (head->accepts_trailers)
		hpack_put_header(block, (struct known_name){ 0 }, SPAN_LIT("te"),
				 SPAN_LIT("trailers"));
}

void h2_encode_trailers(struct buf *block, const struct http_head *trailers)
{
	hpack_put_headers(block, trailers);
}
