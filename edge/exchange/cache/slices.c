/* SPDX-License-Identifier: Apache-2.0
 *
 * slices: finds the first slice, sends the head, and then sends slice after slice. Before the head
 * is sent, a changed representation restarts the lookup, and a response that is not a slice is
 * handled as usual. Afterwards, both abort the response.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/cache/serve.h"
#include "edge/exchange/cache/slices_priv.h"
#include "edge/exchange/rescue/rescue_out.h"

enum {
	MAX_ROUNDS = 4, /* restarts of the lookup */
};
/* No representation is this long, so a range that starts beyond it is a suffix range. */
#define FAR_AWAY (UINT64_C(1) << 62)

/* The slice in which the client's range starts; 0 if that depends on the unknown total length. */
static uint64_t first_index(const struct exchange *x)
{
	struct range_set ranges;

	if (range_of_request(x->request, 2 * FAR_AWAY, &ranges) != RANGE_OK ||
	    ranges.ranges[0].first >= FAR_AWAY)
		return 0;
	return ranges.ranges[0].first / x->lookup->slices->bytes;
}

/* ---- LOOKUP ---------------------------------------------------------------------------------- */

int slices_begin(struct exchange *x)
{
	struct lookup *lookup = x->lookup;

	if (lookup->no_store || (lookup->say && cache_control_says(lookup->say, CACHE_NO_STORE)))
		return 0;
	struct slices *slices = ARENA_NEW(x->arena, struct slices);
	if (!slices)
		return err_new(-ENOBUFS);
	slices->bytes = cache_rules_conf(lookup->rules)->slice_bytes;
	slices->whole = lookup->key;
	arena_init(&slices->arena, HTTP_ARENA_BYTES);
	lookup->slices = slices;
	return 0;
}

void slices_fini(struct slices *slices)
{
	if (!slices)
		return;
	cache_flight_unref(TAKE(slices->ahead));
	arena_fini(&slices->arena);
}

static void prepared_drop(struct exchange *x)
{
	struct lookup *lookup = x->lookup;

	lookup_leave(x);
	cache_reader_fini(&lookup->reader);
	chain_clear(&lookup->body);
	lookup->parts = NULL;
	lookup->own = NULL;
}

/* Continues as on a route without slices. */
static void slices_end(struct exchange *x)
{
	struct lookup *lookup = x->lookup;

	lookup->key = lookup->slices->whole;
	cache_object_unref(TAKE(lookup->stored));
	slices_fini(TAKE(lookup->slices));
}

static enum exchange_step slices_pass(struct exchange *x)
{
	enum lookup_outcome outcome = x->lookup->slices->outcome;

	prepared_drop(x);
	slices_end(x);
	return lookup_ask_alone(x, outcome);
}

/* Is the whole response stored, or is the origin known not to serve ranges of it? */
static bool goes_whole(struct exchange *x, const struct cache_key *key,
		       const struct cache_found *found)
{
	struct reuse_life life;

	if (found->slices.whole_until_s > lookup_now_s(x) || cache_load_can(slices_store(x), key))
		return true;
	if (!found->object)
		return false;
	cache_object_life(found->object, &life);
	return found->object->status == 200 ||
	       reuse_judge(&life, lookup_now_s(x), NULL) != REUSE_ASK;
}

enum round { ROUND_SLICES, ROUND_WHOLE, ROUND_PASS };

/* Looks up the URL itself, to decide whether to use slices. */
static enum round round_begin(struct exchange *x)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_key key = slices->whole;
	struct cache_found found;
	enum round round = ROUND_SLICES;

	prepared_drop(x);
	arena_empty(&slices->arena);
	slices->outcome = LOOKUP_PASS;
	slices->of = 0;
	if (slices->n_rounds++ >= MAX_ROUNDS || lookup_find(x, &key, &slices->arena, &found) < 0)
		return ROUND_PASS;
	if (goes_whole(x, &key, &found))
		round = ROUND_WHOLE;
	else if (found.pass && !slices_are_alone(lookup))
		round = ROUND_PASS;
	cache_object_unref(found.object);
	slices->current = found.slices.of;
	slices_look_for(slices, first_index(x));
	return round;
}

static enum exchange_step deliver(struct exchange *x)
{
	x->lookup->served = true;
	return exchange_deliver(x, &cache_source);
}

/* Builds the response head from the first slice that was found. Errors: -ENOBUFS. */
static int head_prepare(struct exchange *x, struct cache_object *object)
{
	struct slices *slices = x->lookup->slices;
	struct http_head *head = NULL;
	struct cache_part part;

	if (!slices_part(slices, slices->index, object, &part))
		return err_new(-ENOBUFS);
	slices->of = part.of;
	slices->complete = part.complete;
	x->lookup->outcome = slices->outcome;
	int r = serve_compose(x, object, &head);
	struct http_head *kept = ARENA_NEW(x->arena, struct http_head);
	if (r < 0)
		return err_pass(r);
	if (!kept)
		return err_new(-ENOBUFS);
	slices->head = kept; /* a copy, because the object may be released */
	return err_pass(http_head_copy(head, x->arena, kept));
}

/* Returns STEP_AGAIN if another slice is needed first. */
static enum exchange_step slice_got(struct exchange *x, struct cache_object *object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	bool is_in_doubt = false;

	if (!slices->of) {
		if (head_prepare(x, object) < 0)
			return exchange_fail(x, REASON_MEMORY);
		MUST(slices->head);
		if (slices->head->body == HTTP_BODY_NONE) {
			lookup_leave(x);
			return deliver(x);
		}
		if (lookup->parts)
			(void)serve_next_part(x); /* selects the first range */
		/* A response that has begun cannot be rescued, so provoke the failure now. */
		is_in_doubt = x->world->havens && x->service->conf->rescue &&
			      x->world->pools[x->pool].is_failing;
	}
	uint64_t needed = is_in_doubt ? slices_first_missing(x) : slices->at / slices->bytes;
	if (needed != slices->index) {
		lookup_leave(x);
		slices_look_for(slices, needed);
		return STEP_AGAIN;
	}
	if (slices_open(x, object))
		return deliver(x);
	lookup_leave(x);
	return STEP_AGAIN;
}

/* The origin's in-flight response is not a slice, and is served like any other. */
static enum exchange_step whole_got(struct exchange *x, struct cache_object *object)
{
	struct lookup *lookup = x->lookup;
	struct cache_key key = lookup->slices->whole;
	bool mine =
		lookup->leads || (cache_narrow(slices_store(x), &key, x->asked, x->arena) == 0 &&
				  span_eq(key.text, cache_item_key(&object->item)));
	enum lookup_outcome outcome = lookup->slices->outcome;

	lookup->parts = NULL;
	chain_clear(&lookup->body);
	slices_end(x);
	if (mine)
		return lookup_serve(x, object, outcome);
	lookup_leave(x);
	return STEP_AGAIN;
}

enum exchange_step slices_step(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object = NULL;
	enum exchange_step step = STEP_WAIT;

	if (!slices->looks) {
		switch (round_begin(x)) {
		case ROUND_SLICES:
			break;
		case ROUND_WHOLE:
			slices_end(x);
			return STEP_AGAIN;
		case ROUND_PASS:
			return slices_pass(x);
		}
	}
	switch (slices_get(x, &object)) {
	case GOT_SLICE:
		step = slice_got(x, object);
		break;
	case GOT_WHOLE:
		step = whole_got(x, object);
		break;
	case GOT_CHANGED:
		slices->looks = false; /* restart */
		return STEP_AGAIN;
	case GOT_PASSED:
		return slices_pass(x);
	case GOT_FAILED:
		if (carry_if_failed(x, slices->reason, slices->outcome == LOOKUP_COLLAPSED)) {
			slices->outcome = LOOKUP_PASS;
			return slices_pass(x);
		}
		return exchange_fail(x, slices->reason);
	case GOT_WAIT:
	case GOT_AGAIN:
		break;
	}
	cache_object_unref(object);
	return step;
}

/* ---- the head -------------------------------------------------------------------------------- */

struct http_head *slices_head(const struct slices *slices)
{
	return slices->head;
}

struct arena *slices_arena(struct slices *slices)
{
	return &slices->arena;
}

void slices_run(struct slices *slices, const struct range *range)
{
	slices->at = range ? range->first : 0;
	slices->end = range ? range->last + 1 : 0;
}

void slices_widen(struct slices *slices, struct http_head *head)
{
	const struct range all = { 0, slices->complete - 1 };

	head->status = 200;
	head->reason = http_status_reason(200);
	head->has_length = true;
	head->body_length = slices->complete;
	if (head->body != HTTP_BODY_NONE)
		head->body = HTTP_BODY_LENGTH;
	http_head_remove(head, HTTP_NAME_CONTENT_RANGE);
	/* These digests cover only the slice (RFC 9530 2). */
	http_head_remove_other(head, SPAN_LIT("Content-Digest"));
	http_head_remove_other(head, SPAN_LIT("Content-MD5"));
	slices_run(slices, &all);
}

/* ---- DELIVER --------------------------------------------------------------------------------- */

/* Opens the next slice. Returns false if the exchange has to wait, or has ended. */
static bool slice_begin(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object = NULL;
	bool opened;

	if (!slices->looks)
		slices_look_for(slices, slices->at / slices->bytes);
	for (;;) {
		switch (slices_get(x, &object)) {
		case GOT_SLICE:
			opened = slices_open(x, object);
			cache_object_unref(object);
			if (opened)
				return true;
			lookup_leave(x);
			break;
		case GOT_WHOLE:
			cache_object_unref(object);
			exchange_fail(x, REASON_ORIGIN_CHANGED);
			return false;
		case GOT_CHANGED:
		case GOT_PASSED:
			exchange_fail(x, REASON_ORIGIN_CHANGED);
			return false;
		case GOT_FAILED:
			exchange_fail(x, slices->reason);
			return false;
		case GOT_WAIT:
		case GOT_AGAIN:
			return false;
		}
	}
}

static void slice_close(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;

	slices->at = slices->index * slices->bytes + x->lookup->reader.at;
	slices->reads = false;
	lookup_leave(x);
}

/* Requests a truncated slice once more. */
static bool slice_retry(struct exchange *x)
{
	struct slices *slices = x->lookup->slices;

	if (slices->retried)
		return false;
	slice_close(x);
	slices_look_for(slices, slices->index);
	slices->retried = true;
	return true;
}

/* Returns false if the exchange has to wait, or has ended. */
static bool slice_read(struct exchange *x)
{
	struct lookup *lookup = x->lookup;
	uint64_t seen = cache_body_filled(lookup->reader.object);
	enum cache_read read = cache_reader_take(&lookup->reader, &lookup->body);

	if (read == CACHE_READ_END && lookup->reader.at != lookup->reader.end)
		read = CACHE_READ_BROKEN;
	switch (read) {
	case CACHE_READ_FULL:
		return serve_push(x, false);
	case CACHE_READ_WAIT:
		if (!chain_empty(&lookup->body) && !serve_push(x, false))
			return false;
		return !serve_wait(x, seen);
	case CACHE_READ_END:
		slice_close(x);
		return true;
	case CACHE_READ_BROKEN:
		if (slice_retry(x))
			return true;
		exchange_fail(x, REASON_ORIGIN_CLOSED);
		return false;
	}
	UNREACHABLE();
}

void slices_pump(struct exchange *x)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	for (;;) {
		if (slices->reads) {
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
