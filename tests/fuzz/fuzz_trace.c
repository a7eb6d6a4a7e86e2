/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: traceparent, tracestate and path, a line each: whatever comes, the next hop continues our
 * trace, and a span can be written.
 */
#include "edge/trace/otlp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void span_write(const struct trace_context *context, const struct http_head *head)
{
	struct trace_record record = { 0 };
	const struct trace_record *records[] = { &record };
	struct buf out;

	buf_init(&out, 4096);
	trace_record_fill(&record, context, &(struct request_info){ .request = head }, NULL);
	MUST(otlp_write(&(struct otlp_sender){ "a", "b", "c" }, records, 1, &out) == 0);
	buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = span_of(data, size), line;
	struct trace_context ours = { 0 }, next = { 0 };
	struct http_head head;
	struct arena arena;
	struct rng rng;

	rest = span_first(rest, span_find(rest, '\r'));
	rng_seed(&rng, 1);
	arena_init(&arena, 1 << 16);
	MUST(http_head_init(&head, &arena) == 0);
	if (span_cut(&rest, '\n', &line))
		MUST(http_head_add_other(&head, SPAN_LIT("traceparent"), line) == 0);
	if (span_cut(&rest, '\n', &line))
		MUST(http_head_add_other(&head, SPAN_LIT("tracestate"), line) == 0);
	head.path = rest;
	trace_context_begin(&ours, &head, true, 1, &rng);
	trace_context_begin(&next, &head, true, 1, &rng);
	MUST(span_eq(trace_context_trace_id(&ours), trace_context_trace_id(&next)));
	MUST(memcmp(next.ids.parent, ours.ids.span, TRACE_SPAN_ID_BYTES) == 0);
	span_write(&ours, &head);
	arena_fini(&arena);
	return 0;
}
