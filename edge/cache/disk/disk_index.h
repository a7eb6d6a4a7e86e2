/* SPDX-License-Identifier: Apache-2.0
 *
 * disk_index: the in-memory hash table that locates each disk record. Its size is fixed, so it
 * never pauses to grow. Reserved memory is touched on demand: 36 bytes per record, and 4 to 6 per
 * slot of capacity. Any thread may call; each shard has a short lock.
 *
 * A slot stores 8 bytes of the id, and its position, from a keyed hash of the whole id, adds about
 * 20 bits. The header on disk reveals the very rare collision.
 */
#pragma once

#include <pthread.h>

#include "edge/cache/disk/disk_format.h"

enum { DISK_INDEX_SHARDS = 64 };

struct disk_slot;

struct disk_shard {
	pthread_mutex_t lock;
	uint32_t *heads;         /* the first slot's number + 1; 0: empty */
	struct disk_slot *slots; /* shard_slots elements */
	uint32_t n_slots_used;   /* later slots were never touched */
	uint32_t free;           /* the first free slot's number + 1 */
	uint32_t n_records;
	uint8_t padding[56]; /* keeps neighbouring locks on separate cache lines */
};

struct disk_index {
	struct disk_shard shards[DISK_INDEX_SHARDS];
	void *heads, *slots; /* mappings */
	size_t heads_bytes, slots_bytes;
	uint32_t shard_slots;
	uint32_t n_buckets; /* per shard; a power of two */
};

/* Errors: -ENOMEM; -EINVAL if `max_records` is too large. */
int disk_index_init(struct disk_index *index, uint64_t max_records);
void disk_index_fini(struct disk_index *index);
void disk_index_clear(struct disk_index *index);
uint64_t disk_index_count(struct disk_index *index);

/* Replaces an older entry of the id. Returns false if the shard is full. */
bool disk_index_put(struct disk_index *index, const struct disk_entry *entry);
/* Applies a summary's entries, including tombstones, in order. False: some did not fit. */
bool disk_index_load(struct disk_index *index, const struct disk_entry *entries, size_t n);
/* True if this id and `n` more fit, whatever their ids. */
bool disk_index_has_space(struct disk_index *index, const struct disk_id *id, uint32_t n);

/* Finds the newest record of the id. */
bool disk_index_find(struct disk_index *index, const struct disk_id *id,
		     struct disk_entry *ret_entry);
/* Like disk_index_find(), and marks the record as used. */
bool disk_index_use(struct disk_index *index, const struct disk_id *id,
		    struct disk_entry *ret_entry);
/* Returns false if the id was absent. */
bool disk_index_remove(struct disk_index *index, const struct disk_id *id);
/* Removes the entry only if it still has this position. */
bool disk_index_remove_at(struct disk_index *index, const struct disk_entry *entry);
/* Moves the entry and clears its used bit, only if it is still at `from`. */
bool disk_index_move(struct disk_index *index, const struct disk_entry *from,
		     const struct disk_entry *to);
