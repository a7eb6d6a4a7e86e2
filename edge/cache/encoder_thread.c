/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_thread: each body to compress is one mail. The first one starts the thread.
 */
#include "edge/cache/encoder_thread.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/cache/store_priv.h"

enum { MAX_WAITING = 256, MAX_BYTES = 8 << 20 };

struct code_mail {
	struct mail mail;
	struct cache *cache;
	struct cache_object *object; /* a reference */
	enum coding coding;
};

static int object_code(struct cache_object *object, enum coding coding,
		       struct cache_coded **ret_coded)
{
	CLEANUP(free_drop) uint8_t *joined = object->bytes ? NULL : malloc(object->length);
	const uint8_t *bytes = object->bytes ? object->bytes : joined;

	if (!bytes)
		return err_new(-ENOMEM);
	if (joined)
		cache_object_copy_body(object, joined);
	return err_pass(cache_coded_new(coding, span_of(bytes, object->length), ret_coded));
}

static void on_code(struct mail *mail, bool dropped)
{
	struct code_mail *order = CONTAINER_OF(mail, struct code_mail, mail);
	struct cache_object *object = order->object;
	struct cache_coded *coded = NULL;

	if (!dropped && object_code(object, order->coding, &coded) == 0) {
		coded->next = object->coded; /* only this thread adds to the list */
		__atomic_store_n(&object->coded, coded, __ATOMIC_RELEASE);
		cache_grew(order->cache, &object->item, sizeof(*coded) + coded->length);
	}
	__atomic_sub_fetch(&order->cache->n_coding, 1, __ATOMIC_RELAXED);
	cache_object_unref(object);
	free(order);
}

/* Starts the thread on the first call. Returns NULL if that failed. */
static struct mailbox *coder_mailbox(struct cache *cache)
{
	pthread_mutex_lock(&cache->coder_lock);
	if (!cache->coder_begun) {
		cache->coder_begun = true;
		int r = loop_thread_init(&cache->coder, "coder", NULL, NULL);
		if (r == 0)
			r = loop_thread_start(&cache->coder);
		cache->coder_runs = r == 0;
		if (r < 0)
			LOG_ERROR("cache.coder", kv_str("store", cache->name), kv_err(r));
	}
	bool runs = cache->coder_runs;
	pthread_mutex_unlock(&cache->coder_lock);
	return runs ? &cache->coder.mailbox : NULL;
}

/* Queues at most one job per object and coding. */
static void ask(struct cache *cache, struct cache_object *object, enum coding coding)
{
	uint8_t bit = (uint8_t)(1u << coding);
	struct mailbox *mailbox = coder_mailbox(cache);
	struct code_mail *order = calloc(1, sizeof(*order));

	if (!mailbox || !order ||
	    (__atomic_fetch_or(&object->coding, bit, __ATOMIC_ACQ_REL) & bit)) {
		free(order);
		return;
	}
	__atomic_add_fetch(&cache->n_coding, 1, __ATOMIC_RELAXED);
	*order = (struct code_mail){ .mail = { .fn = on_code },
				     .cache = cache,
				     .object = cache_object_ref(object),
				     .coding = coding };
	mailbox_post(mailbox, &order->mail);
}

enum cache_coded_outcome cache_coded_get(struct cache *cache, struct cache_object *object,
					 enum coding coding, struct cache_coded **ret_coded)
{
	struct cache_coded *coded = __atomic_load_n(&object->coded, __ATOMIC_ACQUIRE);

	while (coded && coded->coding != coding)
		coded = coded->next;
	if (!coded) {
		if (object->length <= MAX_BYTES &&
		    __atomic_load_n(&cache->n_coding, __ATOMIC_RELAXED) < MAX_WAITING)
			ask(cache, object, coding);
		return CACHE_CODED_NONE;
	}
	if (coded->length == 0)
		return CACHE_CODED_USELESS;
	slice_owner_ref(&coded->owner);
	*ret_coded = coded;
	return CACHE_CODED_READY;
}

void cache_coder_stop(struct cache *cache)
{
	if (!cache->coder_begun)
		return;
	loop_thread_stop(&cache->coder);
	loop_thread_fini(&cache->coder);
}
