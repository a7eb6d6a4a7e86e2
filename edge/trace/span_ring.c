/* SPDX-License-Identifier: Apache-2.0
 *
 * span_ring: a writer owns a slot from its claim until it is ready. The reader then owns it until
 * n_released has passed it. Workers only copy; the expensive encoding is left to otlp.c.
 */
#include "edge/trace/span_ring.h"

#include "core/base/obj.h"

static void copy_span_texts(struct trace_record *record, const struct span *texts)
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
		       const struct request_info *info, const char *route)
{
	const struct http_head *request = info->request;
	const struct span texts[TRACE_N_TEXTS] = {
		[TRACE_TEXT_SCHEME] = request->scheme,
		[TRACE_TEXT_SERVICE] = span_str(info->service),
		[TRACE_TEXT_POOL] = span_str(info->pool),
		[TRACE_TEXT_CACHE] = span_str(info->cache),
		[TRACE_TEXT_GUARD] = span_str(info->guard),
		[TRACE_TEXT_RESCUE] = span_str(info->rescue),
		[TRACE_TEXT_RESCUE_WITH] = span_str(info->rescue_with),
		[TRACE_TEXT_ROUTE] = span_str(route),
		[TRACE_TEXT_HOST] = request->host,
		[TRACE_TEXT_PATH] = request->path,
		[TRACE_TEXT_STATE] = context->state,
	};

	record->ids = context->ids;
	record->duration_us = info->duration_us;
	record->first_byte_us = info->first_byte_us;
	record->request_body_bytes = info->request_body_bytes;
	record->response_body_bytes = info->response_body_bytes;
	record->method = request->method;
	record->version_major = request->version_major;
	record->version_minor = request->version_minor;
	record->status = info->status;
	record->n_tries = info->n_tries;
	record->reason = info->reason;
	record->origin = info->origin ? *info->origin : (struct addr){ .len = 0 };
	copy_span_texts(record, texts);
}

struct trace_record *trace_ring_claim(struct trace_ring *ring)
{
	uint64_t at = ring->n_claimed;

	do {
		if (at >= ring->n_released + TRACE_RING_RECORDS)
			return NULL;
	} while (!atomic_compare_exchange_weak(&ring->n_claimed, &at, at + 1));
	return &ring->slots[at % TRACE_RING_RECORDS].record;
}

void trace_ring_commit(struct trace_record *record)
{
	struct trace_slot *slot = CONTAINER_OF(record, struct trace_slot, record);

	atomic_store_explicit(&slot->is_ready, true, memory_order_release);
}

size_t trace_ring_peek(const struct trace_ring *ring, size_t max,
		       const struct trace_record **ret_records)
{
	uint64_t first = ring->n_released;

	MUST(max <= TRACE_RING_RECORDS);
	for (size_t i = 0; i < max; i++) {
		const struct trace_slot *slot = &ring->slots[(first + i) % TRACE_RING_RECORDS];

		if (!slot->is_ready)
			return i;
		ret_records[i] = &slot->record;
	}
	return max;
}

void trace_ring_release(struct trace_ring *ring, size_t n)
{
	uint64_t first = ring->n_released;

	for (size_t i = 0; i < n; i++)
		ring->slots[(first + i) % TRACE_RING_RECORDS].is_ready = false;
	ring->n_released = first + n;
}
