/* SPDX-License-Identifier: Apache-2.0
 *
 * rate_table: each set fills four cache lines with a lock, the keys' hashes and their numbers. The
 * upper half of the hash selects the set.
 */
#include "core/base/rate_table.h"

#include <pthread.h>
#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/pages.h"

enum { SET_SLOTS = 13, SET_KEYS = 4 /* on average */, SET_BYTES = 256 };

struct rate_set {
	_Alignas(64) pthread_mutex_t lock;
	uint64_t keys[SET_SLOTS]; /* 0: unused, and its number is 0 */
	int64_t numbers[SET_SLOTS];
};
_Static_assert(sizeof(struct rate_set) == SET_BYTES, "whole cache lines");

struct rate_table {
	_Atomic uint32_t n_refs;
	_Atomic uint32_t share;
	size_t n_sets;
	struct rate_set *sets;
};

int rate_table_new(size_t n_keys, struct rate_table **ret_table)
{
	struct rate_table *table = calloc(1, sizeof(*table));
	size_t n_sets = (n_keys + SET_KEYS - 1) / SET_KEYS;

	if (!table)
		return err_new(-ENOMEM);
	table->sets = pages_new(n_sets * SET_BYTES);
	if (!table->sets) {
		free(table);
		return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < n_sets; i++)
		pthread_mutex_init(&table->sets[i].lock, NULL);
	table->n_refs = 1;
	table->share = RATE_FULL_SHARE;
	table->n_sets = n_sets;
	*ret_table = table;
	return 0;
}

struct rate_table *rate_table_ref(struct rate_table *table)
{
	table->n_refs++;
	return table;
}

void rate_table_unref(struct rate_table *table)
{
	if (!table || --table->n_refs > 0)
		return;
	for (size_t i = 0; i < table->n_sets; i++)
		pthread_mutex_destroy(&table->sets[i].lock);
	pages_free(table->sets, table->n_sets * SET_BYTES);
	free(table);
}

/* The key's slot, or else the slot with the lowest number. */
static size_t rate_set_find(const struct rate_set *set, uint64_t hash)
{
	size_t least = 0;

	for (size_t i = 0; i < SET_SLOTS; i++) {
		if (set->keys[i] == hash)
			return i;
	}
	for (size_t i = 1; i < SET_SLOTS; i++) {
		if (set->numbers[i] < set->numbers[least])
			least = i;
	}
	return least;
}

enum rate_lookup rate_table_lock(struct rate_table *table, struct span key, int64_t idle,
				 bool may_evict, struct rate_slot *ret_slot)
{
	uint64_t hash = hash_keyed(key);
	struct rate_set *set = &table->sets[(hash >> 32) * table->n_sets >> 32];
	enum rate_lookup found = RATE_FOUND;

	hash += hash == 0;
	pthread_mutex_lock(&set->lock);
	size_t i = rate_set_find(set, hash);
	if (set->keys[i] != hash) {
		if (set->numbers[i] > idle)
			found = may_evict ? RATE_EVICTED : RATE_FULL;
		if (found == RATE_FULL) {
			pthread_mutex_unlock(&set->lock);
			return found;
		}
		set->keys[i] = hash;
		set->numbers[i] = idle;
	}
	*ret_slot = (struct rate_slot){ set, &set->numbers[i] };
	return found;
}

void rate_table_unlock(struct rate_slot *slot)
{
	pthread_mutex_unlock(&slot->set->lock);
}

size_t rate_table_n_slots(const struct rate_table *table)
{
	return table->n_sets * SET_SLOTS;
}

size_t rate_table_slot_index(const struct rate_table *table, const struct rate_slot *slot)
{
	return (size_t)((slot->set - table->sets) * SET_SLOTS +
			(slot->number - slot->set->numbers));
}

void rate_table_set_share(struct rate_table *table, uint32_t share)
{
	MUST(share >= 1 && share <= RATE_FULL_SHARE);
	table->share = share;
}

uint64_t rate_table_scale(const struct rate_table *table, uint64_t limit)
{
	uint64_t part = limit / RATE_FULL_SHARE * table->share +
			limit % RATE_FULL_SHARE * table->share / RATE_FULL_SHARE;

	return MAX(part, 1);
}
