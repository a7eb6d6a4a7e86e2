/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_pool: reuses a worker's encoders and limits the memory of those in use. A response that
 * gets no encoder is sent uncompressed. Single-threaded.
 */
#pragma once

#include "edge/filter/encoder.h"

struct coder_pool;

/* Errors: -ENOMEM. */
int coder_pool_new(uint64_t max_bytes, struct coder_pool **ret_pool);
void coder_pool_free(struct coder_pool *pool); /* NULL is fine; no encoder may be in use */
/* 0 disables compression. Encoders in use stay until they are released. */
void coder_pool_set_max(struct coder_pool *pool, uint64_t max_bytes);

/* Returns an encoder that is ready for a body, or NULL at the limit or without memory. */
struct coder *coder_pool_take(struct coder_pool *pool, enum coding coding, unsigned level);
/* The body need not be finished. NULL is fine. */
void coder_pool_give(struct coder *coder);
