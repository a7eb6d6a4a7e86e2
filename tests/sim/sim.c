/* SPDX-License-Identifier: Apache-2.0
 *
 * meridian-sim: runs scenarios over many seeds.
 *
 *     meridian-sim [SCENARIO] [--members N] [--seeds N] [--first K | --seed K] [--trace]
 *                  [--net lan|world|RTT_MS] [--loss PERCENT] [--lasts SECONDS] [--weigh]
 *                  [--regions N] [--hours MEMBER_HOURS] [--break WHAT --expect INVARIANT]
 *                  [--silent N] [--trials N]
 *
 * The scenario `any`, or none, lets each seed draw another one, and net, loss, size and regions.
 * With --regions two members are GTMs, and the others the edges of so many regions. --hours runs
 * seed after seed until members have lived so long together. --silent: the scenario of that name
 * unplugs so many in a run.
 *
 * `lan` (and the numbers for a region) is what is taken unless told otherwise; `world` is twenty
 * places as far from each other as they are. --weigh encodes all that is sent and counts bytes.
 *
 * Ends with 0 when every invariant held in every run, or, with --expect, when that one was violated
 * in at least one run and no other one in any. Else it says which seed to run again.
 */
#include "sim.h"

#include <stdlib.h>

#include "core/base/must.h"
#include "core/base/obj.h"

struct options {
	const struct scenario *scenario; /* NULL: any */
	bool chosen;
	uint64_t n_members, n_regions, n_seeds, n_silent, n_trials, hours, first, loss_pct, lasts_s,
		rtt_ms;
	enum net_kind net;
	enum breakage breakage;
	const char *expect;
	bool weigh, trace;
};

static const char *const break_words[] = {
#define X(NAME, word) word,
	BREAKS(X)
#undef X
};

static int usage(void)
{
	fprintf(stderr,
		"usage: meridian-sim [SCENARIO] [--members N] [--seeds N] [--first K | --seed K]\n"
		"       [--trace] [--net lan|world|RTT_MS] [--loss PERCENT] [--lasts SECONDS]\n"
		"       [--regions N] [--hours N] [--weigh] [--break WHAT --expect INVARIANT]\n"
		"       [--silent N] [--trials N]\n");
	for (size_t i = 0; i < n_scenarios; i++)
		fprintf(stderr, "  %-10s %s\n", scenarios[i].name, scenarios[i].what);
	return 64;
}

static bool read_breakage(const char *word, enum breakage *ret_breakage)
{
	for (size_t i = 0; i < ARRAY_LEN(break_words); i++) {
		if (strcmp(word, break_words[i]) == 0) {
			*ret_breakage = (enum breakage)i;
			return true;
		}
	}
	return false;
}

static bool read_number(const char *text, uint64_t *ret_number)
{
	return text && span_to_u64(span_str(text), UINT32_MAX, ret_number);
}

static bool read_net(const char *word, struct options *options)
{
	options->net = strcmp(word, "lan") == 0     ? NET_LAN
		       : strcmp(word, "world") == 0 ? NET_WORLD
						    : NET_EVEN;
	return options->net != NET_EVEN || read_number(word, &options->rtt_ms);
}

/* One option; *i is moved past its value. */
static bool read_option(struct options *options, char **argv, int *i)
{
	const char *word = argv[*i];

	if (strcmp(word, "--weigh") == 0)
		return options->weigh = true;
	if (strcmp(word, "--trace") == 0)
		return options->trace = true;
	const char *value = argv[++*i];
	if (!value)
		return false;
	if (strcmp(word, "--members") == 0)
		return read_number(value, &options->n_members);
	if (strcmp(word, "--regions") == 0)
		return read_number(value, &options->n_regions);
	if (strcmp(word, "--silent") == 0)
		return read_number(value, &options->n_silent);
	if (strcmp(word, "--trials") == 0)
		return read_number(value, &options->n_trials) && options->n_trials > 0;
	if (strcmp(word, "--hours") == 0)
		return read_number(value, &options->hours);
	if (strcmp(word, "--seeds") == 0)
		return read_number(value, &options->n_seeds);
	if (strcmp(word, "--first") == 0)
		return read_number(value, &options->first);
	if (strcmp(word, "--seed") == 0) {
		options->n_seeds = 1;
		return read_number(value, &options->first);
	}
	if (strcmp(word, "--net") == 0)
		return read_net(value, options);
	if (strcmp(word, "--loss") == 0)
		return read_number(value, &options->loss_pct) && options->loss_pct < 100;
	if (strcmp(word, "--lasts") == 0)
		return read_number(value, &options->lasts_s);
	if (strcmp(word, "--break") == 0)
		return read_breakage(value, &options->breakage);
	options->expect = value;
	return strcmp(word, "--expect") == 0;
}

static bool read_options(struct options *options, int argc, char **argv)
{
	bool is_named = argc > 1 && argv[1][0] != '-';

	options->chosen = argc > 1 && (!is_named || strcmp(argv[1], "any") == 0);
	for (size_t i = 0; argc > 1 && i < n_scenarios; i++) {
		if (strcmp(argv[1], scenarios[i].name) == 0) {
			options->scenario = &scenarios[i];
			options->chosen = true;
		}
	}
	for (int i = 1 + is_named; i < argc; i++)
		if (!read_option(options, argv, &i))
			return false;
	if (options->n_regions > 0
		    ? options->n_members < N_GTMS + options->n_regions * (GROUPS_GATEWAYS + 1)
		    : options->scenario && options->scenario->fits == FITS_REGIONS) {
		fprintf(stderr, "that needs --regions with six edges each, and two GTMs\n");
		return false;
	}
	return options->chosen && options->n_members >= 2 && options->n_members <= MAX_HOSTS;
}

/* The scenario `any`: the seed draws one of the others, the group's size, its net and its loss. */
static void draw(struct options *options, uint64_t seed)
{
	enum { N_DRAWN = 24 }; /* the first so many: with more, each kept seed is another run */
	struct rng rng;

	rng_seed(&rng, ~seed);
	if (options->n_regions == 0) {
		options->n_regions = rng_below(&rng, 5) ? 0 : 1 + rng_below(&rng, 2);
		options->n_members =
			options->n_regions ? N_GTMS + options->n_regions * (6 + rng_below(&rng, 6))
					   : 4 + rng_below(&rng, 9);
	}
	enum scenario_fit fits = options->n_regions ? FITS_REGIONS : FITS_FLAT;
	do
		options->scenario = &scenarios[rng_below(&rng, N_DRAWN)];
	while (options->scenario->fits != FITS_ALL && options->scenario->fits != fits);
	options->net = (enum net_kind)rng_below(&rng, 3);
	options->rtt_ms = 1 + rng_below(&rng, 300);
	options->weigh = rng_below(&rng, 4) == 0;
	options->loss_pct = rng_below(&rng, 2) ? rng_below(&rng, 31) : 0;
}

struct totals {
	uint64_t n_steps, n_datagrams, n_streams, n_violated, n_other, n_false_deaths, n_bytes;
	uint64_t n_refutations;
	int64_t host_ms;
};

static void run_seed(const struct options *given, uint64_t seed, struct samples *samples,
		     struct totals *totals)
{
	struct options drawn = *given;
	const struct options *options = &drawn;
	struct world world;

	if (!given->scenario)
		draw(&drawn, seed);

	if (options->trace)
		printf("%s: %llu members, %llu large regions, %llu%% loss\n",
		       options->scenario->name, (unsigned long long)options->n_members,
		       (unsigned long long)options->n_regions,
		       (unsigned long long)options->loss_pct);
	world_init(&world, seed, options->n_members, options->n_regions, options->breakage);
	world.n_silent = MIN(options->n_silent, options->n_members - 1);
	world.n_trials = options->n_trials;
	world.trace = options->trace;
	world.weigh = options->weigh;
	world.net = options->net;
	world.even_rtt_us = (int64_t)options->rtt_ms * 1000;
	if (options->net != NET_LAN)
		world.conf = swim_conf_wan;
	world.loss = (double)options->loss_pct / 100;
	world.lossless = options->loss_pct == 0;
	world.lasts_ms = (int64_t)options->lasts_s * MS_PER_S;
	world.counted_from = world.now;
	options->scenario->run(&world, samples);

	totals->n_steps += world.n_steps;
	totals->n_datagrams += world.n_datagrams;
	totals->n_streams += world.n_streams;
	totals->n_false_deaths += world.n_false_deaths;
	totals->n_refutations += world.n_refutations;
	totals->n_bytes += world.n_bytes;
	totals->host_ms += mono_diff_ms(world.now, world.counted_from) * (int64_t)world.n_hosts;
	if (world.violated != KEPT) {
		const char *name = invariant_name(world.violated);

		totals->n_violated++;
		totals->n_other += !options->expect || strcmp(options->expect, name) != 0;
		printf("seed %llu: invariant violated: %s: %s, at %.3f s of %s\n",
		       (unsigned long long)seed, name, world.why, (double)world.now.ns / 1e9 - 1000,
		       options->scenario->name);
	}
	world_fini(&world);
}

int main(int argc, char **argv)
{
	struct options options = {
		.n_members = 8, .n_seeds = 10, .n_silent = 1, .n_trials = 2, .first = 1
	};
	struct totals totals = { 0 };

	struct samples samples = { 0 };

	if (!read_options(&options, argc, argv))
		return usage();
	uint64_t n_runs = 0;
	while (options.hours ? totals.host_ms < (int64_t)options.hours * 3600000
			     : n_runs < options.n_seeds)
		run_seed(&options, options.first + n_runs++, &samples, &totals);
	series_print("ms", &samples.ms);
	series_print("unsuspected", &samples.unsuspected);
	series_print("suspected", &samples.suspected);
	series_print("first", &samples.first);
	series_print("each", &samples.each);
	series_print("all", &samples.all);
	printf("%llu runs, %llu violated; %llu steps, %llu datagrams, %llu streams\n",
	       (unsigned long long)n_runs, (unsigned long long)totals.n_violated,
	       (unsigned long long)totals.n_steps, (unsigned long long)totals.n_datagrams,
	       (unsigned long long)totals.n_streams);
	printf("%.1f refutations a member-hour\n",
	       (double)totals.n_refutations * 3.6e6 / (double)(totals.host_ms + 1));
	costs_print(totals.n_false_deaths, (double)(totals.host_ms + 1) / 1e3, totals.n_bytes,
		    totals.n_datagrams + totals.n_streams);
	if (options.expect)
		return totals.n_violated > 0 && totals.n_other == 0 ? 0 : 1;
	return totals.n_violated == 0 ? 0 : 1;
}
