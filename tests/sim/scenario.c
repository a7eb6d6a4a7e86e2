/* SPDX-License-Identifier: Apache-2.0
 *
 * scenario: what happens in a run. Each begins with a group that forms, and ends with a group that
 * agrees; between them is what it is about.
 */
#include "sim.h"

#include "core/base/must.h"
#include "core/base/obj.h"

enum {
	JOIN_BOUND_MS = 30000,
	REFUSED_BOUND_MS = 500,  /* from a kill to the last member's knowledge, in a region */
	FAR_BOUND_MS = 1500,     /* … over the world */
	SILENT_BOUND_MS = 7000,  /* from a pulled plug */
	LOSSY_BOUND_MS = 20000,  /* … on a net that loses more than a twentieth */
	SEVERE_BOUND_MS = 30000, /* … or a quarter: suspicion grows with the square of the loss */
	OUTAGE_BOUND_MS = 9000,  /* from a pulled plug of half of the members at once */
	OUTAGE_STEP_MS = 50,
	HEAL_BOUND_MS = 75000, /* after a split has ended: all meet */
	NEWS_BOUND_MS = 20000, /* without faults; gossip can miss a member until its next sync */
};

/* What is lost is found by comparing, which takes its time. */
static int64_t news_bound_ms(const struct world *world)
{
	return world->loss > 0 ? AGREE_BOUND_MS : NEWS_BOUND_MS;
}

static int64_t refused_bound_ms(const struct world *world)
{
	return world->loss > 0         ? SILENT_BOUND_MS
	       : world->net == NET_LAN ? REFUSED_BOUND_MS
				       : FAR_BOUND_MS;
}

static int64_t silent_bound_ms(const struct world *world)
{
	return world->loss > 0.25   ? SEVERE_BOUND_MS
	       : world->loss > 0.05 ? LOSSY_BOUND_MS
				    : SILENT_BOUND_MS;
}

static size_t any_host(struct world *world)
{
	return rng_below(&world->rng, world->n_hosts);
}

static void publish_some(struct world *world, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		size_t host = any_host(world);

		if (host_up(&world->hosts[host]))
			world_publish(world, host, (uint32_t)rng_below(&world->rng, N_KEYS));
	}
}

int64_t scenario_form(struct world *world)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		world_start(world, i, 1);
		world_run(world, (int64_t)rng_below(&world->rng, 200));
	}
	return check_until_agreed(world, JOIN_BOUND_MS, DISAGREEMENT);
}

static void run_clean(struct world *world, struct samples *samples)
{
	scenario_form(world);
	for (size_t i = 0; i < 60 && world->violated == KEPT; i++) {
		publish_some(world, 2);
		world_run(world, 1000);
	}
	series_add(&samples->ms, check_until_agreed(world, news_bound_ms(world), DISAGREEMENT));
}

static void run_storm(struct world *world, struct samples *samples)
{
	for (size_t i = 0; i < world->n_hosts; i++)
		world_start(world, i, 1);
	series_add(&samples->ms, check_until_agreed(world, JOIN_BOUND_MS, DISAGREEMENT));
}

/* A young group has more lines open, and does not know yet how far everybody is. */
static void grow_old(struct world *world, int64_t usual_ms)
{
	world_run(world, (world->lasts_ms ? world->lasts_ms : usual_ms) +
				 (int64_t)rng_below(&world->rng, 3000));
}

static void run_kill(struct world *world, struct samples *samples)
{
	size_t gone = any_host(world);

	scenario_form(world);
	grow_old(world, 5000);
	if (world->violated != KEPT)
		return;
	uint64_t incarnation = world->hosts[gone].top_incarnation;
	world_kill(world, gone);
	watch_gone(world, gone, refused_bound_ms(world), samples);
	world_run(world, 2000);
	world_start(world, gone, incarnation + 1);
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
}

static void run_silent(struct world *world, struct samples *samples)
{
	size_t gone = any_host(world);

	scenario_form(world);
	grow_old(world, 40000);
	for (size_t i = 0; i < world->n_silent && world->violated == KEPT; i++) {
		if (i > 0) {
			world_kill(world, gone);
			gone = (gone + 1) % world->n_hosts;
			world_run(world, 1000 + (int64_t)rng_below(&world->rng, 500));
		}
		world->suspected_at = MONO_ZERO;
		world_unplug(world, gone);
		watch_gone(world, gone, silent_bound_ms(world), samples);
	}
	if (world->violated != KEPT)
		return;
	world_run(world, 10000);
	world_replug(world, gone);
	check_until_agreed(world, AGREE_BOUND_MS, NOT_HEALED);
}

/* The last `--silent` members lose power at the same moment, as when several regions fail. */
static void run_outage(struct world *world, struct samples *samples)
{
	size_t first = world->n_hosts - world->n_silent;
	int64_t ms = 0;

	scenario_form(world);
	grow_old(world, 40000);
	for (size_t i = first; i < world->n_hosts; i++)
		world_unplug(world, i);
	for (size_t i = first; i < world->n_hosts && world->violated == KEPT; i++) {
		for (size_t observer = 0; observer < MIN(first, (size_t)N_GTMS); observer++) {
			while (world->violated == KEPT &&
			       member_is_live(sight_of(world, observer, i).state)) {
				world_run(world, OUTAGE_STEP_MS);
				ms += OUTAGE_STEP_MS;
				if (ms > OUTAGE_BOUND_MS)
					violate(world, LATE_DETECTION,
						"host %zu considers host %zu live after %lld ms",
						observer, i, (long long)ms);
			}
		}
	}
	series_add(&samples->ms, ms);
}

static void run_leave(struct world *world, struct samples *samples)
{
	size_t gone = any_host(world);

	scenario_form(world);
	world_run(world, 5000);
	if (world->violated != KEPT)
		return;
	world_leave(world, gone);
	watch_gone(world, gone, refused_bound_ms(world), samples);
	world_run(world, 1000);
	uint64_t incarnation = world->hosts[gone].top_incarnation;
	world_kill(world, gone);
	world_run(world, 5000);
	world_start(world, gone, incarnation + 1);
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
}

/* A service's health changes, while every member says how busy it is once a second. */
static void run_news(struct world *world, struct samples *samples)
{
	scenario_form(world);
	for (size_t i = 0; i < 20 && world->violated == KEPT; i++) {
		size_t from = any_host(world);

		for (size_t h = 0; h < world->n_hosts; h++) {
			world_publish(world, h, 0);
			world_run(world, (int64_t)(1000 / world->n_hosts));
		}
		world_publish(world, from, URGENT_KEY);
		watch_news(world, from, AGREE_BOUND_MS, samples);
	}
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
}

/* A process begins again with an empty disk, or one from a backup. */
static void run_disk(struct world *world, struct samples *samples)
{
	size_t gone = any_host(world);

	scenario_form(world);
	world_run(world, 5000);
	for (size_t i = 0; i < 3 && world->violated == KEPT; i++) {
		world_kill(world, gone);
		world_run(world, (int64_t)rng_below(&world->rng, 20000));
		world_start(world, gone, 1);
		series_add(&samples->ms,
			   check_until_agreed(world, news_bound_ms(world), DISAGREEMENT));
		world_run(world, 5000);
	}
}

static void split_and_heal(struct world *world, struct samples *samples)
{
	int64_t lasts_ms = world->lasts_ms ? world->lasts_ms : 90000;

	scenario_form(world);
	world_run(world, 5000);
	world_split(world);
	for (size_t i = 0; i < 60 && world->violated == KEPT; i++) {
		publish_some(world, 1);
		world_run(world, lasts_ms / 60);
	}
	world_heal(world);
	series_add(&samples->ms, check_until_agreed(world, HEAL_BOUND_MS, NOT_HEALED));
	world_run(world, 40000);
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
}

/* One goes for ever; whoever begins anew must not take it for alive. */
static void run_graves(struct world *world, struct samples *samples)
{
	scenario_form(world);
	world_run(world, 5000);
	world_kill(world, 2);
	world_run(world, 60000);
	world->all_know_the_dead = true;
	for (size_t i = 3; i < world->n_hosts && world->violated == KEPT; i++) {
		uint64_t incarnation = world->hosts[i].top_incarnation;

		world_kill(world, i);
		world_run(world, 5000);
		world_start(world, i, incarnation + 1);
		series_add(&samples->ms,
			   check_until_agreed(world, news_bound_ms(world), DISAGREEMENT));
	}
}

static void run_split(struct world *world, struct samples *samples)
{
	split_and_heal(world, samples);
}

/* The one half hears the other, which is deaf to it. */
static void run_one_way(struct world *world, struct samples *samples)
{
	world->cut_one_way = true;
	split_and_heal(world, samples);
}

static void run_flap(struct world *world, struct samples *samples)
{
	scenario_form(world);
	world_run(world, 5000);
	for (size_t i = 0; i < 40 && world->violated == KEPT; i++) {
		world_split(world);
		world_run(world, 100 + (int64_t)rng_below(&world->rng, 5000));
		world_heal(world);
		world_run(world, 100 + (int64_t)rng_below(&world->rng, 5000));
	}
	series_add(&samples->ms, check_until_agreed(world, HEAL_BOUND_MS, NOT_HEALED));
}

/* Up to a quarter is cut off, and brings back the deaths of the others, to whom nothing has
 * happened. A true death right after that must be known all the same. */
static void cut_off_some(struct world *world, struct samples *samples, bool together)
{
	size_t first = any_host(world), n = 2 + rng_below(&world->rng, 5);
	int64_t lasts_ms = 500 + (int64_t)rng_below(&world->rng, 30000);

	n = MIN(n, world->n_hosts / 4);
	scenario_form(world);
	world_run(world, 40000);
	for (size_t i = 0; i < n; i++)
		world_move(world, (first + i) % world->n_hosts, together ? 1 : 1 + (int)i);
	world_run(world, world->lasts_ms ? world->lasts_ms : lasts_ms);
	for (size_t i = 0; i < n; i++)
		world_move(world, (first + i) % world->n_hosts, 0);
	series_add(&samples->ms, check_until_agreed(world, HEAL_BOUND_MS, NOT_HEALED));
	if (world->violated != KEPT)
		return;
	size_t gone = any_host(world);
	world_unplug(world, gone);
	watch_gone(world, gone, LOSSY_BOUND_MS, samples);
	world_run(world, 20000);
}

static void run_strays(struct world *world, struct samples *samples)
{
	cut_off_some(world, samples, false);
}

static void run_island(struct world *world, struct samples *samples)
{
	cut_off_some(world, samples, true);
}

/* Nothing happens: what does that cost, and who is declared dead all the same? */
static void run_peace(struct world *world, struct samples *samples)
{
	(void)samples;
	scenario_form(world);
	world_run(world, 60000);
	world_count_anew(world);
	world_run(world, world->lasts_ms ? world->lasts_ms : 600000);
}

/* One after the other sleeps, a quarter of all in the end, and nobody who is well may be held for
 * dead by another who is. */
static void run_pauses(struct world *world, struct samples *samples)
{
	scenario_form(world);
	world_run(world, 40000);
	for (size_t i = 0; i < world->n_hosts / 4 && world->violated == KEPT; i++) {
		world_stop(world, i);
		world_run(world, 500 + (int64_t)rng_below(&world->rng, 10000));
		world_continue(world, i);
		world_run(world, (int64_t)rng_below(&world->rng, 2000));
	}
	series_add(&samples->ms, check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT));
}

/* Some take their time with all that they hear: up to a fifth of a second. */
static void run_slow(struct world *world, struct samples *samples)
{
	for (size_t i = 0; i < world->n_hosts; i += 4)
		world->hosts[i].slow_us = (int64_t)rng_below(&world->rng, 200000);
	run_clean(world, samples);
}

/* Clocks run up to a twentieth too fast or too slow, and leap. */
static void run_clocks(struct world *world, struct samples *samples)
{
	for (size_t i = 0; i < world->n_hosts; i++)
		world->hosts[i].clock_rate = 0.95 + 0.1 * rng_unit(&world->rng);
	scenario_form(world);
	for (size_t i = 0; i < 20 && world->violated == KEPT; i++) {
		world_run(world, (int64_t)rng_below(&world->rng, 20000));
		world_jump(world, any_host(world), (int64_t)rng_below(&world->rng, 100000));
		publish_some(world, 1);
	}
	series_add(&samples->ms, check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT));
}

/* A quarter is stopped and goes on, as when a machine swaps. */
static void run_pause(struct world *world, struct samples *samples)
{
	bool stopped[MAX_HOSTS] = { false };

	scenario_form(world);
	world_run(world, 5000);
	for (size_t i = 0; i < world->n_hosts / 4 + 1 && world->violated == KEPT; i++) {
		size_t host = any_host(world);

		if (!stopped[host])
			world_stop(world, host);
		stopped[host] = true;
	}
	world_run(world, 1000 + (int64_t)rng_below(&world->rng, 30000));
	for (size_t i = 0; i < world->n_hosts; i++)
		if (stopped[i])
			world_continue(world, i);
	series_add(&samples->ms, check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT));
}

static void run_forge(struct world *world, struct samples *samples)
{
	uint64_t n_forged = 0;

	(void)samples;
	scenario_form(world);
	world_run(world, 40000);
	for (size_t i = 0; i < 400 && world->violated == KEPT; i++) {
		size_t from = any_host(world), to = any_host(world);

		if (from != to)
			forge_send(world, from, to);
		world_run(world, 50);
	}
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
	for (size_t i = 0; i < world->n_hosts; i++)
		n_forged += groups_counter(world->hosts[i].groups, SWIM_N_CLAIMS_FORGED) +
			    groups_counter(world->hosts[i].groups, SWIM_N_FACTS_FORGED);
	if (n_forged == 0)
		violate(world, FORGERY, "nobody has noticed a forgery");
}

static void one_fault(struct world *world)
{
	size_t host = any_host(world);
	struct host *victim = &world->hosts[host];

	switch (rng_below(&world->rng, 8)) {
	case 0:
	case 1:
		if (victim->running)
			world_kill(world, host);
		return;
	case 2:
	case 3:
		if (!victim->running)
			world_start(world, host,
				    rng_below(&world->rng, 4) ? victim->top_incarnation + 1 : 1);
		return;
	case 4:
		if (victim->unplugged)
			world_replug(world, host);
		else
			world_unplug(world, host);
		return;
	case 5:
		if (victim->running && victim->stopped)
			world_continue(world, host);
		else if (victim->running)
			world_stop(world, host);
		return;
	case 6:
		if (world->cut)
			world_heal(world);
		else
			world_split(world);
		return;
	default:
		world->loss = 0.3 * rng_unit(&world->rng);
		world->lossless = false;
		return;
	}
}

static void end_faults(struct world *world)
{
	world->loss = world->doubling = world->reorder = world->corruption = 0;
	if (world->cut)
		world_heal(world);
	for (size_t i = 0; i < world->n_hosts; i++) {
		struct host *host = &world->hosts[i];

		if (host->unplugged)
			world_replug(world, i);
		/* Nobody finds a group whose seeds are all gone. */
		if (!host->running && (i < world->n_seeds || rng_below(&world->rng, 2)))
			world_start(world, i, host->top_incarnation + 1);
		else if (host->stopped)
			world_continue(world, i);
	}
}

static void run_chaos(struct world *world, struct samples *samples)
{
	world->lossless = false;
	scenario_form(world);
	world->doubling = 0.1 * rng_unit(&world->rng);
	world->corruption = 0.02 * rng_unit(&world->rng);
	world->reorder = 0.2 * rng_unit(&world->rng);
	for (size_t i = 0; i < 60 && world->violated == KEPT; i++) {
		one_fault(world);
		publish_some(world, 1);
		world_run(world, 200 + (int64_t)rng_below(&world->rng, 3000));
	}
	end_faults(world);
	series_add(&samples->ms, check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT));
}

static void run_lossy(struct world *world, struct samples *samples)
{
	scenario_form(world);
	world->lossless = false;
	world->loss = 0.25;
	world->doubling = 0.05;
	world->reorder = 0.2;
	for (size_t i = 0; i < 60 && world->violated == KEPT; i++) {
		publish_some(world, 1);
		world_run(world, 1000);
	}
	world->loss = 0;
	series_add(&samples->ms, check_until_agreed(world, news_bound_ms(world), DISAGREEMENT));
}

/* A group at peace, with one in it who lies under its own name: that must not be enough. */
static void run_accuser(struct world *world, struct samples *samples)
{
	size_t n_accusers = world->breakage == BREAK_ACCUSERS ? 2 : 1;

	(void)samples;
	scenario_form(world);
	world_run(world, 40000);
	for (size_t i = 0; i < 20 && world->violated == KEPT; i++) {
		forge_accuse(world, n_accusers, 2 + rng_below(&world->rng, world->n_hosts - 2),
			     2 + rng_below(&world->rng, world->n_hosts - 2));
		world_run(world, 500);
	}
	check_until_agreed(world, news_bound_ms(world), DISAGREEMENT);
}

const struct scenario scenarios[] = {
	{ "clean", "a group at peace; ms until the last fact is everywhere", run_clean, FITS_ALL },
	{ "news", "health changes in a busy group; ms until a member knows", run_news, FITS_ALL },
	{ "storm", "all join at once; ms until all know all", run_storm, FITS_ALL },
	{ "kill", "a process is killed, and comes back; ms until a member knows", run_kill,
	  FITS_ALL },
	{ "silent", "a plug is pulled, and put back; ms until a member knows", run_silent,
	  FITS_ALL },
	{ "leave", "a member leaves, and comes back; ms until a member knows", run_leave,
	  FITS_ALL },
	{ "disk", "a member comes back without its disk; ms until all agree", run_disk, FITS_ALL },
	{ "graves", "one is gone, and others begin anew; ms until all agree", run_graves,
	  FITS_ALL },
	{ "split", "two halves for a minute and a half; ms until all agree", run_split, FITS_ALL },
	{ "oneway", "the same, and only one half is deaf", run_one_way, FITS_ALL },
	{ "flap", "split and whole again, forty times; ms until all agree", run_flap, FITS_ALL },
	{ "peace", "ten minutes in which nothing happens", run_peace, FITS_ALL },
	{ "pauses", "a quarter sleeps, one after the other; ms until all agree", run_pauses,
	  FITS_ALL },
	{ "slow", "a quarter takes its time; ms until the last fact is everywhere", run_slow,
	  FITS_ALL },
	{ "clocks", "clocks run wrong, and leap; ms until all agree", run_clocks, FITS_ALL },
	{ "pause", "a quarter is stopped for a while; ms until all agree", run_pause, FITS_ALL },
	{ "forge", "false claims and facts", run_forge, FITS_FLAT },
	{ "accuser", "one member accuses the healthy", run_accuser, FITS_FLAT },
	{ "lossy", "a quarter of all datagrams is lost; ms until all agree", run_lossy, FITS_ALL },
	{ "chaos", "everything at once; ms until all agree", run_chaos, FITS_ALL },
	{ "succession", "representatives die; ms until there are five again", run_succession,
	  FITS_REGIONS },
	{ "rolling", "one edge after the other starts anew, and GTMs lose sight of no other",
	  run_rolling, FITS_REGIONS },
	{ "blackout", "a whole region dies, and comes back; ms until the GTMs know", run_blackout,
	  FITS_REGIONS },
	{ "survey", "kill, silent, news and peace at each loss, in one large world", run_survey,
	  FITS_BY_NAME },
	{ "strays", "some are cut off, each alone, and return at once; ms until all agree",
	  run_strays, FITS_BY_NAME },
	{ "island", "the same, and they hear each other meanwhile", run_island, FITS_BY_NAME },
	{ "outage", "--silent N members go silent at once; ms until two others know of all",
	  run_outage, FITS_BY_NAME },
	{ "rollout", "a 1 MiB bundle spreads among 32 or more members, --trials N times",
	  run_rollout, FITS_BY_NAME },
};
const size_t n_scenarios = ARRAY_LEN(scenarios);
