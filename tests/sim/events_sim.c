/* SPDX-License-Identifier: Apache-2.0
 *
 * meridian-events-sim: purges under faults, over many seeds.
 *
 *     meridian-events-sim SCENARIO [--members N] [--seeds N] [--first K]
 *                         [--break WHAT --expect INVARIANT]
 *
 * Ends with 0 when every invariant held in every run, or, with --expect, when that one was violated
 * in at least one run and no other one in any. Else it says which seed to run again.
 */
#include "events_sim.h"

#include <stdlib.h>

#include "core/base/must.h"
#include "core/base/obj.h"

enum { CONFIRM_BOUND_MS = 60000, MAX_SAMPLES = 100000 };

struct samples {
	int64_t *ms;
	size_t n;
};

const char *invariant_name(enum invariant invariant)
{
	switch (invariant) {
	case KEPT:
		return "kept";
	case STALE_CONFIRMED:
		return "stale_confirmed";
	case STALE_AT_LAST:
		return "stale_at_last";
	case OUT_OF_ORDER:
		return "out_of_order";
	case NOT_CONFIRMED:
		return "not_confirmed";
	}
	UNREACHABLE();
}

static size_t lot(struct world *world, size_t below)
{
	return rng_below(&world->rng, below);
}

static void ask_some(struct world *world, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		size_t host = lot(world, world->n_hosts);

		if (host_up(&world->hosts[host]))
			world_ask(world, host, lot(world, N_PAGES));
	}
}

static void purge_some(struct world *world, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		size_t host = lot(world, world->n_hosts);

		if (host_up(&world->hosts[host]))
			world_purge(world, host, lot(world, N_PAGES));
	}
}

static bool all_confirmed(const struct world *world, size_t *ret_owner, size_t *ret_host)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		const struct events *events = world->hosts[i].events;

		for (size_t h = 0; events && h < world->n_hosts; h++) {
			*ret_owner = i;
			*ret_host = h;
			if (world_confirmed(world, i, h) < events_newest(events))
				return false;
		}
	}
	return true;
}

/* No more faults: all are told, and nobody serves what was purged. */
static int64_t settle(struct world *world)
{
	mono_t began_at = world->now;
	size_t owner = 0, host = 0;

	world_run(world, 3); /* what was said last is on disk */
	while (world->violated == KEPT && !all_confirmed(world, &owner, &host)) {
		world_run(world, 5);
		if (mono_diff_ms(world->now, began_at) > CONFIRM_BOUND_MS)
			violate(world, NOT_CONFIRMED, "host %zu has not confirmed what %zu said",
				host, owner);
	}
	int64_t took_ms = mono_diff_ms(world->now, began_at);
	for (size_t i = 0; i < world->n_issued; i++) {
		const struct issued *issued = &world->issued[i];

		for (size_t h = 0; issued->written && !issued->lost && h < world->n_hosts; h++) {
			const struct page *page = &world->hosts[h].pages[issued->page];

			if (page->stored && !page->doubted && page->version < issued->version)
				violate(world, STALE_AT_LAST,
					"host %zu has page %zu as of %u of %u", h, issued->page,
					page->version, issued->version);
		}
	}
	return took_ms;
}

static void sample(struct samples *samples, int64_t ms)
{
	if (samples->n < MAX_SAMPLES)
		samples->ms[samples->n++] = ms;
}

/* ---- scenarios ---------------------------------------------------------------------------------
 */

static void run_quiet(struct world *world, struct samples *samples)
{
	world_run(world, 5000);
	for (size_t i = 0; i < 50 && world->violated == KEPT; i++) {
		ask_some(world, 50);
		purge_some(world, 1);
		sample(samples, settle(world));
		world_run(world, 100);
	}
}

static void run_lossy(struct world *world, struct samples *samples)
{
	world->loss = 0.2;
	run_quiet(world, samples);
}

/* One is away for longer than purges are kept, and comes back with all that it had. */
static void run_window(struct world *world, struct samples *samples)
{
	size_t away = lot(world, world->n_hosts);

	world->hosts[away].has_disk = true;
	world_run(world, 5000);
	ask_some(world, 400);
	world_kill(world, away);
	for (size_t i = 0; i < 40 + lot(world, 40) && world->violated == KEPT; i++) {
		purge_some(world, 1 + lot(world, 3));
		world_run(world, 1000);
	}
	world_start(world, away);
	sample(samples, settle(world));
	ask_some(world, 400);
}

static void one_fault(struct world *world)
{
	size_t i = lot(world, world->n_hosts);
	struct host *host = &world->hosts[i];

	switch (lot(world, 6)) {
	case 0:
		if (host->events)
			world_kill(world, i);
		return;
	case 1:
		if (host->events)
			return;
		if (lot(world, 8) == 0)
			world_lose_disk(world, i);
		world_start(world, i);
		return;
	case 2:
		if (host->events && host->stopped)
			world_continue(world, i);
		else if (host->events)
			world_stop(world, i);
		return;
	case 3:
		if (world->cut)
			world_heal(world);
		else
			world_split(world);
		return;
	default:
		world->loss = 0.3 * rng_unit(&world->rng);
		return;
	}
}

static void run_chaos(struct world *world, struct samples *samples)
{
	for (size_t i = 0; i < 150 && world->violated == KEPT; i++) {
		if (lot(world, 3) == 0)
			one_fault(world);
		ask_some(world, 20);
		purge_some(world, lot(world, 3));
		world_run(world, (int64_t)lot(world, 2000));
	}
	world->loss = 0;
	if (world->cut)
		world_heal(world);
	for (size_t i = 0; i < world->n_hosts; i++) {
		if (!world->hosts[i].events)
			world_start(world, i);
		else if (world->hosts[i].stopped)
			world_continue(world, i);
	}
	world_run(world, 10000); /* who is there is seen again */
	sample(samples, settle(world));
	ask_some(world, 400);
}

static const struct scenario {
	const char *name, *what;
	void (*run)(struct world *world, struct samples *samples);
} scenarios[] = {
	{ "quiet", "no faults; ms until all have confirmed a purge", run_quiet },
	{ "lossy", "a fifth of all datagrams is lost; the same", run_lossy },
	{ "window", "one is away for longer than purges are kept", run_window },
	{ "chaos", "everything at once", run_chaos },
};

/* ---- the program -------------------------------------------------------------------------------
 */

struct options {
	const struct scenario *scenario;
	uint64_t n_members, n_seeds, first;
	enum breakage breakage;
	const char *expect;
};

static const char *const break_words[] = {
#define X(NAME, word) word,
	BREAKS(X)
#undef X
};

static int usage(void)
{
	fprintf(stderr,
		"usage: meridian-events-sim SCENARIO [--members N] [--seeds N] [--first K]\n"
		"       [--break WHAT --expect INVARIANT]\n");
	for (size_t i = 0; i < ARRAY_LEN(scenarios); i++)
		fprintf(stderr, "  %-8s %s\n", scenarios[i].name, scenarios[i].what);
	return 64;
}

static bool read_breakage(struct options *options, const char *word)
{
	for (size_t i = 0; i < ARRAY_LEN(break_words); i++) {
		options->breakage = (enum breakage)i;
		if (strcmp(word, break_words[i]) == 0)
			return true;
	}
	return false;
}

static bool read_option(struct options *options, const char *word, const char *value)
{
	uint64_t *number = strcmp(word, "--members") == 0 ? &options->n_members
			   : strcmp(word, "--seeds") == 0 ? &options->n_seeds
			   : strcmp(word, "--first") == 0 ? &options->first
							  : NULL;

	if (!value)
		return false;
	if (number)
		return span_to_u64(span_str(value), UINT32_MAX, number);
	if (strcmp(word, "--break") == 0)
		return read_breakage(options, value);
	options->expect = value;
	return strcmp(word, "--expect") == 0;
}

static bool read_options(struct options *options, int argc, char **argv)
{
	for (size_t i = 0; argc > 1 && i < ARRAY_LEN(scenarios); i++) {
		if (strcmp(argv[1], scenarios[i].name) == 0)
			options->scenario = &scenarios[i];
	}
	for (int i = 2; i < argc; i += 2) {
		if (!read_option(options, argv[i], argv[i + 1]))
			return false;
	}
	return options->scenario && options->n_members >= 2 && options->n_members <= MAX_HOSTS;
}

static int compare_ms(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return x < y ? -1 : x > y;
}

int main(int argc, char **argv)
{
	static struct world world;
	struct options options = { .n_members = 6, .n_seeds = 10, .first = 1 };
	uint64_t n_violated = 0, n_other = 0, n_doubts = 0, n_steps = 0, n_messages = 0;

	if (!read_options(&options, argc, argv))
		return usage();
	struct samples samples = { .ms = calloc(MAX_SAMPLES, sizeof(int64_t)) };
	MUST(samples.ms);
	for (uint64_t seed = options.first; seed < options.first + options.n_seeds; seed++) {
		world_init(&world, seed, options.n_members, options.breakage);
		options.scenario->run(&world, &samples);
		if (world.violated != KEPT) {
			const char *name = invariant_name(world.violated);

			n_violated++;
			n_other += !options.expect || strcmp(options.expect, name) != 0;
			printf("seed %llu: invariant violated: %s: %s, at %.3f s\n",
			       (unsigned long long)seed, name, world.why,
			       (double)world.now.ns / 1e9 - 1000);
		}
		n_doubts += world.n_doubts;
		n_steps += world.n_steps;
		n_messages += world.n_messages;
		world_fini(&world);
	}
	qsort(samples.ms, samples.n, sizeof(samples.ms[0]), compare_ms);
	if (samples.n)
		printf("%s, %llu members: p50 %lld ms, p99 %lld ms, most %lld ms, of %zu samples\n",
		       options.scenario->name, (unsigned long long)options.n_members,
		       (long long)samples.ms[samples.n / 2],
		       (long long)samples.ms[samples.n * 99 / 100],
		       (long long)samples.ms[samples.n - 1], samples.n);
	free(samples.ms);
	printf("%llu runs, %llu violated; %llu steps, %llu messages, %llu times all was doubted\n",
	       (unsigned long long)options.n_seeds, (unsigned long long)n_violated,
	       (unsigned long long)n_steps, (unsigned long long)n_messages,
	       (unsigned long long)n_doubts);
	if (options.expect)
		return n_violated > 0 && n_other == 0 ? 0 : 1;
	return n_violated == 0 ? 0 : 1;
}
