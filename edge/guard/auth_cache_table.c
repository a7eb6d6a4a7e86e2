/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache_table: set-associative, with a lock per shard. The digest's first bytes are the index.
 */
#include "edge/guard/auth_cache_table.h"

#include <pthread.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { N_SHARDS = 16, N_SETS = 256, N_WAYS = 4 };

struct auth_slot {
	uint8_t digest[CRYPTO_HASH_BYTES];
	uint64_t used; /* the shard's n_used at the last use; 0: empty */
	int verdict;
	uint8_t *identity; /* owned */
	size_t identity_bytes;
};

struct auth_shard {
	pthread_mutex_t lock;
	uint64_t n_used;
	/* The first slot of each set is for failures. */
	struct auth_slot sets[N_SETS][N_WAYS];
};

struct auth_table {
	struct auth_shard shards[N_SHARDS];
};

struct auth_table *auth_table_new(void)
{
	struct auth_table *table = calloc(1, sizeof(*table));

	for (size_t i = 0; table && i < N_SHARDS; i++)
		pthread_mutex_init(&table->shards[i].lock, NULL);
	return table;
}

void auth_table_free(struct auth_table *table)
{
	for (size_t i = 0; table && i < N_SHARDS; i++) {
		struct auth_shard *shard = &table->shards[i];
		for (size_t k = 0; k < (size_t)N_SETS * N_WAYS; k++)
			free(shard->sets[k / N_WAYS][k % N_WAYS].identity);
		pthread_mutex_destroy(&shard->lock);
	}
	free(table);
}

bool auth_table_find(struct auth_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		     struct arena *arena, struct auth_result *ret_result)
{
	struct auth_shard *shard = &table->shards[digest[0] % N_SHARDS];
	struct auth_slot *set = shard->sets[digest[1]];
	bool found = false;

	pthread_mutex_lock(&shard->lock);
	for (size_t i = 0; !found && i < N_WAYS; i++) {
		struct auth_slot *slot = &set[i];
		if (!slot->used || memcmp(slot->digest, digest, CRYPTO_HASH_BYTES) != 0)
			continue;
		found = true;
		slot->used = ++shard->n_used;
		ret_result->identity =
			arena_copy(arena, span_of(slot->identity, slot->identity_bytes));
		ret_result->verdict = ret_result->identity.at ? slot->verdict : err_new(-ENOBUFS);
	}
	pthread_mutex_unlock(&shard->lock);
	return found;
}

static struct auth_slot *auth_table_victim(struct auth_slot *set, int verdict)
{
	struct auth_slot *slot = &set[1];

	if (verdict != AUTH_VALID)
		return &set[0];
	for (size_t i = 2; i < N_WAYS; i++) {
		if (set[i].used < slot->used)
			slot = &set[i];
	}
	return slot;
}

void auth_table_put(struct auth_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		    const struct auth_result *result)
{
	struct auth_shard *shard = &table->shards[digest[0] % N_SHARDS];
	struct auth_slot filled = { .verdict = result->verdict,
				    .identity = malloc(result->identity.len + 1),
				    .identity_bytes = result->identity.len };

	if (!filled.identity)
		return;
	if (result->identity.len)
		memcpy(filled.identity, result->identity.at, result->identity.len);
	memcpy(filled.digest, digest, sizeof(filled.digest));
	pthread_mutex_lock(&shard->lock);
	struct auth_slot *slot = auth_table_victim(shard->sets[digest[1]], result->verdict);
	uint8_t *before = slot->identity;
	filled.used = ++shard->n_used;
	*slot = filled;
	pthread_mutex_unlock(&shard->lock);
	free(before);
}
