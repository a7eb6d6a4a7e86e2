/* SPDX-License-Identifier: Apache-2.0
 *
 * score: what clients and operators would have seen after the first hour, as lines for run.py; and
 * the truth, for the oracle.
 */
#include "traffic.h"

#include <math.h>

enum { N_TRUTHS = 12, N_LOOKS = 600, N_COMPARED = 8 };
#define HAS_ROOM 0.82
#define IS_BACK  0.9

/* As oracle.c reads it. */
static void tell_truth(const struct world_traffic *traffic)
{
	float head[2 + 2 * N_PLACES] = { N_PLACES, (float)(traffic->n_providers * PROVIDER_NETS) };

	for (size_t i = 0; i < N_PLACES; i++) {
		head[2 + i] = (float)region_capacity_rps(&traffic->regions[i]);
		head[2 + N_PLACES + i] = (float)traffic->regions[i].load_rps;
	}
	MUST(fwrite(head, sizeof(head), 1, traffic->truth) == 1);
	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++) {
		const struct provider *provider = &traffic->providers[i / PROVIDER_NETS];
		const struct client *client = &provider->clients[i % PROVIDER_NETS];
		float row[1 + N_PLACES] = { (float)(client->weight *
						    traffic->regions[provider->hub].demand) };

		for (int region = 0; region < N_PLACES; region++)
			row[1 + region] = (float)people_rtt_ms(traffic, provider, client, region);
		MUST(fwrite(row, sizeof(row), 1, traffic->truth) == 1);
	}
}

static void watch_capacity(struct world_traffic *traffic)
{
	struct score *score = &traffic->score;
	bool is_there_room = false;
	double excess_rps = 0;

	for (size_t i = 0; i < N_PLACES; i++)
		is_there_room |= traffic->regions[i].load_rps <
				 HAS_ROOM * region_capacity_rps(&traffic->regions[i]);
	for (size_t i = 0; i < N_PLACES; i++) {
		double load_rps = traffic->regions[i].load_rps,
		       capacity_rps = region_capacity_rps(&traffic->regions[i]);
		bool is_over = capacity_rps > 0 && load_rps > capacity_rps && is_there_room;

		excess_rps += load_rps - capacity_rps;
		score->requests += load_rps;
		score->lost += fmax(0, load_rps - capacity_rps);
		score->over_s += is_over ? traffic->step_s : 0;
		score->over_for_s[i] = is_over ? score->over_for_s[i] + traffic->step_s : 0;
		score->longest_over_s = MAX(score->longest_over_s, score->over_for_s[i]);
	}
	score->unservable += fmax(0, excess_rps);
}

static void watch_victim(struct world_traffic *traffic, int at_s)
{
	const struct region *victim = &traffic->regions[VICTIM];
	int heals_s = traffic->scenario->heals_s;

	if (at_s < 0)
		traffic->score.usual_rps = victim->honest_rps / victim->demand;
	else if (at_s < heals_s && victim->honest_rps > 0)
		traffic->score.away_s = at_s + traffic->step_s;
	else if (heals_s && at_s == heals_s + traffic->score.back_s &&
		 victim->honest_rps / victim->demand < IS_BACK * traffic->score.usual_rps)
		traffic->score.back_s += traffic->step_s;
}

static void watch_errors(struct world_traffic *traffic, int at_s)
{
	const struct site_status *standings =
		decision_sites(planner_decision(traffic->gtms[0].pilot), 0);
	const struct region *victim = &traffic->regions[VICTIM];
	struct score *score = &traffic->score;
	double all_rps = 0, removed_rps = 0;

	if (at_s >= traffic->scenario->grace_s && at_s < traffic->scenario->heals_s) {
		score->failed += victim->honest_rps * errors_ratio(victim);
		score->due += score->usual_rps * victim->demand;
	}
	for (size_t i = 0; i < N_PLACES; i++) {
		double shed = standings[i].errors.shed_permille / (double)ALL_PERMILLE;

		score->moved_pct = fmax(score->moved_pct, 100 * shed);
		all_rps += traffic->regions[i].said_rps;
		removed_rps += traffic->regions[i].said_rps * shed;
	}
	score->removed_pct = fmax(score->removed_pct, 100 * removed_rps / all_rps);
}

static void compare_gtms(struct world_traffic *traffic)
{
	for (size_t i = 0; i < N_COMPARED; i++) {
		uint32_t ip =
			traffic->providers[traffic->score.n_compared++ % traffic->n_providers].ip;

		traffic->score.n_differing += gtms_ask(traffic->gtms[0].table, ip, true).region !=
					      gtms_ask(traffic->gtms[1].table, ip, true).region;
	}
}

static void print_look(const struct world_traffic *traffic, int at_s)
{
	double sum_ms = 0, sum = 0;

	for (size_t i = 0; i < traffic->n_providers * PROVIDER_NETS; i++) {
		const struct provider *provider = &traffic->providers[i / PROVIDER_NETS];
		const struct client *client = &provider->clients[i % PROVIDER_NETS];
		double rps = client->weight * traffic->regions[provider->hub].demand;

		sum += rps;
		sum_ms += rps * people_rtt_ms(traffic, provider, client, client->region);
	}
	printf("look %d %.2f", at_s, sum_ms / sum);
	for (const struct region *region = traffic->regions; region < traffic->regions + N_PLACES;
	     region++)
		printf(" %.1f",
		       100 * region->load_rps /
			       (region_capacity_rps(region) > 0 ? region_capacity_rps(region)
								: region->capacity_rps));
	printf("\n");
}

void score_step(struct world_traffic *traffic)
{
	int at_s = traffic->now_s - HOUR_S, lasts_s = traffic->scenario->lasts_s;

	watch_victim(traffic, at_s);
	if (traffic->now_s % MAX(lasts_s / N_LOOKS, at_s < 0 ? 60 : 5) < traffic->step_s)
		print_look(traffic, at_s);
	if (at_s < 0)
		return;
	watch_capacity(traffic);
	watch_errors(traffic, at_s);
	compare_gtms(traffic);
	if (traffic->truth &&
	    (at_s + lasts_s / N_TRUTHS / 2) % (lasts_s / N_TRUTHS) < traffic->step_s)
		tell_truth(traffic);
}

void score_print(const struct world_traffic *traffic)
{
	const struct score *score = &traffic->score;
	double below = 0;
	int p95_ms = 0;

	while (below < 0.95 * score->served)
		below += score->by_rtt_ms[p95_ms++];
	printf("mean_ms %.3f\np95_ms %d\n", score->rtt_sum_ms / score->served, p95_ms);
	printf("over_s %d\nlongest_over_s %d\n", score->over_s, score->longest_over_s);
	printf("lost_pct %.4f\n", 100 * score->lost / score->requests);
	printf("avoidable_pct %.4f\n", 100 * (score->lost - score->unservable) / score->requests);
	printf("churn %.3f\n", score->changes / (double)(traffic->n_providers * PROVIDER_NETS) *
				       HOUR_S / traffic->scenario->lasts_s);
	printf("differing_pct %.3f\n",
	       100.0 * (double)score->n_differing / (double)score->n_compared);
	printf("moved_pct %.1f\nremoved_pct %.1f\n", score->moved_pct, score->removed_pct);
	if (traffic->keep_alive_pct) {
		double n_kept =
			(double)(traffic->n_providers * PROVIDER_NETS * traffic->keep_alive_pct) /
			100;

		printf("late_pct %.3f\nclosures %.4f\n", connections_late_pct(traffic),
		       score->closures / n_kept);
		printf("needless_no_ecs %.3f\nneedless_ecs %.3f\n", score->needless[false] / n_kept,
		       score->needless[true] / n_kept);
	}
	if (traffic->scenario->grace_s)
		printf("failed_pct %.3f\n", 100 * score->failed / score->due);
	if (traffic->scenario->heals_s)
		printf("away_s %d\nback_s %d\n", score->away_s, score->back_s);
}
