/* SPDX-License-Identifier: Apache-2.0
 *
 * object_serialize: a fixed-size prefix, then the variable-length parts whose lengths it gives.
 */
#include "edge/cache/object_serialize.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/cache/packed_headers.h"

enum { VERSION = 2 };

/* The stored layout. It has no padding with any compiler. */
struct record_prefix {
	uint32_t version;
	uint32_t flags;
	int64_t generated_s, stale_at_s;
	uint64_t fetch_seq;
	int32_t swr_s, sie_s;
	uint32_t key_len, url_len, head_len, trailers_len;
	uint16_t status, n_tags;
	uint32_t scope; /* 0 up to release 0.4.0 */
};
_Static_assert(sizeof(struct record_prefix) == 64, "a record's fixed part has no holes");

struct disk_id cache_record_id(struct span key)
{
	const uint64_t halves[2] = { hash_fixed(key, 1), hash_fixed(key, 2) };
	struct disk_id id;

	_Static_assert(sizeof(halves) == sizeof(id.bytes), "an id is two hashes");
	memcpy(id.bytes, halves, sizeof(halves));
	return id;
}

uint64_t cache_record_sum(struct span head, uint64_t body_bytes)
{
	return hash_fixed(head, body_bytes);
}

void cache_record_write(const struct cache_object *object, struct buf *out)
{
	struct reuse_expiry expiry;

	cache_object_expiry(object, &expiry);
	const struct record_prefix prefix = {
		.version = VERSION,
		.flags = expiry.flags,
		.generated_s = expiry.generated_s,
		.stale_at_s = expiry.stale_at_s,
		.fetch_seq = object->fetch_seq,
		.swr_s = (int32_t)expiry.swr_s,
		.sie_s = (int32_t)expiry.sie_s,
		.key_len = object->item.key_len,
		.url_len = object->url_len,
		.head_len = object->head_len,
		.trailers_len = object->trailers ? object->trailers->len : 0,
		.status = object->status,
		.n_tags = object->n_tags,
		.scope = __atomic_load_n(&object->scope, __ATOMIC_RELAXED),
	};
	buf_add(out, span_of(&prefix, sizeof(prefix)));
	buf_add(out, cache_item_key(&object->item));
	buf_add(out, span_of(cache_object_tags(object), object->n_tags * sizeof(uint32_t)));
	buf_add(out, cache_object_head(object));
	if (object->trailers)
		buf_add(out, span_of(object->trailers->bytes, object->trailers->len));
}

void cache_record_write_vary(struct span key, struct span names, struct buf *out)
{
	const struct record_prefix prefix = {
		.version = VERSION,
		.key_len = (uint32_t)key.len,
		.head_len = (uint32_t)names.len,
	};

	buf_add(out, span_of(&prefix, sizeof(prefix)));
	buf_add(out, key);
	buf_add(out, names);
}

static struct span cut_record_part(struct span *packed, size_t len)
{
	struct span part = span_first(*packed, len);

	*packed = span_from(*packed, len);
	return part;
}

bool cache_record_read(struct span packed, struct cache_record *ret_record)
{
	struct record_prefix prefix;

	if (packed.len < sizeof(prefix))
		return false;
	memcpy(&prefix, packed.at, sizeof(prefix));
	packed = span_from(packed, sizeof(prefix));
	uint64_t want = (uint64_t)prefix.key_len + prefix.n_tags * sizeof(uint32_t) +
			prefix.head_len + prefix.trailers_len;
	if (prefix.version != VERSION || want != packed.len || prefix.url_len > prefix.key_len ||
	    (prefix.status && (prefix.status < 200 || prefix.status > 599)))
		return false;
	*ret_record = (struct cache_record){
		.key = cut_record_part(&packed, prefix.key_len),
		.url_len = prefix.url_len,
		.expiry = { .flags = prefix.flags,
			    .generated_s = prefix.generated_s,
			    .stale_at_s = prefix.stale_at_s,
			    .swr_s = prefix.swr_s,
			    .sie_s = prefix.sie_s },
		.fetch_seq = prefix.fetch_seq,
		.scope = prefix.scope,
		.status = prefix.status,
		.n_tags = prefix.n_tags,
		.tags = cut_record_part(&packed, prefix.n_tags * sizeof(uint32_t)),
		.head = cut_record_part(&packed, prefix.head_len),
		.trailers = packed,
	};
	return true;
}

int cache_record_object(const struct cache_record *record, struct cache_object_setup setup,
			struct cache_writer *writer)
{
	struct cache_object *object = NULL;
	struct http_head head, trailers;
	struct arena arena;

	if (!packed_is_valid(record->head) || !packed_is_valid(record->trailers))
		return err_new(-EBADMSG);
	arena_init(&arena, HTTP_ARENA_BYTES);
	uint32_t *tags = arena_take(&arena, record->tags.len + 1);
	if (!tags) {
		arena_fini(&arena);
		return err_new(-ENOBUFS);
	}
	int r = http_head_init(&head, &arena);
	if (r == 0)
		r = packed_read(record->head, &head);
	if (r == 0) {
		memcpy(tags, record->tags.at, record->tags.len);
		head.status = record->status;
		setup.key = record->key;
		setup.url_len = record->url_len;
		setup.n_tags = record->n_tags;
		setup.expiry = record->expiry;
		setup.has_length = true;
		setup.tags = tags;
		setup.head = &head;
		setup.scope = record->scope;
		r = cache_object_new(&setup, &object);
	}
	if (r == 0) {
		cache_writer_init(writer, object);
		r = http_head_init(&trailers, &arena);
	}
	if (r == 0)
		r = packed_read(record->trailers, &trailers);
	if (r == 0)
		r = cache_writer_trailers(writer, &trailers);
	arena_fini(&arena);
	return err_pass(r);
}
