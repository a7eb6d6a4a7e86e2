/* SPDX-License-Identifier: Apache-2.0
 *
 * serve: the head is built in the exchange's arena and borrows the text of the packed head. The
 * body is sent by reference.
 */
#include "edge/exchange/cache/serve.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/slab_credit.h"
#include "edge/cache/compressed_copy.h"
#include "edge/cache/packed_headers.h"
#include "edge/cache/spool.h"
#include "edge/exchange/cache/peer_serve.h"
#include "edge/exchange/cache/slices.h"
#include "edge/http/range.h"

/* ---- ranges and conditional requests ---- */

/* Applies Range and conditional requests to a stored or in-flight response. */

/* A range before the current segment reopens the reader. The start of the body then still exists.
 */
static void seek_cache_reader(struct cache_reader *reader, const struct range *range)
{
	struct cache_object *object = reader->object;

	if (range->first < reader->segment_from) {
		cache_object_ref(object);
		cache_reader_fini(reader);
		cache_reader_init(reader, object, 0, 0);
		cache_object_unref(object);
	}
	reader->at = range->first;
	reader->end = range->last + 1;
}

static void select_cached_range(struct cache_lookup *lookup, const struct range *range)
{
	if (lookup->slices)
		slices_set_range(lookup->slices, range);
	else
		seek_cache_reader(&lookup->reader, range);
}

/* serve_next_part() selects the first range, together with its delimiter. */
static void select_cached_parts(struct cache_lookup *lookup, struct selected_parts *parts)
{
	lookup->parts = parts;
	if (lookup->slices)
		slices_set_range(lookup->slices, NULL);
	else
		lookup->reader.at = lookup->reader.end = 0;
}

/* Ranges may go backwards in a body that is sliced, comes from disk, or is complete and whole. */
static bool can_seek_back(const struct cache_lookup *lookup)
{
	const struct cache_object *object = lookup->reader.object;

	if (lookup->slices || (lookup->inflight && inflight_is_from_disk(lookup->inflight)))
		return true;
	return cache_object_body(object) == CACHE_BODY_COMPLETE &&
	       (object->bytes || object->body_owner || !lookup->inflight);
}

/* Applies conditions and Range to the full head, which may become a 304, 412, 206 or 416, and
 * positions the reader. Errors: -ENOBUFS. */
static int serve_select(struct exchange *x, struct http_head *head)
{
	struct selection selection;

	if (head->status != 200 || !selection_is_requested(x->request))
		return 0;
	const struct selection_setup setup = {
		.request = x->request,
		.role = PRECONDITION_BY_CACHE,
		.now_s = loop_wall_s(x->ctx->loop),
		.seekable = can_seek_back(x->lookup),
		.rng = &x->ctx->rng,
		.arena = x->arena,
	};
	int r = selection_apply(&setup, head, &selection);
	if (r < 0)
		return err_pass(r);
	if (selection.kind == SELECTION_RANGE)
		select_cached_range(x->lookup, &selection.range);
	else if (selection.kind == SELECTION_RANGES)
		select_cached_parts(x->lookup, selection.parts);
	return 0;
}

bool serve_next_part(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	const struct range *range;
	struct span text;

	if (!lookup->parts || !selection_next(lookup->parts, &text, &range))
		return false;
	if (range)
		select_cached_range(lookup, range);
	chain_push(&lookup->body, (struct slice){ text.at, (uint32_t)text.len, NULL });
	return true;
}

/* ---- sending ---- */

/* Opens the reader on `object`, or on the in-flight fetch that still fills it. Returns false if the
 * start of the body was already discarded. */
static bool serve_begin(struct exchange *x, struct cache_object *object)
{
	struct cache_lookup *lookup = x->lookup;

	if (lookup->inflight) {
		lookup->is_reader =
			inflight_add_reader(lookup->inflight, &lookup->reader, 0, UINT64_MAX);
		lookup->served = lookup->is_reader;
		return lookup->is_reader;
	}
	lookup->served = true;
	cache_reader_init(&lookup->reader, object, 0, UINT64_MAX);
	return true;
}

/* Returns true if an error page has replaced this stored or in-flight error response. */
static bool intercept_cached_error(struct exchange *x, const struct cache_object *object)
{
	struct http_head head;

	if (object->status < 400 || !x->config->error_pages ||
	    cache_object_read_head(object, x->arena, &head) < 0)
		return false;
	return exchange_intercept(x, &head);
}

/* Returns NULL without memory. */
static struct body_stream *serve_stream(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	const struct body_stream_setup setup = {
		.cache = cache_rules_store(lookup->rules),
		.object = lookup->reader.object,
		.mailbox = x->ctx->mailbox,
		.slab = x->ctx->slab,
		.pool = x->ctx->disk_pool,
		.on_ready = exchange_on_wakeup,
		.arg = x,
	};

	if (!lookup->stream)
		lookup->stream = body_stream_new(&setup);
	return lookup->stream;
}

bool serve_needs_stream(const struct exchange *x, struct cache_object *object)
{
	bool may_grow = x->lookup->is_leader && cache_object_body(object) == CACHE_BODY_FILLING &&
			!object->has_length;

	return (may_grow || cache_object_is_external(object)) &&
	       x->request->method == HTTP_METHOD_GET;
}

/* The record may have been evicted or damaged. Before the head is sent, that is only a miss. */
enum exchange_step serve_when_open(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;

	if (!serve_needs_stream(x, lookup->reader.object))
		return exchange_deliver(x, &cache_source);
	if (!serve_stream(x))
		return exchange_refuse(x, REASON_MEMORY);
	enum cache_read status = body_stream_open(lookup->stream);
	if (status == CACHE_READ_FULL)
		return exchange_deliver(x, &cache_source);
	if (status == CACHE_READ_BROKEN) {
		lookup_leave(x);
		lookup_close_reader(lookup);
		lookup->served = false;
		lookup->private_headers = NULL;
		lookup->peer_name = NULL;
		exchange_yield(x);
	}
	return STEP_WAIT;
}

enum exchange_step lookup_serve(struct exchange *x, struct cache_object *object,
				enum lookup_outcome outcome)
{
	if (intercept_cached_error(x, object)) {
		x->lookup->outcome = outcome;
		return STEP_WAIT;
	}
	if (!serve_begin(x, object)) /* the start of the body was already discarded */
		return lookup_pass(x, LOOKUP_PASS);
	x->lookup->outcome = outcome;
	return serve_when_open(x);
}

/* ---- the head ---- */

int serve_add_cache_status(struct exchange *x, struct http_head *head)
{
	const struct cache_lookup *lookup = x->lookup;
	/* clang-format off */
	static const struct span texts[] = {
		[LOOKUP_NONE]        = SPAN_NONE,
		[LOOKUP_HIT]         = { (const uint8_t *)"meridian; hit", 13 },
		[LOOKUP_STALE]       = { (const uint8_t *)"meridian; hit; detail=stale", 27 },
		[LOOKUP_REVALIDATED] = { (const uint8_t *)"meridian; fwd=stale; fwd-status=304", 35 },
		[LOOKUP_MISS]        = { (const uint8_t *)"meridian; fwd=miss; stored", 26 },
		[LOOKUP_COLLAPSED]   = { (const uint8_t *)"meridian; fwd=miss; collapsed", 29 },
		[LOOKUP_PASS]        = { (const uint8_t *)"meridian; fwd=miss", 18 },
		[LOOKUP_BYPASS]      = { (const uint8_t *)"meridian; fwd=bypass", 20 },
	};
	/* clang-format on */
	static const enum lookup_outcome peer_outcomes[] = {
		[SHARE_HIT] = LOOKUP_HIT,
		[SHARE_STALE] = LOOKUP_STALE,
		[SHARE_COLLAPSED] = LOOKUP_COLLAPSED,
		[SHARE_REVALIDATED] = LOOKUP_REVALIDATED,
		[SHARE_MISS] = LOOKUP_MISS,
		[SHARE_PASS] = LOOKUP_PASS,
	};

	if (!lookup || !cache_rules_conf(lookup->rules)->status_header ||
	    lookup->outcome == LOOKUP_NONE)
		return 0;
	struct span text = texts[lookup->outcome];
	if (lookup->peer_name && lookup->peer_result <= SHARE_PASS) {
		struct span first = texts[peer_outcomes[lookup->peer_result]];
		uint8_t *both = arena_take_bytes(x->arena, first.len + 2 + text.len);

		if (!both)
			return err_new(-ENOBUFS);
		memcpy(mempcpy(mempcpy(both, first.at, first.len), ", ", 2), text.at, text.len);
		text = span_of(both, first.len + 2 + text.len);
	}
	return err_pass(http_head_add(head, HTTP_NAME_CACHE_STATUS, text));
}

static int add_age_header(struct exchange *x, const struct cache_object *object,
			  struct http_head *head)
{
	struct reuse_expiry lifetime;
	int64_t now_s = loop_wall_s(x->ctx->loop);

	cache_object_expiry(object, &lifetime);
	int64_t age_s = reuse_age_s(&lifetime, now_s);
	if (age_s == 0 && lookup_result(x->lookup) == LOOKUP_MISS)
		return 0; /* it has just come from the origin */
	uint8_t digits[U64_MAX_DIGITS];
	struct span text = arena_copy(x->arena, span_of_u64((uint64_t)age_s, digits));
	return text.at ? err_pass(http_head_add(head, HTTP_NAME_AGE, text)) : err_new(-ENOBUFS);
}

/* HTTP/1.1 trailers need chunked encoding, so a client that accepts them gets no Content-Length. In
 * any version, a length of 0 would end the response before its trailers. */
static void chunk_for_trailers(const struct exchange *x, struct http_head *head)
{
	bool needs_stream = x->request->version_major > 1 || x->peer_serve
				    ? head->body_length == 0
				    : x->request->accepts_trailers;

	if (!needs_stream || head->status == 206 || head->body != HTTP_BODY_LENGTH)
		return;
	head->body = HTTP_BODY_STREAM;
	head->has_length = false;
}

static int adapt_head_to_client(struct exchange *x, const struct cache_object *object,
				struct http_head *head)
{
	int r = add_age_header(x, object, head);

	if (r == 0)
		r = serve_add_cache_status(x, head);
	return err_pass(r < 0 ? r : serve_select(x, head));
}

int serve_build_head(struct exchange *x, const struct cache_object *object,
		     struct http_head **ret_head)
{
	struct slices *slices = x->lookup->slices;
	struct http_head *head = ARENA_NEW(x->arena, struct http_head);
	int r = head ? cache_object_read_head(object, x->arena, head) : err_new(-ENOBUFS);

	if (r < 0)
		return err_pass(r);
	head->version_major = 1;
	head->version_minor = 1;
	/* Read the state first: the length is final only once the body is complete. */
	bool is_complete = cache_object_body(object) == CACHE_BODY_COMPLETE;
	head->has_length =
		(object->has_length || is_complete) && http_status_has_body(object->status);
	head->body_length = head->has_length ? object->length : 0;
	if (x->request->method == HTTP_METHOD_HEAD || !http_status_has_body(object->status))
		head->body = HTTP_BODY_NONE;
	else
		head->body = head->has_length ? HTTP_BODY_LENGTH : HTTP_BODY_STREAM;
	if (slices)
		slices_make_full_head(slices, head);
	const struct http_head *private_headers = x->lookup->private_headers;
	for (uint16_t i = 0; private_headers && i < private_headers->n_headers; i++)
		http_head_remove_like(head, private_headers->headers[i].name, false);
	for (uint16_t i = 0; private_headers && r == 0 && i < private_headers->n_headers; i++)
		r = http_head_append(head, private_headers->headers[i]);
	if (peer_serve_is_whole(x))
		peer_serve_select(x, head);
	else if (r == 0)
		r = x->peer_serve ? serve_select(x, head) : adapt_head_to_client(x, object, head);
	if (is_complete && object->trailers && !slices)
		chunk_for_trailers(x, head);
	*ret_head = head;
	return err_pass(r);
}

/* ---- the body ---- */

/* RFC 9110 6.5.1: a client that has not announced support may not expect trailers. */
static bool takes_trailers(const struct exchange *x)
{
	return x->request->version_major > 1 || x->request->accepts_trailers || x->peer_serve;
}

/* Sends them once, and not after a range, because they describe the whole body. */
static int send_cached_trailers(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	struct http_head *trailers;

	if (lookup->trailers_sent || lookup->reader.end != UINT64_MAX || !takes_trailers(x))
		return 0;
	lookup->trailers_sent = true;
	const struct cache_trailers *stored =
		cache_object_body_owner(lookup->reader.object)->trailers;
	if (!stored)
		return 0;
	trailers = ARENA_NEW(x->arena, struct http_head);
	int r = trailers ? http_head_init(trailers, x->arena) : err_new(-ENOBUFS);
	if (r == 0)
		r = packed_read(span_of(stored->bytes, stored->len), trailers);
	if (r == 0)
		exchange_send_trailers(x, trailers);
	return err_pass(r);
}

bool serve_push(struct exchange *x, bool end)
{
	struct chain *body = &x->lookup->body;

	if ((end && send_cached_trailers(x) < 0) || exchange_send_body(x, body, end) < 0) {
		exchange_fail(x, REASON_MEMORY);
		return false;
	}
	return chain_empty(body);
}

bool serve_wait(struct exchange *x, uint64_t seen)
{
	int r = lookup_wait(x, INFLIGHT_HEAD, seen);

	if (r < 0)
		exchange_fail(x, REASON_MEMORY); /* this may free the exchange */
	return r != LOOKUP_CHANGED;
}

/* A client without a stream can continue while its next bytes are still in the spool's memory. */
static bool serve_from_spool_memory(struct cache_lookup *lookup)
{
	struct cache_reader *reader = &lookup->reader;
	struct spool *spool = cache_object_spool(cache_object_body_owner(reader->object));
	struct slice slice;

	if (!chain_empty(&lookup->body))
		return true;
	if (!spool_peek(spool, reader->at, MIN(cache_body_filled(reader->object), reader->end),
			&slice))
		return false;
	reader->at += slice.len;
	chain_push(&lookup->body, slice);
	return true;
}

enum cache_read serve_read(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	enum cache_read read = cache_reader_read(&lookup->reader, &lookup->body);

	if (read != CACHE_READ_PENDING) {
		if (lookup->stream && !serve_needs_stream(x, lookup->reader.object))
			body_stream_free(TAKE(lookup->stream)); /* the body has stayed in memory */
		return read;
	}
	/* The others joined a fetch whose body then moved to a spool. */
	bool is_admitted =
		lookup->stream || lookup->slices || slab_request_charge(x->ctx->slab, true);
	if (!is_admitted && serve_from_spool_memory(lookup))
		return CACHE_READ_FULL;
	lookup->lacks_stream = !is_admitted || !serve_stream(x);
	return lookup->lacks_stream
		       ? CACHE_READ_BROKEN
		       : body_stream_read(lookup->stream, &lookup->reader, &lookup->body);
}

void serve_abort(struct exchange *x)
{
	enum close_reason reason =
		x->lookup->stream ? body_stream_reason(x->lookup->stream) : REASON_DONE;

	if (x->lookup->lacks_stream)
		reason = REASON_MEMORY;
	exchange_fail(x, reason == REASON_DONE ? REASON_ORIGIN_CLOSED : reason);
}

static void pump_cached_body(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;

	for (;;) {
		uint64_t seen = cache_body_filled(lookup->reader.object);
		switch (serve_read(x)) {
		case CACHE_READ_FULL:
			if (!serve_push(x, false))
				return;
			break;
		case CACHE_READ_WAIT:
			if (!chain_empty(&lookup->body) && !serve_push(x, false))
				return;
			if (serve_wait(x, seen))
				return;
			break;
		case CACHE_READ_PENDING:
			return;
		case CACHE_READ_END:
			if (lookup->parts && chain_full(&lookup->body) && !serve_push(x, false))
				return;
			if (serve_next_part(x))
				break;
			serve_push(x, true);
			return;
		case CACHE_READ_BROKEN:
			serve_abort(x);
			return;
		}
	}
}

/* Returns false if no body follows, or if the exchange has ended. */
static bool send_cached_head(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	struct http_head *head = slices ? slices_head(slices) : NULL;

	if (slices || serve_build_head(x, x->lookup->reader.object, &head) == 0) {
		MUST(head);
		bool end = head->body == HTTP_BODY_NONE ||
			   (head->body == HTTP_BODY_LENGTH && head->body_length == 0);
		if (exchange_send_head(x, head, end) == 0)
			return !end;
	}
	exchange_fail(x, REASON_MEMORY);
	return false;
}

static void pump_cached(struct exchange *x)
{
	if (!x->head_sent && !send_cached_head(x))
		return;
	if (x->lookup->slices)
		slices_pump(x);
	else
		pump_cached_body(x);
}

/* Selects the compressed copy of a complete cached body, which is made only once. */
static enum encoded_copy serve_encoded_copy(struct exchange *x, enum coding coding,
					    struct http_head *head)
{
	struct cache_lookup *lookup = x->lookup;
	struct cache_encoded *encoded = NULL;

	if (lookup->slices)
		return ENCODED_COPY_NONE;
	struct cache_object *object = lookup->reader.object;
	if (cache_object_body(object) != CACHE_BODY_COMPLETE || object->trailers)
		return ENCODED_COPY_NONE;
	switch (cache_encoded_get(cache_rules_store(lookup->rules), object, coding, &encoded)) {
	case CACHE_ENCODED_NONE:
		return ENCODED_COPY_NONE;
	case CACHE_ENCODED_USELESS:
		return ENCODED_COPY_USELESS;
	case CACHE_ENCODED_READY:
		break;
	}
	cache_reader_set_encoded(&lookup->reader, encoded);
	head->has_length = true;
	head->body_length = encoded->length;
	return ENCODED_COPY_READY;
}

const struct response_source cache_source = { .pump = pump_cached,
					      .use_encoded = serve_encoded_copy };
