/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_index: chained hashing. Each shard allocates slots in order, so loading writes 64 sequential
 * streams, and accesses only the bucket heads randomly.
 */
#include "edge/cache/disk/disk_index.h"

#include <sys/mman.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	SHARD_BITS = 6,
	SHARD_SLACK = 512, /* ids are not spread quite evenly */
	LOAD_BATCH = 32,   /* bucket heads that are prefetched together */
};
_Static_assert(1 << SHARD_BITS == DISK_INDEX_SHARDS, "a shard is chosen by bits");

#define USED_BIT (UINT64_C(1) << 63)
enum { BODY_BITS = 40 };

/* Packed to 36 bytes: there may be hundreds of millions. */
struct disk_slot {
	uint64_t tag;
	uint64_t seq;
	uint64_t lengths; /* body, head << 40, used << 63 */
	uint32_t segment;
	uint32_t offset_units; /* offset / 16 */
	uint32_t next;         /* number + 1 of the next slot in its chain or the free list */
} __attribute__((packed, aligned(4)));
_Static_assert(sizeof(struct disk_slot) == 36, "docs/internals/cache.md states this size");

struct index_pos {
	struct disk_shard *shard;
	uint32_t bucket;
	uint64_t tag;
};

static struct index_pos disk_index_locate(struct disk_index *index, const struct disk_id *id)
{
	uint64_t hash = hash_keyed(span_of(id->bytes, DISK_ID_BYTES));
	struct index_pos pos = {
		.shard = &index->shards[hash >> (64 - SHARD_BITS)],
		.bucket = (uint32_t)hash & (index->n_buckets - 1),
	};

	memcpy(&pos.tag, id->bytes + DISK_ID_BYTES - sizeof(pos.tag), sizeof(pos.tag));
	return pos;
}

static void *map_anonymous(size_t bytes)
{
	void *at = mmap(NULL, bytes, PROT_READ | PROT_WRITE,
			MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	return at == MAP_FAILED ? NULL : at;
}

int disk_index_init(struct disk_index *index, uint64_t max_records)
{
	uint64_t shard_slots = max_records / DISK_INDEX_SHARDS;

	shard_slots += shard_slots / 32 + SHARD_SLACK;
	if (shard_slots > UINT32_MAX / 2)
		return err_new(-EINVAL);
	*index = (struct disk_index){ .shard_slots = (uint32_t)shard_slots, .n_buckets = 256 };
	while (index->n_buckets < shard_slots - shard_slots / 3)
		index->n_buckets *= 2;
	index->heads_bytes = (size_t)index->n_buckets * DISK_INDEX_SHARDS * sizeof(uint32_t);
	index->slots_bytes = (size_t)shard_slots * DISK_INDEX_SHARDS * sizeof(struct disk_slot);
	index->heads = map_anonymous(index->heads_bytes);
	index->slots = index->heads ? map_anonymous(index->slots_bytes) : NULL;
	if (!index->slots) {
		if (index->heads)
			munmap(index->heads, index->heads_bytes);
		return err_new(-ENOMEM);
	}
	/* Huge pages reduce TLB misses on the heads. A failure only costs time. */
	(void)madvise(index->heads, index->heads_bytes, MADV_HUGEPAGE);
	for (size_t i = 0; i < DISK_INDEX_SHARDS; i++) {
		struct disk_shard *shard = &index->shards[i];
		pthread_mutex_init(&shard->lock, NULL);
		shard->heads = (uint32_t *)index->heads + i * index->n_buckets;
		shard->slots = (struct disk_slot *)index->slots + i * shard_slots;
	}
	return 0;
}

void disk_index_fini(struct disk_index *index)
{
	munmap(index->heads, index->heads_bytes);
	munmap(index->slots, index->slots_bytes);
	for (size_t i = 0; i < DISK_INDEX_SHARDS; i++)
		pthread_mutex_destroy(&index->shards[i].lock);
}

void disk_index_clear(struct disk_index *index)
{
	for (size_t i = 0; i < DISK_INDEX_SHARDS; i++) {
		struct disk_shard *shard = &index->shards[i];
		pthread_mutex_lock(&shard->lock);
		if (shard->n_slots_used > 0)
			memset(shard->heads, 0, index->n_buckets * sizeof(uint32_t));
		shard->n_slots_used = shard->free = shard->n_records = 0;
		pthread_mutex_unlock(&shard->lock);
	}
}

uint64_t disk_index_count(struct disk_index *index)
{
	uint64_t n = 0;

	for (size_t i = 0; i < DISK_INDEX_SHARDS; i++) {
		struct disk_shard *shard = &index->shards[i];
		pthread_mutex_lock(&shard->lock);
		n += shard->n_records;
		pthread_mutex_unlock(&shard->lock);
	}
	return n;
}

/* Returns the link to the slot, or the chain's empty last link. The lock must be held. */
static uint32_t *disk_index_link(const struct index_pos *pos)
{
	uint32_t *link = &pos->shard->heads[pos->bucket];

	while (*link && pos->shard->slots[*link - 1].tag != pos->tag)
		link = &pos->shard->slots[*link - 1].next;
	return link;
}

static void disk_slot_fill(struct disk_slot *slot, const struct disk_entry *entry)
{
	MUST(entry->offset / DISK_ALIGN_BYTES <= UINT32_MAX);
	slot->seq = entry->seq;
	slot->lengths = entry->body_bytes | (uint64_t)entry->head_bytes << BODY_BITS;
	slot->segment = entry->segment;
	slot->offset_units = (uint32_t)(entry->offset / DISK_ALIGN_BYTES);
}

static bool slot_is_at(const struct disk_slot *slot, const struct disk_entry *entry)
{
	return slot->segment == entry->segment &&
	       slot->offset_units == (uint32_t)(entry->offset / DISK_ALIGN_BYTES);
}

static bool disk_index_put_locked(struct disk_index *index, const struct index_pos *pos,
				  const struct disk_entry *entry)
{
	struct disk_shard *shard = pos->shard;
	uint32_t *link = disk_index_link(pos);

	if (!*link) {
		if (!shard->free && shard->n_slots_used >= index->shard_slots)
			return false;
		uint32_t number = shard->free;
		if (number)
			shard->free = shard->slots[number - 1].next;
		else
			number = ++shard->n_slots_used;
		shard->slots[number - 1].tag = pos->tag;
		shard->slots[number - 1].next = 0;
		shard->n_records++;
		*link = number;
	}
	disk_slot_fill(&shard->slots[*link - 1], entry);
	return true;
}

static void disk_index_remove_locked(struct disk_shard *shard, uint32_t *link)
{
	uint32_t number = *link;
	struct disk_slot *slot = &shard->slots[number - 1];

	*link = slot->next;
	slot->next = shard->free;
	shard->free = number;
	shard->n_records--;
}

bool disk_index_put(struct disk_index *index, const struct disk_entry *entry)
{
	struct index_pos pos = disk_index_locate(index, &entry->id);

	pthread_mutex_lock(&pos.shard->lock);
	bool all_fit = disk_index_put_locked(index, &pos, entry);
	pthread_mutex_unlock(&pos.shard->lock);
	return all_fit;
}

static bool disk_index_load_entry(struct disk_index *index, const struct index_pos *pos,
				  const struct disk_entry *entry)
{
	bool all_fit = true;

	pthread_mutex_lock(&pos->shard->lock);
	if (entry->is_tombstone) {
		uint32_t *link = disk_index_link(pos);
		if (*link)
			disk_index_remove_locked(pos->shard, link);
	} else {
		all_fit = disk_index_put_locked(index, pos, entry);
	}
	pthread_mutex_unlock(&pos->shard->lock);
	return all_fit;
}

bool disk_index_load(struct disk_index *index, const struct disk_entry *entries, size_t n)
{
	struct index_pos positions[LOAD_BATCH];
	bool all_fit = true;

	for (size_t from = 0; from < n; from += LOAD_BATCH) {
		size_t n_batch = MIN((size_t)LOAD_BATCH, n - from);
		for (size_t i = 0; i < n_batch; i++) {
			positions[i] = disk_index_locate(index, &entries[from + i].id);
			__builtin_prefetch(&positions[i].shard->heads[positions[i].bucket], 1);
		}
		for (size_t i = 0; i < n_batch; i++) {
			uint32_t first = positions[i].shard->heads[positions[i].bucket];
			if (first)
				__builtin_prefetch(&positions[i].shard->slots[first - 1], 1);
		}
		for (size_t i = 0; i < n_batch; i++)
			all_fit &= disk_index_load_entry(index, &positions[i], &entries[from + i]);
	}
	return all_fit;
}

bool disk_index_has_space(struct disk_index *index, const struct disk_id *id, uint32_t n)
{
	struct index_pos pos = disk_index_locate(index, id);

	pthread_mutex_lock(&pos.shard->lock);
	bool has_space = index->shard_slots - pos.shard->n_records > n;
	pthread_mutex_unlock(&pos.shard->lock);
	return has_space;
}

static bool disk_index_lookup(struct disk_index *index, const struct disk_id *id, bool use,
			      struct disk_entry *ret_entry)
{
	struct index_pos pos = disk_index_locate(index, id);

	pthread_mutex_lock(&pos.shard->lock);
	uint32_t number = *disk_index_link(&pos);
	struct disk_slot found = { .tag = 0 };
	if (number) {
		struct disk_slot *slot = &pos.shard->slots[number - 1];
		found = *slot;
		if (use)
			slot->lengths |= USED_BIT;
	}
	pthread_mutex_unlock(&pos.shard->lock);
	if (!number)
		return false;
	*ret_entry = (struct disk_entry){
		.id = *id,
		.seq = found.seq,
		.body_bytes = found.lengths & ((UINT64_C(1) << BODY_BITS) - 1),
		.offset = (uint64_t)found.offset_units * DISK_ALIGN_BYTES,
		.segment = found.segment,
		.head_bytes = (uint32_t)((found.lengths & ~USED_BIT) >> BODY_BITS),
		.used = found.lengths & USED_BIT,
	};
	return true;
}

bool disk_index_find(struct disk_index *index, const struct disk_id *id,
		     struct disk_entry *ret_entry)
{
	return disk_index_lookup(index, id, false, ret_entry);
}

bool disk_index_use(struct disk_index *index, const struct disk_id *id,
		    struct disk_entry *ret_entry)
{
	return disk_index_lookup(index, id, true, ret_entry);
}

static bool disk_index_remove_if(struct disk_index *index, const struct disk_id *id,
				 const struct disk_entry *at)
{
	struct index_pos pos = disk_index_locate(index, id);

	pthread_mutex_lock(&pos.shard->lock);
	uint32_t *link = disk_index_link(&pos);
	bool found = *link && (!at || slot_is_at(&pos.shard->slots[*link - 1], at));
	if (found)
		disk_index_remove_locked(pos.shard, link);
	pthread_mutex_unlock(&pos.shard->lock);
	return found;
}

bool disk_index_remove(struct disk_index *index, const struct disk_id *id)
{
	return disk_index_remove_if(index, id, NULL);
}

bool disk_index_remove_at(struct disk_index *index, const struct disk_entry *entry)
{
	return disk_index_remove_if(index, &entry->id, entry);
}

bool disk_index_move(struct disk_index *index, const struct disk_entry *from,
		     const struct disk_entry *to)
{
	struct index_pos pos = disk_index_locate(index, &from->id);

	pthread_mutex_lock(&pos.shard->lock);
	uint32_t *link = disk_index_link(&pos);
	bool found = *link && slot_is_at(&pos.shard->slots[*link - 1], from);
	if (found)
		disk_slot_fill(&pos.shard->slots[*link - 1], to);
	pthread_mutex_unlock(&pos.shard->lock);
	return found;
}
