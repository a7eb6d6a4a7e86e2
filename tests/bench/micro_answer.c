/* SPDX-License-Identifier: Apache-2.0
 *
 * micro_answer: what an answer costs, the kernel apart: batches as udp.c has them, each query
 * another one. The thread's own time, the best of many short rounds, in ns. No verdict. cmake
 * --build --preset release --target micro_answer && build/release/tests/micro_answer
 */
#include <stdio.h>
#include <time.h>

#include "core/base/must.h"
#include "core/base/rng.h"
#include "tests/unit/gtm/answer/dns_stage.h"

enum { BATCH = 64, BATCHES = 50, ROUNDS = 2000, QUERY_ROOM = 128 };

struct batch {
	uint8_t queries[BATCH][QUERY_ROOM];
	size_t len[BATCH];
	struct dns_request questions[BATCH];
	uint8_t answers[BATCH * DNS_MAX_UDP];
};

static double cpu_ns(void)
{
	struct timespec now;

	MUST(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
	return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static void answer_batch(const struct stage *stage, struct batch *batch)
{
	uint8_t *at = batch->answers;

	for (size_t i = 0; i < BATCH; i++)
		answer_read(&stage->serving, span_of(batch->queries[i], batch->len[i]),
			    &batch->questions[i]);
	for (size_t i = 0; i < BATCH; i++)
		answer_seek(&batch->questions[i]);
	for (size_t i = 0; i < BATCH; i++)
		at += answer_write(&stage->serving, &batch->questions[i], &stage->resolver,
				   ANSWER_UDP, at, DNS_MAX_UDP);
	MUST(at > batch->answers);
}

/* `random`: a label in front of the name that nobody has. */
static void measure(const struct stage *stage, const char *what, const struct ask *ask, bool random)
{
	static struct batch batch;
	double best = 1e18;
	struct rng rng;

	rng_seed(&rng, 7);
	for (size_t i = 0; i < BATCH; i++) {
		char name[64], options[32];
		unsigned number = (unsigned)rng_below(&rng, 1 << 24);
		struct ask one = *ask;
		snprintf(name, sizeof(name), "x%u.%s", number, ask->name);
		snprintf(options, sizeof(options), "0008000700011800%06x", number);
		one.name = random ? name : ask->name;
		one.options = ask->options ? options : NULL;
		batch.len[i] = stage_query(&one, batch.queries[i], QUERY_ROOM);
	}
	for (int round = 0; round < ROUNDS; round++) {
		double from = cpu_ns();
		for (int i = 0; i < BATCHES; i++)
			answer_batch(stage, &batch);
		double ns = (cpu_ns() - from) / (BATCHES * BATCH);
		best = ns < best ? ns : best;
	}
	printf("%-28s %4.0f ns\n", what, best);
}

int main(void)
{
	struct stage *stage = stage_new();

	measure(stage, "an address", &(struct ask){ .name = "www.example.test", .type = 1 }, false);
	measure(stage, "no such name, with EDNS",
		&(struct ask){ .name = "example.test", .type = 1, .edns = true }, true);
	measure(stage, "steered by client subnet",
		&(struct ask){
			.name = "www.geo.example.test", .type = 1, .edns = true, .options = "" },
		false);
	stage_free(stage);
	return 0;
}
