/* SPDX-License-Identifier: Apache-2.0
 *
 * otlp: the message is built in one arena, and then packed.
 */
#include "edge/trace/otlp.h"

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "proto/otlp.pb-c.h"

enum { MAX_ATTRIBUTES = 20, MAX_DRAFT_BYTES = 32 << 20 };

struct attributes {
	struct arena *arena;
	Otlp__Attribute *list[MAX_ATTRIBUTES], items[MAX_ATTRIBUTES];
	Otlp__Value values[MAX_ATTRIBUTES];
	size_t n;
};

struct draft {
	Otlp__Span span;
	Otlp__Event event;
	Otlp__Status status;
	struct attributes attributes;
};

/* protobuf-c has no const pointers, but packing modifies nothing. */
static void *lent(const void *at)
{
	union {
		const void *ours;
		void *theirs;
	} same = { at };

	return same.theirs;
}

static ProtobufCBinaryData bytes_of(const void *at, size_t len)
{
	return (ProtobufCBinaryData){ len, lent(len ? at : "") };
}

/* Percent-encodes non-ASCII bytes, because a collector rejects a batch with any invalid UTF-8. */
static ProtobufCBinaryData text_of(struct span text, struct arena *arena)
{
	char *out = (char *)arena_take_bytes(arena, 3 * text.len + 1);
	size_t n = 0;

	for (size_t i = 0; out && i < text.len; i++) {
		if (text.at[i] < 0x80) {
			out[n++] = (char)text.at[i];
			continue;
		}
		out[n] = '%';
		hex_write(span_of(&text.at[i], 1), &out[n + 1]);
		n += 3;
	}
	return bytes_of(out, n);
}

static Otlp__Value *add(struct attributes *all, const char *key)
{
	size_t i = all->n++;

	MUST(i < MAX_ATTRIBUTES);
	otlp__attribute__init(&all->items[i]);
	otlp__value__init(&all->values[i]);
	all->items[i].key = lent(key);
	all->items[i].value = &all->values[i];
	all->list[i] = &all->items[i];
	return &all->values[i];
}

/* This function and the next omit an empty or zero value. */
static void add_text(struct attributes *all, const char *key, struct span text)
{
	if (!text.len)
		return;
	Otlp__Value *value = add(all, key);
	value->has_text = true;
	value->text = text_of(text, all->arena);
}

static void add_number(struct attributes *all, const char *key, uint64_t number)
{
	if (!number)
		return;
	Otlp__Value *value = add(all, key);
	value->has_number = true;
	value->number = (int64_t)number;
}

static void add_http(struct attributes *all, const struct trace_record *record)
{
	const struct scrub scrub = scrub_of(&(struct scrub_conf){ .secrets_set = false });
	struct span method = http_method_text(record->method);
	const char *version = record->version_major > 1 ? "2"
			      : record->version_minor   ? "1.1"
							: "1.0";

	add_text(all, "http.request.method", method.len ? method : SPAN_LIT("_OTHER"));
	add_text(all, "url.scheme", trace_record_text(record, TRACE_TEXT_SCHEME));
	add_text(all, "server.address", trace_record_text(record, TRACE_TEXT_HOST));
	add_text(all, "url.path",
		 scrub_text(&scrub, trace_record_text(record, TRACE_TEXT_PATH), all->arena));
	add_text(all, "http.route", trace_record_text(record, TRACE_TEXT_ROUTE));
	add_text(all, "network.protocol.version", span_str(version));
	add_number(all, "http.response.status_code", record->status);
	add_number(all, "http.request.body.size", record->request_body_bytes);
	add_number(all, "http.response.body.size", record->response_body_bytes);
}

static void add_way(struct attributes *all, const struct trace_record *record)
{
	char origin[ADDR_TEXT_MAX];

	add_text(all, "meridian.service", trace_record_text(record, TRACE_TEXT_SERVICE));
	add_text(all, "meridian.guard", trace_record_text(record, TRACE_TEXT_GUARD));
	add_text(all, "meridian.cache", trace_record_text(record, TRACE_TEXT_CACHE));
	add_text(all, "meridian.pool", trace_record_text(record, TRACE_TEXT_POOL));
	if (record->origin.len)
		add_text(all, "meridian.origin", span_str(addr_text(&record->origin, origin)));
	add_number(all, "meridian.tries", record->n_tries);
	add_text(all, "meridian.rescue", trace_record_text(record, TRACE_TEXT_RESCUE));
	add_text(all, "meridian.rescue_with", trace_record_text(record, TRACE_TEXT_RESCUE_WITH));
	add_text(all, "meridian.reason", span_str(reason_word(record->reason)));
}

/* A span's name contains nothing that a client can choose freely, because collectors group by it.
 */
static struct span name_of(const struct trace_record *record, struct arena *arena)
{
	struct span method = http_method_text(record->method);
	struct span route = trace_record_text(record, TRACE_TEXT_ROUTE);

	if (!method.len)
		method = SPAN_LIT("HTTP");
	return route.len ? span_str(arena_printf(arena, "%.*s %.*s", SPAN_FMT(method),
						 SPAN_FMT(route)))
			 : method;
}

static void draft_times(struct draft *draft, const struct trace_record *record)
{
	int64_t began_us = record->ended_us - record->duration_us;

	draft->span.start_time_unix_nano = (uint64_t)(began_us * NS_PER_US);
	draft->span.end_time_unix_nano = (uint64_t)(record->ended_us * NS_PER_US);
	if (record->first_byte_us < 0)
		return;
	otlp__event__init(&draft->event);
	draft->event.name = lent("origin.first_byte");
	draft->event.time_unix_nano = (uint64_t)((began_us + record->first_byte_us) * NS_PER_US);
	draft->span.event = &draft->event;
}

/* A response that fails after its head was sent has a success status, so its reason counts too. */
static void draft_error(struct draft *draft, const struct trace_record *record, struct arena *arena)
{
	bool is_ours = reason_status(record->reason) >= 500;

	if (!is_ours && record->status < 500)
		return;
	add_text(&draft->attributes, "error.type",
		 span_str(is_ours ? reason_word(record->reason)
				  : arena_printf(arena, "%u", record->status)));
	otlp__status__init(&draft->status);
	draft->status.code = OTLP__STATUS__CODE__ERROR;
	draft->span.status = &draft->status;
}

/* Returns NULL if the arena is full. */
static Otlp__Span *draft_span(const struct trace_record *record, struct arena *arena)
{
	struct draft *draft = ARENA_NEW(arena, struct draft);

	if (!draft)
		return NULL;
	Otlp__Span *span = &draft->span;
	otlp__span__init(span);
	span->trace_id = bytes_of(record->ids.trace, TRACE_ID_BYTES);
	span->span_id = bytes_of(record->ids.span, TRACE_SPAN_ID_BYTES);
	span->has_parent_span_id = record->ids.has_parent;
	span->parent_span_id = bytes_of(record->ids.parent, TRACE_SPAN_ID_BYTES);
	span->trace_state = text_of(trace_record_text(record, TRACE_TEXT_STATE), arena);
	span->name = text_of(name_of(record, arena), arena);
	span->kind = OTLP__SPAN__KIND__SERVER;
	draft->attributes.arena = arena;
	add_http(&draft->attributes, record);
	add_way(&draft->attributes, record);
	draft_times(draft, record);
	draft_error(draft, record, arena);
	span->attributes = draft->attributes.list;
	span->n_attributes = draft->attributes.n;
	return span;
}

static int pack(const struct otlp_sender *sender, Otlp__ScopeSpans *spans, struct arena *arena,
		struct buf *out)
{
	struct attributes about = { .arena = arena };
	Otlp__Resource resource = OTLP__RESOURCE__INIT;
	Otlp__ResourceSpans ours = OTLP__RESOURCE_SPANS__INIT;
	Otlp__Export message = OTLP__EXPORT__INIT;

	add_text(&about, "service.name", span_str(sender->service_name));
	add_text(&about, "service.version", SPAN_LIT(MERIDIAN_VERSION));
	add_text(&about, "service.instance.id", span_str(sender->node));
	add_text(&about, "cloud.region", span_str(sender->region));
	resource.attributes = about.list;
	resource.n_attributes = about.n;
	ours.resource = &resource;
	ours.scope_spans = spans;
	message.resource_spans = &ours;
	uint8_t *room = buf_room(out, otlp__export__get_packed_size(&message));
	if (!room)
		return err_new(-ENOMEM);
	buf_grew(out, otlp__export__pack(&message, room));
	return 0;
}

int otlp_write(const struct otlp_sender *sender, const struct trace_record *const *records,
	       size_t n, struct buf *out)
{
	CLEANUP(arena_fini) struct arena arena;
	Otlp__Scope scope = OTLP__SCOPE__INIT;
	Otlp__ScopeSpans spans = OTLP__SCOPE_SPANS__INIT;

	arena_init(&arena, MAX_DRAFT_BYTES);
	scope.name = lent("meridian");
	spans.scope = &scope;
	spans.n_spans = n;
	spans.spans = arena_take(&arena, n * sizeof(Otlp__Span *));
	if (!spans.spans)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		spans.spans[i] = draft_span(records[i], &arena);
		if (!spans.spans[i])
			return err_new(-ENOMEM);
	}
	return err_pass(pack(sender, &spans, &arena, out));
}
