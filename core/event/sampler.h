/* SPDX-License-Identifier: Apache-2.0
 *
 * sampler: a bounded sample of one worker's recent requests or queries. Each period has a
 * reservoir, which gives shares of the traffic. The first record of each key in a period is also
 * kept, so that busy keys do not hide a rare one. Adding a record neither allocates nor waits.
 */
#pragma once

#include "core/base/buf.h"
#include "core/event/loop.h"

enum {
	SAMPLER_WINDOW_S = 300,
	SAMPLER_PERIOD_S = 100,
	SAMPLER_RESERVOIR = 512, /* records per period */
	SAMPLER_KEYS = 1024,
};

/* A zeroed sampler is off, and wants nothing. */
struct sampler {
	uint64_t countdown; /* to the reservoir's next record */
	struct sampler_store *store;
	bool is_new_key[SAMPLER_KEYS];
};

/* `loop` is the worker's. Errors: -ENOMEM. */
int sampler_init(struct sampler *sampler, struct loop *loop, size_t record_bytes, uint64_t seed);
void sampler_fini(struct sampler *sampler); /* before the loop is freed */

/* Call it once for each request, on the worker. If it is true, sampler_add() must follow. */
static inline bool sampler_wants(struct sampler *sampler, uint32_t key)
{
	return __builtin_expect(
		--sampler->countdown == 0 || sampler->is_new_key[key % SAMPLER_KEYS], 0);
}
/* `record` has at most record_bytes. An empty one stands for a request that is not to be counted.
 */
void sampler_add(struct sampler *sampler, uint32_t key, struct span record);

/* Appends the records of the window that ends at `now`. Any thread. */
void sampler_copy(const struct sampler *sampler, mono_t now, struct buf *sample);
/* Takes the next record from the bytes of `sample`. `ret_record` has record_bytes. The weight is
 * the number of requests that it stands for: positive, but nearly 0 for a key's first record. */
bool sampler_next(struct span *sample, void *ret_record, double *ret_weight);
