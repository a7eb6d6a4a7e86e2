/* SPDX-License-Identifier: Apache-2.0
 *
 * watch: a stopwatch. Where there are regions it waits for those who act on the news: the region's
 * own edges, and the GTMs.
 */
#include "sim.h"

#include "core/base/must.h"
#include "core/base/obj.h"

enum {
	LOOK_MS = 5,
	BROADCAST_BOUND_MS = 2000, /* where nothing is lost */
	SUSPECT_BOUND_MS = 1200,   /* from the first suspicion to the first death, in a region */
};

void series_add(struct series *series, int64_t ms)
{
	if (series->n == series->cap) {
		series->cap = MAX(series->cap * 2, (size_t)1024);
		series->ms = realloc(series->ms, series->cap * sizeof(int64_t));
		MUST(series->ms);
	}
	series->ms[series->n++] = ms;
}

static int compare_ms(const void *a, const void *b)
{
	int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

	return x < y ? -1 : x > y;
}

int64_t series_percentile(struct series *series, size_t pct)
{
	MUST(series->n > 0);
	qsort(series->ms, series->n, sizeof(series->ms[0]), compare_ms);
	return series->ms[MIN(series->n * pct / 100, series->n - 1)];
}

void series_print(const char *name, struct series *series)
{
	size_t n = series->n;

	if (n == 0)
		return;
	printf("%s: p50 %lld ms, p99 %lld ms, most %lld ms, of %zu\n", name,
	       (long long)series_percentile(series, 50), (long long)series_percentile(series, 99),
	       (long long)series_percentile(series, 100), n);
	free(series->ms);
	*series = (struct series){ 0 };
}

void costs_print(uint64_t n_false_deaths, double member_s, uint64_t n_bytes, uint64_t n_packets)
{
	printf("%llu false deaths in %.1f member-hours; %.0f bytes and %.1f packets a second from "
	       "each\n",
	       (unsigned long long)n_false_deaths, member_s / 3600, (double)n_bytes / member_s,
	       (double)n_packets / member_s);
}

struct watch {
	size_t subject;
	bool is_of_death;
	mono_t began_at;
	size_t waiting[MAX_HOSTS];
	size_t n, n_waiting;
	struct samples *samples;
};

static void begin(const struct world *world, struct watch *watch)
{
	for (size_t i = 0; i < world->n_hosts; i++) {
		const struct host *host = &world->hosts[i];
		bool acts = world->n_regions == 0 || is_gtm(host) ||
			    host->region == world->hosts[watch->subject].region;

		if (i != watch->subject && host_up(host) && acts)
			watch->waiting[watch->n++] = i;
	}
	watch->n_waiting = watch->n;
	watch->began_at = world->now;
}

/* Returns ms since it began. */
static int64_t look(struct world *world, struct watch *watch)
{
	world_run(world, LOOK_MS);
	int64_t ms = mono_diff_ms(world->now, watch->began_at);
	for (size_t i = watch->n_waiting; i-- > 0;) {
		const struct sight sight = sight_of(world, watch->waiting[i], watch->subject);

		if (watch->is_of_death ? member_is_live(sight.state)
				       : !sight.is_current[URGENT_KEY])
			continue;
		if (watch->n_waiting == watch->n)
			series_add(&watch->samples->first, ms);
		series_add(&watch->samples->each, ms);
		watch->waiting[i] = watch->waiting[--watch->n_waiting];
	}
	return ms;
}

static void check_suspicion(struct world *world, const struct watch *watch)
{
	int64_t ms = mono_diff_ms(world->now, world->suspected_at);

	series_add(&watch->samples->unsuspected,
		   mono_diff_ms(world->suspected_at, watch->began_at));
	series_add(&watch->samples->suspected, ms);
	if (world->lossless && world->net == NET_LAN && ms > SUSPECT_BOUND_MS)
		violate(world, LATE_DETECTION, "a member was suspected for %lld ms", (long long)ms);
}

void watch_gone(struct world *world, size_t gone, int64_t bound_ms, struct samples *samples)
{
	struct watch watch = { .subject = gone, .is_of_death = true, .samples = samples };
	int64_t ms = 0;

	begin(world, &watch);
	while (world->violated == KEPT && watch.n_waiting) {
		bool nobody_knew = watch.n_waiting == watch.n;

		if (world->breakage == BREAK_REPLAYS && ms % 100 == 0)
			net_replay(world, gone);
		ms = look(world, &watch);
		if (nobody_knew && watch.n_waiting < watch.n && world->suspected_at.ns != 0)
			check_suspicion(world, &watch);
		if (watch.n_waiting && ms >= bound_ms)
			violate(world, LATE_DETECTION,
				"%zu members do not know after %lld ms that host %zu is gone",
				watch.n_waiting, (long long)ms, gone);
	}
	series_add(&samples->all, ms);
}

void watch_news(struct world *world, size_t from, int64_t bound_ms, struct samples *samples)
{
	struct watch watch = { .subject = from, .samples = samples };
	int64_t ms = 0;

	begin(world, &watch);
	while (watch.n_waiting && ms < bound_ms)
		ms = look(world, &watch);
	series_add(&samples->all, ms);
	if (world->lossless && ms > BROADCAST_BOUND_MS)
		violate(world, LATE_NEWS, "what host %zu has said took %lld ms", from,
			(long long)ms);
}
