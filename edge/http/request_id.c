/* SPDX-License-Identifier: Apache-2.0
 *
 * request_id: keeps the ID that a request arrives with if `request_id_accept` allows it, and
 * otherwise generates 128 random bits.
 */
#include "core/base/error.h"
#include "edge/http/client_address.h"

enum { ID_BYTES = 32, MAX_ID_BYTES = 128 };

/* A received ID goes into logs and headers, so only letters, digits and a few marks are allowed. */
static bool request_id_is_valid(struct span id)
{
	if (id.len == 0 || id.len > MAX_ID_BYTES)
		return false;
	for (size_t i = 0; i < id.len; i++) {
		uint8_t c = id.at[i];
		bool letter = (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
		if (!letter && !(c >= '0' && c <= '9') &&
		    span_find(SPAN_LIT("-_.:+/=@~"), c) == sizeof("-_.:+/=@~") - 1)
			return false;
	}
	return true;
}

int generate_request_id(struct rng *rng, struct arena *arena, struct client *client)
{
	static const char digits[] = "0123456789abcdef";
	uint8_t *text = arena_take_bytes(arena, ID_BYTES);
	uint64_t bits = 0;

	if (!text)
		return err_new(-ENOBUFS);
	for (size_t i = 0; i < ID_BYTES; i++, bits >>= 4) {
		if (i % 16 == 0)
			bits = rng_u64(rng);
		text[i] = (uint8_t)digits[bits & 15];
	}
	client->id = span_of(text, ID_BYTES);
	return 0;
}

int assign_request_id(const struct client_conf *conf, const struct http_head *request,
		      struct rng *rng, struct arena *arena, struct client *client)
{
	const struct http_header *header =
		http_head_find_other(request, span_str(conf->request_id_header));
	bool accepted = conf->request_id_accept == REQUEST_ID_ALWAYS ||
			(conf->request_id_accept == REQUEST_ID_TRUSTED && client->trusted);

	if (!header || !accepted || !request_id_is_valid(header->value))
		return err_pass(generate_request_id(rng, arena, client));
	client->id = header->value;
	return 0;
}
