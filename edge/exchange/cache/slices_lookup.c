/* SPDX-License-Identifier: Apache-2.0
 *
 * slices_lookup: finds, waits for or fetches one slice, as lookup.c does for a whole response. A
 * response may have many slices, so each one resets the arena that they share.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/packed_headers.h"
#include "edge/exchange/cache/slices_priv.h"

enum { MAX_TRIES = 8, MAX_FORESEEN = 4096 };

bool slices_are_alone(const struct lookup *lookup)
{
	return lookup->bypass || (lookup->say && cache_control_says(lookup->say, CACHE_NO_CACHE));
}

bool slices_part(const struct slices *slices, uint64_t index, const struct cache_object *object,
		 struct cache_part *ret_part)
{
	struct http_head head;
	struct arena arena;

	arena_init(&arena, HTTP_ARENA_BYTES);
	bool is = object->status == 206 && http_head_init(&head, &arena) == 0 &&
		  packed_read(cache_object_head(object), &head) == 0 &&
		  cache_part_read(&head, ret_part) && ret_part->of &&
		  cache_part_is_slice(ret_part, index, slices->bytes) &&
		  (!object->has_length || object->length == ret_part->end - ret_part->first);
	arena_fini(&arena);
	return is;
}

/* Is it of the representation being served or, before that, of the origin's latest one? */
static bool is_current(const struct slices *slices, const struct cache_part *part)
{
	uint64_t wanted = slices->of ? slices->of : slices->current;

	return !wanted || part->of == wanted;
}

static bool serves(const struct slices *slices, uint64_t index, const struct cache_object *object)
{
	struct cache_part part;

	return slices_part(slices, index, object, &part) && is_current(slices, &part);
}

/* ---- one slice ------------------------------------------------------------------------------- */

/* Builds the key of the slice `index`, and looks it up. */
static int slice_find(struct exchange *x, uint64_t index, struct cache_found *ret_found)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	cache_object_unref(TAKE(lookup->stored));
	arena_empty(&slices->arena);
	int r = cache_key_slice(&slices->whole, index, &slices->arena, &lookup->key);
	if (r == 0)
		r = lookup_find(x, &lookup->key, &slices->arena, ret_found);
	if (r == 0)
		lookup->stored = ret_found->object;
	return err_pass(r);
}

/* Fills the slice from the origin or from disk. `is_leader`: the exchange waits for it. After an
 * error, the in-flight fetch has failed. */
static int flight_begin(struct exchange *x, struct cache_flight *flight, uint64_t index, bool leads)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	if (!lookup->stored && !slices_are_alone(lookup) && !lookup->solo &&
	    cache_load_can(slices_store(x), &lookup->key) && lookup_load_start(x, flight)) {
		slices->outcome = LOOKUP_HIT;
		return 0;
	}
	const struct fill_slice slice = {
		.bytes = slices->bytes,
		.index = index,
		.whole = slices->whole,
		.continues = slices->of != 0,
	};
	struct cache_part part;
	/* An object that was stored with another slice size cannot be revalidated. */
	bool fits = lookup->stored && slices_part(slices, index, lookup->stored, &part);
	lookup->leads = leads;
	cache_flight_ref(flight); /* for the fill */
	return err_pass(lookup_fill_start(x, flight, leads, fits ? lookup->stored : NULL, &slice));
}

static enum slices_got slice_ask(struct exchange *x, bool pass)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	uint32_t min_uses = cache_rules_conf(lookup->rules)->min_uses;
	bool alone = slices_are_alone(lookup), first = slices->of == 0;
	bool solo = alone || lookup->solo;
	bool on_disk = !lookup->stored && !solo && cache_load_can(slices_store(x), &lookup->key);

	slices->reason = REASON_NOT_CACHED;
	if (first && !on_disk && lookup->say &&
	    cache_control_says(lookup->say, CACHE_ONLY_IF_CACHED))
		return GOT_FAILED;
	slices->outcome = LOOKUP_PASS;
	if (x->request->method != HTTP_METHOD_GET)
		return GOT_PASSED;
	if (first && pass && !alone && !on_disk) {
		if (slices->index == 0)
			return GOT_PASSED;
		slices->index = 0; /* the range probably starts beyond the end */
		return GOT_AGAIN;
	}
	slices->outcome = LOOKUP_BYPASS;
	if (first && !lookup->stored && !on_disk && min_uses > 1 &&
	    cache_count_use(slices_store(x), &lookup->key) < min_uses)
		return GOT_PASSED;
	int r = solo ? cache_lead(slices_store(x), &lookup->key, &lookup->flight)
		     : cache_join(slices_store(x), &lookup->key, lookup->stored, &lookup->flight);
	slices->reason = REASON_MEMORY;
	if (r < 0)
		return GOT_FAILED;
	if (r == CACHE_JOIN_CHANGED)
		return GOT_AGAIN;
	if (!alone)
		slices->outcome = r == CACHE_JOIN_LEAD ? LOOKUP_MISS : LOOKUP_COLLAPSED;
	if (r == CACHE_JOIN_LEAD && flight_begin(x, lookup->flight, slices->index, true) < 0) {
		lookup_leave(x);
		return GOT_FAILED;
	}
	return GOT_AGAIN; /* to poll the fetch */
}

/* stale-while-revalidate: one request starts a background fill. */
static void refresh(struct exchange *x)
{
	struct lookup *lookup = x->lookup;
	struct cache_flight *flight = NULL;

	int r = cache_join(slices_store(x), &lookup->key, lookup->stored, &flight);
	if (r == CACHE_JOIN_LEAD) /* on failure, the next request retries */
		(void)flight_begin(x, flight, lookup->slices->index, false);
	if (r == CACHE_JOIN_LEAD || r == CACHE_JOIN_FOLLOW)
		cache_flight_unref(flight);
}

static enum slices_got slice_look(struct exchange *x, struct cache_object **ret_object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_found found = { .pass = false };
	struct reuse_life life;

	if (slice_find(x, slices->index, &found) < 0) {
		slices->reason = REASON_MEMORY;
		return GOT_FAILED;
	}
	if (!found.object || lookup->bypass || !serves(slices, slices->index, found.object))
		return slice_ask(x, found.pass);
	cache_object_life(found.object, &life);
	switch (reuse_judge(&life, lookup_now_s(x), lookup->say)) {
	case REUSE_FRESH:
		slices->outcome = LOOKUP_HIT;
		break;
	case REUSE_STALE:
		refresh(x);
		slices->outcome = LOOKUP_STALE;
		break;
	case REUSE_ASK:
		return slice_ask(x, found.pass);
	}
	*ret_object = cache_object_ref(found.object);
	return GOT_SLICE;
}

/* ---- its in-flight fetch ---- */

static enum slices_got look_again(struct exchange *x)
{
	lookup_leave(x);
	return GOT_AGAIN;
}

static enum slices_got slice_wait(struct exchange *x, enum flight_state state, uint64_t filled)
{
	switch (lookup_wait(x, state, filled)) {
	case LOOKUP_WAITS:
		return GOT_WAIT;
	case LOOKUP_CHANGED:
		return GOT_AGAIN;
	default:
		x->lookup->slices->reason = REASON_MEMORY;
		return GOT_FAILED;
	}
}

static bool is_ours(struct exchange *x, struct cache_key *key, const struct cache_object *object)
{
	if (x->lookup->leads)
		return true;
	return cache_narrow(slices_store(x), key, x->asked, &x->lookup->slices->arena) == 0 &&
	       span_eq(key->text, cache_item_key(&object->item));
}

/* The disk has another representation. Once it is loaded, the next lookup revalidates it. */
static enum slices_got loaded_pass(struct exchange *x, const struct cache_object *object)
{
	uint64_t filled = cache_body_filled(object);

	if (cache_object_body(object) != CACHE_BODY_FILLING)
		return look_again(x);
	return slice_wait(x, FLIGHT_HEAD, filled);
}

/* Did the fetch send this client's request? */
static bool flight_is_own(const struct lookup *lookup)
{
	const struct slices *slices = lookup->slices;

	return lookup->leads || (slices->was_ahead && slices->ahead_is_own &&
				 !cache_flight_is_loaded(lookup->flight));
}

static enum slices_got flight_brought(struct exchange *x, const struct cache_object *object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_part part;

	if (!flight_is_own(lookup) && !lookup_may_reuse(x, object)) {
		lookup->solo = true;
		return look_again(x);
	}
	if (object->status != 206)
		return GOT_WHOLE;
	if (!is_ours(x, &lookup->key, object) || !slices_part(slices, slices->index, object, &part))
		return look_again(x);
	if (!is_current(slices, &part) && cache_flight_is_loaded(lookup->flight))
		return loaded_pass(x, object);
	if (slices->of && part.of != slices->of)
		return GOT_CHANGED;
	if (lookup->stored && object == lookup->stored)
		slices->outcome = LOOKUP_STALE;
	else if (lookup->stored && object->body_of)
		slices->outcome = LOOKUP_REVALIDATED;
	return GOT_SLICE;
}

/* The origin has failed, so the stored slice may be served stale. */
static enum slices_got flight_failed(struct exchange *x, enum close_reason reason,
				     struct cache_object **ret_object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct reuse_life life;

	lookup_leave(x);
	if (lookup->stored && serves(slices, slices->index, lookup->stored)) {
		cache_object_life(lookup->stored, &life);
		if (reuse_after_failure(&life, lookup_now_s(x), lookup->say)) {
			slices->outcome = LOOKUP_STALE;
			*ret_object = cache_object_ref(lookup->stored);
			return GOT_SLICE;
		}
	}
	slices->reason = reason;
	return slices->was_ahead ? GOT_AGAIN : GOT_FAILED;
}

static enum slices_got slice_watch(struct exchange *x, struct cache_object **ret_object)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object;
	enum close_reason reason;
	enum slices_got got;

	switch (cache_flight_look(x->lookup->flight, &object, &reason)) {
	case FLIGHT_ASKED:
		return slice_wait(x, FLIGHT_ASKED, 0);
	case FLIGHT_PASSED:
		/* For example, there was no memory for a prefetch. */
		got = slices->of && !x->lookup->leads ? GOT_AGAIN : GOT_PASSED;
		lookup_leave(x);
		slices->outcome = LOOKUP_PASS;
		return got;
	case FLIGHT_FAILED:
		return flight_failed(x, reason, ret_object);
	case FLIGHT_AGAIN:
		return look_again(x);
	case FLIGHT_HEAD:
		got = flight_brought(x, object);
		if (got == GOT_SLICE || got == GOT_WHOLE)
			*ret_object = object;
		else
			cache_object_unref(object);
		return got;
	}
	UNREACHABLE();
}

void slices_look_for(struct slices *slices, uint64_t index)
{
	slices->index = index;
	slices->looks = true;
	slices->retried = false;
	slices->n_tries = 0;
}

enum slices_got slices_get(struct exchange *x, struct cache_object **ret_object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	enum slices_got got = GOT_AGAIN;

	while (got == GOT_AGAIN) {
		if (!lookup->flight && slices->n_tries++ > MAX_TRIES) {
			slices->outcome = LOOKUP_PASS;
			return GOT_PASSED;
		}
		if (lookup->flight) {
			got = slice_watch(x, ret_object);
			continue;
		}
		slices->was_ahead = slices->ahead && slices->ahead_index == slices->index;
		if (slices->was_ahead)
			lookup->flight = TAKE(slices->ahead);
		else
			got = slice_look(x, ret_object);
	}
	return got;
}

/* ---- prefetching ---- */

static bool needs_origin(struct exchange *x, uint64_t index)
{
	struct lookup *lookup = x->lookup;
	struct cache_found found = { .pass = false };
	struct reuse_life life;

	if (slice_find(x, index, &found) < 0)
		return true;
	if (!found.object)
		return !cache_load_can(slices_store(x), &lookup->key);
	cache_object_life(found.object, &life);
	return !serves(lookup->slices, index, found.object) ||
	       (reuse_judge(&life, lookup_now_s(x), lookup->say) == REUSE_ASK &&
		!reuse_after_failure(&life, lookup_now_s(x), lookup->say));
}

uint64_t slices_first_missing(struct exchange *x)
{
	const struct slices *slices = x->lookup->slices;
	uint64_t next = slices->at / slices->bytes;

	for (uint64_t i = next; i < next + MAX_FORESEEN && i * slices->bytes < slices->end; i++) {
		if (i != slices->index && needs_origin(x, i))
			return i;
	}
	return next;
}

/* Starts to fetch the next slice of the range, unless it is stored. */
static void ahead_begin(struct exchange *x)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_flight *flight = NULL;
	struct cache_found found = { .pass = false };
	struct reuse_life life;
	uint64_t index = slices->index + 1;

	cache_flight_unref(TAKE(slices->ahead));
	if (index * slices->bytes >= slices->end || slices_are_alone(lookup))
		return;
	slices->ahead_index = index;
	bool there = slice_find(x, index, &found) < 0;
	if (!there && found.object && serves(slices, index, found.object)) {
		cache_object_life(found.object, &life);
		there = reuse_judge(&life, lookup_now_s(x), lookup->say) != REUSE_ASK;
	}
	if (there)
		return;
	int r = lookup->solo ? cache_lead(slices_store(x), &lookup->key, &flight)
			     : cache_join(slices_store(x), &lookup->key, lookup->stored, &flight);
	if (r != CACHE_JOIN_LEAD && r != CACHE_JOIN_FOLLOW)
		return;
	if (r == CACHE_JOIN_LEAD && flight_begin(x, flight, index, false) < 0) {
		cache_flight_unref(flight);
		return;
	}
	slices->ahead = flight;
	slices->ahead_is_own = r == CACHE_JOIN_LEAD;
}

bool slices_open(struct exchange *x, struct cache_object *object)
{
	struct lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	uint64_t base = slices->index * slices->bytes;
	uint64_t from = slices->at - base, end = MIN(slices->end - base, slices->bytes);

	cache_reader_fini(&lookup->reader);
	if (lookup->flight) {
		lookup->reads = cache_flight_read(lookup->flight, &lookup->reader, from, end);
		if (!lookup->reads)
			return false;
	} else {
		cache_reader_init(&lookup->reader, object, from, end);
	}
	slices->looks = false;
	slices->reads = true;
	lookup->solo = !cache_object_is_shareable(object); /* the next slice will be the same */
	ahead_begin(x);
	return true;
}
