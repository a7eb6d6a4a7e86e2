/* SPDX-License-Identifier: Apache-2.0
 *
 * micro_guard: what a guard costs a request: by 100,000 clients in no order, and by one that all
 * workers count for. "empty" has no rules; it is what the loop itself takes, too. The thread's own
 * time, the best of several rounds, in ns. No verdict.
 * cmake --build --preset release --target micro_guard && build/release/tests/micro_guard
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/must.h"
#include "core/base/rng.h"
#include "edge/guard/guard_chain.h"

enum { ROUNDS = 10, REQUESTS = 200000, CLIENTS = 100000 };

struct bench {
	struct guard_chain *chain;
	uint32_t n_clients;
	double best_ns;
};

static double now_ns(clockid_t clock)
{
	struct timespec ts;

	clock_gettime(clock, &ts);
	return (double)ts.tv_sec * 1e9 + (double)ts.tv_nsec;
}

static void *bench_run(void *arg)
{
	struct bench *bench = arg;
	struct guard_worker site = { 0 };
	struct arena arena;
	struct rng rng;

	MUST(loop_new("bench", &site.loop) == 0);
	arena_init(&arena, 65536);
	rng_seed(&rng, 1);
	bench->best_ns = 1e9;
	for (int round = 0; round < ROUNDS; round++) {
		double begin = now_ns(CLOCK_THREAD_CPUTIME_ID);
		for (uint32_t i = 0; i < REQUESTS; i++) {
			uint32_t ip =
				htonl(0x0a000000 + (uint32_t)rng_below(&rng, bench->n_clients));
			struct addr client = addr_from_ip(span_of(&ip, sizeof(ip)), 1);
			struct request_info facts = { .client = &client };
			struct guard_request visit = { .chain = bench->chain,
						       .worker = &site,
						       .info = &facts,
						       .arena = &arena };
			if (bench->chain) {
				(void)guard_admit(&visit);
				guard_finish(&visit);
			}
			arena_reset(&arena);
		}
		double ns = (now_ns(CLOCK_THREAD_CPUTIME_ID) - begin) / REQUESTS;
		bench->best_ns = ns < bench->best_ns ? ns : bench->best_ns;
	}
	arena_fini(&arena);
	loop_free(site.loop);
	return NULL;
}

static void bench_print(const char *name, struct guard_conf conf)
{
	struct guard *guard;
	struct bench benches[2] = { 0 };
	pthread_t threads[2];
	const void *place;
	char reterr[160];

	MUST(guard_new(&conf, NULL, NULL, &guard, &place, reterr) == 0);
	const struct guard_set set = { &guard, 1 };
	printf("%-12s", name);
	for (int n_threads = 1; n_threads <= 2; n_threads++) {
		for (uint32_t n_clients = CLIENTS; n_clients; n_clients = n_clients > 1) {
			for (int i = 0; i < n_threads; i++) {
				benches[i] = (struct bench){ .n_clients = n_clients };
				MUST(guard_chain_new(&set, &conf.name, 1, NULL, 0,
						     &benches[i].chain) == 0);
				MUST(pthread_create(&threads[i], NULL, bench_run, &benches[i]) ==
				     0);
			}
			for (int i = 0; i < n_threads; i++) {
				pthread_join(threads[i], NULL);
				guard_chain_free(benches[i].chain);
			}
			printf("  %6.0f", benches[0].best_ns);
		}
	}
	printf("\n");
	guard_free(guard);
}

static void limit_print(const char *name, struct limit_conf limit)
{
	bench_print(name, (struct guard_conf){ .name = "bench", .limits = &limit, .n_limits = 1 });
}

/* Every other client is in the list. */
static void list_print(void)
{
	struct prefix *prefixes = calloc(CLIENTS, sizeof(*prefixes));

	MUST(prefixes);
	for (uint32_t i = 0; i < CLIENTS; i++) {
		uint32_t ip = htonl(0x0a000000 + 2 * i);
		struct addr addr = addr_from_ip(span_of(&ip, sizeof(ip)), 0);
		prefixes[i] = prefix_of(&addr, 32);
	}
	struct access_conf access = {
		.name = "a", .action = ACCESS_ALLOW, .clients = prefixes, .n_clients = CLIENTS
	};
	bench_print("list",
		    (struct guard_conf){ .name = "bench", .access = &access, .n_access = 1 });
	free(prefixes);
}

int main(void)
{
	printf("%-12s  %6s  %6s  %6s  %6s\n", "ns", "100000", "one", "2*100000", "2*one");
	bench_print("empty", (struct guard_conf){ .name = "bench" });
	list_print();
	limit_print("rate", (struct limit_conf){ .name = "a",
						 .key = "$client_address",
						 .rate_per_s = 10,
						 .burst = 20,
						 .max_keys = CLIENTS,
						 .status = 429 });
	limit_print("told", (struct limit_conf){ .name = "a",
						 .key = "$client_address",
						 .rate_per_s = 1e6,
						 .burst = 1000000,
						 .max_keys = CLIENTS,
						 .ratelimit_headers = LIMIT_ANNOUNCE_ALWAYS });
	limit_print("concurrent", (struct limit_conf){ .name = "a",
						       .key = "$client_address",
						       .concurrent = 10,
						       .max_keys = CLIENTS,
						       .status = 429 });
	return 0;
}
