/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_ranking_exploration: ranks the regions by one client network's measured latency, and explores
 * regions that may be faster.
 *
 * An exploration sends the whole network to another region for a time slot, instead of sampling
 * queries at random. A cached answer is therefore valid for its whole ECS scope.
 */
#include "gtm/proximity/rtt_ranking_exploration.h"

#include <math.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/proximity/region_latency.h"

/* The RTT of a distance is between that of light in fibre, a hard bound, and that of a bad path. */
#define LIGHT_MS_PER_KM 0.010 /* round trip */
#define WORST_MS_PER_KM 0.020

enum {
	ACCESS_MS = 35,    /* a slow last mile adds this much at any location */
	PLACE_KM = 500,    /* the precision of a location */
	LONG_PATH_MS = 25, /* above the best RTT */
	UNKNOWN_MS = 60000,
	MOST_MEASURED = 3, /* regions to measure if the location is trusted */
	MOST_SEARCHED = 7, /* and if it is not */
	RETRIES = 12,      /* of the nearest region, within `max_age` */
};

static bool is_measured(const struct rtt_evidence *evidence, size_t region)
{
	return evidence->measured & region_bit(region);
}

/* Needs a measured region. */
static void rtt_assess(const struct geo_baseline *baseline, struct rtt_evidence *evidence)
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

/* Moves regions up in `order` as far as they are clearly better than those before them. Needs a
 * measured region. */
static void rtt_rank(const struct geo_baseline *baseline, const struct rtt_evidence *evidence,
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

/* ---- which region to explore ---- */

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

/* ---- life cycle ---- */

enum {
	MAX_READINGS = 24,
	HALF_LIFE_MS = 20 * 60 * 1000, /* of a reading's weight against newer ones */
	DAY_MS = 24 * 3600 * 1000,
	MAX_FRUITLESS = 7,
	SLOT_PERIOD = 20,
	SLOT_PERIOD_IN_DOUBT = 5,
};
#define ERROR_OF_MEDIAN 1.86 /* times the spread, over the square root of the sample count */

static const uint8_t *baseline_rankings(const struct geo_baseline *baseline, net_key key)
{
	const struct prefix prefix = net_prefix(key);

	return prox_map_match(baseline->map, span_of(prefix.ip, prefix.len)).leaf->rankings;
}

struct rtt_network *rtt_network_new(const struct geo_baseline *baseline, net_key key)
{
	struct rtt_network *network =
		calloc(1, sizeof(*network) + (N_RANK_MODES + 1) * baseline->n_regions);
	const struct prefix prefix = net_prefix(key);
	const struct addr addr = addr_from_ip(span_of(prefix.ip, prefix.len), 0);
	const struct client_net client = client_net_of_addr(&addr);
	struct geo_origin origin;

	if (!network)
		return NULL;
	network->key = key;
	network->exploring = NO_REGION;
	for (size_t mode = 0; mode < N_RANK_MODES; mode++)
		network->challenged_at[mode] = MONO_NEVER;
	memcpy(network->rankings, baseline_rankings(baseline, key),
	       N_RANK_MODES * baseline->n_regions);
	if (baseline->geo) {
		geo_locate(baseline->geo, &client, &origin);
		network->place = origin.place;
	}
	return network;
}

void rtt_network_free(struct rtt_network *network)
{
	free(network->readings);
	free(network->fault);
	free(network);
}

/* ---- readings ---- */

/* The slot of the same reporter, a new one, or the oldest. NULL: out of memory. */
static struct rtt_reading *reading_slot(struct rtt_network *network,
					const struct rtt_reading *reading)
{
	struct rtt_reading *oldest = network->readings;

	for (size_t i = 0; i < network->n_readings; i++) {
		struct rtt_reading *old = &network->readings[i];

		if (old->region == reading->region &&
		    (old->reporter == reading->reporter || old->reporter == REPORTER_SAVED))
			return old;
		oldest = mono_before(old->at, oldest->at) ? old : oldest;
	}
	if (network->n_readings == MAX_READINGS)
		return oldest;
	struct rtt_reading *more =
		reallocarray(network->readings, network->n_readings + 1u, sizeof(*more));
	if (!more)
		return NULL;
	network->readings = more;
	more[network->n_readings] = *reading;
	return &more[network->n_readings++];
}

int rtt_network_add(struct rtt_network *network, const struct latency_conf *conf,
		    const struct rtt_reading *reading)
{
	struct rtt_reading *place = reading_slot(network, reading);

	if (!place)
		return err_new(-ENOMEM);
	/* A few samples, after a quiet night or an edge's restart, do not replace many. */
	if (place->region != reading->region ||
	    reading->n_samples >= MIN(place->n_samples, conf->min_samples))
		*place = *reading;
	else if (fabs((double)place->rtt_us - reading->rtt_us) < place->rtt_us / 4.0)
		place->at = reading->at;
	network->due_at = MONO_ZERO;
	return 0;
}

static void review_by(struct rtt_network *network, mono_t at)
{
	network->due_at = mono_min(network->due_at, at);
}

static void expire_readings(struct rtt_network *network, int64_t max_age_ms, mono_t now)
{
	for (size_t i = network->n_readings; i-- > 0;) {
		mono_t ends = mono_add_ms(network->readings[i].at, max_age_ms);

		if (mono_before(now, ends))
			review_by(network, ends);
		else
			network->readings[i] = network->readings[--network->n_readings];
	}
}

static struct digest_row merge_readings(const struct rtt_network *network,
					const struct rtt_reading *newest, mono_t now)
{
	double weight = 0, rtt_us = 0, spread_us = 0, n = 0;

	for (size_t i = 0; i < network->n_readings; i++) {
		const struct rtt_reading *reading = &network->readings[i];

		if (reading->region != newest->region)
			continue;
		double its = reading->n_samples *
			     exp2((double)mono_diff_ms(reading->at, newest->at) / HALF_LIFE_MS);
		weight += its;
		rtt_us += its * reading->rtt_us;
		spread_us += its * reading->spread_us;
		n += reading->n_samples;
	}
	return (struct digest_row){
		.net = network->key,
		.rtt_us = (uint32_t)(rtt_us / weight),
		.spread_us = (uint32_t)(spread_us / weight),
		.n_samples = (uint32_t)fmin(n, UINT32_MAX),
		.age_s = (uint32_t)(mono_diff_ms(now, newest->at) / MS_PER_S),
	};
}

region_set rtt_network_rows(const struct rtt_network *network, mono_t now,
			    struct digest_row *ret_rows)
{
	const struct rtt_reading *newest[PROX_MAX_REGIONS] = { NULL };
	region_set reported = 0;

	for (size_t i = 0; i < network->n_readings; i++) {
		const struct rtt_reading *reading = &network->readings[i];

		if (!newest[reading->region] ||
		    mono_before(newest[reading->region]->at, reading->at))
			newest[reading->region] = reading;
	}
	for (size_t i = 0; i < network->n_readings; i++) {
		const struct rtt_reading *reading = &network->readings[i];

		if (reading == newest[reading->region])
			ret_rows[reading->region] = merge_readings(network, reading, now);
		reported |= region_bit(reading->region);
	}
	return reported;
}

void rtt_network_evidence(const struct rtt_network *network, const struct geo_baseline *baseline,
			  mono_t now, struct rtt_evidence *ret_evidence)
{
	struct digest_row rows[PROX_MAX_REGIONS] = { 0 };

	(void)rtt_network_rows(network, now, rows);
	ret_evidence->measured = 0;
	for (size_t i = 0; i < baseline->n_regions; i++) {
		ret_evidence->of[i] = (struct region_rtt){
			.rtt_ms = rows[i].rtt_us / 1000.0,
			.error_ms = ERROR_OF_MEDIAN * rows[i].spread_us / 1000 /
				    sqrt(fmin(fmax(rows[i].n_samples, 1), DIGEST_MEDIAN_OF)),
			.n_samples = rows[i].n_samples,
			.age_s = rows[i].age_s,
		};
		if (ret_evidence->of[i].n_samples >= baseline->conf->min_samples)
			ret_evidence->measured |= region_bit(i);
	}
	if (!ret_evidence->measured)
		return;
	place_distances_km(network->place, baseline->places, baseline->n_regions, ret_evidence->km);
	rtt_assess(baseline, ret_evidence);
}

/* ---- the current ranking ---- */

/* Readings from the saved state have already passed the hold time. */
static bool is_from_saved_state(const struct rtt_network *network)
{
	for (size_t i = 0; network->weight == 0 && i < network->n_readings; i++) {
		if (network->readings[i].reporter == REPORTER_SAVED)
			return true;
	}
	return false;
}

static bool review_ranking(struct rtt_network *network, const struct geo_baseline *baseline,
			   const struct rtt_evidence *evidence, enum rank_mode mode, mono_t now)
{
	size_t n = baseline->n_regions;
	uint8_t *order = network->rankings + mode * n, better[PROX_MAX_REGIONS];

	/* Starts from the baseline, so that GTMs with equal readings always agree. */
	memcpy(better, baseline_rankings(baseline, network->key) + mode * n, n);
	if (evidence->measured)
		rtt_rank(baseline, evidence, mode, better);
	if (memcmp(better, order, n) == 0) {
		network->challenged_at[mode] = MONO_NEVER;
		return false;
	}
	if (mono_before(now, network->challenged_at[mode]) ||
	    network->challenger[mode] != better[0])
		network->challenged_at[mode] = now;
	network->challenger[mode] = better[0];

	mono_t held_until = mono_add_ms(network->challenged_at[mode], baseline->conf->hold_ms);
	if (mono_before(now, held_until) && evidence->measured && !is_from_saved_state(network)) {
		review_by(network, held_until);
		return false;
	}
	memcpy(order, better, n);
	network->challenged_at[mode] = MONO_NEVER;
	return true;
}

static double expected_rtt_ms(const struct geo_baseline *baseline,
			      const struct rtt_evidence *evidence, size_t region)
{
	return is_measured(evidence, region)
		       ? evidence->of[region].rtt_ms
		       : estimate_rtt_ms(baseline, evidence, region, evidence->trust == TRUST_HIGH);
}

/* The samples of the first region are the weight, so that spilling over does not change it. */
static void weigh_network(struct rtt_network *network, const struct geo_baseline *baseline,
			  const struct rtt_evidence *evidence)
{
	uint8_t *added_ms = network->rankings + N_RANK_MODES * baseline->n_regions,
		first = network->rankings[0];
	double first_ms = expected_rtt_ms(baseline, evidence, first);

	network->weight =
		evidence->of[is_measured(evidence, first) ? first : evidence->best].n_samples;
	for (size_t i = 0; i < baseline->n_regions; i++) {
		int ms = (int)(expected_rtt_ms(baseline, evidence, i) - first_ms);

		added_ms[i] = is_measured(evidence, i) || ms < LONG_PATH_MS
				      ? (uint8_t)MIN(MAX(ms, 0), ADDED_MS_UNKNOWN - 1)
				      : ADDED_MS_UNKNOWN;
	}
}

/* ---- when to explore ---- */

static bool may_explore_today(struct rtt_network *network, const struct latency_conf *conf,
			      mono_t now)
{
	if (!mono_before(now, network->day_ends)) {
		network->day_ends = mono_add_ms(now, DAY_MS);
		network->n_explorations = network->n_fruitless = 0;
	}
	return network->n_fruitless < MAX_FRUITLESS &&
	       (double)((network->n_explorations + 1) * conf->trial_ms) <=
		       DAY_MS * conf->trial_pct / 100;
}

/* A change that lasts less than the hold time does not restart exploration. */
static bool wants_exploration(struct rtt_network *network, const struct geo_baseline *baseline,
			      const struct rtt_evidence *evidence, mono_t now)
{
	if (rtt_candidate(baseline, evidence, ~(region_set)0) == NO_REGION) {
		network->explore_from = MONO_NEVER;
		return false;
	}
	network->explore_from =
		mono_min(network->explore_from, mono_add_ms(now, baseline->conf->hold_ms));
	if (mono_before(now, network->explore_from))
		review_by(network, network->explore_from);
	return !mono_before(now, network->explore_from);
}

/* Adjacent networks explore in the same slot, because they may share a resolver without ECS. */
static int64_t slots_to_wait(net_key key, enum geo_trust trust, int64_t slot)
{
	const struct prefix around = net_prefix(net_widen(key, NET_WIDE));
	uint64_t one_in = trust == TRUST_HIGH ? SLOT_PERIOD : SLOT_PERIOD_IN_DOUBT;

	return (int64_t)((hash_fixed(span_of(around.ip, around.len), 0) - (uint64_t)slot) % one_in);
}

static uint8_t review_exploration(struct rtt_network *network, const struct geo_baseline *baseline,
				  const struct rtt_evidence *evidence, struct steer_time moment,
				  region_set open)
{
	int64_t slot_ms = baseline->conf->trial_ms, slot = moment.wall_ms / slot_ms;
	mono_t began = mono_add_ms(moment.now, -(moment.wall_ms % slot_ms));

	if (network->exploring != NO_REGION && network->explore_slot == slot) {
		review_by(network, mono_add_ms(began, slot_ms));
		return network->exploring;
	}
	/* No client came: its resolver may query less often than the TTL, and miss every slot. If
	 * the GeoIP location is in doubt, the network moves to the next slot from now on. */
	if (network->exploring != NO_REGION && evidence->measured &&
	    evidence->trust != TRUST_HIGH && !evidence->of[network->exploring].n_samples)
		network->slot_shift++;
	if (!evidence->measured || !wants_exploration(network, baseline, evidence, moment.now))
		return NO_REGION;
	if (!may_explore_today(network, baseline->conf, moment.now)) {
		review_by(network, network->day_ends);
		return NO_REGION;
	}
	int64_t n_slots = slots_to_wait(network->key, evidence->trust, slot - network->slot_shift);
	bool is_time = n_slots == 0 && moment.wall_ms % slot_ms < slot_ms / 2;
	uint8_t candidate = is_time ? rtt_candidate(baseline, evidence, open) : NO_REGION;

	review_by(network, mono_add_ms(began, MAX(n_slots, 1) * slot_ms));
	if (candidate != NO_REGION) {
		network->explore_slot = slot;
		network->n_explorations++;
		network->n_fruitless++;
	}
	return candidate;
}

bool rtt_network_review(struct rtt_network *network, const struct geo_baseline *baseline,
			struct steer_time moment, region_set open)
{
	struct rtt_evidence evidence;

	network->due_at = MONO_NEVER;
	expire_readings(network, baseline->conf->max_age_ms, moment.now);
	rtt_network_evidence(network, baseline, moment.now, &evidence);

	bool changed = review_ranking(network, baseline, &evidence, RANK_BY_ALL, moment.now);
	if (baseline->ranks_by_latency)
		changed |=
			review_ranking(network, baseline, &evidence, RANK_BY_LATENCY, moment.now);

	uint8_t n_measured = (uint8_t)__builtin_popcountll(evidence.measured);
	changed |= !n_measured != !network->n_measured;
	network->n_fruitless = n_measured > network->n_measured ? 0 : network->n_fruitless;
	network->n_measured = n_measured;
	network->weight = 0;
	if (evidence.measured)
		weigh_network(network, baseline, &evidence);

	uint8_t exploring = review_exploration(network, baseline, &evidence, moment, open);
	changed |= exploring != network->exploring;
	network->exploring = exploring;
	return changed;
}
