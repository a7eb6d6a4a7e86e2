/* SPDX-License-Identifier: Apache-2.0
 *
 * micro_prefixes: what it costs to ask whether a client is in a large list of prefixes. Half of the
 * addresses asked for are in it, in no order. The thread's own time, the best of several rounds, in
 * ns; and what the list takes to make. No verdict. cmake --build --preset release --target
 * micro_prefixes && build/release/tests/micro_prefixes
 */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/must.h"
#include "core/base/prefix_set.h"
#include "core/base/rng.h"

enum { ROUNDS = 20, QUERIES = 100000, PREFIXES = 100000 };

static double cpu_ns(void)
{
	struct timespec now;

	MUST(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
	return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

/* Anywhere of IPv4; of IPv6 below 2000::/3, as those that are in use. */
static struct addr addr_random(struct rng *rng, uint8_t len)
{
	uint64_t ip[2] = { rng_u64(rng), rng_u64(rng) };

	if (len == 16)
		((uint8_t *)ip)[0] = 0x20 | (((uint8_t *)ip)[0] & 0x0f);
	return addr_from_ip(span_of(ip, len), 0);
}

static void measure(uint8_t len, uint8_t bits)
{
	struct prefix *prefixes = calloc(PREFIXES, sizeof(*prefixes));
	struct addr *queries = calloc(QUERIES, sizeof(*queries));
	struct prefix_set *set;
	double best = 1e18;
	uint64_t n_found = 0;
	struct rng rng;

	MUST(prefixes && queries);
	rng_seed(&rng, 7);
	for (size_t i = 0; i < PREFIXES; i++) {
		struct addr addr = addr_random(&rng, len);
		prefixes[i] = prefix_of(&addr, bits);
		queries[i] = i % 2 ? addr_from_ip(span_of(prefixes[i].ip, len), 0)
				   : addr_random(&rng, len);
	}
	for (size_t i = QUERIES - 1; i > 0; i--) {
		size_t other = rng_below(&rng, i + 1);
		struct addr swap = queries[i];
		queries[i] = queries[other];
		queries[other] = swap;
	}
	double from = cpu_ns();
	MUST(prefix_set_new(prefixes, PREFIXES, &set) == 0);
	double made_ms = (cpu_ns() - from) / 1e6;
	for (int round = 0; round < ROUNDS; round++) {
		from = cpu_ns();
		for (size_t i = 0; i < QUERIES; i++)
			n_found += prefix_set_has(set, &queries[i]);
		double ns = (cpu_ns() - from) / QUERIES;
		best = ns < best ? ns : best;
	}
	MUST(n_found >= (uint64_t)ROUNDS * QUERIES / 2);
	printf("%d of IPv%d, /%d: %4.0f ns; made in %.0f ms\n", PREFIXES, len == 4 ? 4 : 6, bits,
	       best, made_ms);
	prefix_set_free(set);
	free(prefixes);
	free(queries);
}

int main(void)
{
	measure(4, 24);
	measure(4, 32);
	measure(16, 48);
	measure(16, 64);
	measure(16, 128);
	return 0;
}
