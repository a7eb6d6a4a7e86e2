/* SPDX-License-Identifier: Apache-2.0
 *
 * span_record: what is kept of a sampled exchange until it leaves as a span: plain values in a
 * fixed size, which borrow nothing. Pure.
 */
#pragma once

#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/trace/traceparent.h"

/* Those that the client chooses come last: what finds no room is cut off. */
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
	TRACE_TEXT_STATE, /* whole, or not at all */
	TRACE_N_TEXTS
};
enum { TRACE_TEXTS_BYTES = 768 };

struct trace_record {
	struct trace_ids ids;
	struct metric_series timed_in; /* the histogram that has its duration */
	int64_t ended_us;              /* since 1970 */
	/* As in struct facts. */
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

/* All but `timed_in` and `ended_us`. `route`: its path as the configuration has it; NULL: none. */
void trace_record_fill(struct trace_record *record, const struct trace_context *context,
		       const struct facts *facts, const char *route);

static inline struct span trace_record_text(const struct trace_record *record,
					    enum trace_text which)
{
	size_t at = record->text_at[which];

	return span_of(record->texts + at, record->text_at[which + 1] - at);
}
