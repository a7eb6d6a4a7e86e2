/* SPDX-License-Identifier: Apache-2.0
 *
 * span_ring: a lock-free queue of spans from any number of workers to one reader. It never blocks
 * or allocates; a span is dropped if the ring is full.
 */
#pragma once

#include <stdatomic.h>

#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"
#include "edge/trace/traceparent_sampling.h"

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

/* A sampled exchange, kept until it is exported. It has a fixed size and borrows nothing. */
struct trace_record {
	struct trace_ids ids;
	struct metric_series histogram; /* the histogram that recorded the duration */
	int64_t ended_us;               /* Unix time */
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
		       const struct request_info *info, const char *route);

static inline struct span trace_record_text(const struct trace_record *record,
					    enum trace_text which)
{
	size_t at = record->text_at[which];

	return span_of(record->texts + at, record->text_at[which + 1] - at);
}

enum { TRACE_RING_RECORDS = 4096 };

/* A zeroed ring is empty. */
struct trace_ring {
	_Atomic uint64_t n_claimed, n_released;
	struct trace_slot {
		_Atomic bool is_ready;
		struct trace_record record;
	} slots[TRACE_RING_RECORDS];
};

/* Returns a record that must be filled and committed at once, or NULL if full. Any thread. */
struct trace_record *trace_ring_claim(struct trace_ring *ring);
void trace_ring_commit(struct trace_record *record);

/* Gets up to `max` of the oldest committed records, which stay until released. Reader only. */
size_t trace_ring_peek(const struct trace_ring *ring, size_t max,
		       const struct trace_record **ret_records);
void trace_ring_release(struct trace_ring *ring, size_t n);
