/* SPDX-License-Identifier: Apache-2.0
 *
 * grpc_status: the codes are those of google.rpc.Code.
 */
#include "edge/http/grpc_status.h"

#include "core/base/error.h"
#include "core/base/obj.h"

enum {
	CODE_UNKNOWN = 2,
	CODE_DEADLINE_EXCEEDED = 4,
	CODE_PERMISSION_DENIED = 7,
	CODE_UNIMPLEMENTED = 12,
	CODE_INTERNAL = 13,
	CODE_UNAVAILABLE = 14,
	CODE_DATA_LOSS = 15,
	CODE_UNAUTHENTICATED = 16,
};

unsigned grpc_code(unsigned http_status)
{
	switch (http_status) {
	case 400:
		return CODE_INTERNAL;
	case 401:
		return CODE_UNAUTHENTICATED;
	case 403:
		return CODE_PERMISSION_DENIED;
	case 404:
		return CODE_UNIMPLEMENTED;
	case 429:
	case 502:
	case 503:
	case 504:
		return CODE_UNAVAILABLE;
	default:
		return CODE_UNKNOWN;
	}
}

unsigned grpc_http_status(const struct http_head *head)
{
	uint64_t code = 0;

	for (size_t i = 0; i < head->n_headers; i++) {
		if (span_ieq(head->headers[i].name, SPAN_LIT("grpc-status")))
			span_to_u64(head->headers[i].value, UINT32_MAX, &code);
	}
	switch (code) {
	case 0:
		return 200;
	case CODE_UNKNOWN:
	case CODE_INTERNAL:
	case CODE_DATA_LOSS:
		return 500;
	case CODE_UNAVAILABLE:
		return 503;
	case CODE_DEADLINE_EXCEEDED:
		return 504;
	default: /* the request is at fault, not the origin */
		return 400;
	}
}

unsigned grpc_effective_status(const struct http_head *response)
{
	bool is_grpc = response->status == 200 && http_head_is_grpc(response);
	unsigned status = is_grpc ? grpc_http_status(response) : 0;

	return status >= 500 ? status : response->status;
}

/* Percent-encodes '%' and unprintable bytes. */
static struct span grpc_encode_message(const char *message, struct arena *arena)
{
	static const char digits[] = "0123456789ABCDEF";
	size_t len = strlen(message), n = 0;
	uint8_t *text = arena_take_bytes(arena, len * 3 + 1);

	if (!text)
		return SPAN_NONE;
	for (size_t i = 0; i < len; i++) {
		uint8_t byte = (uint8_t)message[i];
		if (byte >= ' ' && byte <= '~' && byte != '%') {
			text[n++] = byte;
			continue;
		}
		text[n++] = '%';
		text[n++] = (uint8_t)digits[byte >> 4];
		text[n++] = (uint8_t)digits[byte & 15];
	}
	return span_of(text, n);
}

int grpc_refuse(struct http_head *head, unsigned http_status, const char *message)
{
	const char *code = arena_printf(head->arena, "%u", grpc_code(http_status));
	struct span text = grpc_encode_message(message, head->arena);

	if (!code || !text.at)
		return err_new(-ENOBUFS);
	int r = http_head_set(head, HTTP_NAME_CONTENT_TYPE, SPAN_LIT("application/grpc"));
	if (r == 0)
		r = http_head_add_other(head, SPAN_LIT("grpc-status"), span_str(code));
	if (r == 0)
		r = http_head_add_other(head, SPAN_LIT("grpc-message"), text);
	return err_pass(r);
}
