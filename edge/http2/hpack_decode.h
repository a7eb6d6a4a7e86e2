/* SPDX-License-Identifier: Apache-2.0
 *
 * hpack_decode: header blocks (RFC 7541) into the neutral form of a head, by the rules of RFC
 * 9113 8. The coder is nghttp2's. A block comes in pieces; what is wrong with its fields is the
 * stream's fault and leaves the coder whole, what is wrong with its coding is the connection's.
 */
#pragma once

#include <nghttp2/nghttp2.h>

#include "edge/http/message.h"
#include "edge/http/protocol_error.h"

enum h2_block {
	H2_BLOCK_REQUEST,
	H2_BLOCK_RESPONSE,
	H2_BLOCK_TRAILERS,
	H2_BLOCK_DISCARD, /* decoded for the coder's sake alone */
};

enum h2_decoded {
	H2_DECODED = 0,
	H2_DECODED_MALFORMED = 1,   /* RFC 9113 8.1.1: a stream error */
	H2_DECODED_LARGE = 2,       /* over max_bytes or max_fields: 431 */
	H2_DECODED_CODING = 3,      /* COMPRESSION_ERROR, of the connection */
	H2_DECODED_BOMB = 4,        /* far over max_bytes: ENHANCE_YOUR_CALM, of the connection */
	H2_DECODED_EXPECTATION = 5, /* another than 100-continue: 417 */
};

struct h2_decode_limits {
	size_t max_bytes;    /* of names and values; all cookies count as one field */
	uint16_t max_fields; /* without pseudo-headers */
};

/* For SETTINGS_MAX_HEADER_LIST_SIZE, which counts 32 bytes more for each field. */
size_t h2_decode_list_size(const struct h2_decode_limits *limits);

struct h2_decoder {
	nghttp2_hd_inflater *inflater; /* owned */
	struct h2_decode_limits limits;
	/* Of the block under way. */
	struct http_head *head; /* borrowed; NULL with H2_BLOCK_DISCARD */
	enum h2_block kind;
	uint8_t outcome; /* enum h2_decoded */
	uint8_t fault;   /* enum http_fault_kind: the cause of the outcome */
	uint8_t seen;    /* pseudo-header fields, as bits */
	bool fields_begun;
	uint32_t bytes;      /* as max_bytes counts */
	uint32_t list_bytes; /* as RFC 7541 4.1 counts */
	uint8_t *cookie;     /* the value of the Cookie field, in the arena; NULL: none yet */
	uint32_t cookie_room;
	uint16_t cookie_field; /* its index */
	struct span scheme, protocol;
	union {
		struct span host;       /* until there is a fault */
		struct span fault_name; /* after it: the header, in the arena; empty: unknown */
	};
};

/* Errors: -ENOMEM. */
int h2_decoder_init(struct h2_decoder *decoder, const struct h2_decode_limits *limits);
void h2_decoder_fini(struct h2_decoder *decoder);
/* A block begins. `head` was initialised; its fields go to its arena. `scheme` is how the
 * connection came: it, not what the client says, stands in the head. Errors: none. */
void h2_decode_begin(struct h2_decoder *decoder, enum h2_block kind, struct http_head *head,
		     struct span scheme);
/* The next piece. H2_DECODED, or one of the two that end the connection. Errors: -ENOMEM. */
int h2_decode_feed(struct h2_decoder *decoder, struct span piece, bool last);
/* After the last piece: what became of the head. Its body is H2_BODY_NONE if `end`, else by its
 * length. */
int h2_decode_end(struct h2_decoder *decoder, bool end);
