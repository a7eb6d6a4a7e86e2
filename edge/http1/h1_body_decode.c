/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_body_decode: a state machine reads chunk framing byte by byte, and data in whole pieces.
 *
 *     chunk = size [ ";" extension ] CRLF data CRLF
 *     last = "0" [ ";" extension ] CRLF *( trailer CRLF ) CRLF
 *
 * A bare LF and whitespace around a size (RFC 9112 7.1.1) are rejected, because parsers that differ
 * there allow request smuggling. Lenient mode accepts both, except for LF in an extension, which
 * some parsers treat as part of a quoted string.
 */
#include "edge/http1/h1_body_decode.h"

#include "core/base/obj.h"
#include "edge/http/http_char.h"

/* clang-format off */
#define H1_BODY_STATES(X) \
	X(LENGTH)        /* Content-Length */ \
	X(UNTIL_CLOSE)   /* until the connection closes */ \
	X(SIZE)          /* of a chunk                   */ \
	X(PADDING)       /* spaces after the size        */ \
	X(EXTENSION)     /* after the ';' */ \
	X(SIZE_LF)       /* after the size line's CR */ \
	X(DATA)          /*                              */ \
	X(DATA_CR)       /* after the data */ \
	X(DATA_LF)       /*                              */ \
	X(TRAILER)       /* start of a trailer line */ \
	X(TRAILER_NAME)  /*                              */ \
	X(TRAILER_VALUE) /*                              */ \
	X(TRAILER_LF)    /* after a trailer line's CR */ \
	X(LAST_LF)       /* after the empty line's CR */ \
	X(ENDED)         /*                              */ \
	X(MALFORMED)     /*                              */
/* clang-format on */

enum h1_body_state {
#define X(NAME) STATE_##NAME,
	H1_BODY_STATES(X)
#undef X
};

void h1_body_init(struct h1_body *body, enum http_body kind, uint64_t length)
{
	*body = (struct h1_body){ .left = length };
	switch (kind) {
	case HTTP_BODY_NONE:
		body->state = STATE_ENDED;
		body->left = 0;
		return;
	case HTTP_BODY_LENGTH:
		body->state = length ? STATE_LENGTH : STATE_ENDED;
		return;
	case HTTP_BODY_STREAM:
		body->state = STATE_SIZE;
		body->left = 0;
		return;
	case HTTP_BODY_UNTIL_CLOSE:
	case HTTP_BODY_TUNNEL:
		body->state = STATE_UNTIL_CLOSE;
		body->left = 0;
		return;
	}
	UNREACHABLE();
}

static enum h1_body_state reject_chunk(struct h1_body *body, enum http_error_kind error)
{
	body->error = error;
	return STATE_MALFORMED;
}

static enum h1_body_state tolerate_chunk(struct h1_body *body, enum http_error_kind error,
					 enum h1_body_state next)
{
	if (!body->lenient)
		return reject_chunk(body, error);
	if (!body->error)
		body->error = error;
	return next;
}

static enum h1_body_state size_line_end(struct h1_body *body)
{
	body->n_digits = 0;
	body->extension_bytes = 0;
	return body->left ? STATE_DATA : STATE_TRAILER;
}

/* Padding counts against the limit of one chunk's extension. */
static enum h1_body_state count_padding(struct h1_body *body, enum h1_body_state next)
{
	if (body->extension_bytes++ == H1_MAX_EXTENSION_BYTES)
		return reject_chunk(body, HTTP_ERROR_CHUNK_SIZE);
	return tolerate_chunk(body, HTTP_ERROR_CHUNK_PADDING, next);
}

static enum h1_body_state after_chunk_size(struct h1_body *body, uint8_t byte)
{
	if (byte == '\r')
		return STATE_SIZE_LF;
	if (byte == ';')
		return STATE_EXTENSION;
	if (byte == '\n')
		return tolerate_chunk(body, HTTP_ERROR_CHUNK_BARE_LF, size_line_end(body));
	if (byte == ' ' || byte == '\t')
		return count_padding(body, STATE_PADDING);
	return reject_chunk(body, HTTP_ERROR_CHUNK_SIZE);
}

static enum h1_body_state on_size_byte(struct h1_body *body, uint8_t byte)
{
	int value = http_hex_value(byte);

	if (value < 0)
		return body->n_digits ? after_chunk_size(body, byte)
				      : reject_chunk(body, HTTP_ERROR_CHUNK_SIZE);
	if (body->left > INT64_MAX >> 4)
		return reject_chunk(body, HTTP_ERROR_CHUNK_SIZE);
	body->left = body->left << 4 | (unsigned)value;
	if (body->n_digits == H1_MAX_SIZE_DIGITS)
		return count_padding(body, STATE_SIZE);
	body->n_digits++;
	return STATE_SIZE;
}

static enum h1_body_state on_extension_byte(struct h1_body *body, uint8_t byte)
{
	if (byte == '\r')
		return STATE_SIZE_LF;
	if (!http_char_is(byte, HTTP_CHAR_VALUE) ||
	    body->extension_bytes++ == H1_MAX_EXTENSION_BYTES ||
	    body->extensions_bytes++ == H1_MAX_EXTENSIONS_BYTES)
		return reject_chunk(body, HTTP_ERROR_CHUNK_EXTENSION);
	return STATE_EXTENSION;
}

/* A trailer line: a token, a colon, a value; no folding. */
static enum h1_body_state on_trailer_byte(struct h1_body *body, uint8_t byte)
{
	if (body->trailer_bytes++ == H1_MAX_TRAILER_BYTES)
		return reject_chunk(body, HTTP_ERROR_TRAILER);
	switch (body->state) {
	case STATE_TRAILER:
		if (byte == '\r')
			return STATE_LAST_LF;
		if (byte == '\n')
			return tolerate_chunk(body, HTTP_ERROR_CHUNK_BARE_LF, STATE_ENDED);
		if (http_char_is(byte, HTTP_CHAR_TOKEN))
			return STATE_TRAILER_NAME;
		break;
	case STATE_TRAILER_NAME:
		if (byte == ':')
			return STATE_TRAILER_VALUE;
		if (http_char_is(byte, HTTP_CHAR_TOKEN))
			return STATE_TRAILER_NAME;
		break;
	case STATE_TRAILER_VALUE:
		if (byte == '\r')
			return STATE_TRAILER_LF;
		if (byte == '\n')
			return tolerate_chunk(body, HTTP_ERROR_CHUNK_BARE_LF, STATE_TRAILER);
		if (http_char_is(byte, HTTP_CHAR_VALUE))
			return STATE_TRAILER_VALUE;
		break;
	default:
		if (byte == '\n')
			return STATE_TRAILER;
	}
	return reject_chunk(body, HTTP_ERROR_TRAILER);
}

static enum h1_body_state on_chunk_byte(struct h1_body *body, uint8_t byte)
{
	switch (body->state) {
	case STATE_SIZE:
		return on_size_byte(body, byte);
	case STATE_PADDING:
		return after_chunk_size(body, byte);
	case STATE_EXTENSION:
		return on_extension_byte(body, byte);
	case STATE_SIZE_LF:
		return byte == '\n' ? size_line_end(body)
				    : reject_chunk(body, HTTP_ERROR_CR_OR_NUL);
	case STATE_DATA_CR:
		if (byte == '\n')
			return tolerate_chunk(body, HTTP_ERROR_CHUNK_BARE_LF, STATE_SIZE);
		return byte == '\r' ? STATE_DATA_LF : reject_chunk(body, HTTP_ERROR_CHUNK_END);
	case STATE_DATA_LF:
		return byte == '\n' ? STATE_SIZE : reject_chunk(body, HTTP_ERROR_CHUNK_END);
	case STATE_LAST_LF:
		return byte == '\n' ? STATE_ENDED : reject_chunk(body, HTTP_ERROR_CR_OR_NUL);
	default:
		return on_trailer_byte(body, byte);
	}
}

static bool in_trailers(const struct h1_body *body)
{
	return body->state >= STATE_TRAILER && body->state <= STATE_TRAILER_LF;
}

/* Consumes the available trailer lines, but not the empty line after them. */
static size_t consume_trailers(struct h1_body *body, struct span input)
{
	size_t at = 0;

	while (at < input.len && in_trailers(body)) {
		if (body->state == STATE_TRAILER && (input.at[at] == '\r' || input.at[at] == '\n'))
			break;
		body->state = (uint8_t)on_trailer_byte(body, input.at[at++]);
	}
	return at;
}

static int emit_body_data(struct h1_body *body, struct span input, size_t consumed,
			  size_t *ret_consumed, struct span *ret_data)
{
	struct span data = span_from(input, consumed);

	if (body->state != STATE_UNTIL_CLOSE) {
		data = span_first(data, body->left);
		body->left -= data.len;
		if (body->left == 0)
			body->state = body->state == STATE_DATA ? STATE_DATA_CR : STATE_ENDED;
	}
	*ret_data = data;
	*ret_consumed = consumed + data.len;
	return H1_BODY_DATA;
}

int h1_body_next(struct h1_body *body, struct span input, size_t *ret_consumed,
		 struct span *ret_data)
{
	size_t at = 0;

	*ret_data = SPAN_NONE;
	for (;;) {
		*ret_consumed = at;
		if (body->state == STATE_ENDED)
			return H1_BODY_END;
		if (body->state == STATE_MALFORMED)
			return H1_BODY_MALFORMED;
		if (at == input.len)
			return H1_BODY_MORE;
		if (body->state == STATE_DATA || body->state == STATE_LENGTH ||
		    body->state == STATE_UNTIL_CLOSE)
			return emit_body_data(body, input, at, ret_consumed, ret_data);
		struct span rest = span_from(input, at);
		size_t n = consume_trailers(body, rest);
		at += n;
		if (n && body->state != STATE_MALFORMED) {
			*ret_consumed = at;
			*ret_data = span_first(rest, n);
			return H1_BODY_TRAILER;
		}
		if (n == 0)
			body->state = (uint8_t)on_chunk_byte(body, input.at[at++]);
	}
}

bool h1_body_ended(const struct h1_body *body)
{
	return body->state == STATE_ENDED;
}

bool h1_body_ends_at_close(const struct h1_body *body)
{
	return body->state == STATE_UNTIL_CLOSE;
}

uint64_t h1_body_spliceable(const struct h1_body *body)
{
	if (body->state == STATE_UNTIL_CLOSE)
		return UINT64_MAX;
	return body->state == STATE_LENGTH ? body->left : 0;
}

void h1_body_skip(struct h1_body *body, size_t n)
{
	MUST(n <= h1_body_spliceable(body));
	if (body->state == STATE_UNTIL_CLOSE)
		return;
	body->left -= n;
	if (body->left == 0)
		body->state = STATE_ENDED;
}

uint64_t h1_body_left(const struct h1_body *body)
{
	return body->left;
}
