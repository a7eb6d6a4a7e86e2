/* SPDX-License-Identifier: Apache-2.0
 *
 * slices_lookup: finds, waits for or fetches one slice, as lookup.c does for a whole response. A
 * response may have many slices, so each one resets the arena that they share.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/exchange/cache/slices_priv.h"

enum { MAX_TRIES = 8, MAX_SLICES_CHECKED = 4096 };

bool slices_part(uint64_t slice_bytes, uint64_t index, const struct cache_object *object,
		 struct cache_part *ret_part)
{
	struct http_head head;
	struct arena arena;

	arena_init(&arena, HTTP_ARENA_BYTES);
	bool matches = object->status == 206 &&
		       cache_object_read_head(object, &arena, &head) == 0 &&
		       cache_part_read(&head, ret_part) && ret_part->version &&
		       cache_part_is_slice(ret_part, index, slice_bytes) &&
		       (!object->has_length || object->length == ret_part->end - ret_part->first);
	arena_fini(&arena);
	return matches;
}

/* Is it of the representation being served or, before that, of the origin's latest one? */
static bool slice_is_current(const struct slices *slices, const struct cache_part *part)
{
	uint64_t wanted = slices->version ? slices->version : slices->latest_version;

	return !wanted || part->version == wanted;
}

static bool slice_is_usable(const struct slices *slices, uint64_t index,
			    const struct cache_object *object)
{
	struct cache_part part;

	return slices_part(slices->bytes, index, object, &part) && slice_is_current(slices, &part);
}

/* ---- one slice ---- */

/* Builds the key of the slice `index`, and looks it up. */
static int slice_find(struct exchange *x, uint64_t index, struct cache_found *ret_found)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	cache_object_unref(TAKE(lookup->stored));
	arena_reset(&slices->arena);
	int r = cache_key_slice(&slices->url_key, index, &slices->arena, &lookup->key);
	if (r == 0)
		r = lookup_find(x, &lookup->key, &slices->arena, ret_found);
	if (r == 0)
		lookup->stored = ret_found->object;
	return err_pass(r);
}

/* Fills the slice from the origin or from disk. `is_leader`: the exchange waits for it. After an
 * error, the in-flight fetch has failed. */
static int slice_start_fill(struct exchange *x, struct cache_inflight *inflight, uint64_t index,
			    bool is_leader)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;

	if (!lookup_is_bypass(lookup) && !lookup->solo && !lookup->is_impatient &&
	    lookup_may_load(lookup)) {
		lookup_load_start(x, inflight);
		slices->outcome = LOOKUP_HIT;
		return 0;
	}
	if (x->request->method != HTTP_METHOD_GET) { /* the origin would send no body */
		inflight_retry(inflight);
		return 0;
	}
	const struct fill_slice slice = {
		.bytes = slices->bytes,
		.index = index,
		.url_key = slices->url_key,
		.continues = slices->version != 0,
		.version = slices->version ?: slices->latest_version,
	};
	struct cache_part part;
	/* An object that was stored with another slice size cannot be revalidated. */
	bool same_size = lookup->stored && slices_part(slices->bytes, index, lookup->stored, &part);
	lookup->is_leader = is_leader;
	inflight_ref(inflight); /* for the fill */
	return err_pass(lookup_fill_start(x, inflight, is_leader, same_size ? lookup->stored : NULL,
					  &slice));
}

static enum slice_result slice_miss(struct exchange *x, bool pass)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	bool bypass = lookup_is_bypass(lookup), first = slices->version == 0;
	bool solo = bypass || lookup->solo || lookup->is_impatient;
	bool on_disk = !solo && lookup_may_load(lookup);

	if (lookup->hits_only && !on_disk)
		return SLICE_PASSED;
	slices->reason = REASON_NOT_CACHED;
	if (first && !on_disk && lookup->directives &&
	    cache_control_has(lookup->directives, CACHE_ONLY_IF_CACHED))
		return SLICE_FAILED;
	slices->outcome = LOOKUP_PASS;
	if (x->request->method != HTTP_METHOD_GET && !on_disk)
		return SLICE_PASSED;
	if (first && pass && !bypass && !on_disk) {
		if (slices->index == 0)
			return SLICE_PASSED;
		slices->index = 0; /* the range probably starts beyond the end */
		return SLICE_AGAIN;
	}
	slices->outcome = LOOKUP_BYPASS;
	if (first && !on_disk && lookup_is_rare(x, slices->index))
		return SLICE_PASSED;
	int r = solo ? cache_lead(slices_store(x), &lookup->key, &lookup->inflight)
		     : cache_join(slices_store(x), &lookup->key, lookup->stored, &lookup->inflight);
	slices->reason = REASON_MEMORY;
	if (r < 0)
		return SLICE_FAILED;
	if (r == CACHE_JOIN_CHANGED)
		return SLICE_AGAIN;
	if (!bypass)
		slices->outcome = r == CACHE_JOIN_LEAD ? LOOKUP_MISS : LOOKUP_COLLAPSED;
	if (r == CACHE_JOIN_LEAD &&
	    slice_start_fill(x, lookup->inflight, slices->index, true) < 0) {
		lookup_leave(x);
		return SLICE_FAILED;
	}
	return SLICE_AGAIN; /* to poll the fetch */
}

/* stale-while-revalidate: one request starts a background fill. */
static void slice_refresh(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	struct cache_inflight *inflight = NULL;

	int r = cache_join(slices_store(x), &lookup->key, lookup->stored, &inflight);
	if (r == CACHE_JOIN_LEAD) /* on failure, the next request retries */
		(void)slice_start_fill(x, inflight, lookup->slices->index, false);
	if (r == CACHE_JOIN_LEAD || r == CACHE_JOIN_FOLLOW)
		inflight_unref(inflight);
}

static enum slice_result slice_lookup(struct exchange *x, struct cache_object **ret_object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_found found = { .pass = false };
	struct reuse_expiry lifetime;
	struct cache_object *pinned = pinned_slices_get(&slices->pins, slices->index);

	if (pinned) {
		*ret_object = cache_object_ref(pinned);
		return SLICE_FOUND;
	}
	if (slice_find(x, slices->index, &found) < 0) {
		slices->reason = REASON_MEMORY;
		return SLICE_FAILED;
	}
	if (!found.object || lookup->bypass ||
	    !slice_is_usable(slices, slices->index, found.object))
		return slice_miss(x, found.pass);
	cache_object_expiry(found.object, &lifetime);
	switch (reuse_check(&lifetime, lookup_now_s(x), lookup->directives)) {
	case REUSE_FRESH:
		slices->outcome = LOOKUP_HIT;
		break;
	case REUSE_STALE:
		if (lookup->hits_only)
			return SLICE_PASSED;
		slice_refresh(x);
		slices->outcome = LOOKUP_STALE;
		break;
	case REUSE_REVALIDATE:
		return slice_miss(x, found.pass);
	}
	*ret_object = cache_object_ref(found.object);
	return SLICE_FOUND;
}

/* ---- its in-flight fetch ---- */

static enum slice_result slice_restart_lookup(struct exchange *x)
{
	lookup_leave(x);
	return SLICE_AGAIN;
}

static enum slice_result slice_wait(struct exchange *x, uint64_t filled)
{
	switch (lookup_wait(x, INFLIGHT_HEAD, filled)) {
	case LOOKUP_WAITS:
		return SLICE_WAIT;
	case LOOKUP_CHANGED:
		return SLICE_AGAIN;
	default:
		x->lookup->slices->reason = REASON_MEMORY;
		return SLICE_FAILED;
	}
}

/* The disk has another representation. Once it is loaded, the next lookup revalidates it. */
static enum slice_result slice_wait_for_load(struct exchange *x, const struct cache_object *object)
{
	uint64_t filled = cache_body_filled(object);

	if (cache_object_body(object) != CACHE_BODY_FILLING)
		return slice_restart_lookup(x);
	return slice_wait(x, filled);
}

/* Did the fetch send this client's request? */
static bool slice_fetch_is_own(const struct cache_lookup *lookup)
{
	const struct slices *slices = lookup->slices;

	return lookup->is_leader || (slices->was_prefetched && slices->started_prefetch &&
				     !inflight_is_from_disk(lookup->inflight));
}

static enum slice_result slice_on_object(struct exchange *x, struct cache_object *object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_part part;

	if (!slice_fetch_is_own(lookup) && !lookup_may_reuse(x, object)) {
		lookup->solo = true;
		return slice_restart_lookup(x);
	}
	if (object->status != 206)
		return SLICE_UNSLICED;
	if (!lookup_is_own_variant(x, &lookup->key, &slices->arena, object) ||
	    !slices_part(slices->bytes, slices->index, object, &part))
		return slice_restart_lookup(x);
	if (!slice_is_current(slices, &part) && inflight_is_from_disk(lookup->inflight))
		return slice_wait_for_load(x, object);
	if (slices->version && part.version != slices->version)
		return SLICE_CHANGED;
	if (slices->outcome == LOOKUP_COLLAPSED && inflight_is_from_disk(lookup->inflight))
		slices->outcome = LOOKUP_HIT;
	else if (lookup->stored && object == lookup->stored)
		slices->outcome = LOOKUP_STALE;
	else if (lookup->stored && object->body_owner)
		slices->outcome = LOOKUP_REVALIDATED;
	return SLICE_FOUND;
}

/* The origin has failed, so the stored slice may be served stale. */
static enum slice_result slice_on_failure(struct exchange *x, enum close_reason reason,
					  struct cache_object **ret_object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct reuse_expiry lifetime;

	lookup_leave(x);
	if (lookup->stored && slice_is_usable(slices, slices->index, lookup->stored)) {
		cache_object_expiry(lookup->stored, &lifetime);
		if (reuse_after_failure(&lifetime, lookup_now_s(x), lookup->directives)) {
			slices->outcome = LOOKUP_STALE;
			*ret_object = cache_object_ref(lookup->stored);
			return SLICE_FOUND;
		}
	}
	slices->reason = reason;
	return slices->was_prefetched ? SLICE_AGAIN : SLICE_FAILED;
}

static enum slice_result slice_poll(struct exchange *x, struct cache_object **ret_object)
{
	struct slices *slices = x->lookup->slices;
	struct cache_object *object;
	enum close_reason reason;
	enum slice_result result;

	switch (lookup_await(x, slice_fetch_is_own(x->lookup), &object, &reason)) {
	case INFLIGHT_PENDING:
		return SLICE_WAIT;
	case INFLIGHT_PASSED:
		/* For example, there was no memory for a prefetch. */
		result = slices->version && !x->lookup->is_leader ? SLICE_AGAIN : SLICE_PASSED;
		lookup_leave(x);
		slices->outcome = LOOKUP_PASS;
		return result;
	case INFLIGHT_FAILED:
		return slice_on_failure(x, reason, ret_object);
	case INFLIGHT_RETRY:
		return slice_restart_lookup(x);
	case INFLIGHT_HEAD:
		result = slice_on_object(x, object);
		if (result == SLICE_FOUND || result == SLICE_UNSLICED)
			*ret_object = object;
		else
			cache_object_unref(object);
		return result;
	}
	UNREACHABLE();
}

void slices_select(struct slices *slices, uint64_t index)
{
	slices->index = index;
	slices->in_lookup = true;
	slices->n_retries = 0;
	slices->n_tries = 0;
}

enum slice_result slices_get(struct exchange *x, struct cache_object **ret_object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	enum slice_result result = SLICE_AGAIN;

	while (result == SLICE_AGAIN) {
		if (!lookup->inflight && slices->n_tries++ > MAX_TRIES) {
			slices->outcome = LOOKUP_PASS;
			return SLICE_PASSED;
		}
		if (lookup->inflight) {
			result = slice_poll(x, ret_object);
			continue;
		}
		slices->was_prefetched =
			slices->prefetch && slices->prefetch_index == slices->index;
		if (slices->was_prefetched)
			lookup->inflight = TAKE(slices->prefetch);
		else
			result = slice_lookup(x, ret_object);
	}
	return result;
}

/* ---- prefetching ---- */

static bool slice_needs_origin(struct exchange *x, uint64_t index)
{
	struct cache_lookup *lookup = x->lookup;
	struct cache_found found = { .pass = false };
	struct reuse_expiry lifetime;

	if (slice_find(x, index, &found) < 0)
		return true;
	if (!found.object)
		return !cache_load_possible(slices_store(x), &lookup->key);
	cache_object_expiry(found.object, &lifetime);
	return !slice_is_usable(lookup->slices, index, found.object) ||
	       (reuse_check(&lifetime, lookup_now_s(x), lookup->directives) == REUSE_REVALIDATE &&
		!reuse_after_failure(&lifetime, lookup_now_s(x), lookup->directives));
}

uint64_t slices_first_missing(struct exchange *x)
{
	const struct slices *slices = x->lookup->slices;
	uint64_t next = slices->at / slices->bytes;

	for (uint64_t i = next; i < next + MAX_SLICES_CHECKED && i * slices->bytes < slices->end;
	     i++) {
		if (i != slices->index && slice_needs_origin(x, i))
			return i;
	}
	return next;
}

/* Starts to fetch the next slice of the range, unless it is stored. */
static void slice_prefetch(struct exchange *x)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	struct cache_inflight *inflight = NULL;
	struct cache_found found = { .pass = false };
	struct reuse_expiry lifetime;
	uint64_t index = slices->index + 1;

	inflight_unref(TAKE(slices->prefetch));
	if (index * slices->bytes >= slices->end || lookup_is_bypass(lookup))
		return;
	slices->prefetch_index = index;
	bool is_stored = slice_find(x, index, &found) < 0;
	if (!is_stored && found.object && slice_is_usable(slices, index, found.object)) {
		cache_object_expiry(found.object, &lifetime);
		is_stored = reuse_check(&lifetime, lookup_now_s(x), lookup->directives) !=
			    REUSE_REVALIDATE;
	}
	if (is_stored)
		return;
	int r = lookup->solo ? cache_lead(slices_store(x), &lookup->key, &inflight)
			     : cache_join(slices_store(x), &lookup->key, lookup->stored, &inflight);
	if (r != CACHE_JOIN_LEAD && r != CACHE_JOIN_FOLLOW)
		return;
	if (r == CACHE_JOIN_LEAD && slice_start_fill(x, inflight, index, false) < 0) {
		inflight_unref(inflight);
		return;
	}
	slices->prefetch = inflight;
	slices->started_prefetch = r == CACHE_JOIN_LEAD;
}

bool slices_open(struct exchange *x, struct cache_object *object)
{
	struct cache_lookup *lookup = x->lookup;
	struct slices *slices = lookup->slices;
	uint64_t base = slices->index * slices->bytes;
	uint64_t from = slices->at - base, end = MIN(slices->end - base, slices->bytes);

	lookup_close_reader(lookup);
	if (lookup->inflight) {
		lookup->is_reader =
			inflight_add_reader(lookup->inflight, &lookup->reader, from, end);
		if (!lookup->is_reader)
			return false;
	} else {
		cache_reader_init(&lookup->reader, object, from, end);
	}
	slices->in_lookup = false;
	slices->is_reading = true;
	lookup->skips_disk = lookup->is_impatient = false;
	lookup->waits_since = MONO_NEVER; /* each slice has its own `lock_timeout` */
	lookup->solo = !cache_object_is_shareable(object); /* the next slice will be the same */
	if (!slices->pins.n)
		slice_prefetch(x);
	return true;
}
