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

enum { SET_PLACES = 13, SET_KEYS = 4 /* on average */, SET_BYTES = 256 };

struct limit_set {
	_Alignas(64) pthread_mutex_t lock;
	uint64_t keys[SET_PLACES]; /* 0: unused, and its number is 0 */
	int64_t numbers[SET_PLACES];
};
_Static_assert(sizeof(struct limit_set) == SET_BYTES, "whole cache lines");

struct limit_table {
	_Atomic uint32_t n_refs;
	_Atomic uint32_t share;
	size_t n_sets;
	struct limit_set *sets;
};

int limit_table_new(size_t n_keys, struct limit_table **ret_table)
{
	struct limit_table *table = calloc(1, sizeof(*table));
	size_t n_sets = (n_keys + SET_KEYS - 1) / SET_KEYS;

	if (!table)
		return err_new(-ENOMEM);
	table->sets = aligned_alloc(_Alignof(struct limit_set), n_sets * SET_BYTES);
	if (!table->sets) {
		free(table);
		return err_new(-ENOMEM);
	}
	memset(table->sets, 0, n_sets * SET_BYTES);
	for (size_t i = 0; i < n_sets; i++)
		pthread_mutex_init(&table->sets[i].lock, NULL);
	table->n_refs = 1;
	table->share = LIMIT_WHOLE_SHARE;
	table->n_sets = n_sets;
	*ret_table = table;
	return 0;
}

struct limit_table *limit_table_ref(struct limit_table *table)
{
	table->n_refs++;
	return table;
}

void limit_table_unref(struct limit_table *table)
{
	if (!table || --table->n_refs > 0)
		return;
	for (size_t i = 0; i < table->n_sets; i++)
		pthread_mutex_destroy(&table->sets[i].lock);
	free(table->sets);
	free(table);
}

/* The key's slot, or else the slot with the lowest number. */
static size_t place_find(const struct limit_set *set, uint64_t hash)
{
	size_t least = 0;

	for (size_t i = 0; i < SET_PLACES; i++) {
		if (set->keys[i] == hash)
			return i;
	}
	for (size_t i = 1; i < SET_PLACES; i++) {
		if (set->numbers[i] < set->numbers[least])
			least = i;
	}
	return least;
}

enum limit_find limit_table_enter(struct limit_table *table, struct span key, int64_t idle,
				  bool forgets, struct limit_place *ret_place)
{
	uint64_t hash = hash_keyed(key);
	struct limit_set *set = &table->sets[(hash >> 32) * table->n_sets >> 32];
	enum limit_find found = LIMIT_FOUND;

	hash += hash == 0;
	pthread_mutex_lock(&set->lock);
	size_t i = place_find(set, hash);
	if (set->keys[i] != hash) {
		if (set->numbers[i] > idle)
			found = forgets ? LIMIT_FORGOT : LIMIT_FULL;
		if (found == LIMIT_FULL) {
			pthread_mutex_unlock(&set->lock);
			return found;
		}
		set->keys[i] = hash;
		set->numbers[i] = idle;
	}
	*ret_place = (struct limit_place){ set, &set->numbers[i] };
	return found;
}

void limit_table_leave(struct limit_place *place)
{
	pthread_mutex_unlock(&place->set->lock);
}

void limit_table_set_share(struct limit_table *table, uint32_t share)
{
	MUST(share >= 1 && share <= LIMIT_WHOLE_SHARE);
	table->share = share;
}

uint64_t limit_table_part(const struct limit_table *table, uint64_t whole)
{
	uint64_t part = whole / LIMIT_WHOLE_SHARE * table->share +
			whole % LIMIT_WHOLE_SHARE * table->share / LIMIT_WHOLE_SHARE;

	return MAX(part, 1);
}
