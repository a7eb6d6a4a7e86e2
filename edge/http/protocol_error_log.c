/* SPDX-License-Identifier: Apache-2.0
 *
 * protocol_error_log: the table that protocol_error.def expands to, and the messages made from it.
 */
#include "edge/http/protocol_error_log.h"

#include <stdio.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_message.h"
#include "edge/http/transport.h"

enum { MAX_NAME_BYTES = 64, MESSAGE_BYTES = 320, KEY_BYTES = 32 };

/* clang-format off */
static const struct {
	bool tolerable;
	const char *text;
} error_defs[HTTP_N_ERRORS] = {
#define X(ID, tolerable, text) [HTTP_ERROR_##ID] = { (tolerable), (text) },
#include "edge/http/protocol_error.def"
#undef X
};
/* clang-format on */

bool http_error_is_tolerable(enum http_error_kind kind)
{
	return error_defs[kind].tolerable;
}

static bool is_configurable_limit(enum http_error_kind kind)
{
	return kind >= HTTP_ERROR_LINE_BYTES && kind <= HTTP_ERROR_HEADER_COUNT;
}

struct limit_text {
	char key[KEY_BYTES];
	char message[MESSAGE_BYTES];
};

/* `side` is "request" or "response". */
static void limit_describe(const char *side, enum http_error_kind kind, size_t limit,
			   struct limit_text *ret_text)
{
	char key[KEY_BYTES];

	snprintf(key, sizeof(key), "limits.%s_%s", side, error_defs[kind].text);
	snprintf(ret_text->message, sizeof(ret_text->message),
		 "%s refused: its %s too large (more than %zu %s); raise `%s` to accept it", side,
		 kind == HTTP_ERROR_LINE_BYTES ? "request line is" : "headers are", limit,
		 kind == HTTP_ERROR_HEADER_COUNT ? "headers" : "bytes", key);
	memcpy(ret_text->key, key, sizeof(key));
}

void http_error_log_request(const struct addr *client, enum http_error_kind kind,
			    struct http_request_limits limits)
{
	static struct log_site sites[HTTP_N_ERRORS];
	size_t limit = kind == HTTP_ERROR_LINE_BYTES   ? limits.line_bytes
		       : kind == HTTP_ERROR_HEAD_BYTES ? limits.head_bytes
						       : limits.n_headers;
	bool configurable = is_configurable_limit(kind);
	struct limit_text text = { "", "" };

	if (configurable)
		limit_describe("request", kind, limit, &text);
	else if (kind == HTTP_ERROR_CONNECTION_OPTIONS || kind == HTTP_ERROR_CONTINUATIONS)
		snprintf(text.message, sizeof(text.message),
			 "request refused: %s; this limit is fixed", error_defs[kind].text);
	else
		return;
	const struct log_field fields[] = {
		kv_str("msg", text.message),
		kv_client("client", client),
		kv_str("key", text.key),
		kv_uint("limit", limit),
	};
	log_write(&sites[kind], LOG_LEVEL_WARN, "request.headers_too_large", fields,
		  configurable ? ARRAY_LEN(fields) : 2);
}

static const char *requester_pool_name(const struct requester_setup *setup)
{
	return setup->pool_name ? setup->pool_name : "";
}

static void response_limit_log(struct log_site *site, const struct requester_setup *setup,
			       const struct conn *origin, enum http_error_kind kind)
{
	const struct addr addr = conn_remote_addr(origin);
	size_t limit = kind == HTTP_ERROR_HEADER_COUNT ? requester_max_headers(&setup->limits)
						       : setup->limits.max_head_bytes;
	struct limit_text text;

	limit_describe("response", kind, limit, &text);
	const struct log_field fields[] = {
		kv_str("msg", text.message), kv_str("pool", requester_pool_name(setup)),
		kv_addr("origin", &addr),    kv_str("key", text.key),
		kv_uint("limit", limit),
	};
	log_write(site, LOG_LEVEL_WARN, "origin.headers_too_large", fields, ARRAY_LEN(fields));
}

static void malformed_log(struct log_site *site, const struct requester_setup *setup,
			  const struct conn *origin, struct http_error error, bool tolerated)
{
	const struct addr addr = conn_remote_addr(origin);
	const char *remedy = "";
	char message[MESSAGE_BYTES];

	if (tolerated)
		remedy = "; the connection is not reused";
	else if (error_defs[error.kind].tolerable && !setup->limits.accept_invalid)
		remedy = "; fix the origin, or set `accept_invalid_responses: true` on the pool";
	snprintf(message, sizeof(message), "invalid response %s: %s%s",
		 tolerated ? "accepted" : "refused", error_defs[error.kind].text, remedy);
	struct log_field fields[6] = {
		kv_str("msg", message),
		kv_str("pool", requester_pool_name(setup)),
		kv_addr("origin", &addr),
		kv_bool("accepted", tolerated),
	};
	size_t n = 4;
	if (error.line)
		fields[n++] = kv_uint("line", error.line);
	if (error.header.len)
		fields[n++] = kv_span("header", span_first(error.header, MAX_NAME_BYTES));
	log_write(site, LOG_LEVEL_WARN, "origin.malformed", fields, n);
}

enum close_reason http_error_log_refused(const struct requester_setup *setup,
					 const struct conn *origin, struct http_error error)
{
	static struct log_site sites[HTTP_N_ERRORS];

	if (is_configurable_limit(error.kind)) {
		response_limit_log(&sites[error.kind], setup, origin, error.kind);
		return REASON_ORIGIN_HEAD_LARGE;
	}
	malformed_log(&sites[error.kind], setup, origin, error, false);
	return REASON_ORIGIN_MALFORMED;
}

void http_error_log_tolerated(const struct requester_setup *setup, const struct conn *origin,
			      struct http_error error)
{
	static struct log_site sites[HTTP_N_ERRORS];

	/* The operator knows that this origin is sloppy, and every response may have the error. */
	if (log_reminder_is_due(hash_fixed(span_str(requester_pool_name(setup)), error.kind)))
		malformed_log(&sites[error.kind], setup, origin, error, true);
}
