/* SPDX-License-Identifier: Apache-2.0
 *
 * steer-oracle [PERCENT]: a lower bound on the mean latency of any assignment of clients to
 * regions. It shares no code with Meridian. It may fill a region to PERCENT of its capacity (100 by
 * default), or to the load that the simulated run had there if that is higher, up to 100%.
 *
 * It reads moments of floats: the numbers of regions and networks; each region's capacity; each
 * region's load; for each network its demand and its RTT to each region. A toll on each region
 * enforces its limit. Any tolls give a lower bound (Lagrange), so a poor search can only make
 * Meridian's regret look worse.
 */
#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { MAX_REGIONS = 64, MAX_MS = 1000, N_ROUNDS = 200 };

struct moment {
	size_t n_regions, n_nets;
	float capacity[MAX_REGIONS], load[MAX_REGIONS];
	float *rows;
};

struct outcome {
	double demand, bound_ms, load[MAX_REGIONS], by_ms[MAX_MS];
};

static void send_all(const struct moment *moment, const float *toll_ms, struct outcome *outcome)
{
	memset(outcome, 0, sizeof(*outcome));
	for (size_t net = 0; net < moment->n_nets; net++) {
		const float *row = moment->rows + net * (1 + moment->n_regions), *ms = row + 1;
		float least_ms = INFINITY;
		size_t best = 0;

		for (size_t i = 0; i < moment->n_regions; i++) {
			if (ms[i] + toll_ms[i] < least_ms) {
				least_ms = ms[i] + toll_ms[i];
				best = i;
			}
		}
		outcome->demand += (double)row[0];
		outcome->load[best] += (double)row[0];
		outcome->bound_ms += (double)(row[0] * least_ms);
		outcome->by_ms[(size_t)fminf(ms[best], MAX_MS - 1)] += (double)row[0];
	}
	for (size_t i = 0; i < moment->n_regions; i++)
		outcome->bound_ms -=
			moment->capacity[i] > 0 ? (double)(toll_ms[i] * moment->capacity[i]) : 0;
}

static void find_tolls(const struct moment *moment, float *ret_toll_ms)
{
	float toll_ms[MAX_REGIONS] = { 0 }, step_ms[MAX_REGIONS] = { 0 };
	double best_ms = 0;
	struct outcome outcome;
	bool has_tolls = true;

	for (size_t i = 0; i < moment->n_regions; i++)
		toll_ms[i] = moment->capacity[i] > 0 ? 0 : INFINITY;
	for (int round = 0; has_tolls && round < N_ROUNDS; round++) {
		send_all(moment, toll_ms, &outcome);
		if (round == 0 || outcome.bound_ms > best_ms) {
			best_ms = outcome.bound_ms;
			memcpy(ret_toll_ms, toll_ms, sizeof(toll_ms));
		}
		has_tolls = round > 0;
		for (size_t i = 0; i < moment->n_regions; i++) {
			float over = moment->capacity[i] > 0
					     ? (float)outcome.load[i] / moment->capacity[i] - 1
					     : 0;
			float left = 1 - (float)round / N_ROUNDS;

			/* Momentum lets the tolls of a whole continent rise together. */
			step_ms[i] = fmaxf(-toll_ms[i],
					   0.8f * step_ms[i] + 4 * left * left * fminf(over, 2));
			toll_ms[i] += step_ms[i];
			has_tolls |= over > 0;
		}
	}
}

static bool differ_by_a_constant(const float *a_ms, const float *b_ms, size_t n)
{
	for (size_t i = 1; i < n; i++) {
		if (fabsf(a_ms[i] - b_ms[i] - (a_ms[0] - b_ms[0])) > 0.01f)
			return false;
	}
	return true;
}

/* To save time, the search merges adjacent networks that choose alike under any tolls. */
static void solve(const struct moment *moment, struct outcome *outcome)
{
	size_t width = 1 + moment->n_regions;
	float toll_ms[MAX_REGIONS] = { 0 }, *last = NULL;
	struct moment merged = *moment;

	merged.n_nets = 0;
	merged.rows = calloc(moment->n_nets * width + 1, sizeof(float));
	if (!merged.rows)
		abort();
	for (size_t net = 0; net < moment->n_nets; net++) {
		const float *row = moment->rows + net * width;

		if (last && differ_by_a_constant(last + 1, row + 1, moment->n_regions))
			last[0] += row[0];
		else
			last = memcpy(merged.rows + merged.n_nets++ * width, row,
				      width * sizeof(float));
	}
	find_tolls(&merged, toll_ms);
	free(merged.rows);
	send_all(moment, toll_ms, outcome);
}

static bool read_moment(struct moment *moment)
{
	float head[2];

	if (fread(head, sizeof(head), 1, stdin) != 1 || head[0] > MAX_REGIONS)
		return false;
	moment->n_regions = (size_t)head[0];
	moment->n_nets = (size_t)head[1];
	size_t n = moment->n_nets * (1 + moment->n_regions);
	free(moment->rows);
	moment->rows = calloc(n + 1, sizeof(float));
	return moment->rows &&
	       fread(moment->capacity, sizeof(float), moment->n_regions, stdin) ==
		       moment->n_regions &&
	       fread(moment->load, sizeof(float), moment->n_regions, stdin) == moment->n_regions &&
	       fread(moment->rows, sizeof(float), n, stdin) == n;
}

static void keep_headroom(struct moment *moment, float level)
{
	for (size_t i = 0; i < moment->n_regions; i++)
		moment->capacity[i] = fminf(moment->capacity[i],
					    fmaxf(level * moment->capacity[i], moment->load[i]));
}

int main(int argc, char **argv)
{
	float level = argc > 1 ? strtof(argv[1], NULL) / 100 : 1;
	static struct outcome all, one;
	static struct moment moment;
	double below = 0;
	int p95_ms = 0;

	while (read_moment(&moment)) {
		keep_headroom(&moment, level);
		solve(&moment, &one);
		if (!isfinite(one.bound_ms)) /* nobody could have been served */
			continue;
		all.demand += one.demand;
		all.bound_ms += one.bound_ms;
		for (size_t i = 0; i < MAX_MS; i++)
			all.by_ms[i] += one.by_ms[i];
	}
	free(moment.rows);
	while (below < 0.95 * all.demand)
		below += all.by_ms[p95_ms++];
	printf("oracle_mean_ms %.3f\noracle_p95_ms %d\n", all.bound_ms / all.demand, p95_ms);
	return all.demand > 0 ? 0 : 1;
}
