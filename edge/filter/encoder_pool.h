/* SPDX-License-Identifier: Apache-2.0
 *
 * encoder_pool: reuses a worker's encoders and limits the memory of those in use. A response that
 * gets no encoder is sent uncompressed. Single-threaded.
 */
#pragma once

#include "edge/filter/encoder.h"

struct encoder_pool;

/* Errors: -ENOMEM. */
int encoder_pool_new(uint64_t max_bytes, struct encoder_pool **ret_pool);
void encoder_pool_free(struct encoder_pool *pool); /* NULL is fine; no encoder may be in use */
/* 0 disables compression. Encoders in use stay until they are released. */
void encoder_pool_set_max(struct encoder_pool *pool, uint64_t max_bytes);

/* Returns an encoder that is ready for a body, or NULL at the limit or without memory. */
struct encoder *encoder_pool_acquire(struct encoder_pool *pool, enum coding coding, unsigned level);
/* The body need not be finished. NULL is fine. */
void encoder_pool_release(struct encoder *encoder);
