/* SPDX-License-Identifier: Apache-2.0
 *
 * pb_decode: protobuf decoding with bounded memory, and encoding helpers. A decoder holds one
 * message at a time in a capped arena, so an untrusted packet has a bounded cost. Callers copy out
 * what they keep. Generated types stay inside the file that converts them. One thread at a time.
 */
#pragma once

#include <protobuf-c/protobuf-c.h>

#include "cluster/model/view.h"
#include "core/base/arena.h"
#include "core/base/buf.h"

/* An unpacked message is larger than its encoding, because of pointers, headers and arrays. */
enum { PB_COST_FACTOR = 24, PB_COST_BASE = 4096 };

struct pb_decoder {
	ProtobufCAllocator allocator;
	struct arena arena;
};

/* `max_bytes` is the size of the largest packet to decode. */
void pb_decoder_init(struct pb_decoder *decoder, size_t max_bytes);
void pb_decoder_fini(struct pb_decoder *decoder);
/* Invalidates the previous message. Returns NULL if the bytes violate the schema or exceed the cap.
 * The decoder owns the result: never free it. */
ProtobufCMessage *pb_unpack(struct pb_decoder *decoder, const ProtobufCMessageDescriptor *schema,
			    struct span bytes);
/* Returns zeroed memory, valid until the next pb_unpack() or pb_reset(); NULL at the cap. */
void *pb_alloc(struct pb_decoder *decoder, size_t n, size_t size);
void pb_reset(struct pb_decoder *decoder);

/* Returns the packed size, or 0 without writing anything if it exceeds `max`. */
size_t pb_pack(const ProtobufCMessage *message, uint8_t *at, size_t max);
/* Appends to `out`. Errors: -ENOMEM, also at the limit of `out`. */
int pb_pack_into(const ProtobufCMessage *message, struct buf *out);
/* Appends to `out`. Errors: -ENOMEM, -EMSGSIZE (too large for `out` or for a record). */
int pb_pack_record(const ProtobufCMessage *message, struct buf *out);

static inline struct span pb_span(const ProtobufCBinaryData *bytes)
{
	return span_of(bytes->data, bytes->len);
}
/* Only for packing: it casts const away, because protobuf-c's structs have none. */
static inline ProtobufCBinaryData pb_borrow(struct span bytes)
{
	return (ProtobufCBinaryData){ .len = bytes.len, .data = (uint8_t *)(uintptr_t)bytes.at };
}
static inline ProtobufCBinaryData pb_borrow_id(const struct member_id *id)
{
	return pb_borrow(span_of(id->bytes, MEMBER_ID_BYTES));
}
/* False unless the field has exactly `len` bytes, which is not 0. */
static inline bool pb_read_fixed(ProtobufCBinaryData from, void *ret_bytes, size_t len)
{
	if (from.len != len)
		return false;
	memcpy(ret_bytes, from.data, len);
	return true;
}

static inline bool pb_read_id(ProtobufCBinaryData from, struct member_id *ret_id)
{
	return pb_read_fixed(from, ret_id->bytes, MEMBER_ID_BYTES);
}

/* An address is 4 or 16 bytes, then 2 of port. `at` has PB_ADDR_BYTES and backs the result. */
enum { PB_ADDR_BYTES = 18 };
ProtobufCBinaryData pb_borrow_addr(const struct addr *addr, uint8_t *at);
bool pb_read_addr(ProtobufCBinaryData from, struct addr *ret_addr);
/* Accepts printable ASCII that fits `size` with its NUL. On failure `ret_text` is undefined. */
bool pb_read_text(ProtobufCBinaryData from, char *ret_text, size_t size);
/* Copies printable ASCII into `arena`. Returns NULL if it is invalid, too long or out of memory. */
const char *pb_copy_text(ProtobufCBinaryData from, size_t max_bytes, struct arena *arena);
