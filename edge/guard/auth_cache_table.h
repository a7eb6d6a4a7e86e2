/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache_table: what has been proved lately, by a hash of what proved it. Of a fixed size: who
 * has not been seen for longest makes room. What was wrong has places of its own, so that guesses
 * push out nobody. Any thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/crypto.h"
#include "edge/guard/auth_cache.h"

struct proof_table;

struct proof_table *proof_table_new(void);        /* NULL: no memory */
void proof_table_free(struct proof_table *table); /* NULL is fine */
/* False: it is not there. The text is copied into the arena; without room the verdict is -ENOBUFS.
 */
bool proof_table_find(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		      struct arena *arena, struct proof *ret_proof);
/* Without memory it is not remembered. */
void proof_table_put(struct proof_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		     const struct proof *proof);
