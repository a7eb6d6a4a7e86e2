/* SPDX-License-Identifier: Apache-2.0
 *
 * auth_cache_table: a fixed-size LRU table of authentication results, keyed by a digest of the
 * credentials. Failures have their own slots, so guesses cannot evict valid users. Any thread.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/crypto.h"
#include "edge/guard/auth_cache.h"

struct auth_table;

struct auth_table *auth_table_new(void);        /* NULL: no memory */
void auth_table_free(struct auth_table *table); /* NULL is fine */
/* Returns false on a miss. Copies the identity into the arena; if that is full, the verdict is
 * -ENOBUFS. */
bool auth_table_find(struct auth_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		     struct arena *arena, struct auth_result *ret_result);
/* Stores nothing if there is no memory. */
void auth_table_put(struct auth_table *table, const uint8_t digest[CRYPTO_HASH_BYTES],
		    const struct auth_result *result);
