/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_network: an exploration sends the whole network to another region for a time slot, instead of
 * sampling queries at random. A cached answer is therefore valid for its whole ECS scope.
 */
#include "gtm/proximity/rtt_network.h"

#include <math.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"

enum {
	MAX_READINGS = 24,
	HALF_LIFE_MS = 20 * 60 * 1000, /* of a reading's weight against newer ones */
	DAY_MS = 24 * 3600 * 1000,
	MOST_IN_VAIN = 7,
	ONE_TURN_IN = 20,
	ONE_TURN_IN_DOUBT = 5,
};
#define ERROR_OF_MEDIAN 1.86 /* times the spread, over the square root of the sample count */

static const uint8_t *orders_unmeasured(const struct ground *ground, net_key key)
{
	const struct prefix prefix = net_prefix(key);

	return near_map_match(ground->map, span_of(prefix.ip, prefix.len)).leaf->orders;
}

struct network *network_new(const struct ground *ground, net_key key)
{
	struct network *network = calloc(1, sizeof(*network) + N_NEAR_WAYS * ground->n_regions);
	const struct prefix prefix = net_prefix(key);
	const struct addr addr = addr_from_ip(span_of(prefix.ip, prefix.len), 0);
	const struct client_net client = client_net_of_addr(&addr);
	struct geo_origin origin;

	if (!network)
		return NULL;
	network->key = key;
	network->trial = NO_REGION;
	for (size_t way = 0; way < N_NEAR_WAYS; way++)
		network->challenged_at[way] = MONO_NEVER;
	memcpy(network->orders, orders_unmeasured(ground, key), N_NEAR_WAYS * ground->n_regions);
	if (ground->geo) {
		geo_locate(ground->geo, &client, &origin);
		network->place = origin.place;
	}
	return network;
}

void network_free(struct network *network)
{
	free(network->readings);
	free(network);
}

/* ---- readings ------------------------------------------------------------------------------- */

/* The slot of the same reporter, a new one, or the oldest. NULL: out of memory. */
static struct reading *place_for(struct network *network, const struct reading *reading)
{
	struct reading *oldest = network->readings;

	for (size_t i = 0; i < network->n_readings; i++) {
		struct reading *old = &network->readings[i];

		if (old->region == reading->region &&
		    (old->teller == reading->teller || old->teller == TELLER_RECALLED))
			return old;
		oldest = mono_before(old->at, oldest->at) ? old : oldest;
	}
	if (network->n_readings == MAX_READINGS)
		return oldest;
	struct reading *more =
		reallocarray(network->readings, network->n_readings + 1u, sizeof(*more));
	if (!more)
		return NULL;
	network->readings = more;
	more[network->n_readings] = *reading;
	return &more[network->n_readings++];
}

int network_hear(struct network *network, const struct near_conf *conf,
		 const struct reading *reading)
{
	struct reading *place = place_for(network, reading);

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

static void due_by(struct network *network, mono_t at)
{
	network->due_at = mono_min(network->due_at, at);
}

static void forget_old(struct network *network, int64_t max_age_ms, mono_t now)
{
	for (size_t i = network->n_readings; i-- > 0;) {
		mono_t ends = mono_add_ms(network->readings[i].at, max_age_ms);

		if (mono_before(now, ends))
			due_by(network, ends);
		else
			network->readings[i] = network->readings[--network->n_readings];
	}
}

static struct digest_row merge(const struct network *network, const struct reading *newest,
			       mono_t now)
{
	double say = 0, rtt_us = 0, spread_us = 0, n = 0;

	for (size_t i = 0; i < network->n_readings; i++) {
		const struct reading *reading = &network->readings[i];

		if (reading->region != newest->region)
			continue;
		double its = reading->n_samples *
			     exp2((double)mono_diff_ms(reading->at, newest->at) / HALF_LIFE_MS);
		say += its;
		rtt_us += its * reading->rtt_us;
		spread_us += its * reading->spread_us;
		n += reading->n_samples;
	}
	return (struct digest_row){
		.net = network->key,
		.rtt_us = (uint32_t)(rtt_us / say),
		.spread_us = (uint32_t)(spread_us / say),
		.n_samples = (uint32_t)fmin(n, UINT32_MAX),
		.age_s = (uint32_t)(mono_diff_ms(now, newest->at) / MS_PER_S),
	};
}

region_set network_rows(const struct network *network, mono_t now, struct digest_row *ret_rows)
{
	const struct reading *newest[NEAR_MAX_REGIONS] = { NULL };
	region_set told = 0;

	for (size_t i = 0; i < network->n_readings; i++) {
		const struct reading *reading = &network->readings[i];

		if (!newest[reading->region] ||
		    mono_before(newest[reading->region]->at, reading->at))
			newest[reading->region] = reading;
	}
	for (size_t i = 0; i < network->n_readings; i++) {
		const struct reading *reading = &network->readings[i];

		if (reading == newest[reading->region])
			ret_rows[reading->region] = merge(network, reading, now);
		told |= region_bit(reading->region);
	}
	return told;
}

void network_evidence(const struct network *network, const struct ground *ground, mono_t now,
		      struct evidence *ret_evidence)
{
	struct digest_row rows[NEAR_MAX_REGIONS] = { 0 };

	(void)network_rows(network, now, rows);
	ret_evidence->measured = 0;
	for (size_t i = 0; i < ground->n_regions; i++) {
		ret_evidence->of[i] = (struct evidence_of){
			.rtt_ms = rows[i].rtt_us / 1000.0,
			.error_ms = ERROR_OF_MEDIAN * rows[i].spread_us / 1000 /
				    sqrt(fmin(fmax(rows[i].n_samples, 1), DIGEST_MEDIAN_OF)),
			.n_samples = rows[i].n_samples,
			.age_s = rows[i].age_s,
		};
		if (ret_evidence->of[i].n_samples >= ground->conf->min_samples)
			ret_evidence->measured |= region_bit(i);
	}
	if (!ret_evidence->measured)
		return;
	place_distances_km(network->place, ground->places, ground->n_regions, ret_evidence->km);
	evidence_weigh(ground, ret_evidence);
}

/* ---- the current ranking ---- */

/* Readings from the saved state have already passed the hold time. */
static bool is_recalled(const struct network *network)
{
	for (size_t i = 0; network->weight == 0 && i < network->n_readings; i++) {
		if (network->readings[i].teller == TELLER_RECALLED)
			return true;
	}
	return false;
}

static bool review_order(struct network *network, const struct ground *ground,
			 const struct evidence *evidence, enum near_way way, mono_t now)
{
	size_t n = ground->n_regions;
	uint8_t *order = network->orders + way * n, better[NEAR_MAX_REGIONS];

	/* Starts from the baseline, so that GTMs with equal readings always agree. */
	memcpy(better, orders_unmeasured(ground, network->key) + way * n, n);
	if (evidence->measured)
		evidence_rank(ground, evidence, way, better);
	if (memcmp(better, order, n) == 0) {
		network->challenged_at[way] = MONO_NEVER;
		return false;
	}
	if (mono_before(now, network->challenged_at[way]) || network->challenger[way] != better[0])
		network->challenged_at[way] = now;
	network->challenger[way] = better[0];

	mono_t held_until = mono_add_ms(network->challenged_at[way], ground->conf->hold_ms);
	if (mono_before(now, held_until) && evidence->measured && !is_recalled(network)) {
		due_by(network, held_until);
		return false;
	}
	memcpy(order, better, n);
	network->challenged_at[way] = MONO_NEVER;
	return true;
}

/* ---- exploration ---- */

static bool has_trials_left(struct network *network, const struct near_conf *conf, mono_t now)
{
	if (!mono_before(now, network->day_ends)) {
		network->day_ends = mono_add_ms(now, DAY_MS);
		network->n_trials = network->n_in_vain = 0;
	}
	return network->n_in_vain < MOST_IN_VAIN &&
	       (double)((network->n_trials + 1) * conf->trial_ms) <= DAY_MS * conf->trial_pct / 100;
}

/* A change that lasts less than the hold time does not restart exploration. */
static bool wants_trial(struct network *network, const struct ground *ground,
			const struct evidence *evidence, mono_t now)
{
	if (evidence_candidate(ground, evidence, ~(region_set)0) == NO_REGION) {
		network->trials_from = MONO_NEVER;
		return false;
	}
	network->trials_from =
		mono_min(network->trials_from, mono_add_ms(now, ground->conf->hold_ms));
	if (mono_before(now, network->trials_from))
		due_by(network, network->trials_from);
	return !mono_before(now, network->trials_from);
}

/* Adjacent networks explore in the same slot, because they may share a resolver without ECS. */
static int64_t turns_to_wait(net_key key, enum credit credit, int64_t turn)
{
	const struct prefix around = net_prefix(net_widen(key, NET_WIDE));
	uint64_t one_in = credit == CREDIT_GOOD ? ONE_TURN_IN : ONE_TURN_IN_DOUBT;

	return (int64_t)((hash_fixed(span_of(around.ip, around.len), 0) - (uint64_t)turn) % one_in);
}

static uint8_t review_trial(struct network *network, const struct ground *ground,
			    const struct evidence *evidence, struct moment moment, region_set open)
{
	int64_t turn_ms = ground->conf->trial_ms, turn = moment.wall_ms / turn_ms;
	mono_t began = mono_add_ms(moment.now, -(moment.wall_ms % turn_ms));

	if (network->trial != NO_REGION && network->trial_turn == turn) {
		due_by(network, mono_add_ms(began, turn_ms));
		return network->trial;
	}
	/* No client came: its resolver may query less often than the TTL, and miss every slot. If
	 * the GeoIP location is in doubt, the network moves to the next slot from now on. */
	if (network->trial != NO_REGION && evidence->measured && evidence->credit != CREDIT_GOOD &&
	    !evidence->of[network->trial].n_samples)
		network->turn_shift++;
	if (!evidence->measured || !wants_trial(network, ground, evidence, moment.now))
		return NO_REGION;
	if (!has_trials_left(network, ground->conf, moment.now)) {
		due_by(network, network->day_ends);
		return NO_REGION;
	}
	int64_t n_turns = turns_to_wait(network->key, evidence->credit, turn - network->turn_shift);
	bool is_time = n_turns == 0 && moment.wall_ms % turn_ms < turn_ms / 2;
	uint8_t candidate = is_time ? evidence_candidate(ground, evidence, open) : NO_REGION;

	due_by(network, mono_add_ms(began, MAX(n_turns, 1) * turn_ms));
	if (candidate != NO_REGION) {
		network->trial_turn = turn;
		network->n_trials++;
		network->n_in_vain++;
	}
	return candidate;
}

bool network_review(struct network *network, const struct ground *ground, struct moment moment,
		    region_set open)
{
	struct evidence evidence;

	network->due_at = MONO_NEVER;
	forget_old(network, ground->conf->max_age_ms, moment.now);
	network_evidence(network, ground, moment.now, &evidence);

	bool changed = review_order(network, ground, &evidence, NEAR_BY_ALL, moment.now);
	if (ground->ranks_by_latency)
		changed |= review_order(network, ground, &evidence, NEAR_BY_LATENCY, moment.now);

	uint8_t n_measured = (uint8_t)__builtin_popcountll(evidence.measured);
	changed |= !n_measured != !network->n_measured;
	network->n_in_vain = n_measured > network->n_measured ? 0 : network->n_in_vain;
	network->n_measured = n_measured;
	network->weight = 0;
	for (size_t i = 0; n_measured && i < ground->n_regions; i++)
		network->weight = MAX(network->weight, evidence.of[i].n_samples);

	uint8_t trial = review_trial(network, ground, &evidence, moment, open);
	changed |= trial != network->trial;
	network->trial = trial;
	return changed;
}
