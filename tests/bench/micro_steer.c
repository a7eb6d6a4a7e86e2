/* SPDX-License-Identifier: Apache-2.0
 *
 * What the driver cannot show, as its GTM has no edges: a choice when much is measured and a
 * region spills, and what the control thread needs for the next map. From the repository's root.
 */
#include <stdio.h>

#include "core/base/rng.h"
#include "tests/unit/gtm/policy/bridge.h"

enum { N_QUESTIONS = 2000000, N_CHANGED = 1000 };

static double used_ms(void)
{
	return 1000.0 * (double)clock() / CLOCKS_PER_SEC;
}

/* All over the space of IPv4: the worst for tree and caches. */
static uint32_t network_of(uint64_t number)
{
	return (uint32_t)number * 2654435761u << 8;
}

static double choice_ns(const struct bridge *bridge, struct rng *rng, size_t n_networks)
{
	double began_ms = used_ms();

	for (size_t i = 0; i < N_QUESTIONS; i++)
		MUST(bridge_region(bridge, network_of(rng_below(rng, n_networks))) >= 0);
	return (used_ms() - began_ms) * 1e6 / N_QUESTIONS;
}

static double learn_ms(struct bridge *bridge, struct rng *rng, size_t n_networks)
{
	double began_ms = used_ms();

	for (size_t i = 0; i < n_networks * N_REGIONS; i++)
		bridge_measure(bridge, network_of(i / N_REGIONS), (int)(i % N_REGIONS),
			       5 + (uint32_t)rng_below(rng, 200), 16);
	bridge_pass(bridge, 10);
	return used_ms() - began_ms;
}

int main(void)
{
	struct rng rng;

	rng_seed(&rng, 1);
	printf("| networks | by geography, ns | measured, ns | and spilled, ns | to learn all, ms "
	       "| %d change, ms | to plan, ms |\n",
	       N_CHANGED);
	for (size_t n = 10000; n <= 1000000; n *= 10) {
		BRIDGE bridge = bridge_new(GEOGRAPHY "steering: {latency: {hold: 0s}}", "");
		double plain_ns = choice_ns(bridge, &rng, n);
		double all_ms = learn_ms(bridge, &rng, n);
		double some_ms = learn_ms(bridge, &rng, N_CHANGED);
		double measured_ns = choice_ns(bridge, &rng, n);

		bridge->edges[DUBLIN].load_rps[WEB] = 1600;
		double plan_ms = learn_ms(bridge, &rng, 0);
		printf("| %zu | %.0f | %.0f | %.0f | %.0f | %.0f | %.0f |\n", n, plain_ns,
		       measured_ns, choice_ns(bridge, &rng, n), all_ms, some_ms, plan_ms);
	}
	return 0;
}
