/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache_table: set-associative, with a lock per shard. The digest's first bytes are the index.
 */
#include "edge/guard/auth_cache_table.h"

#include <pthread.h>

#include "core/base/error.h"
#include "core/base/obj.h"

enum { N_SHARDS = 16, N_SETS = 256, N_WAYS = 4 };

struct place {
	uint8_t digest[CRYPTO_HASH_BYTES];
	uint64_t used; /* the shard's n_used at the last use; 0: empty */
	int verdict;
	uint8_t *identity; /* owned */
	size_t identity_bytes;
};

struct shard {
	pthread_mutex_t lock;
	uint64_t n_used;
	/* The first slot of each set is for failures. */
	struct place sets[N_SETS][N_WAYS];
};

struct proof_table {
	struct shard shards[N_SHARDS];
};

struct proof_table *proof_table_new(void)
{
	struct proof_table *table = calloc(1, sizeof(*table));

	for (size_t i = 0; table && i < N_SHARDS; i++)
		pthread_mutex_init(&table->shards[i].lock, NULL);
	return table;
}

void proof_table_free(struct proof_table *table)
{
	for (size_t i = 0; table && i < N_SHARDS; i++) {
		struct shard *shard = &table->shards[i];
		for (size_t k = 0; k < (size_t)N_SETS * N_WAYS; k++)
			free(shard->sets[k / N_WAYS][k % N_WAYS].identity);
		pthread_mutex_destroy(&shard->lock);
	}
	free(table);
}

bool proof_table_find(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		      struct arena *arena, struct proof *ret_proof)
{
	struct shard *shard = &table->shards[digest[0] % N_SHARDS];
	struct place *set = shard->sets[digest[1]];
	bool found = false;

	pthread_mutex_lock(&shard->lock);
	for (size_t i = 0; !found && i < N_WAYS; i++) {
		struct place *place = &set[i];
		if (!place->used || memcmp(place->digest, digest, CRYPTO_HASH_BYTES) != 0)
			continue;
		found = true;
		place->used = ++shard->n_used;
		ret_proof->identity =
			arena_copy(arena, span_of(place->identity, place->identity_bytes));
		ret_proof->verdict = ret_proof->identity.at ? place->verdict : err_new(-ENOBUFS);
	}
	pthread_mutex_unlock(&shard->lock);
	return found;
}

static struct place *place_choose(struct place *set, int verdict)
{
	struct place *place = &set[1];

	if (verdict != PROOF_TRUE)
		return &set[0];
	for (size_t i = 2; i < N_WAYS; i++) {
		if (set[i].used < place->used)
			place = &set[i];
	}
	return place;
}

void proof_table_put(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		     const struct proof *proof)
{
	struct shard *shard = &table->shards[digest[0] % N_SHARDS];
	struct place filled = { .verdict = proof->verdict,
				.identity = malloc(proof->identity.len + 1),
				.identity_bytes = proof->identity.len };

	if (!filled.identity)
		return;
	if (proof->identity.len)
		memcpy(filled.identity, proof->identity.at, proof->identity.len);
	memcpy(filled.digest, digest, sizeof(filled.digest));
	pthread_mutex_lock(&shard->lock);
	struct place *place = place_choose(shard->sets[digest[1]], proof->verdict);
	uint8_t *before = place->identity;
	filled.used = ++shard->n_used;
	*place = filled;
	pthread_mutex_unlock(&shard->lock);
	free(before);
}
