/* SPDX-License-Identifier: Apache-2.0
 *
 * slices: finds the first slice, sends the head, and then sends slice after slice. Before the head
 * is sent, a changed representation restarts the lookup, and a response that is not a slice is
 * handled as usual. Afterwards, both abort the response.
 *
 * It also adds Range to the origin request for a slice, and checks that the response is that slice.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/slice_validators.h"
#include "edge/exchange/cache/partial.h"
#include "edge/exchange/cache/serve.h"
#include "edge/exchange/cache/slices_priv.h"
#include "edge/exchange/rescue/rescue_out.h"

enum {
	MAX_ROUNDS = 4, /* restarts of the lookup */
	MAX_DISK_RETRIES = 8,
};
/* No representation is this long, so a range that starts beyond it is a suffix range. */
#define MAX_RANGE_START (UINT64_C(1) << 62)

/* The slice in which the client's range starts; 0 if that depends on the unknown total length. */
static uint64_t first_slice_index(const struct exchange *x)
{
	struct range_set ranges;

	if (range_of_request(x->request, 2 * MAX_RANGE_START, &ranges) != RANGE_OK ||
	    ranges.ranges[0].first >= MAX_RANGE_START)
		return 0;
	return ranges.ranges[0].first / x->lookup->slices->bytes;
}

/* ---- LOOKUP ---- */

int slices_begin(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;

	if (lookup->no_store || partial_is_signed(x->request) ||
	    (lookup->directives && cache_control_has(lookup->directives, CACHE_NO_STORE)))
		return 0;
	struct slices *slices = ARENA_NEW(x->arena, struct slices);
	if (!slices)
		return err_new(-ENOBUFS);
	slices->bytes = cache_rules_conf(lookup->rules)->slice_bytes;
	slices->url_key = lookup->key;
	arena_init(&slices->arena, HTTP_ARENA_BYTES);
	lookup->slices = slices;
	return 0;
}

void slices_fini(struct slices *slices)
{
	if (!slices)
		return;
	inflight_unref(TAKE(slices->prefetch));
	pinned_slices_fini(&slices->pins);
	arena_fini(&slices->arena);
}

static void slices_reset_response(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;

	lookup_leave(x);
	lookup_close_reader(lookup);
	chain_clear(&lookup->body);
	lookup->parts = NULL;
	lookup->private_headers = NULL;
	lookup->peer_name = NULL;
}

/* Continues as on a route without slices. */
static void slices_end(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;

	lookup->key = lookup->slices->url_key;
	cache_object_unref(TAKE(lookup->stored));
	slices_fini(TAKE(lookup->slices));
}

static enum exchange_step slices_pass(struct exchange *x)
{
	enum lookup_outcome outcome = x->lookup->slices->outcome;

	slices_reset_response(x);
	slices_end(x);
	return lookup_pass(x, outcome);
}

bool slices_are_off(struct exchange *x, const struct cache_key *key,
		    const struct cache_found *found)
{
	struct reuse_expiry lifetime;

	if (found->slices.unsliced_until_s > lookup_now_s(x) ||
	    cache_load_possible(slices_store(x), key))
		return true;
	if (!found->object)
		return false;
	cache_object_expiry(found->object, &lifetime);
	return found->object->status == 200 ||
	       reuse_check(&lifetime, lookup_now_s(x), NULL) != REUSE_REVALIDATE;
}

enum slices_mode { SLICES_ON, SLICES_OFF, SLICES_PASS };

/* Looks up the URL itself, to decide whether to use slices. */
static enum slices_mode slices_choose_mode(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_key key = slices->url_key;
	struct cache_found found;
	enum slices_mode mode = SLICES_ON;

	slices_reset_response(x);
	arena_reset(&slices->arena);
	slices->outcome = LOOKUP_PASS;
	slices->version = 0;
	pinned_slices_fini(&slices->pins);
	if (slices->n_rounds++ >= MAX_ROUNDS || lookup_find(x, &key, &slices->arena, &found) < 0)
		return SLICES_PASS;
	/* An uncacheable slice would be of no use to the client. */
	if (slices_are_off(x, &key, &found) || (found.pass && !lookup_is_bypass(lookup)))
		mode = SLICES_OFF;
	cache_object_unref(found.object);
	slices->latest_version = found.slices.version;
	slices_select(slices, first_slice_index(x));
	return mode;
}

static enum exchange_step slices_deliver(struct exchange *x)
{
	x->lookup->served = true;
	x->lookup->hits_only = false; /* it is too late to forward the request */
	return exchange_deliver(x, &cache_source);
}

/* Builds the response head from the first slice that was found. Errors: -ENOBUFS. */
static int slices_prepare_head(struct exchange *x, struct cache_object *object)
{
	struct slices *slices = x->lookup->slices;
	struct http_head *head = NULL;
	struct cache_part part;

	if (!slices_part(slices->bytes, slices->index, object, &part))
		return err_new(-ENOBUFS);
	slices->version = part.version;
	slices->total_bytes = part.complete;
	x->lookup->outcome = slices->outcome;
	int r = serve_build_head(x, object, &head);
	struct http_head *copy = ARENA_NEW(x->arena, struct http_head);
	if (r < 0)
		return err_pass(r);
	if (!copy)
		return err_new(-ENOBUFS);
	slices->head = copy; /* a copy, because the object may be released */
	return err_pass(http_head_copy(head, x->arena, copy));
}

/* Returns false if the response cannot be pinned. Several ranges pin the whole representation. */
static bool slices_pin(struct cache_lookup *lookup, struct cache_object *object)
{
	struct slices *slices = lookup->slices;
	uint64_t from = lookup->parts ? 0 : slices->at;
	uint64_t end = lookup->parts ? slices->total_bytes : slices->end;

	if (cache_object_body(object) != CACHE_BODY_COMPLETE ||
	    (lookup->inflight && !inflight_is_from_disk(lookup->inflight)))
		return false;
	if (!slices->pins.n &&
	    !pinned_slices_init(&slices->pins, from / slices->bytes, (end - 1) / slices->bytes))
		return false;
	pinned_slices_set(&slices->pins, slices->index, object);
	return true;
}

/* Returns STEP_AGAIN if another slice is needed first. */
static enum exchange_step on_slice_found(struct exchange *x, struct cache_object *object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	bool may_need_rescue = false;

	if (!slices->version && !lookup_can_serve(x, object)) {
		slices->outcome = LOOKUP_PASS;
		return slices_pass(x);
	}
	if (!slices->version) {
		if (slices_prepare_head(x, object) < 0)
			return exchange_fail(x, REASON_MEMORY);
		MUST(slices->head);
		if (slices->head->body == HTTP_BODY_NONE) {
			lookup_leave(x);
			return slices_deliver(x);
		}
		if (lookup->parts)
			(void)serve_next_part(x); /* selects the first range */
		/* A response that has begun cannot be rescued, so provoke the failure now. */
		may_need_rescue = x->config->rescue_targets && x->service->conf->rescue &&
				  x->config->pools[x->pool].is_failing;
	}
	if (lookup->hits_only && !slices_pin(lookup, object))
		return slices_pass(x);
	uint64_t needed = may_need_rescue && !lookup->hits_only
				  ? slices_first_missing(x)
				  : pinned_slices_next(&slices->pins, slices->at / slices->bytes);
	if (needed != slices->index) {
		lookup_leave(x);
		slices_select(slices, needed);
		return STEP_AGAIN;
	}
	if (slices_open(x, object))
		return slices_deliver(x);
	lookup_leave(x);
	return STEP_AGAIN;
}

/* The origin's in-flight response is not a slice, and is served like any other. */
static enum exchange_step on_unsliced_response(struct exchange *x, struct cache_object *object)
{
	struct cache_lookup *lookup = x->lookup;
	struct cache_key key = lookup->slices->url_key;
	bool is_variant = lookup_is_own_variant(x, &key, x->arena, object);
	enum lookup_outcome outcome = lookup->slices->outcome;

	lookup->parts = NULL;
	chain_clear(&lookup->body);
	slices_end(x);
	if (is_variant)
		return lookup_can_serve(x, object) ? lookup_serve(x, object, outcome)
						   : lookup_pass_range(x);
	lookup_leave(x);
	return STEP_AGAIN;
}

enum exchange_step slices_step(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object = NULL;
	enum exchange_step step = STEP_WAIT;

	if (!slices->in_lookup) {
		switch (slices_choose_mode(x)) {
		case SLICES_ON:
			break;
		case SLICES_OFF:
			slices_end(x);
			return STEP_AGAIN;
		case SLICES_PASS:
			return slices_pass(x);
		}
	}
	switch (slices_get(x, &object)) {
	case SLICE_FOUND:
		step = on_slice_found(x, object);
		break;
	case SLICE_UNSLICED:
		step = on_unsliced_response(x, object);
		break;
	case SLICE_CHANGED:
		slices->in_lookup = false; /* restart */
		return STEP_AGAIN;
	case SLICE_PASSED:
		return slices_pass(x);
	case SLICE_FAILED:
		if (rescue_out_if_failed(x, slices->reason, slices->outcome == LOOKUP_COLLAPSED)) {
			slices->outcome = LOOKUP_PASS;
			return slices_pass(x);
		}
		return exchange_fail(x, slices->reason);
	case SLICE_WAIT:
	case SLICE_AGAIN:
		break;
	}
	cache_object_unref(object);
	return step;
}

/* ---- the head ---- */

struct http_head *slices_head(const struct slices *slices)
{
	return slices->head;
}

const struct cache_key *slices_url_key(const struct slices *slices)
{
	return &slices->url_key;
}

struct arena *slices_arena(struct slices *slices)
{
	return &slices->arena;
}

void slices_set_range(struct slices *slices, const struct range *range)
{
	slices->at = range ? range->first : 0;
	slices->end = range ? range->last + 1 : 0;
}

void slices_make_full_head(struct slices *slices, struct http_head *head)
{
	const struct range all = { 0, slices->total_bytes - 1 };

	head->status = 200;
	head->reason = http_status_reason(200);
	head->has_length = true;
	head->body_length = slices->total_bytes;
	if (head->body != HTTP_BODY_NONE)
		head->body = HTTP_BODY_LENGTH;
	http_head_remove(head, HTTP_NAME_CONTENT_RANGE);
	/* These digests cover only the slice (RFC 9530 2). */
	http_head_remove_other(head, SPAN_LIT("Content-Digest"));
	http_head_remove_other(head, SPAN_LIT("Content-MD5"));
	slices_set_range(slices, &all);
}

/* ---- DELIVER ---- */

/* Opens the next slice. Returns false if the exchange has to wait, or has ended. */
static bool slice_begin(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object = NULL;
	bool opened;

	if (!slices->in_lookup)
		slices_select(slices, slices->at / slices->bytes);
	for (;;) {
		switch (slices_get(x, &object)) {
		case SLICE_FOUND:
			opened = slices_open(x, object);
			cache_object_unref(object);
			if (opened)
				return true;
			lookup_leave(x);
			break;
		case SLICE_UNSLICED:
			cache_object_unref(object);
			exchange_fail(x, REASON_ORIGIN_CHANGED);
			return false;
		case SLICE_CHANGED:
		case SLICE_PASSED:
			exchange_fail(x, REASON_ORIGIN_CHANGED);
			return false;
		case SLICE_FAILED:
			exchange_fail(x, slices->reason);
			return false;
		case SLICE_WAIT:
		case SLICE_AGAIN:
			return false;
		}
	}
}

static void slice_close(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;

	slices->at = slices->index * slices->bytes + x->lookup->reader.at;
	slices->is_reading = false;
	lookup_leave(x);
}

/* Requests a truncated slice once more. A record can vanish several times, because the next lookup
 * may join a revalidation of the same one. */
static bool slice_retry(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	const struct body_stream *stream = x->lookup->stream;
	unsigned n_retries = slices->n_retries;

	if (n_retries >=
	    (stream && body_stream_reason(stream) == REASON_FILE_FAILED ? MAX_DISK_RETRIES : 1))
		return false;
	slice_close(x);
	pinned_slices_set(&slices->pins, slices->index, NULL);
	slices_select(slices, slices->index);
	slices->n_retries = n_retries + 1;
	return true;
}

/* Returns false if the exchange has to wait, or has ended. */
static bool slice_read(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	uint64_t seen = cache_body_filled(lookup->reader.object);
	enum cache_read read = serve_read(x);

	if (read == CACHE_READ_END && lookup->reader.at != lookup->reader.end)
		read = CACHE_READ_BROKEN;
	switch (read) {
	case CACHE_READ_FULL:
		return serve_push(x, false);
	case CACHE_READ_WAIT:
		if (!chain_empty(&lookup->body) && !serve_push(x, false))
			return false;
		return !serve_wait(x, seen);
	case CACHE_READ_PENDING:
		return false;
	case CACHE_READ_END:
		slice_close(x);
		return true;
	case CACHE_READ_BROKEN:
		if (slice_retry(x))
			return true;
		serve_abort(x);
		return false;
	}
	UNREACHABLE();
}

void slices_pump(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	for (;;) {
		if (slices->is_reading) {
			if (!slice_read(x))
				return;
		} else if (slices->at < slices->end) {
			/* Send what was read before waiting for the next slice. */
			if (!chain_empty(&lookup->body) && !serve_push(x, false))
				return;
			if (!slice_begin(x))
				return;
		} else {
			if (chain_full(&lookup->body) && !serve_push(x, false))
				return;
			if (!serve_next_part(x)) {
				serve_push(x, true);
				return;
			}
		}
	}
}

/* ---- the origin's request and response for one slice ---- */

enum { UNSLICEABLE_S = 60 }; /* before an origin without ranges is sent a Range again */

int fill_slice_request(const struct fill_slice *slice, struct arena *arena,
		       struct http_head *request, struct fill_slice *ret_slice)
{
	uint64_t from = slice->index * slice->bytes;
	struct fill_slice copy = *slice;
	const char *range = arena_printf(arena, "bytes=%llu-%llu", (unsigned long long)from,
					 (unsigned long long)(from + slice->bytes - 1));

	copy.url_key.text = arena_copy(arena, slice->url_key.text);
	if (!range || !copy.url_key.text.at)
		return err_new(-ENOBUFS);
	*ret_slice = copy;
	return err_pass(http_head_add(request, HTTP_NAME_RANGE, span_str(range)));
}

static void mark_unsliceable(const struct fill_slice *slice, const struct cache_rules *rules,
			     int64_t now_s)
{
	cache_slices_refuse(cache_rules_store(rules), &slice->url_key, now_s + UNSLICEABLE_S);
}

static bool accept_slice_head(const struct fill_slice *slice, const struct cache_rules *rules,
			      int64_t now_s, struct http_head *head)
{
	struct cache_part part;
	bool is_part = cache_part_read(head, &part);
	uint64_t length = is_part ? part.end - part.first : 0;

	if (is_part && part.complete > cache_rules_max_object(rules)) {
		cache_mark_pass(cache_rules_store(rules), &slice->url_key, CACHE_PASS_UNFIT,
				cache_rules_pass_until_s(rules, now_s));
		return false;
	}
	if (!is_part || !part.version || !cache_part_is_slice(&part, slice->index, slice->bytes) ||
	    (head->body == HTTP_BODY_LENGTH && head->body_length != length)) {
		mark_unsliceable(slice, rules, now_s);
		return false;
	}
	head->body = HTTP_BODY_LENGTH;
	head->body_length = length;
	return true;
}

bool fill_slice_check(const struct fill_slice *slice, const struct cache_rules *rules,
		      int64_t now_s, struct http_head *head)
{
	switch (head->status) {
	case 206:
		return accept_slice_head(slice, rules, now_s, head);
	case 416:
		if (slice->index == 0) /* the resource is empty */
			mark_unsliceable(slice, rules, now_s);
		return false;
	default:
		return true;
	}
}

void fill_slice_record(const struct fill_slice *slice, const struct cache_rules *rules,
		       int64_t now_s, const struct http_head *head, bool varies)
{
	struct cache_part part;

	if (head->status == 200)
		mark_unsliceable(slice, rules, now_s);
	else if (head->status == 206 && !varies && cache_part_read(head, &part))
		cache_slices_set_version(cache_rules_store(rules), &slice->url_key, part.version);
}
