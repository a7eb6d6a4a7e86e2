/* SPDX-License-Identifier: Apache-2.0
 *
 * pb_decode: an arena allocator for protobuf-c. Freeing is a no-op, and the next message empties
 * the arena. That also makes protobuf-c's clean-up after an invalid message cheap.
 */
#include "cluster/identity/pb_decode.h"

#include "core/base/error.h"
#include "core/base/obj.h"

static void *pb_arena_alloc(void *arg, size_t size)
{
	struct pb_decoder *decoder = arg;

	return arena_take(&decoder->arena, MAX(size, (size_t)1));
}

static void pb_arena_free(void *arg, void *ptr)
{
	(void)arg;
	(void)ptr;
}

void pb_decoder_init(struct pb_decoder *decoder, size_t max_bytes)
{
	*decoder = (struct pb_decoder){ .allocator = { .alloc = pb_arena_alloc,
						       .free = pb_arena_free } };
	decoder->allocator.allocator_data = decoder;
	arena_init(&decoder->arena, max_bytes * PB_COST_FACTOR + PB_COST_BASE);
}

void pb_decoder_fini(struct pb_decoder *decoder)
{
	arena_fini(&decoder->arena);
}

ProtobufCMessage *pb_unpack(struct pb_decoder *decoder, const ProtobufCMessageDescriptor *schema,
			    struct span bytes)
{
	MUST(decoder->allocator.allocator_data == decoder);
	arena_reset(&decoder->arena);
	return protobuf_c_message_unpack(schema, &decoder->allocator, bytes.len, bytes.at);
}

void *pb_alloc(struct pb_decoder *decoder, size_t n, size_t size)
{
	size_t len;

	if (__builtin_mul_overflow(n, size, &len))
		return NULL;
	void *at = arena_take(&decoder->arena, MAX(len, (size_t)1));
	if (at)
		memset(at, 0, len);
	return at;
}

void pb_reset(struct pb_decoder *decoder)
{
	arena_reset(&decoder->arena);
}

size_t pb_pack(const ProtobufCMessage *message, uint8_t *at, size_t max)
{
	size_t len = protobuf_c_message_get_packed_size(message);

	return len > max ? 0 : protobuf_c_message_pack(message, at);
}

int pb_pack_into(const ProtobufCMessage *message, struct buf *out)
{
	size_t len = protobuf_c_message_get_packed_size(message);

	if (len == 0)
		return 0;
	uint8_t *at = buf_reserve(out, len);
	if (!at)
		return err_new(-ENOMEM);
	buf_grew(out, protobuf_c_message_pack(message, at));
	return 0;
}

int pb_pack_record(const ProtobufCMessage *message, struct buf *out)
{
	size_t len = protobuf_c_message_get_packed_size(message);

	if (len > GOSSIP_RECORD_MAX_BYTES || len > out->max_bytes - out->len)
		return -EMSGSIZE;
	return err_pass(pb_pack_into(message, out));
}

ProtobufCBinaryData pb_borrow_addr(const struct addr *addr, uint8_t *at)
{
	struct span ip = addr_ip(addr);
	uint16_t port = addr_port(addr);

	MUST(ip.len == 4 || ip.len == 16);
	memcpy(at, ip.at, ip.len);
	at[ip.len] = (uint8_t)(port >> 8);
	at[ip.len + 1] = (uint8_t)port;
	return pb_borrow(span_of(at, ip.len + 2));
}

bool pb_read_addr(ProtobufCBinaryData from, struct addr *ret_addr)
{
	if (from.len != 6 && from.len != PB_ADDR_BYTES)
		return false;
	size_t n = from.len - 2;
	uint16_t port = (uint16_t)(from.data[n] << 8 | from.data[n + 1]);
	*ret_addr = addr_from_ip(span_of(from.data, n), port);
	return ret_addr->len != 0;
}

bool pb_read_text(ProtobufCBinaryData from, char *ret_text, size_t size)
{
	if (from.len >= size)
		return false;
	for (size_t i = 0; i < from.len; i++) {
		if (from.data[i] < 0x20 || from.data[i] > 0x7e)
			return false;
		ret_text[i] = (char)from.data[i];
	}
	ret_text[from.len] = '\0';
	return true;
}

const char *pb_copy_text(ProtobufCBinaryData from, size_t max_bytes, struct arena *arena)
{
	char *text = from.len <= max_bytes ? (char *)arena_take_bytes(arena, from.len + 1) : NULL;

	return text && pb_read_text(from, text, from.len + 1) ? text : NULL;
}
