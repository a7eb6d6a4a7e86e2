/* SPDX-License-Identifier: Apache-2.0
 *
 * h1_body_decode: finds the end of a message body and decodes the chunked coding (RFC 9112 6, 7).
 * Pure; any thread. Data is returned by reference. Chunk extensions and trailers are validated and
 * bounded; extensions are dropped, and trailers are returned.
 */
#pragma once

#include "edge/http/message.h"
#include "edge/http/protocol_error_log.h"

enum {
	H1_MAX_SIZE_DIGITS = 16,
	H1_MAX_EXTENSION_BYTES = 256,        /* of one chunk */
	H1_MAX_EXTENSIONS_BYTES = 16 * 1024, /* of a body */
	H1_MAX_TRAILER_BYTES = 8 * 1024,
};

enum h1_body_outcome {
	H1_BODY_MORE = 0,      /* all input was consumed */
	H1_BODY_DATA = 1,      /* a piece of the body; call again with the rest */
	H1_BODY_END = 2,       /* the remaining input is not part of the body */
	H1_BODY_MALFORMED = 3, /* the connection must be closed */
	H1_BODY_TRAILER = 4,   /* a piece of the trailer section; call again with the rest */
};

struct h1_body {
	uint8_t state;
	uint8_t n_digits;
	uint16_t extension_bytes; /* of this chunk */
	uint16_t extensions_bytes, trailer_bytes;
	uint64_t left;              /* of the body, or of this chunk */
	bool lenient;               /* accept tolerable errors; set after h1_body_init() */
	enum http_error_kind error; /* the fatal error, or the first tolerated one */
};

void h1_body_init(struct h1_body *body, enum http_body kind, uint64_t length);
/* Consumes *ret_consumed bytes of `input`, *ret_data included. END and MALFORMED are sticky. The
 * trailer pieces add up to complete "token:value" lines that end in CRLF, or in LF if `lenient`. */
int h1_body_next(struct h1_body *body, struct span input, size_t *ret_consumed,
		 struct span *ret_data);
bool h1_body_ended(const struct h1_body *body);
bool h1_body_ends_at_close(const struct h1_body *body);
/* How many of the next bytes are body data that needs no decoding; 0 for a chunked body. */
uint64_t h1_body_spliceable(const struct h1_body *body);
/* Accounts for n bytes that bypassed the decoder. */
void h1_body_skip(struct h1_body *body, size_t n);
/* A lower bound on the remaining bytes, for deciding whether to read them or to close. */
uint64_t h1_body_left(const struct h1_body *body);
