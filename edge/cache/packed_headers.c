/* SPDX-License-Identifier: Apache-2.0
 *
 * packed_headers: the integers are unaligned, because the text between them has any length.
 */
#include "edge/cache/packed_headers.h"

#include "core/base/error.h"
#include "edge/http/http_char.h"

struct packed_prefix {
	uint16_t id;
	uint16_t name_len;
	uint32_t value_len;
};

size_t packed_size(const struct http_head *head)
{
	size_t size = 0;

	for (uint16_t i = 0; i < head->n_headers; i++)
		size += sizeof(struct packed_prefix) + head->headers[i].name.len +
			head->headers[i].value.len;
	return size;
}

static uint8_t *packed_put_bytes(uint8_t *at, struct span bytes)
{
	if (bytes.len)
		memcpy(at, bytes.at, bytes.len);
	return at + bytes.len;
}

void packed_write(const struct http_head *head, uint8_t *at)
{
	for (uint16_t i = 0; i < head->n_headers; i++) {
		const struct http_header *header = &head->headers[i];
		const struct packed_prefix prefix = { header->id, (uint16_t)header->name.len,
						      (uint32_t)header->value.len };
		memcpy(at, &prefix, sizeof(prefix));
		at = packed_put_bytes(at + sizeof(prefix), header->name);
		at = packed_put_bytes(at, header->value);
	}
}

/* Returns false if the input is malformed. */
static bool packed_next_header(struct span *packed, struct http_header *ret_header)
{
	struct packed_prefix prefix;

	if (packed->len < sizeof(prefix))
		return false;
	memcpy(&prefix, packed->at, sizeof(prefix));
	*packed = span_from(*packed, sizeof(prefix));
	if (prefix.id >= HTTP_N_NAMES || prefix.name_len > packed->len ||
	    prefix.value_len > packed->len - prefix.name_len)
		return false;
	*ret_header = (struct http_header){
		.name = span_first(*packed, prefix.name_len),
		.value = span_first(span_from(*packed, prefix.name_len), prefix.value_len),
		.id = prefix.id,
	};
	*packed = span_from(*packed, (size_t)prefix.name_len + prefix.value_len);
	return true;
}

int packed_read(struct span packed, struct http_head *head)
{
	while (packed.len) {
		struct http_header header;
		if (!packed_next_header(&packed, &header))
			return err_new(-EBADMSG);
		int r = http_head_append(head, header);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

/* True if a parser could have produced the header (edge/http/message.h). */
static bool packed_header_is_valid(const struct http_header *header)
{
	return http_is_token(header->name) && http_all(header->value, HTTP_CHAR_VALUE) &&
	       http_name_lookup(header->name) == (enum http_name)header->id;
}

bool packed_is_valid(struct span packed)
{
	while (packed.len) {
		struct http_header header;
		if (!packed_next_header(&packed, &header) || !packed_header_is_valid(&header))
			return false;
	}
	return true;
}
