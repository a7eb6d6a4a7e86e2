/* SPDX-License-Identifier: Apache-2.0
 *
 * h2_header_decode: validates each header as the inflater emits it. After a block's first error,
 * its headers are skipped but still inflated, because the dynamic table belongs to the connection.
 */
#include "edge/http2/h2_header_decode.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/http/header_validation.h"

enum {
	ENTRY_OVERHEAD_BYTES = 32, /* RFC 7541 4.1 */
	/* Up to this multiple of the limit is decoded, to answer 431 and keep the connection. */
	BOMB_FACTOR = 8,
};

enum pseudo {
	PSEUDO_METHOD = 1,
	PSEUDO_SCHEME = 2,
	PSEUDO_AUTHORITY = 4,
	PSEUDO_PATH = 8,
	PSEUDO_PROTOCOL = 16,
	PSEUDO_STATUS = 32,
};

int h2_decoder_init(struct h2_decoder *decoder, const struct h2_decode_limits *limits)
{
	*decoder = (struct h2_decoder){ .limits = *limits };
	return nghttp2_hd_inflate_new(&decoder->inflater) == 0 ? 0 : err_new(-ENOMEM);
}

void h2_decoder_fini(struct h2_decoder *decoder)
{
	if (decoder->inflater)
		nghttp2_hd_inflate_del(decoder->inflater);
	decoder->inflater = NULL;
}

size_t h2_decode_list_size(const struct h2_decode_limits *limits)
{
	return limits->max_bytes + (size_t)limits->max_headers * ENTRY_OVERHEAD_BYTES;
}

void h2_decode_begin(struct h2_decoder *decoder, enum h2_block kind, struct http_head *head,
		     struct span scheme)
{
	decoder->kind = kind;
	decoder->head = head;
	decoder->outcome = H2_DECODED;
	decoder->error = HTTP_ERROR_NONE;
	decoder->bytes = decoder->list_bytes = 0;
	decoder->seen = 0;
	decoder->headers_begun = false;
	decoder->cookie = NULL;
	decoder->scheme = scheme;
	decoder->host = SPAN_NONE;
	decoder->protocol = SPAN_NONE;
	if (!head)
		return;
	head->version_major = 2;
	head->version_minor = 0;
}

static void hpack_fail(struct h2_decoder *decoder, enum h2_decoded outcome,
		       enum http_error_kind kind)
{
	if (decoder->outcome != H2_DECODED)
		return;
	decoder->outcome = (uint8_t)outcome;
	decoder->error = (uint8_t)kind;
	decoder->error_name = SPAN_NONE;
}

static struct span hpack_copy(struct h2_decoder *decoder, struct span bytes)
{
	struct span copy = arena_copy(decoder->head->arena, bytes);

	if (!copy.at)
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
	return copy;
}

/* ---- pseudo-headers (RFC 9113 8.3) ---- */

static enum pseudo pseudo_of(struct span name)
{
	static const struct {
		const char *name;
		enum pseudo bit;
	} known[] = {
		{ ":method", PSEUDO_METHOD },     { ":path", PSEUDO_PATH },
		{ ":scheme", PSEUDO_SCHEME },     { ":authority", PSEUDO_AUTHORITY },
		{ ":protocol", PSEUDO_PROTOCOL }, { ":status", PSEUDO_STATUS },
	};

	for (size_t i = 0; i < ARRAY_LEN(known); i++) {
		if (span_eq(name, span_str(known[i].name)))
			return known[i].bit;
	}
	return 0;
}

static bool hpack_parse_status(struct span value, struct http_head *head)
{
	uint64_t status;

	if (value.len != 3 || !span_to_u64(value, 599, &status) || status < 100)
		return false;
	head->status = (uint16_t)status;
	head->reason = http_status_reason((unsigned)status);
	return true;
}

/* Returns false if the value is malformed. */
static bool pseudo_value(struct h2_decoder *decoder, enum pseudo bit, struct span value)
{
	struct http_head *head = decoder->head;

	switch (bit) {
	case PSEUDO_METHOD:
		head->method = http_method_lookup(value);
		head->method_text =
			head->method ? http_method_text(head->method) : hpack_copy(decoder, value);
		return value.len <= HTTP_MAX_METHOD && http_token_is_valid(value);
	case PSEUDO_SCHEME:
		return span_ieq(value, SPAN_LIT("https")) || span_ieq(value, SPAN_LIT("http"));
	case PSEUDO_AUTHORITY:
		head->authority = hpack_copy(decoder, value);
		return value.len != 0;
	case PSEUDO_PATH:
		head->target = hpack_copy(decoder, value);
		return http2_path_is_valid(value);
	case PSEUDO_PROTOCOL:
		decoder->protocol = hpack_copy(decoder, value);
		return http_token_is_valid(value);
	case PSEUDO_STATUS:
		return hpack_parse_status(value, head);
	}
	UNREACHABLE();
}

static void hpack_on_pseudo(struct h2_decoder *decoder, struct span name, struct span value)
{
	enum pseudo bit = pseudo_of(name);
	unsigned allowed = decoder->kind == H2_BLOCK_REQUEST    ? PSEUDO_STATUS - 1u
			   : decoder->kind == H2_BLOCK_RESPONSE ? PSEUDO_STATUS
								: 0u;

	if (!(bit & allowed) || (decoder->seen & bit) || decoder->headers_begun ||
	    !pseudo_value(decoder, bit, value))
		hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_H2_PSEUDO);
	decoder->seen |= (uint8_t)bit;
}

/* ---- headers ---- */

static void hpack_on_length(struct h2_decoder *decoder, struct span value)
{
	struct http_head *head = decoder->head;

	if (head->has_length || !span_to_u64(value, INT64_MAX, &head->body_length))
		hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_LENGTH);
	head->has_length = true;
}

static void hpack_on_host(struct h2_decoder *decoder, struct span value)
{
	if (decoder->host.at)
		hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_H2_HEADER);
	else
		decoder->host = hpack_copy(decoder, value);
}

static void hpack_on_expect(struct h2_decoder *decoder, struct span value)
{
	if (span_ieq(value, SPAN_LIT("100-continue")))
		decoder->head->expects_continue = true;
	else
		hpack_fail(decoder, H2_DECODED_EXPECTATION, HTTP_ERROR_NONE);
}

/* Cookie crumbs usually arrive in a row, so the value can grow in place at the end of the arena.
 * Otherwise it moves and its capacity doubles, which keeps the copying linear. */
static bool cookie_reserve(struct h2_decoder *decoder, size_t len, size_t needed)
{
	struct arena *arena = decoder->head->arena;

	if (needed <= decoder->cookie_cap)
		return true;
	size_t more = needed - decoder->cookie_cap;
	bool in_place = arena->at == decoder->cookie + decoder->cookie_cap &&
			more <= (size_t)(arena->end - arena->at);
	uint8_t *at = arena_take_bytes(arena, in_place ? more : 2 * needed);
	if (!at)
		return false;
	if (!in_place)
		decoder->cookie = memcpy(at, decoder->cookie, len);
	decoder->cookie_cap = (uint32_t)(in_place ? needed : 2 * needed);
	return true;
}

static void cookie_begin(struct h2_decoder *decoder, struct span crumb)
{
	struct http_head *head = decoder->head;

	if (head->n_headers >= decoder->limits.max_headers) {
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEADER_COUNT);
		return;
	}
	if (http_head_add(head, HTTP_NAME_COOKIE, SPAN_LIT("")) < 0 ||
	    !(decoder->cookie = arena_take_bytes(head->arena, crumb.len))) {
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
		return;
	}
	decoder->cookie_index = head->n_headers - 1;
	decoder->cookie_cap = (uint32_t)crumb.len;
}

/* RFC 9113 8.2.3: the crumbs are joined into one header. Empty ones are skipped. */
static void hpack_on_cookie(struct h2_decoder *decoder, struct span crumb)
{
	if (!decoder->cookie)
		cookie_begin(decoder, crumb);
	if (!decoder->cookie || crumb.len == 0)
		return;
	struct span *value = &decoder->head->headers[decoder->cookie_index].value;
	size_t at = value->len ? value->len + 2 : 0;
	if (!cookie_reserve(decoder, value->len, at + crumb.len)) {
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
		return;
	}
	if (at) {
		decoder->cookie[at - 2] = ';';
		decoder->cookie[at - 1] = ' ';
	}
	memcpy(decoder->cookie + at, crumb.at, crumb.len);
	*value = span_of(decoder->cookie, at + crumb.len);
}

/* Handles the headers that are not simply appended. Returns false for an ordinary one. */
static bool hpack_on_special(struct h2_decoder *decoder, enum http_name id, struct span value)
{
	bool request = decoder->kind == H2_BLOCK_REQUEST;

	switch ((unsigned)id) {
	case HTTP_NAME_CONTENT_LENGTH:
		hpack_on_length(decoder, value);
		return true;
	case HTTP_NAME_HOST:
		if (request)
			hpack_on_host(decoder, value);
		return request;
	case HTTP_NAME_TE: /* checked to be "trailers" */
		decoder->head->accepts_trailers = true;
		return true;
	case HTTP_NAME_EXPECT:
		if (request)
			hpack_on_expect(decoder, value);
		return request;
	case HTTP_NAME_COOKIE:
		hpack_on_cookie(decoder, value);
		return true;
	default:
		return false;
	}
}

static void hpack_add_header(struct h2_decoder *decoder, enum http_name id, struct span name,
			     struct span value)
{
	struct http_head *head = decoder->head;
	struct span value_copy = hpack_copy(decoder, value);
	int r = 0;

	if (!value_copy.at || head->n_headers >= decoder->limits.max_headers) {
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEADER_COUNT);
		return;
	}
	if (id) {
		r = http_head_add(head, id, value_copy);
	} else {
		struct span name_copy = hpack_copy(decoder, name);
		if (name_copy.at)
			r = http_head_add_other(head, name_copy, value_copy);
	}
	if (r < 0)
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
}

static void hpack_on_header(struct h2_decoder *decoder, struct span name, struct span value)
{
	enum http_name id;

	decoder->headers_begun = true;
	if (!http2_name_is_valid(name) || !http_value_is_valid(value)) {
		hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_H2_HEADER);
		return;
	}
	id = http_name_lookup(name);
	if (http2_header_is_hop_by_hop(id, name, value)) {
		hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_H2_CONN_HEADER);
		return;
	}
	if (decoder->kind == H2_BLOCK_TRAILERS) {
		if (!http_trailer_is_barred(id, name))
			hpack_add_header(decoder, id, name, value);
	} else if (!hpack_on_special(decoder, id, value)) {
		hpack_add_header(decoder, id, name, value);
	}
}

void h2_decode_too_large(struct h2_decoder *decoder)
{
	hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
}

enum h2_decoded h2_decode_header(struct h2_decoder *decoder, struct span name, struct span value)
{
	decoder->list_bytes += (uint32_t)(name.len + value.len + ENTRY_OVERHEAD_BYTES);
	if (decoder->list_bytes > h2_decode_list_size(&decoder->limits) * BOMB_FACTOR)
		return H2_DECODED_BOMB;
	if (!decoder->head)
		return H2_DECODED;
	/* A further crumb adds "; " and its value. */
	bool is_crumb = decoder->cookie && span_eq(name, SPAN_LIT("cookie"));
	decoder->bytes += (uint32_t)((is_crumb ? 2 : name.len) + value.len);
	if (decoder->bytes > decoder->limits.max_bytes)
		hpack_fail(decoder, H2_DECODED_LARGE, HTTP_ERROR_HEAD_BYTES);
	if (decoder->outcome != H2_DECODED)
		return H2_DECODED;
	if (name.len && name.at[0] == ':')
		hpack_on_pseudo(decoder, name, value);
	else
		hpack_on_header(decoder, name, value);
	if (decoder->outcome == H2_DECODED_MALFORMED)
		decoder->error_name = arena_copy(decoder->head->arena, name);
	return H2_DECODED;
}

int h2_decode_feed(struct h2_decoder *decoder, struct span piece, bool last)
{
	for (;;) {
		nghttp2_nv nv;
		int flags = 0;
		ssize_t n = nghttp2_hd_inflate_hd2(decoder->inflater, &nv, &flags, piece.at,
						   piece.len, last);
		if (n < 0)
			return n == NGHTTP2_ERR_NOMEM ? err_new(-ENOMEM) : H2_DECODED_CODING;
		piece = span_from(piece, (size_t)n);
		if (flags & NGHTTP2_HD_INFLATE_EMIT) {
			enum h2_decoded r = h2_decode_header(decoder, span_of(nv.name, nv.namelen),
							     span_of(nv.value, nv.valuelen));
			if (r != H2_DECODED)
				return r;
		}
		if (flags & NGHTTP2_HD_INFLATE_FINAL) {
			nghttp2_hd_inflate_end_headers(decoder->inflater);
			return H2_DECODED;
		}
		if (!(flags & NGHTTP2_HD_INFLATE_EMIT) && piece.len == 0)
			return H2_DECODED;
	}
}

/* ---- the whole head ---- */

static int hpack_end_authority(struct h2_decoder *decoder)
{
	struct http_head *head = decoder->head;

	if (!(decoder->seen & PSEUDO_AUTHORITY))
		head->authority = decoder->host;
	else if (decoder->host.at && !span_ieq(decoder->host, head->authority))
		return H2_DECODED_MALFORMED;
	if (!http_authority_parse(head->authority, head->arena, &head->host))
		return H2_DECODED_MALFORMED;
	return H2_DECODED;
}

/* RFC 9113 8.5, RFC 8441 4. */
static int hpack_end_connect(struct h2_decoder *decoder)
{
	struct http_head *head = decoder->head;
	unsigned path_and_scheme = decoder->seen & (PSEUDO_PATH | PSEUDO_SCHEME);

	if (!(decoder->seen & PSEUDO_AUTHORITY))
		return H2_DECODED_MALFORMED;
	if (!(decoder->seen & PSEUDO_PROTOCOL)) {
		head->target = head->authority;
		return path_and_scheme ? H2_DECODED_MALFORMED : H2_DECODED;
	}
	head->upgrade = decoder->protocol;
	head->method = HTTP_METHOD_GET;
	head->method_text = http_method_text(HTTP_METHOD_GET);
	return path_and_scheme == (PSEUDO_PATH | PSEUDO_SCHEME) ? H2_DECODED : H2_DECODED_MALFORMED;
}

static int hpack_end_target(struct h2_decoder *decoder)
{
	struct http_head *head = decoder->head;
	const unsigned needed = PSEUDO_METHOD | PSEUDO_PATH | PSEUDO_SCHEME;
	bool asterisk = span_eq(head->target, SPAN_LIT("*"));

	if (head->method == HTTP_METHOD_CONNECT) {
		int r = hpack_end_connect(decoder);
		if (r != H2_DECODED || !head->upgrade.len)
			return r;
	} else if ((decoder->seen & needed) != needed || (decoder->seen & PSEUDO_PROTOCOL)) {
		return H2_DECODED_MALFORMED;
	}
	if (asterisk && head->method != HTTP_METHOD_OPTIONS)
		return H2_DECODED_MALFORMED;
	size_t question = span_find(head->target, '?');
	head->path = span_first(head->target, question);
	head->query = span_from(head->target, question + 1);
	return H2_DECODED;
}

static void hpack_set_body_kind(struct h2_decoder *decoder, bool end)
{
	struct http_head *head = decoder->head;

	if (end || head->upgrade.len)
		head->body = HTTP_BODY_NONE;
	else
		head->body = head->has_length ? HTTP_BODY_LENGTH : HTTP_BODY_STREAM;
}

static int hpack_end_request(struct h2_decoder *decoder, bool end)
{
	struct http_head *head = decoder->head;
	int r = hpack_end_target(decoder);

	head->scheme = decoder->scheme;
	if (r == H2_DECODED)
		r = hpack_end_authority(decoder);
	if (r == H2_DECODED && end && head->has_length && head->body_length)
		r = H2_DECODED_MALFORMED;
	if (r == H2_DECODED && head->upgrade.len && (end || head->has_length))
		r = H2_DECODED_MALFORMED;
	hpack_set_body_kind(decoder, end);
	return r;
}

int h2_decode_end(struct h2_decoder *decoder, bool end)
{
	int r = decoder->outcome;

	if (r != H2_DECODED || !decoder->head)
		return r;
	switch (decoder->kind) {
	case H2_BLOCK_REQUEST:
		return hpack_end_request(decoder, end);
	case H2_BLOCK_RESPONSE:
		hpack_set_body_kind(decoder, end);
		if (!(decoder->seen & PSEUDO_STATUS))
			hpack_fail(decoder, H2_DECODED_MALFORMED, HTTP_ERROR_H2_PSEUDO);
		return decoder->outcome;
	case H2_BLOCK_TRAILERS:
	case H2_BLOCK_DISCARD:
		return H2_DECODED;
	}
	UNREACHABLE();
}
