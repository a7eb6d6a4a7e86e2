/* SPDX-License-Identifier: Apache-2.0
 *
 * scenario_large: what can happen only where regions have groups of their own; and measuring a
 * world that is too large to be made anew for each number.
 */
#include "sim.h"

#include "core/base/must.h"
#include "core/base/obj.h"

enum {
	LOOK_MS = 10,
	SETTLE_MS = 30000,
	/* From a representative's death to his successor in a GTM's group: the longest that one is
	 * suspected there. */
	SUCCESSION_BOUND_MS = 2400,
	BLACKOUT_BOUND_MS = 7000,
};

/* The first region's edges are the hosts from N_GTMS up to here. */
static size_t region_end(const struct world *world)
{
	size_t end = N_GTMS;

	while (end < world->n_hosts && world->hosts[end].region == world->hosts[N_GTMS].region)
		end++;
	return end;
}

/* Of the first region, at the first GTM, and truly there. */
static size_t n_representatives(const struct world *world)
{
	size_t n = 0;

	for (size_t i = N_GTMS; i < region_end(world); i++) {
		const struct member *member =
			groups_member(world->hosts[0].groups, &world->hosts[i].id);

		n += host_up(&world->hosts[i]) && member && member_is_live(member->state);
	}
	return n;
}

/* A disk is ahead of its incarnation: one more would be a refutation. */
static void restart(struct world *world, size_t host)
{
	world_start(world, host, world->hosts[host].top_incarnation + 2);
}

/* Time passes, in which the GTMs must know all of the first region but one for alive. */
static void keep_sight(struct world *world, size_t but, int64_t ms)
{
	for (; ms > 0 && world->violated == KEPT; ms -= LOOK_MS) {
		world_run(world, LOOK_MS);
		for (size_t i = N_GTMS; world->lossless && i < region_end(world); i++) {
			const struct sight sight = sight_of(world, i % N_GTMS, i);

			if (i != but &&
			    !(member_is_live(sight.state) && sight.is_current[URGENT_KEY]))
				violate(world, LOST_SIGHT, "host %zu is not alive for a GTM", i);
		}
	}
}

static void check_posts(struct world *world)
{
	if (world->lossless && n_representatives(world) != GROUPS_GATEWAYS)
		violate(world, WRONG_POSTS, "a region has %zu representatives",
			n_representatives(world));
}

static void form_and_settle(struct world *world)
{
	scenario_form(world);
	keep_sight(world, SIZE_MAX, SETTLE_MS);
	check_posts(world);
}

void run_succession(struct world *world, struct samples *samples)
{
	form_and_settle(world);
	for (size_t i = N_GTMS; i < region_end(world) && world->violated == KEPT; i++) {
		int64_t ms = 0, bound_ms = world->lossless ? SUCCESSION_BOUND_MS : AGREE_BOUND_MS;

		if (groups_role(world->hosts[i].groups) < GOSSIP_GATEWAY)
			continue;
		world_kill(world, i);
		for (; n_representatives(world) < GROUPS_GATEWAYS && ms <= bound_ms; ms += LOOK_MS)
			keep_sight(world, i, LOOK_MS);
		if (ms > bound_ms)
			violate(world, WRONG_POSTS, "nobody follows host %zu", i);
		series_add(&samples->ms, ms);
		keep_sight(world, i, (int64_t)rng_below(&world->rng, 15000));
		restart(world, i);
		keep_sight(world, i, SETTLE_MS);
		check_posts(world);
	}
	check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT);
}

/* As an upgrade goes: each leaves or is killed, and is back at once. */
void run_rolling(struct world *world, struct samples *samples)
{
	form_and_settle(world);
	for (size_t i = N_GTMS; i < region_end(world) && world->violated == KEPT; i++) {
		if (rng_below(&world->rng, 2)) {
			world_leave(world, i);
			keep_sight(world, i, 700);
		}
		world_kill(world, i);
		keep_sight(world, i, (int64_t)rng_below(&world->rng, 300));
		restart(world, i);
		keep_sight(world, i, 4000);
	}
	series_add(&samples->ms, check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT));
}

/* Nobody is left to say that the wards are dead; and the first who is back must not make them
 * look alive. */
void run_blackout(struct world *world, struct samples *samples)
{
	size_t end = region_end(world);

	form_and_settle(world);
	for (size_t i = N_GTMS; i < end; i++)
		world_kill(world, i);
	series_add(&samples->ms,
		   check_until_agreed(world, world->lossless ? BLACKOUT_BOUND_MS : AGREE_BOUND_MS,
				      LATE_DETECTION));
	world_run(world, 15000);
	for (size_t i = N_GTMS; i < end && world->violated == KEPT; i++) {
		restart(world, i);
		for (int ms = 0; i + 1 < end && ms < 2000; ms += LOOK_MS) {
			world_run(world, LOOK_MS);
			if (world->lossless && member_is_live(sight_of(world, 0, end - 1).state))
				violate(world, RISEN, "host %zu is alive for a GTM", end - 1);
		}
	}
	check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT);
}

/* --- the survey ----------------------------------------------------------------------------- */

static size_t any_edge(struct world *world)
{
	for (;;) {
		size_t i = N_GTMS + rng_below(&world->rng, world->n_hosts - N_GTMS);

		if (host_up(&world->hosts[i]))
			return i;
	}
}

static void print_costs(const struct world *world)
{
	double s = (double)mono_diff_ms(world->now, world->counted_from) / 1e3;
	double bytes[GOSSIP_REPORTER + 1] = { 0 }, n[GOSSIP_REPORTER + 1] = { 0 };

	for (size_t i = 0; i < world->n_hosts; i++) {
		if (!host_up(&world->hosts[i]))
			continue;
		bytes[groups_role(world->hosts[i].groups)] += (double)world->hosts[i].n_bytes;
		n[groups_role(world->hosts[i].groups)]++;
	}
	for (enum gossip_role post = 0; world->n_regions > 0 && post <= GOSSIP_REPORTER; post++)
		printf("%s sends %.0f bytes\n",
		       post == GOSSIP_WAN_ONLY ? "gtm" : gossip_role_name(post),
		       bytes[post] / s / MAX(n[post], 1.0));
	costs_print(world->n_false_deaths, s * (double)world->n_hosts, world->n_bytes,
		    world->n_datagrams + world->n_streams);
}

/* Where there are regions, the edges tell their load all the while. */
static void survey_peace(struct world *world)
{
	world_count_anew(world);
	world->weigh = true;
	for (int64_t ms = 0; ms < (world->lasts_ms ? world->lasts_ms : 10000); ms += 1000) {
		for (size_t i = N_GTMS; world->n_regions > 0 && i < world->n_hosts; i++) {
			if (host_up(&world->hosts[i]))
				world_report_load(world, i);
		}
		world_run(world, 1000);
	}
	world->weigh = false;
	print_costs(world);
}

static void print_samples(const char *what, struct samples *samples)
{
	printf("%s:\n", what);
	series_print("first", &samples->first);
	series_print("each", &samples->each);
	series_print("all", &samples->all);
}

static void survey_deaths(struct world *world, void (*end)(struct world *world, size_t host),
			  size_t n, struct samples *samples)
{
	for (size_t i = 0; i < n && world->violated == KEPT; i++) {
		size_t gone = any_edge(world);

		world->suspected_at = MONO_ZERO;
		end(world, gone);
		watch_gone(world, gone, AGREE_BOUND_MS, samples);
	}
}

/* Till hardly anybody talks of the beginning any more. */
void scenario_come_to_rest(struct world *world)
{
	enum { WHILE_MS = 5000, MOST_MS = 900000 };

	world_run(world, SETTLE_MS);
	for (int ms = 0; ms < MOST_MS; ms += WHILE_MS) {
		world->n_riders = 0;
		world_run(world, WHILE_MS);
		if (world->n_riders < world->n_hosts / 10)
			return;
	}
}

void run_survey(struct world *world, struct samples *samples)
{
	enum { TIMES = 5, JOIN_MS = 10000, LEARN_MS = 15000 };
	static const unsigned losses_pct[] = { 0, 2, 10, 20 };

	world->loss = 0;
	for (size_t i = 0; i < world->n_hosts; i++) {
		world_start(world, i, 1);
		world_run(world, JOIN_MS / (int64_t)world->n_hosts);
	}
	check_until_agreed(world, AGREE_BOUND_MS, DISAGREEMENT);
	scenario_come_to_rest(world);
	for (size_t i = 0; i < ARRAY_LEN(losses_pct) && world->violated == KEPT; i++) {
		world->loss = losses_pct[i] / 100.0;
		world->lossless = losses_pct[i] == 0;
		world_run(world, LEARN_MS);
		printf("at %u%% loss\npeace:\n", losses_pct[i]);
		survey_peace(world);
		for (size_t k = 0; k < TIMES; k++) {
			size_t from = any_edge(world);

			world_publish(world, from, URGENT_KEY);
			watch_news(world, from, AGREE_BOUND_MS, samples);
		}
		print_samples("news", samples);
		survey_deaths(world, world_kill, TIMES, samples);
		print_samples("kill", samples);
		survey_deaths(world, world_unplug, TIMES, samples);
		print_samples("silent", samples);
		fflush(stdout);
	}
}
