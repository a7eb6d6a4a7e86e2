/* SPDX-License-Identifier: Apache-2.0
 *
 * span_record: a worker only copies. The expensive encoding is left to otlp.c.
 */
#include "edge/trace/span_record.h"

static void texts_fill(struct trace_record *record, const struct span *texts)
{
	size_t at = 0;

	record->text_at[0] = 0;
	for (size_t i = 0; i < TRACE_N_TEXTS; i++) {
		struct span text = span_first(texts[i], TRACE_TEXTS_BYTES - at);

		if (text.len && (i != TRACE_TEXT_STATE || text.len == texts[i].len)) {
			memcpy(record->texts + at, text.at, text.len);
			at += text.len;
		}
		record->text_at[i + 1] = (uint16_t)at;
	}
}

void trace_record_fill(struct trace_record *record, const struct trace_context *context,
		       const struct facts *facts, const char *route)
{
	const struct http_head *request = facts->request;
	const struct span texts[TRACE_N_TEXTS] = {
		[TRACE_TEXT_SCHEME] = request->scheme,
		[TRACE_TEXT_SERVICE] = span_str(facts->service),
		[TRACE_TEXT_POOL] = span_str(facts->pool),
		[TRACE_TEXT_CACHE] = span_str(facts->cache),
		[TRACE_TEXT_GUARD] = span_str(facts->guard),
		[TRACE_TEXT_RESCUE] = span_str(facts->rescue),
		[TRACE_TEXT_RESCUE_WITH] = span_str(facts->rescue_with),
		[TRACE_TEXT_ROUTE] = span_str(route),
		[TRACE_TEXT_HOST] = request->host,
		[TRACE_TEXT_PATH] = request->path,
		[TRACE_TEXT_STATE] = context->state,
	};

	record->ids = context->ids;
	record->duration_us = facts->duration_us;
	record->first_byte_us = facts->first_byte_us;
	record->request_body_bytes = facts->request_body_bytes;
	record->response_body_bytes = facts->response_body_bytes;
	record->method = request->method;
	record->version_major = request->version_major;
	record->version_minor = request->version_minor;
	record->status = facts->status;
	record->n_tries = facts->n_tries;
	record->reason = facts->reason;
	record->origin = facts->origin ? *facts->origin : (struct addr){ .len = 0 };
	texts_fill(record, texts);
}
