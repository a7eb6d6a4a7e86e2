/* SPDX-License-Identifier: Apache-2.0
 *
 * traceparent_sampling: the header's format is "VV-TRACE-PARENT-FF", in lower-case hexadecimal.
 */
#include "edge/trace/traceparent_sampling.h"

#include "core/base/small_file.h"

#define TRACEPARENT SPAN_LIT("traceparent")
#define TRACESTATE  SPAN_LIT("tracestate")

enum { TRACE_AT = 3, SPAN_AT = 36, FLAGS_AT = 53, NO_VERSION = 0xff };

static bool parse_trace_part(struct span *rest, uint8_t *ret_bytes, size_t n_bytes)
{
	struct span part;

	if (!span_cut(rest, '-', &part))
		return false;
	for (size_t i = 0; i < part.len; i++) {
		if (part.at[i] >= 'A' && part.at[i] <= 'F')
			return false;
	}
	return hex_read(part, ret_bytes, n_bytes);
}

static bool parse_trace_id(struct span *rest, uint8_t *ret_id, size_t n_bytes)
{
	static const uint8_t none[TRACE_ID_BYTES];

	return parse_trace_part(rest, ret_id, n_bytes) && memcmp(ret_id, none, n_bytes) != 0;
}

/* Later versions may have more parts. */
static bool parse_traceparent(struct span text, struct trace_ids *ids)
{
	struct span rest = text;
	uint8_t version;

	return parse_trace_part(&rest, &version, 1) && version != NO_VERSION &&
	       parse_trace_id(&rest, ids->trace, TRACE_ID_BYTES) &&
	       parse_trace_id(&rest, ids->parent, TRACE_SPAN_ID_BYTES) &&
	       parse_trace_part(&rest, &ids->flags, 1) &&
	       (version > 0 || text.len == TRACEPARENT_BYTES);
}

static void format_traceparent(struct trace_context *context)
{
	char *text = context->text;

	text[0] = text[1] = '0';
	hex_write(span_of(context->ids.trace, TRACE_ID_BYTES), text + TRACE_AT);
	hex_write(span_of(context->ids.span, TRACE_SPAN_ID_BYTES), text + SPAN_AT);
	hex_write(span_of(&context->ids.flags, 1), text + FLAGS_AT);
	text[TRACE_AT - 1] = text[SPAN_AT - 1] = text[FLAGS_AT - 1] = '-';
}

/* An ID is never zero. */
static void random_trace_id(struct rng *rng, uint8_t *ret_id, size_t n_bytes)
{
	for (size_t at = 0; at < n_bytes; at += sizeof(uint64_t)) {
		uint64_t bits = rng_u64(rng);

		bits += !bits;
		memcpy(ret_id + at, &bits, sizeof(bits));
	}
}

/* Counts the headers of that name. *ret_value is empty unless there is exactly one. */
static size_t find_trace_header(const struct http_head *head, struct span name,
				struct span *ret_value)
{
	size_t n = 0;

	*ret_value = SPAN_NONE;
	for (size_t i = 0; i < head->n_headers; i++) {
		if (span_ieq(head->headers[i].name, name))
			*ret_value = n++ ? SPAN_NONE : head->headers[i].value;
	}
	return n;
}

void trace_context_begin(struct trace_context *context, struct http_head *request, bool is_trusted,
			 uint32_t one_in, struct rng *rng)
{
	struct trace_ids *ids = &context->ids;
	struct span parent;

	if (find_trace_header(request, TRACEPARENT, &parent))
		http_head_remove_other(request, TRACEPARENT);
	ids->has_parent = is_trusted && parse_traceparent(parent, ids);
	if (find_trace_header(request, TRACESTATE, &context->state) && !ids->has_parent) {
		http_head_remove_other(request, TRACESTATE); /* it belongs to another trace */
		context->state = SPAN_NONE;
	}
	if (!ids->has_parent) {
		random_trace_id(rng, ids->trace, TRACE_ID_BYTES);
		ids->flags = one_in && rng_below(rng, one_in) == 0 ? TRACE_SAMPLED : 0;
	}
	ids->flags &= TRACE_SAMPLED | TRACE_RANDOM;
	random_trace_id(rng, ids->span, TRACE_SPAN_ID_BYTES);
	format_traceparent(context);
	/* Tracing never makes a request fail. */
	(void)http_head_add_other(request, TRACEPARENT, span_of(context->text, TRACEPARENT_BYTES));
}

struct span trace_context_trace_id(const struct trace_context *context)
{
	return span_of(context->text + TRACE_AT, 2 * sizeof(context->ids.trace));
}

struct span trace_context_span_id(const struct trace_context *context)
{
	return span_of(context->text + SPAN_AT, 2 * sizeof(context->ids.span));
}
