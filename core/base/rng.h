/* SPDX-License-Identifier: Apache-2.0
 *
 * rng: a seedable random number generator (xoshiro256**), passed in so that tests can replay a run.
 * For secrets, use core/base/crypto.h. A struct rng belongs to one thread.
 */
#pragma once

#include <stdint.h>

struct rng {
	uint64_t s[4];
};

/* The same seed always gives the same sequence. */
void rng_seed(struct rng *rng, uint64_t seed);
/* Seeds from the kernel. */
void rng_seed_os(struct rng *rng);
uint64_t rng_u64(struct rng *rng);
/* Uniform in [0, below); below > 0. */
uint64_t rng_below(struct rng *rng, uint64_t below);
/* Uniform in [0, 1). */
double rng_unit(struct rng *rng);
