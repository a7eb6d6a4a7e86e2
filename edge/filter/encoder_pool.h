/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_pool: a worker's coders. A few that are idle stay for the next body; those that are at
 * work take no more memory than the pool may: who gets none sends its body as it is.
 *
 * One thread.
 */
#pragma once

#include "edge/filter/encoder.h"

struct coder_pool;

/* Errors: -ENOMEM. */
int coder_pool_new(uint64_t max_bytes, struct coder_pool **ret_pool);
void coder_pool_free(struct coder_pool *pool); /* NULL is fine; no coder may be out */
/* From now on; 0: none. Those that are out stay until they are given back. */
void coder_pool_set_max(struct coder_pool *pool, uint64_t max_bytes);

/* A coder that has begun. NULL: the pool may take no more memory, or there is none. */
struct coder *coder_pool_take(struct coder_pool *pool, enum coding coding, unsigned level);
/* Wherever its body stands. NULL is fine. */
void coder_pool_give(struct coder *coder);
