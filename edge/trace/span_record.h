/* SPDX-License-Identifier: Apache-2.0
 *
 * span_record: the data of a sampled exchange, kept until it is exported as a span. A record has a
 * fixed size and borrows nothing. Pure.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/trace/traceparent.h"

/* Texts that the client controls come last, because whatever does not fit is truncated. */
enum trace_text {
	TRACE_TEXT_SCHEME,
	TRACE_TEXT_SERVICE,
	TRACE_TEXT_POOL,
	TRACE_TEXT_CACHE,
	TRACE_TEXT_GUARD,
	TRACE_TEXT_RESCUE,
	TRACE_TEXT_RESCUE_WITH,
	TRACE_TEXT_ROUTE,
	TRACE_TEXT_HOST,
	TRACE_TEXT_PATH,
	TRACE_TEXT_STATE, /* dropped instead of truncated */
	TRACE_N_TEXTS
};
enum { TRACE_TEXTS_BYTES = 768 };

struct trace_record {
	struct trace_ids ids;
	struct metric_series timed_in; /* the histogram that recorded the duration */
	int64_t ended_us;              /* Unix time */
	/* As in struct request_info. */
	int64_t duration_us, first_byte_us;
	uint64_t request_body_bytes, response_body_bytes;
	enum http_method method;
	uint8_t version_major, version_minor;
	unsigned status;
	uint32_t n_tries;
	enum close_reason reason;
	struct addr origin; /* len 0: none */
	uint16_t text_at[TRACE_N_TEXTS + 1];
	uint8_t texts[TRACE_TEXTS_BYTES];
};

/* Sets all but `histogram` and `ended_us`. `route` is the route's configured path, or NULL. */
void trace_record_fill(struct trace_record *record, const struct trace_context *context,
		       const struct facts *facts, const char *route);

static inline struct span trace_record_text(const struct trace_record *record,
					    enum trace_text which)
{
	size_t at = record->text_at[which];

	return span_of(record->texts + at, record->text_at[which + 1] - at);
}
