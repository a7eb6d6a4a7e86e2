/* SPDX-License-Identifier: Apache-2.0
 *
 * h3_frame: a frame is a type, a length and a payload. The two high bits of an integer's first byte
 * give its size.
 */
#include "edge/http3/h3_frame.h"

#include "core/base/obj.h"

uint8_t *h3_put_varint(uint8_t *at, uint64_t value)
{
	unsigned size_bits = value < 0x40 ? 0 : value < 0x4000 ? 1 : value < 0x40000000 ? 2 : 3;
	unsigned len = 1u << size_bits;

	MUST(value <= H3_MAX_VARINT);
	for (unsigned i = 0; i < len; i++)
		at[i] = (uint8_t)(value >> (8 * (len - 1 - i)));
	at[0] |= (uint8_t)(size_bits << 6);
	return at + len;
}

uint8_t *h3_put_frame_header(uint8_t *at, enum h3_frame_type type, uint64_t length)
{
	return h3_put_varint(h3_put_varint(at, type), length);
}

bool h3_varint_read(struct h3_varint *varint, struct span *input)
{
	while (input->len) {
		uint8_t byte = input->at[0];

		*input = span_from(*input, 1);
		if (varint->n_missing)
			*varint = (struct h3_varint){ varint->value << 8 | byte,
						      varint->n_missing - 1 };
		else
			*varint = (struct h3_varint){ byte & 0x3f,
						      (uint8_t)((1u << (byte >> 6)) - 1) };
		if (varint->n_missing == 0)
			return true;
	}
	return false;
}

bool h3_varint_take(struct span *input, uint64_t *ret_value)
{
	struct h3_varint varint = { 0 };
	bool is_complete = h3_varint_read(&varint, input);

	*ret_value = varint.value;
	return is_complete;
}

enum h3_frame_event h3_frame_read(struct h3_frame_reader *reader, struct span *input,
				  struct span *ret_piece)
{
	if (reader->state == H3_READ_TYPE) {
		if (!h3_varint_read(&reader->varint, input))
			return H3_NEED_MORE;
		reader->type = reader->varint.value;
		reader->state = H3_READ_LENGTH;
	}
	if (reader->state == H3_READ_LENGTH) {
		if (!h3_varint_read(&reader->varint, input))
			return H3_NEED_MORE;
		reader->length = reader->n_left = reader->varint.value;
		reader->state = H3_READ_PAYLOAD;
		return H3_FRAME_BEGIN;
	}
	if (reader->n_left && input->len == 0)
		return H3_NEED_MORE;
	*ret_piece = span_first(*input, (size_t)MIN(reader->n_left, input->len));
	*input = span_from(*input, ret_piece->len);
	reader->n_left -= ret_piece->len;
	if (reader->n_left == 0)
		reader->state = H3_READ_TYPE;
	return H3_FRAME_PIECE;
}

bool h3_frame_is_between(const struct h3_frame_reader *reader)
{
	return reader->state == H3_READ_TYPE && reader->varint.n_missing == 0;
}

bool h3_frame_is_defined(uint64_t type)
{
	enum { H2_CONTINUATION_TYPE = 0x9 };

	return type <= H2_CONTINUATION_TYPE || type == H3_MAX_PUSH_ID ||
	       type == H3_PRIORITY_UPDATE || type == H3_PUSH_PRIORITY_UPDATE;
}

/* No setting changes what the edge sends: it uses no dynamic table and no push. */
enum h3_error h3_settings_check(struct span payload)
{
	enum { RESERVED_FOR_HTTP2 = 1 << 0 | 1 << 2 | 1 << 3 | 1 << 4 | 1 << 5 };
	uint64_t forbidden = RESERVED_FOR_HTTP2, id, value;

	while (payload.len) {
		if (!h3_varint_take(&payload, &id) || !h3_varint_take(&payload, &value))
			return H3_FRAME_ERROR;
		uint64_t bit = id < 64 ? UINT64_C(1) << id : 0;
		if (forbidden & bit)
			return H3_SETTINGS_ERROR;
		forbidden |= bit; /* it must not be repeated */
	}
	return H3_NO_ERROR;
}
