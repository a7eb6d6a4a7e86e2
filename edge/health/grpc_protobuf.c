/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_protobuf: follows gRPC's "HTTP/2 protocol mapping" and protobuf's "Encoding".
 */
#include "edge/health/grpc_protobuf.h"

#include "core/base/cursor.h"
#include "core/base/must.h"

enum { TAG_SERVICE = 1 << 3 | 2, FIELD_STATUS = 1, VARINT_BITS = 7, VARINT_MAX_BYTES = 10 };

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

void grpc_health_write(const char *service, struct buf *out)
{
	struct span name = span_str(service);
	uint8_t length[] = { (uint8_t)(name.len | 0x80), (uint8_t)(name.len >> VARINT_BITS) };
	size_t n_length = name.len < 0x80 ? 1 : 2;
	size_t n = name.len ? 1 + n_length + name.len : 0; /* an empty field is omitted */
	const uint8_t frame[] = { 0, 0, 0, (uint8_t)(n >> 8), (uint8_t)n, TAG_SERVICE };

	MUST(name.len <= GRPC_HEALTH_SERVICE_MAX);
	if (n_length == 1)
		length[0] = (uint8_t)name.len;
	buf_add(out, span_of(frame, n ? sizeof(frame) : sizeof(frame) - 1));
	if (n)
		buf_add(out, span_of(length, n_length));
	buf_add(out, name);
}

static uint64_t varint_read(struct cursor *c)
{
	uint64_t value = 0;

	for (unsigned i = 0; i < VARINT_MAX_BYTES; i++) {
		uint8_t byte = cursor_u8(c);
		value |= (uint64_t)(byte & 0x7f) << (i * VARINT_BITS);
		if (!(byte & 0x80))
			return value;
	}
	c->failed = true;
	return 0;
}

/* Returns the value of a varint. Skips any other type, and returns 0. */
static uint64_t value_read(struct cursor *c, unsigned type)
{
	switch (type) {
	case WIRE_VARINT:
		return varint_read(c);
	case WIRE_FIXED64:
		cursor_skip(c, 8);
		return 0;
	case WIRE_BYTES:
		cursor_skip(c, varint_read(c));
		return 0;
	case WIRE_FIXED32:
		cursor_skip(c, 4);
		return 0;
	default: /* groups, which are obsolete */
		c->failed = true;
		return 0;
	}
}

bool grpc_health_read(struct span body, enum grpc_serving *ret_serving)
{
	struct cursor c = cursor_over(body);
	uint64_t status = GRPC_SERVING_UNKNOWN;
	uint8_t compressed = cursor_u8(&c);
	uint32_t length = cursor_u32(&c);

	if (c.failed || compressed || length != c.rest.len)
		return false;
	while (!c.failed && c.rest.len) {
		uint64_t tag = varint_read(&c);
		uint64_t value = value_read(&c, tag & 7);
		if (tag == (FIELD_STATUS << 3 | WIRE_VARINT))
			status = value;
	}
	if (c.failed)
		return false;
	*ret_serving =
		status <= GRPC_SERVICE_UNKNOWN ? (enum grpc_serving)status : GRPC_SERVING_UNKNOWN;
	return true;
}
