/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_frame: reads and writes HTTP/3 frames (RFC 9114 7) and their variable-length integers (RFC
 * 9000 16). The reader is incremental and copies no payload. Pure.
 */
#pragma once

#include "core/base/span.h"

enum h3_frame_type {
	H3_DATA = 0x0,
	H3_HEADERS = 0x1,
	H3_CANCEL_PUSH = 0x3,
	H3_SETTINGS = 0x4,
	H3_PUSH_PROMISE = 0x5,
	H3_GOAWAY = 0x7,
	H3_MAX_PUSH_ID = 0xd,
	H3_PRIORITY_UPDATE = 0xf0700, /* RFC 9218 7.2 */
	H3_PUSH_PRIORITY_UPDATE = 0xf0701,
};

enum h3_error {
	H3_NO_ERROR = 0x100,
	H3_GENERAL_PROTOCOL_ERROR = 0x101,
	H3_INTERNAL_ERROR = 0x102,
	H3_STREAM_CREATION_ERROR = 0x103,
	H3_CLOSED_CRITICAL_STREAM = 0x104,
	H3_FRAME_UNEXPECTED = 0x105,
	H3_FRAME_ERROR = 0x106,
	H3_EXCESSIVE_LOAD = 0x107,
	H3_ID_ERROR = 0x108,
	H3_SETTINGS_ERROR = 0x109,
	H3_MISSING_SETTINGS = 0x10a,
	H3_REQUEST_REJECTED = 0x10b,
	H3_REQUEST_CANCELLED = 0x10c,
	H3_REQUEST_INCOMPLETE = 0x10d,
	H3_MESSAGE_ERROR = 0x10e,
	QPACK_DECOMPRESSION_FAILED = 0x200, /* RFC 9204 6 */
	QPACK_ENCODER_STREAM_ERROR = 0x201,
	QPACK_DECODER_STREAM_ERROR = 0x202,
};

enum { H3_MAX_VARINT_BYTES = 8, H3_MAX_FRAME_HEADER_BYTES = 2 * H3_MAX_VARINT_BYTES };
#define H3_MAX_VARINT ((UINT64_C(1) << 62) - 1)

/* Both return the end of what they wrote. */
uint8_t *h3_put_varint(uint8_t *at, uint64_t value);
uint8_t *h3_put_frame_header(uint8_t *at, enum h3_frame_type type, uint64_t length);

struct h3_varint { /* starts zeroed */
	uint64_t value;
	uint8_t n_missing; /* bytes; 0: between two integers */
};
/* Consumes input. Returns true when `value` is complete. */
bool h3_varint_read(struct h3_varint *varint, struct span *input);
/* Consumes one complete integer. False if the input ends before it does. */
bool h3_varint_take(struct span *input, uint64_t *ret_value);

struct h3_frame_reader { /* starts zeroed */
	struct h3_varint varint;
	enum { H3_READ_TYPE, H3_READ_LENGTH, H3_READ_PAYLOAD } state;
	uint64_t type, length;
	uint64_t n_left; /* of the payload */
};

enum h3_frame_event {
	H3_NEED_MORE,   /* the input is used up */
	H3_FRAME_BEGIN, /* `type` and `length` are known */
	H3_FRAME_PIECE, /* of the payload; the last if n_left is 0. Empty only in an empty frame */
};
enum h3_frame_event h3_frame_read(struct h3_frame_reader *reader, struct span *input,
				  struct span *ret_piece);
/* A stream may end only between frames. */
bool h3_frame_is_between(const struct h3_frame_reader *reader);
/* False for the types that must be ignored. True also for those that HTTP/2 has and HTTP/3 forbids.
 */
bool h3_frame_is_defined(uint64_t type);

/* Checks the payload of a SETTINGS frame. Returns H3_NO_ERROR or the connection error. */
enum h3_error h3_settings_check(struct span payload);
