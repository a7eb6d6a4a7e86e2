/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache_table: a fixed-size LRU table of authentication results, keyed by a digest of the
 * credentials. Failures have their own slots, so guesses cannot evict valid users. Any thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/crypto.h"
#include "edge/guard/auth_cache.h"

struct proof_table;

struct proof_table *proof_table_new(void);        /* NULL: no memory */
void proof_table_free(struct proof_table *table); /* NULL is fine */
/* Returns false on a miss. Copies the identity into the arena; if that is full, the verdict is
 * -ENOBUFS. */
bool proof_table_find(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		      struct arena *arena, struct proof *ret_proof);
/* Stores nothing if there is no memory. */
void proof_table_put(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		     const struct proof *proof);
