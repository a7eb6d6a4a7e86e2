/* SPDX-License-Identifier: Apache-2.0
 *
 * transfer: a frame is a fixed header in the host's byte order, and a payload. An unknown type ends
 * the stream, so a change of format needs new type numbers.
 */
#include "edge/cache/transfer.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <sys/socket.h>

#include "core/base/obj.h"
#include "edge/cache/object_serialize.h"
#include "edge/cache/store_priv.h"

enum frame_type {
	FRAME_END,
	FRAME_POSITION, /* a purge source's name; `number` is its last purge */
	FRAME_POSITIONS_END,
	FRAME_STORE,  /* the name of the store that the next items belong to */
	FRAME_META,   /* a Vary record; `number` is the version of the key's slices */
	FRAME_OBJECT, /* a record; `number` is the body's length */
	FRAME_BODY,   /* the next bytes of that body */
};

struct transfer_frame {
	uint8_t type, uses, is_copy;
	uint8_t has_link, zero[4]; /* in the first frame: see transfer_announces_link() */
	uint32_t len, used_at_s;
	uint64_t number;
	int64_t fetched; /* `fetch_seq`, counted from the host's boot */
};
_Static_assert(sizeof(struct transfer_frame) == 32, "a frame's header has no holes");

enum { SEND_MS = 10000, SEND_BYTES = 64 << 10, TRIMS_PER_STORE = 16, MAX_USES = 3 };
enum { RANK_META = 2 * (MAX_USES + 1) };

/* It differs between two processes if the wall clock was set in between. */
static uint64_t seq_at_boot(const struct cache *cache)
{
	return cache_seq_of_us((uint64_t)cache->booted_us);
}

/* ---- the old process ---- */

struct transfer_sender {
	int fd;
	mono_t until;
	struct buf out, record; /* out.failed ends the stream */
};

static void transfer_put(struct buf *out, struct transfer_frame frame, struct span payload)
{
	frame.len = (uint32_t)payload.len;
	buf_add(out, span_of(&frame, sizeof(frame)));
	buf_add(out, payload);
}

bool transfer_send_positions(int fd, const struct purge_sources *positions)
{
	CLEANUP(buf_fini) struct buf out;

	buf_init(&out, SIZE_MAX);
	for (size_t i = 0; positions && i < positions->n; i++) {
		const struct transfer_frame frame = { .type = FRAME_POSITION,
						      .has_link = true,
						      .number = positions->at[i].number };
		transfer_put(&out, frame, span_str(positions->at[i].name));
	}
	const struct transfer_frame last = { .type = positions ? FRAME_POSITIONS_END : FRAME_END,
					     .has_link = true };
	transfer_put(&out, last, SPAN_NONE);
	return !out.failed && send(fd, out.at, out.len, MSG_NOSIGNAL) == (ssize_t)out.len;
}

static bool transfer_wait(const struct transfer_sender *sender, short events)
{
	struct pollfd poll_fd = { .fd = sender->fd, .events = events };
	int64_t left_ms = mono_diff_ms(sender->until, mono_read());

	return left_ms > 0 && poll(&poll_fd, 1, (int)left_ms) > 0;
}

static void transfer_flush(struct transfer_sender *sender, size_t keep_bytes)
{
	struct buf *out = &sender->out;

	while (!out->failed && out->len > keep_bytes) {
		ssize_t n = transfer_wait(sender, POLLOUT)
				    ? send(sender->fd, out->at, out->len, MSG_NOSIGNAL)
				    : 0;
		if (n > 0)
			buf_drop_front(out, (size_t)n);
		else if (n == 0 || errno != EAGAIN)
			out->failed = true;
	}
}

static void transfer_send(struct transfer_sender *sender, struct transfer_frame frame,
			  struct span payload)
{
	sender->out.failed |= sender->record.failed;
	transfer_put(&sender->out, frame, payload);
	buf_reset(&sender->record);
	transfer_flush(sender, SEND_BYTES);
}

static void transfer_send_meta(struct transfer_sender *sender, const struct cache_meta *meta)
{
	const struct transfer_frame frame = { .type = FRAME_META, .number = meta->slices.version };

	if (!meta->vary_len && !meta->slices.version)
		return;
	cache_record_write_vary(cache_item_key(&meta->item), cache_meta_vary(meta),
				&sender->record);
	transfer_send(sender, frame, buf_span(&sender->record));
}

static void transfer_send_object(struct transfer_sender *sender, struct cache *cache,
				 struct cache_object *object, uint8_t uses, int64_t now_s)
{
	const struct transfer_frame frame = {
		.type = FRAME_OBJECT,
		.uses = uses,
		.is_copy = evict_is_copy(&object->item.evict),
		.used_at_s = object->used_at_s,
		.number = object->length,
		/* Other edges compare hard purges with the age of the body, not of a 304. */
		.fetched =
			(int64_t)(cache_object_body_owner(object)->fetch_seq - seq_at_boot(cache)),
	};
	struct cache_reader reader;
	struct chain chain = { 0 };

	/* The disk has a held object with its real expiry. The new process would adopt an object
	 * without a scope, although the routes may have changed. */
	if (cache_object_body(object) != CACHE_BODY_COMPLETE || cache_object_is_external(object) ||
	    cache_object_is_retired(object) || object->hold || !object->scope ||
	    cache_check_purges(cache, object, now_s) == PURGE_HARD)
		return;
	cache_record_write(object, &sender->record);
	transfer_send(sender, frame, buf_span(&sender->record));
	cache_reader_init(&reader, object, 0, UINT64_MAX);
	while (cache_reader_read(&reader, &chain) != CACHE_READ_END || !chain_empty(&chain)) {
		struct span part = span_first(chain_front(&chain), SEND_BYTES);
		transfer_send(sender, (struct transfer_frame){ .type = FRAME_BODY }, part);
		chain_drop(&chain, part.len);
	}
	cache_reader_fini(&reader);
}

struct ranked_item {
	struct cache_item *item; /* a reference */
	int rank;                /* twice the uses, plus 1 if this edge owns it; or RANK_META */
};

/* Returns an owned array, or NULL. The compression thread may still evict items. */
static struct ranked_item *transfer_rank(struct cache *cache, size_t *ret_n)
{
	struct evict_item *at;
	size_t total = 1, n = 0;

	pthread_mutex_lock(&cache->evict_lock);
	for (size_t queue = 0; queue < EVICT_N_QUEUES; queue++)
		total += cache->evict.n_items[queue];
	struct ranked_item *all = calloc(total, sizeof(*all));
	for (size_t queue = 0; all && queue < EVICT_N_QUEUES; queue++) {
		TAILQ_FOREACH (at, &cache->evict.lists[queue], link) {
			struct cache_item *item = CONTAINER_OF(at, struct cache_item, evict);
			int uses = at->uses + (queue == EVICT_MAIN || queue == EVICT_COPY_MAIN);
			int rank = 2 * MIN(uses, MAX_USES) + !evict_is_copy(at);

			slice_owner_ref(&item->owner);
			all[n++] = (struct ranked_item){ item, item->kind == CACHE_ITEM_META
								       ? RANK_META
								       : rank };
		}
	}
	pthread_mutex_unlock(&cache->evict_lock);
	*ret_n = n;
	return all;
}

/* Returns memory to the kernel as the new process allocates it. */
static void transfer_send_store(struct transfer_sender *sender, struct cache *cache, int64_t now_s)
{
	uint64_t freed_bytes = 0;
	size_t n;
	struct ranked_item *all = transfer_rank(cache, &n);

	transfer_send(sender, (struct transfer_frame){ .type = FRAME_STORE },
		      span_str(cache->name));
	for (int rank = RANK_META; rank >= 0; rank--) {
		for (size_t i = 0; i < n; i++) {
			if (all[i].rank != rank)
				continue;
			if (rank == RANK_META) {
				transfer_send_meta(sender, cache_meta_of(all[i].item));
			} else if (!sender->out.failed) {
				struct cache_object *object = cache_object_of(all[i].item);
				transfer_send_object(sender, cache, object, (uint8_t)(rank / 2),
						     now_s);
				freed_bytes += cache_object_size(object);
				cache_remove(cache, object);
			}
			slice_owner_unref(&all[i].item->owner);
			if (freed_bytes > cache->evict.max_bytes / TRIMS_PER_STORE) {
				malloc_trim(0);
				freed_bytes = 0;
			}
		}
	}
	free(all);
}

void transfer_send_stores(int fd, struct cache *const *stores, size_t n_stores, int64_t now_s)
{
	struct transfer_sender sender = { .fd = fd, .until = mono_add_ms(mono_read(), SEND_MS) };

	buf_init(&sender.out, SIZE_MAX);
	buf_init(&sender.record, SIZE_MAX);
	for (size_t i = 0; i < n_stores && !sender.out.failed; i++)
		transfer_send_store(&sender, stores[i], now_s);
	transfer_flush(&sender, 0);
	if (shutdown(fd, SHUT_WR) == 0)
		(void)transfer_wait(&sender, POLLIN); /* for the reader to close */
	buf_fini(&sender.out);
	buf_fini(&sender.record);
}

/* ---- the new process ---- */

bool transfer_announces_link(int fd)
{
	struct transfer_frame frame;

	return recv(fd, &frame, sizeof(frame), MSG_PEEK) == (ssize_t)sizeof(frame) &&
	       frame.has_link;
}

/* The cluster will not repeat the purges up to `number`. One record stands for them all, for the
 * objects of edges that have not applied them yet. */
static bool transfer_read_position(struct transfer_reader *reader, struct span source,
				   uint64_t number)
{
	const struct purge all = { .kind = PURGE_ALL,
				   .mode = PURGE_MODE_REVALIDATE,
				   .mark = purge_marks_make(source, number) };
	uint64_t before = reader->purge_seq; /* the objects would escape any other earlier purge */

	for (size_t i = 0; i < reader->n_stores; i++) {
		if (purge_position(reader->stores[i]->purges) != before ||
		    cache_purge(reader->stores[i], &all, &reader->purge_seq) < 0 ||
		    cache_purge_update_source(reader->stores[i], source, number) < 0)
			return false;
	}
	return true;
}

static struct cache_key transfer_key(struct span text, size_t url_len)
{
	uint64_t hash = purge_url_hash(text);

	return (struct cache_key){ .text = text,
				   .url_len = (uint32_t)url_len,
				   .base_len = (uint32_t)text.len,
				   .url_hash = purge_url_hash(span_first(text, url_len)),
				   .base_hash = hash,
				   .hash = hash };
}

/* Later items are less used, and must not evict earlier ones. */
static bool transfer_fits(struct cache *cache, uint64_t bytes)
{
	pthread_mutex_lock(&cache->evict_lock);
	bool fits = bytes <= cache->evict.max_bytes &&
		    evict_bytes(&cache->evict) <= cache->evict.max_bytes - bytes;
	pthread_mutex_unlock(&cache->evict_lock);
	return fits;
}

/* True if this process has neither invalidated the key nor seen a response for it. The shard's lock
 * must be held until the item is linked, so that a later invalidation finds it. */
static bool key_is_untouched(struct cache *cache, struct cache_shard *shard,
			     const struct cache_key *key)
{
	const struct cache_meta *meta = cache_meta_of(
		cache_index_find(cache, shard, CACHE_ITEM_META, key->hash, key->text));

	return !cache_invalidated_seq(cache, key) &&
	       !(meta && (meta->vary_len || meta->pass_until_s)) &&
	       !cache_index_find(cache, shard, CACHE_ITEM_OBJECT, key->hash, key->text);
}

static void transfer_read_meta(struct cache *cache, const struct cache_record *record,
			       const struct transfer_frame *frame)
{
	struct cache_dropped dropped = TAILQ_HEAD_INITIALIZER(dropped);
	const struct cache_key key = transfer_key(record->key, span_find(record->key, '\n'));
	struct cache_shard *shard = cache_shard_of(cache, key.url_hash);
	struct cache_meta *created = NULL;

	pthread_mutex_lock(&shard->lock);
	if (record->head.len <= CACHE_MAX_VARY_BYTES && key_is_untouched(cache, shard, &key)) {
		created = cache_vary_set(cache, shard, &key, record->head, &dropped);
		struct cache_meta *meta = cache_meta_of(
			cache_index_find(cache, shard, CACHE_ITEM_META, key.hash, key.text));
		if (meta && !meta->slices.version)
			meta->slices.version = frame->number;
	}
	pthread_mutex_unlock(&shard->lock);
	cache_vary_done(cache, created);
	cache_drop(cache, &dropped);
}

static void transfer_store_object(struct transfer_reader *reader, int64_t now_s)
{
	struct cache *cache = reader->store;
	struct cache_object *object = reader->writer.object;
	const struct cache_key key = transfer_key(cache_item_key(&object->item), object->url_len);
	struct cache_shard *shard = cache_shard_of(cache, key.url_hash);
	uint8_t uses = object->item.evict.uses; /* admission resets it */

	if (!cache_writer_end(&reader->writer) ||
	    !transfer_fits(cache, cache_object_size(object)) ||
	    cache_check_purges(cache, object, now_s) == PURGE_HARD)
		return;
	pthread_mutex_lock(&shard->lock);
	if (!key_is_untouched(cache, shard, &key)) {
		pthread_mutex_unlock(&shard->lock);
		return;
	}
	cache_link_and_unlock(cache, NULL, object, object->used_at_s);
	while (uses--)
		evict_touch(&object->item.evict);
	reader->n_objects++;
}

static bool transfer_read_object(struct transfer_reader *reader, const struct cache_record *record,
				 const struct transfer_frame *frame)
{
	const struct cache_key key = transfer_key(record->key, record->url_len);
	int64_t seq = (int64_t)(seq_at_boot(reader->store) + (uint64_t)frame->fetched);
	const struct cache_object_setup setup = {
		.hash = key.hash,
		.url_hash = key.url_hash,
		/* It counts as older than every purge, invalidation and fetch of this process. */
		.purge_seq = reader->purge_seq,
		.fetch_seq = seq < 0 ? 0 : MIN((uint64_t)seq, reader->store->first_seq),
		.length = frame->number,
		.is_copy = frame->is_copy,
	};

	if (!transfer_fits(reader->store, frame->number))
		return true;
	if (!record->status || cache_record_object(record, setup, &reader->writer) < 0)
		return false;
	reader->writer.object->used_at_s = frame->used_at_s;
	reader->writer.object->item.evict.uses = frame->uses;
	return true;
}

static bool transfer_read_frame(struct transfer_reader *reader, const struct transfer_frame *frame,
				struct span payload)
{
	struct cache_record record;

	if (!reader->has_positions) {
		reader->has_positions = frame->type == FRAME_POSITIONS_END;
		return reader->has_positions ||
		       (frame->type == FRAME_POSITION &&
			transfer_read_position(reader, payload, frame->number));
	}
	if (reader->writer.object)
		return frame->type == FRAME_BODY && cache_writer_add(&reader->writer, payload) >= 0;
	switch (frame->type) {
	case FRAME_STORE:
		reader->store = NULL;
		for (size_t i = 0; i < reader->n_stores; i++) {
			if (span_eq(payload, span_str(reader->stores[i]->name)))
				reader->store = reader->stores[i];
		}
		return true;
	case FRAME_META:
		if (!cache_record_read(payload, &record))
			return false;
		if (reader->store &&
		    transfer_fits(reader->store, sizeof(struct cache_meta) + payload.len))
			transfer_read_meta(reader->store, &record, frame);
		else
			reader->store = NULL; /* outdated slices would pass without their version */
		return true;
	case FRAME_OBJECT:
		return cache_record_read(payload, &record) &&
		       (!reader->store || transfer_read_object(reader, &record, frame));
	default:
		return frame->type == FRAME_BODY; /* of a skipped object */
	}
}

bool transfer_read(struct transfer_reader *reader, struct span *bytes, int64_t now_s)
{
	struct transfer_frame frame;

	while (bytes->len >= sizeof(frame)) {
		memcpy(&frame, bytes->at, sizeof(frame));
		struct span rest = span_from(*bytes, sizeof(frame));
		if (rest.len < frame.len)
			break;
		*bytes = span_from(rest, frame.len);
		if (!transfer_read_frame(reader, &frame, span_first(rest, frame.len)))
			return false;
		const struct cache_object *object = reader->writer.object;
		if (object && cache_body_filled(object) == object->length) {
			transfer_store_object(reader, now_s);
			transfer_reader_fini(reader);
		}
	}
	return true;
}

void transfer_reader_fini(struct transfer_reader *reader)
{
	struct cache_object *object = reader->writer.object;

	cache_writer_fini(&reader->writer);
	cache_object_unref(object);
	reader->writer = (struct cache_writer){ .object = NULL };
}
