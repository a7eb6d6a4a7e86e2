/* SPDX-License-Identifier: Apache-2.0
 *
 * score: the three scores of docs/internals/health-simulation.md, and the trace.
 */
#include "tests/sim/health/world.h"

enum { FIRST_SCORED_S = 60, GRACE_S = 30, MIN_TAIL_S = 60, MAX_TAIL_S = 600, MIN_HARMED = 6 };
#define CLEAR_SHARE 0.10

static bool is_reaction_time(const struct world *w)
{
	for (int i = 0; i < w->scenario->n_faults; i++) {
		int since_s = w->now_s - w->scenario->faults[i].start_s;

		if (since_s >= 0 && since_s < REACTION_S + w->scenario->ttl_s)
			return true;
	}
	return false;
}

void score_request(struct world *w, const struct request *request,
		   const struct result results[N_POLICIES])
{
	struct scores *scores = &w->scores;
	struct region *home = &w->regions[request->network->home];
	struct tally *tally = &home->tallies[w->now_s % WINDOW_S];
	enum harm harm = results[STEERED].harm;
	double weight = request->weight, seconds = weight / home->spec->rps;

	if (results[STEERED].is_exposed)
		scores->exposed_until_s = MAX(scores->exposed_until_s,
					      w->now_s + 1 + results[STEERED].took_ms / 1000);
	if (request->network->overstay > 1)
		return;
	tally->requests += weight;
	if (w->n_active && !is_reaction_time(w)) {
		scores->late_requests += weight;
		scores->late_failed += harm ? weight : 0;
	}
	if (!harm && !results[UNSTEERED].harm && !results[ORACLE].harm)
		return;
	for (size_t i = 0; i < N_POLICIES; i++) {
		scores->failed[i] += results[i].harm ? weight : 0;
		scores->failed_s[i] += results[i].harm ? seconds : 0;
	}
	scores->variance += !harm != !results[UNSTEERED].harm ? weight * weight : 0;
	if (!is_reaction_time(w))
		scores->avoidable_s += seconds * (!results[ORACLE].harm - !harm);
	if (!harm)
		return;
	tally->harmed += weight;
	tally->clearly_harmed += harm == HARM_CLEAR ? weight : 0;
	tally->n_harmed++;
	scores->last_bad_s = w->now_s + 1 - w->scenario->faults->start_s;
}

/* The harm that over CLEAR_SHARE of the requests had in each quarter of the window. */
static enum harm lasting_harm(const struct world *w, const struct region *region)
{
	enum harm harm = HARM_CLEAR;
	int n_harmed = 0;

	for (int quarter = 0; quarter < 4; quarter++) {
		struct tally sum = { 0 };

		for (int i = quarter * WINDOW_S / 4; i < (quarter + 1) * WINDOW_S / 4; i++) {
			const struct tally *tally = &region->tallies[(w->now_s + 1 + i) % WINDOW_S];

			sum.requests += tally->requests;
			sum.harmed += tally->harmed;
			sum.clearly_harmed += tally->clearly_harmed;
			n_harmed += tally->n_harmed;
		}
		if (sum.harmed <= CLEAR_SHARE * sum.requests)
			return HARM_NONE;
		if (sum.clearly_harmed <= CLEAR_SHARE * sum.requests)
			harm = HARM_AMBIGUOUS;
	}
	return n_harmed >= MIN_HARMED ? harm : HARM_NONE;
}

static const char *score_status(struct world *w, enum problem_severity status)
{
	struct scores *scores = &w->scores;
	enum harm harm = HARM_NONE;
	bool are_moved = false;

	for (const struct region *r = w->regions; r < w->regions + w->scenario->n_regions; r++) {
		enum harm lasting = lasting_harm(w, r);

		harm = MAX(harm, lasting);
		are_moved |= r->n_away_s >= WINDOW_S;
	}
	scores->ok_for_s = status == PROBLEM_INFO ? scores->ok_for_s + 1 : 0;
	scores->critical_s += status == PROBLEM_CRITICAL;
	scores->reported_s += status != PROBLEM_INFO && w->n_active;
	if (harm == HARM_CLEAR && status != PROBLEM_CRITICAL) {
		scores->missed_s++;
		return " WRONG: clients fail";
	}
	/* Cached answers keep clients away for one TTL after the GTM has let them return. */
	if (w->n_active && status == PROBLEM_INFO &&
	    (harm || (are_moved && scores->ok_for_s > w->scenario->ttl_s + 2))) {
		scores->silent_s++;
		return " WRONG: clients fail or are moved";
	}
	if (status == PROBLEM_CRITICAL && w->now_s > scores->exposed_until_s + GRACE_S) {
		scores->false_critical_s++;
		return " WRONG: no client fails";
	}
	return "";
}

/* Returns true if any client is away. */
static bool score_away(struct world *w, struct region *region)
{
	struct scores *scores = &w->scores;
	double away = region->away + region->rescued;
	double *peak = region == w->regions ? &scores->peak_away : &scores->peak_others_away;

	if (w->now_s >= region->allowed_until_s)
		region->allowed_away = region->allowed_later;
	if (region->allowed_away < 1)
		scores->away_s += fmax(0, away - region->allowed_away);
	*peak = fmax(*peak, region->away);
	region->n_away_s = region->away > CLEAR_SHARE ? region->n_away_s + 1 : 0;
	if (away > 0)
		scores->last_away_s = w->now_s + 1 - w->scenario->faults->start_s;
	return away > 0;
}

/* ---- the trace ---- */

static void trace_reasons(const struct world *w)
{
	static char before[SIM_GTMS][SIM_REGIONS][HEALTH_TEXT_MAX];
	char text[HEALTH_TEXT_MAX];

	for (int g = 0; g < w->scenario->n_gtms; g++) {
		for (int i = 0; i < w->scenario->n_regions; i++) {
			gtm_health_describe(&w->members[w->n_edges + g], i, text);
			if (strcmp(text, before[g][i]) == 0)
				continue;
			memcpy(before[g][i], text, sizeof(text));
			if (g == 0 || strcmp(text, before[0][i]) != 0)
				printf("      gtm-%d: %s: %s\n", g, w->regions[i].name,
				       text[0] ? text : "up");
		}
	}
}

static void trace_second(const struct world *w, enum problem_severity status, const char *verdict)
{
	static const char *const names[] = { "OK", "warning", "critical" };
	int since_s = w->now_s - w->scenario->faults->start_s;

	trace_reasons(w);
	if (since_s % (since_s < 0 ? 20 : since_s < 60 ? 1 : 5) != 0)
		return;
	printf("%+5d%c", since_s, w->n_active ? '*' : ' ');
	for (int i = 0; i < w->scenario->n_regions; i++) {
		const struct region *region = &w->regions[i];
		const struct tally *tally = &region->tallies[w->now_s % WINDOW_S];

		if (i < 4 || region->away > 0 || tally->n_harmed)
			printf("| %s load %4.0f away %3.0f%% fwd %3.0f%% bad %3.0f/%-4.0f",
			       region->name, w->loads[STEERED].regions[i], 100 * region->away,
			       100 * region->rescued, tally->harmed, tally->requests);
	}
	printf("| %s%s\n", names[status], verdict);
}

bool score_step(struct world *w)
{
	const struct scenario *s = w->scenario;
	int end_s = MAX(s->faults[0].end_s, s->faults[s->n_faults - 1].end_s);
	bool is_away = false;

	if (w->now_s >= FIRST_SCORED_S) {
		enum problem_severity status = cluster_status(w);

		for (int i = 0; i < s->n_regions; i++)
			is_away |= score_away(w, &w->regions[i]);
		const char *verdict = score_status(w, status);
		if (w->traces)
			trace_second(w, status, verdict);
	}
	for (int i = 0; i < s->n_regions; i++)
		w->regions[i].tallies[(w->now_s + 1) % WINDOW_S] = (struct tally){ 0 };
	w->scores.settled_for_s = is_away ? 0 : w->scores.settled_for_s + 1;
	return w->now_s < end_s + MAX_TAIL_S &&
	       (w->now_s < end_s + MIN_TAIL_S || w->scores.settled_for_s < WINDOW_S);
}

/* Over 10% more failures, over 3 s of the first region's requests, and over 3 standard deviations.
 */
static bool is_worse_than_off(const struct world *w)
{
	const struct scores *scores = &w->scores;
	double more = scores->failed[STEERED] - scores->failed[UNSTEERED];

	return more > 0.1 * scores->failed[UNSTEERED] && more > 3 * w->regions->spec->rps &&
	       more > 3 * sqrt(scores->variance);
}

void score_print(const struct world *w)
{
	const struct scores *s = &w->scores;
	const struct fault *fault = w->scenario->faults;
	bool is_global = fault->region == ANY && fault->scope != SCOPE_EVERYWHERE && fault->scope;

	printf("\"scope\": \"%s%s\", \"symptom\": \"%s\", \"duration\": %d, \"ttl\": %d, ",
	       scope_names[fault->scope], is_global ? "-anywhere" : "",
	       fault->scope ? symptom_names[fault->symptom] : "none", fault->end_s - fault->start_s,
	       w->scenario->ttl_s);
	printf("\"failures\": %.2f, \"away\": %.2f, \"status\": %d, \"worse\": %d, ",
	       fmax(0, s->avoidable_s), s->away_s, s->missed_s + s->silent_s + s->false_critical_s,
	       is_worse_than_off(w));
	printf("\"failed\": %.1f, \"failed_off\": %.1f, \"failed_oracle\": %.1f, ",
	       s->failed_s[STEERED], s->failed_s[UNSTEERED], s->failed_s[ORACLE]);
	printf("\"missed\": %d, \"silent\": %d, \"false_critical\": %d, \"critical\": %d, "
	       "\"reported\": %d, ",
	       s->missed_s, s->silent_s, s->false_critical_s, s->critical_s, s->reported_s);
	printf("\"last_bad\": %d, \"last_away\": %d, \"late_failed\": %.3f, \"peak_away\": %.3f, "
	       "\"peak_others_away\": %.3f, \"seconds\": %d",
	       s->last_bad_s, s->last_away_s, s->late_failed / fmax(1, s->late_requests),
	       s->peak_away, s->peak_others_away, w->now_s);
}
