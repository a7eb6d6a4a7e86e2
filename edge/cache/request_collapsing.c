/* SPDX-License-Identifier: Apache-2.0
 *
 * request_collapsing: request collapsing. Requests on any thread wait for one origin fetch.
 *
 * A fetch stays listed in its shard until it ends, so that an invalidation can find it and close it
 * to new requests. Requests that have joined read the object as it fills. Waiters are dequeued
 * under the shard's lock, and woken outside it.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/cache/store_priv.h"

/* A segmented body up to this size is made contiguous when it is stored. */
enum { COMPACT_MAX_BYTES = 256 * 1024 };

static struct cache_inflight *inflight_new(struct cache *cache, const struct cache_key *key)
{
	struct cache_inflight *inflight = calloc(1, sizeof(*inflight) + key->text.len);

	if (!inflight)
		return NULL;
	inflight->n_refs = 1;
	inflight->cache = cache_ref(cache);
	inflight->shard = cache_shard_of(cache, key->url_hash);
	inflight->purge_seq = purge_position(cache->purges);
	inflight->fetch_seq = cache_next_seq(cache);
	inflight->key = *key;
	inflight->key.text = span_of(inflight->text, key->text.len);
	memcpy(inflight->text, key->text.at, key->text.len);
	inflight->state = INFLIGHT_PENDING;
	TAILQ_INIT(&inflight->waiters);
	__atomic_add_fetch(&cache->n_inflight, 1, __ATOMIC_RELAXED);
	return inflight;
}

void inflight_ref(struct cache_inflight *inflight)
{
	__atomic_add_fetch(&inflight->n_refs, 1, __ATOMIC_RELAXED);
}

static void inflight_unreserve(struct cache_inflight *inflight)
{
	__atomic_sub_fetch(&inflight->cache->reserved, inflight->reserved, __ATOMIC_RELAXED);
	inflight->reserved = 0;
}

void inflight_unref(struct cache_inflight *inflight)
{
	if (!inflight || __atomic_sub_fetch(&inflight->n_refs, 1, __ATOMIC_ACQ_REL) > 0)
		return;
	MUST(!inflight->listed && TAILQ_EMPTY(&inflight->waiters));
	cache_object_unref(inflight->object);
	__atomic_sub_fetch(&inflight->cache->n_inflight, 1, __ATOMIC_RELAXED);
	inflight_unreserve(inflight);
	cache_unref(inflight->cache);
	free(inflight);
}

uint64_t inflight_purge_seq(const struct cache_inflight *inflight)
{
	return inflight->purge_seq;
}

uint64_t inflight_fetch_seq(const struct cache_inflight *inflight)
{
	return inflight->fetch_seq;
}

/* The shard's lock must be held. */
static void inflight_link(struct cache_inflight *inflight)
{
	LIST_INSERT_HEAD(&inflight->shard->inflights, inflight, link);
	inflight->listed = true;
}

void inflight_invalidate_url(struct cache_shard *shard, uint64_t url_hash)
{
	struct cache_inflight *inflight;

	LIST_FOREACH (inflight, &shard->inflights, link) {
		if (inflight->key.url_hash != url_hash)
			continue;
		inflight->invalidated = true;
		inflight->closed = true;
	}
}

/* ---- joining ---- */

/* True if a purge since the fetch began may match it, so that new requests must not join. */
static bool inflight_is_purged(const struct cache_inflight *inflight)
{
	uint64_t position;

	if (inflight->purge_seq >= purge_position(inflight->cache->purges))
		return false;
	const struct purge_subject subject = {
		.url = span_first(inflight->key.text, inflight->key.url_len),
		.url_hash = inflight->key.url_hash,
		.tags_unknown = true,
	};
	return purge_check(inflight->cache->purges, &subject, inflight->purge_seq, &position) !=
	       PURGE_NO_MATCH;
}

static bool inflight_has_key(const struct cache_inflight *inflight, const struct cache_key *key)
{
	return inflight->key.hash == key->hash && span_eq(inflight->key.text, key->text);
}

static struct cache_inflight *inflight_find(struct cache_shard *shard, const struct cache_key *key)
{
	struct cache_inflight *inflight;

	LIST_FOREACH (inflight, &shard->inflights, link) {
		if (!inflight->closed && inflight->pace != INFLIGHT_OVERDUE &&
		    inflight_has_key(inflight, key))
			return inflight;
	}
	return NULL;
}

int cache_join(struct cache *cache, const struct cache_key *key, const struct cache_object *seen,
	       struct cache_inflight **ret_inflight)
{
	struct cache_shard *shard = cache_shard_of(cache, key->url_hash);
	struct cache_inflight *created = inflight_new(cache, key);
	enum cache_join outcome = CACHE_JOIN_LEAD;

	if (!created)
		return err_new(-ENOMEM);
	pthread_mutex_lock(&shard->lock);
	struct cache_inflight *inflight = inflight_find(shard, key);
	const struct cache_item *stored =
		cache_index_find(cache, shard, CACHE_ITEM_OBJECT, key->hash, key->text);
	/* A finishing fetch has nothing new for a caller that has already seen its object. */
	if (inflight && (inflight_is_purged(inflight) || (seen && inflight->object == seen))) {
		inflight->closed = true;
		inflight = NULL;
	}
	if (stored && (!seen || stored != &seen->item)) {
		outcome = CACHE_JOIN_CHANGED;
	} else if (inflight) {
		inflight_ref(inflight);
		*ret_inflight = inflight;
		outcome = CACHE_JOIN_FOLLOW;
	} else {
		inflight_link(created);
		*ret_inflight = created;
	}
	pthread_mutex_unlock(&shard->lock);
	if (outcome != CACHE_JOIN_LEAD)
		inflight_unref(created);
	return (int)outcome;
}

int cache_lead(struct cache *cache, const struct cache_key *key,
	       struct cache_inflight **ret_inflight)
{
	struct cache_inflight *inflight = inflight_new(cache, key);

	if (!inflight)
		return err_new(-ENOMEM);
	inflight->closed = true;
	pthread_mutex_lock(&inflight->shard->lock);
	inflight_link(inflight);
	pthread_mutex_unlock(&inflight->shard->lock);
	*ret_inflight = inflight;
	return 0;
}

/* ---- leading ---- */

/* Dequeues all waiters, which the caller must wake. The shard's lock must be held. */
static void waiters_dequeue(struct cache_inflight *inflight, struct cache_waiters *ret_woken)
{
	struct cache_waiter *waiter;

	TAILQ_INIT(ret_woken);
	TAILQ_FOREACH (waiter, &inflight->waiters, link)
		waiter->queued = false;
	TAILQ_CONCAT(ret_woken, &inflight->waiters, link);
	inflight->n_waiters = 0;
}

/* Returns the paused filler to wake, or NULL. The shard's lock must be held. */
static struct cache_waiter *filler_dequeue(struct cache_inflight *inflight)
{
	struct cache_waiter *filler = inflight->filler;

	if (!filler)
		return NULL;
	inflight->filler = NULL;
	filler->queued = false;
	return filler;
}

static void filler_wake(struct cache_waiter *filler)
{
	if (filler)
		filler->wake(filler);
}

static void waiters_wake(struct cache_waiters *woken)
{
	struct cache_waiter *waiter;

	while ((waiter = TAILQ_FIRST(woken))) {
		TAILQ_REMOVE(woken, waiter, link);
		waiter->wake(waiter);
	}
}

void inflight_publish(struct cache_inflight *inflight, struct cache_object *object,
		      const struct cache_key *key, struct span vary)
{
	struct cache_dropped dropped = TAILQ_HEAD_INITIALIZER(dropped);
	struct cache_meta *meta = NULL;
	struct cache_waiters woken;

	MUST(key->url_hash == inflight->key.url_hash && inflight->state == INFLIGHT_PENDING);
	pthread_mutex_lock(&inflight->shard->lock);
	/* After an invalidation, `vary` holds an old generation, which must not be restored. */
	if (vary.len && !inflight->invalidated)
		meta = cache_vary_set(inflight->cache, inflight->shard, key, vary, &dropped);
	/* From now on, requests find the fetch by the variant's key. */
	inflight->key = *key;
	inflight->key.text = cache_item_key(&object->item);
	inflight->object = cache_object_ref(object);
	inflight->state = INFLIGHT_HEAD;
	waiters_dequeue(inflight, &woken);
	pthread_mutex_unlock(&inflight->shard->lock);
	waiters_wake(&woken);
	cache_vary_done(inflight->cache, meta);
	cache_drop(inflight->cache, &dropped);
}

void inflight_notify(struct cache_inflight *inflight)
{
	struct cache_waiters woken;

	pthread_mutex_lock(&inflight->shard->lock);
	waiters_dequeue(inflight, &woken);
	pthread_mutex_unlock(&inflight->shard->lock);
	waiters_wake(&woken);
}

void inflight_set_pace(struct cache_inflight *inflight, enum inflight_pace pace)
{
	inflight->pace = pace;
	if (pace == INFLIGHT_OVERDUE)
		inflight_notify(inflight);
}

void inflight_share(struct cache_inflight *inflight)
{
	struct cache_waiters woken = TAILQ_HEAD_INITIALIZER(woken), moved;
	struct cache_inflight *other;

	pthread_mutex_lock(&inflight->shard->lock);
	inflight->closed = inflight->invalidated || inflight_is_purged(inflight);
	LIST_FOREACH (other, &inflight->shard->inflights, link) {
		bool is_late = other->state == INFLIGHT_PENDING || other->pace == INFLIGHT_OVERDUE;
		if (inflight->closed || !is_late || !inflight_has_key(other, &inflight->key))
			continue;
		bool is_older = other->fetch_seq < inflight->fetch_seq;
		other->closed |= is_older;
		/* A body that has begun may still end first, if every response pauses. */
		other->invalidated |= is_older && other->state == INFLIGHT_PENDING;
		other->pace = INFLIGHT_OVERDUE;
		waiters_dequeue(other, &moved);
		TAILQ_CONCAT(&woken, &moved, link);
	}
	pthread_mutex_unlock(&inflight->shard->lock);
	waiters_wake(&woken);
}

static void inflight_end(struct cache_inflight *inflight, enum inflight_state state,
			 enum close_reason reason)
{
	struct cache_waiters woken;

	pthread_mutex_lock(&inflight->shard->lock);
	if (inflight->listed)
		LIST_REMOVE(inflight, link);
	inflight->listed = false;
	inflight->state = state;
	inflight->reason = reason;
	waiters_dequeue(inflight, &woken);
	pthread_mutex_unlock(&inflight->shard->lock);
	waiters_wake(&woken);
}

void inflight_pass(struct cache_inflight *inflight, int64_t until_s)
{
	cache_mark_pass(inflight->cache, &inflight->key, CACHE_PASS_UNFIT, until_s);
	inflight_end(inflight, INFLIGHT_PASSED, REASON_DONE);
}

void inflight_retry(struct cache_inflight *inflight)
{
	inflight_end(inflight, INFLIGHT_RETRY, REASON_DONE);
}

void inflight_fail(struct cache_inflight *inflight, enum close_reason reason)
{
	inflight_end(inflight, INFLIGHT_FAILED, reason);
}

bool inflight_is_invalidated(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	bool invalidated = inflight->invalidated;
	pthread_mutex_unlock(&inflight->shard->lock);
	return invalidated;
}

/* An older body must not replace this one, even after it has left the memory for the disk. */
static void inflight_invalidate_older(struct cache_inflight *inflight)
{
	struct cache_inflight *other;

	pthread_mutex_lock(&inflight->shard->lock);
	LIST_FOREACH (other, &inflight->shard->inflights, link) {
		if (other->fetch_seq < inflight->fetch_seq &&
		    inflight_has_key(other, &inflight->key))
			other->closed = other->invalidated = true;
	}
	pthread_mutex_unlock(&inflight->shard->lock);
}

static void inflight_store_object(struct cache_inflight *inflight, int64_t now_s)
{
	struct cache_object *object = inflight->object, *compact = NULL;

	if (object->first && !object->trailers && object->length <= COMPACT_MAX_BYTES &&
	    cache_object_compact(object, &compact) == 0)
		object = compact;
	if (cache_store_fetched(inflight, object, now_s) && !inflight->from_disk) {
		inflight_invalidate_older(inflight);
		cache_disk_put(inflight->cache, object);
		/* A concurrent invalidation may have dropped the record before it was queued. */
		if (inflight_is_invalidated(inflight))
			cache_disk_drop(inflight->cache, cache_item_key(&object->item));
	}
	cache_object_unref(compact);
}

void inflight_finish(struct cache_inflight *inflight, bool store, int64_t now_s)
{
	MUST(inflight->state == INFLIGHT_HEAD);
	if (store && cache_object_body(inflight->object) == CACHE_BODY_COMPLETE) {
		inflight_store_object(inflight, now_s);
		inflight_unreserve(
			inflight); /* it now counts as stored, however slow its readers are */
	}
	inflight_end(inflight, INFLIGHT_HEAD, REASON_DONE);
}

bool inflight_reserve(struct cache_inflight *inflight, uint64_t bytes)
{
	struct cache *cache = inflight->cache;
	uint64_t max = __atomic_load_n(&cache->max_reserved, __ATOMIC_RELAXED);

	if (__atomic_add_fetch(&cache->reserved, bytes, __ATOMIC_RELAXED) > max) {
		__atomic_sub_fetch(&cache->reserved, bytes, __ATOMIC_RELAXED);
		return false;
	}
	inflight->reserved += bytes;
	return true;
}

enum inflight_readers inflight_pause(struct cache_inflight *inflight, struct cache_waiter *filler)
{
	enum inflight_readers readers = INFLIGHT_ALL_WAIT;

	pthread_mutex_lock(&inflight->shard->lock);
	if (inflight->n_waiters < inflight->n_readers)
		readers = inflight->n_waiters ? INFLIGHT_SOME_WAIT : INFLIGHT_NONE_WAITS;
	if (readers != INFLIGHT_ALL_WAIT && filler) {
		inflight->filler = filler;
		filler->queued = true;
	}
	pthread_mutex_unlock(&inflight->shard->lock);
	return readers;
}

bool inflight_unpause(struct cache_inflight *inflight, struct cache_waiter *filler)
{
	pthread_mutex_lock(&inflight->shard->lock);
	bool queued = filler->queued;
	filler->queued = false;
	inflight->filler = NULL;
	pthread_mutex_unlock(&inflight->shard->lock);
	return queued;
}

void inflight_abandon_laggards(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	uint32_t n_waiting = MIN(inflight->n_waiters, inflight->n_readers);
	inflight->n_abandoned += inflight->n_readers - n_waiting;
	inflight->n_readers = n_waiting;
	pthread_mutex_unlock(&inflight->shard->lock);
}

uint32_t inflight_n_readers(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	uint32_t n = inflight->n_readers;
	pthread_mutex_unlock(&inflight->shard->lock);
	return n;
}

int inflight_spool(struct cache_inflight *inflight, struct cache_writer *writer,
		   struct spool_setup setup)
{
	setup.space = inflight->cache->spool_space;
	pthread_mutex_lock(&inflight->shard->lock);
	int r = cache_writer_spool(writer, &setup);
	pthread_mutex_unlock(&inflight->shard->lock);
	return err_pass(r);
}

bool inflight_supersede(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	inflight->closed = true;
	inflight->invalidated = true;
	pthread_mutex_unlock(&inflight->shard->lock);
	return __atomic_load_n(&inflight->n_refs, __ATOMIC_RELAXED) > 1;
}

void inflight_overflow(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	inflight->closed = true;
	inflight->invalidated = true;
	inflight->overflowed = true;
	pthread_mutex_unlock(&inflight->shard->lock);
}

/* ---- following ---- */

enum inflight_pace inflight_get_pace(const struct cache_inflight *inflight)
{
	return inflight->pace;
}

bool inflight_is_from_disk(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	bool from_disk = inflight->from_disk;
	pthread_mutex_unlock(&inflight->shard->lock);
	return from_disk;
}

enum inflight_state inflight_get_state(struct cache_inflight *inflight,
				       struct cache_object **ret_object,
				       enum close_reason *ret_reason)
{
	pthread_mutex_lock(&inflight->shard->lock);
	enum inflight_state state = inflight->state;
	*ret_object = state == INFLIGHT_HEAD ? cache_object_ref(inflight->object) : NULL;
	*ret_reason = inflight->reason;
	pthread_mutex_unlock(&inflight->shard->lock);
	return state;
}

bool inflight_add_reader(struct cache_inflight *inflight, struct cache_reader *reader,
			 uint64_t from, uint64_t end)
{
	pthread_mutex_lock(&inflight->shard->lock);
	struct cache_object *object = inflight->object;
	bool readable = object && !inflight->overflowed;
	if (readable) {
		cache_reader_init(reader, object, from, end);
		inflight->n_readers++;
	}
	pthread_mutex_unlock(&inflight->shard->lock);
	return readable;
}

void inflight_remove_reader(struct cache_inflight *inflight)
{
	pthread_mutex_lock(&inflight->shard->lock);
	/* If another reader has left instead, the fill waits for the laggard once more. */
	if (inflight->n_abandoned)
		inflight->n_abandoned--;
	else
		inflight->n_readers--;
	struct cache_waiter *filler = filler_dequeue(inflight);
	pthread_mutex_unlock(&inflight->shard->lock);
	filler_wake(filler);
}

bool inflight_wait(struct cache_inflight *inflight, struct cache_waiter *waiter,
		   enum inflight_state state, uint64_t filled)
{
	pthread_mutex_lock(&inflight->shard->lock);
	const struct cache_object *object = inflight->object;
	bool unchanged =
		inflight->state == state &&
		(state != INFLIGHT_HEAD || (cache_body_filled(object) == filled &&
					    cache_object_body(object) == CACHE_BODY_FILLING));
	if (unchanged) {
		waiter->queued = true;
		TAILQ_INSERT_TAIL(&inflight->waiters, waiter, link);
		inflight->n_waiters++;
	}
	struct cache_waiter *filler = filler_dequeue(inflight);
	pthread_mutex_unlock(&inflight->shard->lock);
	filler_wake(filler);
	return unchanged;
}

bool inflight_unwait(struct cache_inflight *inflight, struct cache_waiter *waiter)
{
	pthread_mutex_lock(&inflight->shard->lock);
	bool queued = waiter->queued;
	if (queued) {
		TAILQ_REMOVE(&inflight->waiters, waiter, link);
		inflight->n_waiters--;
	}
	waiter->queued = false;
	pthread_mutex_unlock(&inflight->shard->lock);
	return queued;
}

/* ---- fills from other edges ---- */

enum inflight_source inflight_get_source(const struct cache_inflight *inflight)
{
	return inflight->source;
}

void inflight_set_source(struct cache_inflight *inflight, enum inflight_source source)
{
	if (inflight->source == source)
		return;
	inflight->source = source;
	inflight_notify(inflight);
}
