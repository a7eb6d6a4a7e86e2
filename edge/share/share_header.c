/* SPDX-License-Identifier: Apache-2.0
 *
 * share_header: the value is base64 of big-endian integers, and of texts with a two-byte length.
 * Additional bytes from a later version are ignored. The name has no ID, because stored objects
 * contain the IDs.
 */
#include "edge/share/share_header.h"

#include "core/base/crypto.h"
#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/cache/key.h"
#include "edge/http/http_char.h"

#define SHARE_HEADER SPAN_LIT("meridian-cache")

enum {
	MAX_BYTES = 18 * 1024, /* before encoding */
	FIXED_BYTES = 64,      /* at least those of all integers and lengths */
	TIME_BYTES = 5,
};

static uint8_t *share_put_uint(uint8_t *at, uint64_t value, size_t n_bytes)
{
	while (n_bytes--)
		*at++ = (uint8_t)(value >> 8 * n_bytes);
	return at;
}

static uint8_t *share_put_text(uint8_t *at, struct span text)
{
	at = share_put_uint(at, text.len, 2);
	return text.len ? mempcpy(at, text.at, text.len) : at;
}

static int share_append(struct http_head *head, const uint8_t *bytes, const uint8_t *end)
{
	size_t len = (size_t)(end - bytes);
	char *text = (char *)arena_take_bytes(head->arena, CRYPTO_BASE64_BYTES(len));

	if (!text)
		return err_new(-ENOBUFS);
	crypto_base64(span_of(bytes, len), text);
	return err_pass(http_head_append(
		head, (struct http_header){ SHARE_HEADER, span_str(text), HTTP_NAME_OTHER }));
}

/* The cursor is empty without a valid header. */
static struct cursor share_take(struct http_head *head)
{
	for (uint16_t i = head->n_headers; i-- > 0;) {
		if (!span_eq(head->headers[i].name, SHARE_HEADER))
			continue;
		struct span text = head->headers[i].value;
		uint8_t *bytes = arena_take_bytes(head->arena, text.len / 4 * 3 + 1);
		size_t len;

		head->n_headers = i;
		if (bytes && crypto_from_base64(text, bytes, &len))
			return cursor_over(span_of(bytes, len));
		break;
	}
	return cursor_over(SPAN_LIT(""));
}

/* ---- the request ---- */

int share_header_add_request(struct http_head *head, const struct share_request *request)
{
	uint8_t bytes[FIXED_BYTES + sizeof(request->access)];
	uint8_t *at = share_put_uint(bytes, request->flags, 1);

	at = share_put_uint(at, request->digest, 8);
	at = share_put_uint(at, request->validators, 8);
	if (request->flags & SHARE_SLICE) {
		at = share_put_uint(at, request->slice_index, 8);
		at = share_put_uint(at, request->slice_version, 8);
	}
	at = share_put_uint(at, request->waited_ms, 4);
	at = share_put_uint(at, request->access.route, 4);
	at = share_put_uint(at, request->access.n_guards, 1);
	for (size_t i = 0; i < request->access.n_guards; i++)
		at = share_put_uint(at, request->access.guards[i], 4);
	return err_pass(share_append(head, bytes, at));
}

bool share_header_take_request(struct http_head *head, struct share_request *ret_request)
{
	struct cursor c = share_take(head);

	*ret_request = (struct share_request){ .flags = cursor_u8(&c) };
	ret_request->digest = cursor_u64(&c);
	ret_request->validators = cursor_u64(&c);
	if (ret_request->flags & SHARE_SLICE) {
		ret_request->slice_index = cursor_u64(&c);
		ret_request->slice_version = cursor_u64(&c);
	}
	ret_request->waited_ms = cursor_u32(&c);
	bool is_valid = !c.failed; /* release 0.4.0 ends here, and the rest reads as 0 */
	struct scope_access *access = &ret_request->access;
	access->route = cursor_u32(&c);
	uint8_t n_guards = cursor_u8(&c);
	while (access->n_guards < n_guards && access->n_guards < SCOPE_MAX_GUARDS)
		access->guards[access->n_guards++] = cursor_u32(&c);
	return is_valid;
}

/* ---- the case of header names, which HTTP/2 loses: one bit for each of their bytes ---- */

static struct span share_save_case(const struct http_head *head)
{
	size_t n_bits = 0, bit = 0;

	for (uint16_t i = 0; i < head->n_headers; i++)
		n_bits += head->headers[i].name.len;
	uint8_t *bits = arena_take_bytes(head->arena, n_bits / 8 + 1);
	if (!bits)
		return SPAN_NONE;
	memset(bits, 0, n_bits / 8 + 1);
	for (uint16_t i = 0; i < head->n_headers; i++) {
		struct span name = head->headers[i].name;

		for (size_t k = 0; k < name.len; k++, bit++) {
			if (name.at[k] >= 'A' && name.at[k] <= 'Z')
				bits[bit / 8] |= (uint8_t)(1u << bit % 8);
		}
	}
	return span_of(bits, n_bits / 8 + 1);
}

static void share_restore_case(struct http_head *head, struct span bits)
{
	uint8_t *names = arena_take_bytes(head->arena, bits.len * 8);
	size_t len = 0;

	if (!names)
		return;
	for (uint16_t i = 0; i < head->n_headers; i++) {
		struct span *name = &head->headers[i].name;

		if (name->len > bits.len * 8 - len)
			break;
		name->at = memcpy(names + len, name->at, name->len);
		len += name->len;
	}
	for (size_t i = 0; i < bits.len; i++) {
		for (unsigned left = bits.at[i]; left; left &= left - 1) {
			size_t at = i * 8 + (size_t)__builtin_ctz(left);

			if (at < len && names[at] >= 'a' && names[at] <= 'z')
				names[at] -= 'a' - 'A';
		}
	}
}

/* ---- the response ---- */

int share_header_add_response(struct http_head *head, const struct share_response *response)
{
	const struct reuse_expiry *expiry = &response->expiry;
	const int64_t times_s[] = { response->now_s, expiry->generated_s, expiry->stale_at_s,
				    expiry->swr_s, expiry->sie_s };
	struct span bits = share_save_case(head);
	uint8_t bytes[MAX_BYTES], *at = bytes;

	if (response->detail.len + response->origin.len + bits.len +
		    response->n_tags * sizeof(uint32_t) >
	    MAX_BYTES - FIXED_BYTES)
		return err_new(-ENOBUFS);
	*at++ = (uint8_t)response->result;
	*at++ = response->is_same_region;
	*at++ = response->version_major;
	*at++ = response->version_minor;
	at = share_put_uint(at, response->variant, 8);
	for (size_t i = 0; i < ARRAY_LEN(times_s); i++)
		at = share_put_uint(at, (uint64_t)MAX(times_s[i], 0), TIME_BYTES);
	at = share_put_uint(at, expiry->flags, 4);
	at = share_put_text(at, response->detail);
	at = share_put_text(at, response->origin);
	at = share_put_text(at, bits);
	at = share_put_uint(at, response->n_tags, 2);
	for (size_t i = 0; i < response->n_tags; i++)
		at = share_put_uint(at, response->tags[i], 4);
	*at++ = response->is_checked;
	return err_pass(share_append(head, bytes, at));
}

bool share_header_take_response(struct http_head *head, struct share_response *ret_response)
{
	struct cursor c = share_take(head);
	struct share_response response = { .result = (enum share_result)cursor_u8(&c) };
	struct reuse_expiry *expiry = &response.expiry;
	int64_t *const times_s[] = { &response.now_s, &expiry->generated_s, &expiry->stale_at_s,
				     &expiry->swr_s, &expiry->sie_s };

	response.is_same_region = cursor_u8(&c);
	response.version_major = cursor_u8(&c);
	response.version_minor = cursor_u8(&c);
	response.variant = cursor_u64(&c);
	for (size_t i = 0; i < ARRAY_LEN(times_s); i++)
		*times_s[i] = (int64_t)cursor_uint(&c, TIME_BYTES);
	expiry->flags = cursor_u32(&c);
	response.detail = cursor_bytes(&c, cursor_u16(&c));
	response.origin = cursor_bytes(&c, cursor_u16(&c));
	struct span bits = cursor_bytes(&c, cursor_u16(&c));
	response.n_tags = cursor_u16(&c);
	uint32_t *tags = arena_take(head->arena, (response.n_tags + 1U) * sizeof(*tags));
	for (size_t i = 0; tags && !c.failed && i < response.n_tags; i++)
		tags[i] = cursor_u32(&c);
	if (c.failed || !tags || response.result >= SHARE_N_RESULTS ||
	    !http_all(response.detail, HTTP_CHAR_VALUE))
		return false;
	response.is_checked = cursor_u8(&c); /* 0 if it is missing */
	share_restore_case(head, bits);
	response.tags = tags;
	*ret_response = response;
	return true;
}

/* ---- hashes ---- */

uint64_t share_header_validators(const struct http_head *response, uint64_t length)
{
	uint64_t hash = response->status;
	bool has_validator = false;

	for (uint16_t i = 0; i < response->n_headers; i++) {
		const struct http_header *header = &response->headers[i];
		bool is_validator =
			header->id == HTTP_NAME_ETAG || header->id == HTTP_NAME_LAST_MODIFIED;

		has_validator |= is_validator;
		if (is_validator || header->id == HTTP_NAME_CONTENT_RANGE ||
		    span_ieq(header->name, SPAN_LIT("Content-Encoding")))
			hash += hash_fixed(header->value, length); /* a 304 may reorder them */
	}
	return has_validator ? hash : 0;
}

uint64_t share_header_variant(const struct http_head *response, const struct http_head *request)
{
	struct cache_key key = { .text = SPAN_LIT("") };
	struct span names;

	if (!http_head_find(response, HTTP_NAME_VARY) ||
	    cache_vary_names(response, SPAN_NONE, response->arena, &names) < 0 ||
	    cache_key_vary(&key, names, request, response->arena, &key) < 0)
		return 0;
	return hash_fixed(key.text, 0);
}
