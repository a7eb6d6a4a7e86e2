/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_rank: two speeds relate distance to RTT: that of light in fibre, which is a hard bound, and
 * that of a typical path, which has detours.
 */
#include "gtm/proximity/rtt_rank.h"

#include <math.h>

#include "core/base/clock.h"

#define LIGHT_MS_PER_KM 0.010 /* round trip */
#define USUAL_MS_PER_KM 0.015
#define WORST_MS_PER_KM 0.020

enum {
	ACCESS_MS = 35, /* a slow last mile adds this much at any location */
	PLACE_KM = 500, /* the precision of a location */
	UNKNOWN_MS = 60000,
	MOST_MEASURED = 3, /* regions to measure if the location is trusted */
	MOST_SEARCHED = 7, /* and if it is not */
	RETRIES = 12,      /* of the nearest region, within `max_age` */
};

static bool is_measured(const struct rtt_evidence *evidence, size_t region)
{
	return evidence->measured & region_bit(region);
}

void rtt_assess(const struct geo_baseline *baseline, struct rtt_evidence *evidence)
{
	size_t best = (size_t)__builtin_ctzll(evidence->measured), home = best;
	bool outruns_light = false;

	for (size_t i = 0; i < baseline->n_regions; i++) {
		if (!is_measured(evidence, i))
			continue;
		best = evidence->of[i].rtt_ms < evidence->of[best].rtt_ms ? i : best;
		home = place_is_nearer(evidence->km[i], evidence->km[home]) ? i : home;
		outruns_light |=
			evidence->of[i].rtt_ms < (evidence->km[i] - PLACE_KM) * LIGHT_MS_PER_KM;
	}
	evidence->best = (uint8_t)best;
	evidence->home = (uint8_t)home;
	if (outruns_light || evidence->km[best] < 0)
		evidence->trust = TRUST_NONE;
	else if (evidence->of[home].rtt_ms > evidence->km[home] * WORST_MS_PER_KM + ACCESS_MS)
		evidence->trust = TRUST_LOW;
	else
		evidence->trust = TRUST_HIGH;
}

/* ---- ranking ---- */

/* Estimates an unmeasured region's RTT from how much farther it is than the best measured one.
 * Without a location, the path is assumed to lead through that one. */
static double estimate_rtt_ms(const struct geo_baseline *baseline,
			      const struct rtt_evidence *evidence, size_t region, bool has_place)
{
	double km = has_place ? evidence->km[region] : baseline->km[evidence->best][region];

	if (km < 0)
		return UNKNOWN_MS;
	return evidence->of[evidence->best].rtt_ms +
	       (km - (has_place ? evidence->km[evidence->best] : 0)) * USUAL_MS_PER_KM;
}

static double margin_ms(const struct latency_conf *conf, double rtt_ms)
{
	return fmax((double)conf->margin_ms, rtt_ms * conf->margin_pct / 100);
}

static void move_up(uint8_t *order, size_t from, size_t to)
{
	uint8_t region = order[from];

	memmove(order + to + 1, order + to, from - to);
	order[to] = region;
}

void rtt_rank(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
	      enum rank_mode mode, uint8_t *order)
{
	enum geo_trust trust = mode == RANK_BY_ALL ? evidence->trust : TRUST_NONE;
	double at_worst_ms[PROX_MAX_REGIONS] = { 0 }, to_beat_ms[PROX_MAX_REGIONS] = { 0 };
	size_t first = 0;

	for (size_t i = 0; i < baseline->n_regions; i++) {
		bool measured = is_measured(evidence, i);
		double ms = measured ? evidence->of[i].rtt_ms
				     : estimate_rtt_ms(baseline, evidence, i, trust == TRUST_HIGH);
		double error_ms = measured ? evidence->of[i].error_ms : 0;

		at_worst_ms[i] = ms + error_ms;
		to_beat_ms[i] = ms - error_ms - margin_ms(baseline->conf, ms);
	}
	/* An estimate never wins first place, and an unmeasured nearest region keeps it. */
	bool is_open = is_measured(evidence, order[0]) || trust == TRUST_NONE;
	while (is_open && (at_worst_ms[evidence->best] < to_beat_ms[order[first]] ||
			   (first && !is_measured(evidence, order[first]))))
		first++;
	move_up(order, first, 0);
	for (size_t i = 2; i < baseline->n_regions; i++) {
		double its_ms = at_worst_ms[order[i]];
		size_t to = i;

		/* It may pass a near-equal region to overtake a clearly slower one. */
		for (size_t k = i - 1; k > 0 && its_ms < at_worst_ms[order[k]]; k--)
			to = its_ms < to_beat_ms[order[k]] ? k : to;
		move_up(order, i, to);
	}
}

/* ---- exploration ---- */

/* True if light from the network's location would take longer than the best RTT. If the location is
 * in doubt, the bound is the RTT to the nearest measured region. */
static bool cannot_be_faster(const struct geo_baseline *baseline,
			     const struct rtt_evidence *evidence, size_t region)
{
	double best_ms = evidence->of[evidence->best].rtt_ms;

	if (baseline->km[evidence->best][region] * LIGHT_MS_PER_KM > 2 * best_ms)
		return true; /* no location is near both regions */
	if (evidence->trust == TRUST_NONE)
		return false;
	if (evidence->trust == TRUST_HIGH)
		return evidence->km[region] * LIGHT_MS_PER_KM >
		       best_ms - margin_ms(baseline->conf, best_ms);
	return evidence->km[region] * LIGHT_MS_PER_KM > evidence->of[evidence->home].rtt_ms;
}

/* How badly the measurements fit a network that is located at this region. */
static double location_error(const struct geo_baseline *baseline,
			     const struct rtt_evidence *evidence, size_t region)
{
	double sum = 0;

	for (size_t i = 0; i < baseline->n_regions; i++) {
		if (!is_measured(evidence, i) || baseline->km[i][region] < 0)
			continue;
		double off = log((evidence->of[i].rtt_ms + ACCESS_MS / 2.0) /
				 (baseline->km[i][region] * USUAL_MS_PER_KM + ACCESS_MS));
		sum += off * off;
	}
	return sum;
}

/* The region with the lowest cost is explored first. */
static double exploration_cost(const struct geo_baseline *baseline,
			       const struct rtt_evidence *evidence, size_t region)
{
	if (!baseline->places[region].known)
		return UNKNOWN_MS;
	return evidence->trust == TRUST_HIGH ? evidence->km[region]
					     : location_error(baseline, evidence, region);
}

/* The nearest region may have recovered long ago, and no client goes there to measure it. */
static bool deserves_retry(const struct geo_baseline *baseline, const struct rtt_evidence *evidence)
{
	int64_t behind_s =
		(int64_t)evidence->of[evidence->home].age_s - evidence->of[evidence->best].age_s;

	return evidence->trust != TRUST_NONE &&
	       behind_s * MS_PER_S > baseline->conf->max_age_ms / RETRIES &&
	       !cannot_be_faster(baseline, evidence, evidence->home);
}

uint8_t rtt_candidate(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
		      region_set open)
{
	int most = evidence->trust == TRUST_HIGH ? MOST_MEASURED : MOST_SEARCHED;
	uint8_t candidate = NO_REGION;
	double least = INFINITY;

	if ((open & region_bit(evidence->home)) && deserves_retry(baseline, evidence))
		return evidence->home;
	if (__builtin_popcountll(evidence->measured) >= most ||
	    evidence->of[evidence->best].rtt_ms <= (double)baseline->conf->margin_ms)
		return NO_REGION;
	for (size_t i = 0; i < baseline->n_regions; i++) {
		if (!(open & ~evidence->measured & region_bit(i)) ||
		    cannot_be_faster(baseline, evidence, i))
			continue;
		double value = exploration_cost(baseline, evidence, i);
		if (value < least) {
			least = value;
			candidate = (uint8_t)i;
		}
	}
	return candidate;
}
