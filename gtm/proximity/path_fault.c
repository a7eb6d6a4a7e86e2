/* SPDX-License-Identifier: Apache-2.0
 *
 * path_fault: a move is an experiment. It ends if the network does no better in the next region,
 * because a network that has gone quiet behind a prefetching resolver looks like one that is cut
 * off, and a lossy access link like a lossy path.
 */
#include "gtm/proximity/path_fault.h"

#include "cluster/model/thresholds.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { LONG_AGO_S = INT32_MIN / 2 };

struct path_review {
	const struct path_context *context;
	const struct rtt_network *network;
	struct path_fault *fault;
	region_set served; /* some network of its /20 or /40 arrives there without loss */
};

int path_fault_add(struct rtt_network *network, size_t n_regions, uint8_t region,
		   const struct digest_row *row, mono_t now)
{
	struct path_fault *fault = network->fault;

	if (!fault) {
		fault = calloc(1, sizeof(*fault) + n_regions * sizeof(fault->in[0]));
		if (!fault)
			return err_new(-ENOMEM);
		fault->region = NO_REGION;
		fault->last_s = LONG_AGO_S;
		network->fault = fault;
	}
	(void)arrivals_merge(&fault->in[region], row, rtt_clock_s(now));
	fault->last_s = MAX(fault->last_s, fault->in[region].last_s);
	return 0;
}

/* ---- evidence ---- */

/* The regions whose latest report is `state`, with an arrival at or after `from_s`. */
static region_set regions_in_state(const struct path_fault *fault, size_t n_regions,
				   enum path_state state, int32_t from_s)
{
	region_set regions = 0;

	for (size_t i = 0; fault && i < n_regions; i++) {
		if (fault->in[i].state == state && fault->in[i].last_s >= from_s)
			regions |= region_bit(i);
	}
	return regions;
}

static region_set own_regions(const struct path_review *review, enum path_state state,
			      int32_t from_s)
{
	return regions_in_state(review->fault, review->context->baseline->n_regions, state, from_s);
}

/* When DNS last sent any network of the /20 or /40 to the region. */
static int32_t group_sent_s(const struct path_review *review, uint8_t region)
{
	const struct sent_clients *sent = review->context->sent;
	net_key wide = net_widen(review->network->key, NET_WIDE);
	int32_t subnet_s = sent_clients_age_s(sent, wide, region, SENT_AS_SUBNET);
	int32_t resolver_s = sent_clients_age_s(sent, wide, region, SENT_AS_RESOLVER);

	return review->context->now_s - MIN(subnet_s, resolver_s);
}

/* When DNS last sent the network to the region. While its neighbours are served there, only its own
 * subnet counts, and not if it has a resolver that they may be using. */
static int32_t network_sent_s(const struct path_review *review, uint8_t region)
{
	const struct path_context *context = review->context;
	net_key key = review->network->key;

	if (!(review->served & region_bit(region)))
		return group_sent_s(review, region);
	if (sent_clients_age_s(context->sent, key, region, SENT_AS_RESOLVER) < PATH_MEMORY_S)
		return LONG_AGO_S;
	return context->now_s - sent_clients_age_s(context->sent, key, region, SENT_AS_SUBNET);
}

static bool is_loss_suspected(const struct path_review *review, uint8_t region)
{
	const struct path_context *context = review->context;

	if (context->now_s < review->fault->ignores_loss_until_s)
		return false;
	if (own_regions(review, PATH_LOSSY, context->now_s - PATH_SILENCE_S) != region_bit(region))
		return false;
	if (!(context->spare & ~region_bit(region)))
		return false;
	return group_sent_s(review, region) > context->now_s - PATH_EVIDENCE_S - context->refresh_s;
}

static bool arrives_nowhere(const struct path_review *review)
{
	return own_regions(review, PATH_STOPPED, review->fault->last_s) != 0;
}

/* Within this time, the clients of a steady network follow a change in DNS. */
static int32_t follow_time_s(const struct path_context *context)
{
	return context->refresh_s + PATH_SILENCE_S;
}

/* The first region in the ranking can be suspected long after the network's last arrival there:
 * another GTM, or this one before a restart, may have moved it. */
static bool is_silence_suspected(const struct path_review *review, uint8_t region)
{
	const struct path_context *context = review->context;
	const struct path_fault *fault = review->fault;
	bool is_first = region == review->network->rankings[0];
	int32_t last_s = is_first ? fault->last_s : fault->in[region].last_s;

	if (fault->in[region].state != PATH_STOPPED && !(is_first && arrives_nowhere(review)))
		return false;
	if (!context->sees_all || !(context->up & ~region_bit(region)))
		return false;
	if (context->now_s - last_s > PATH_EVIDENCE_S + context->refresh_s)
		return false;
	int32_t sent_s = network_sent_s(review, region);

	if (sent_s <= context->changed_s[region])
		return false;
	if (sent_s <= fault->in[region].last_s)
		return false;
	/* Requests to another region may outlast the answer a little. */
	if (arrives_nowhere(review))
		return sent_s > fault->last_s - PATH_CONFIRM_S;
	return sent_s > context->now_s - follow_time_s(context);
}

/* ---- phases ---- */

static void enter_path_phase(const struct path_review *review, enum path_phase phase)
{
	review->fault->phase = phase;
	review->fault->phase_s = review->context->now_s;
	if (phase == PATH_USUAL)
		review->fault->region = NO_REGION;
}

/* Retries follow the wall clock, so that all GTMs make them together. */
static void avoid_region(const struct path_review *review)
{
	const struct path_context *context = review->context;
	struct path_fault *fault = review->fault;
	int32_t slot_s = (int32_t)(context->baseline->conf->trial_ms / MS_PER_S), period_s = slot_s;

	while (period_s <= context->now_s - fault->moved_s && period_s < PATH_RETRY_SLOTS * slot_s)
		period_s *= 2;
	fault->retry_s = context->now_s + period_s - (int32_t)(context->wall_s % period_s);
	if (fault->retry_s < fault->moved_s + slot_s)
		fault->retry_s += period_s;
	enter_path_phase(review, PATH_AVOIDED);
}

static bool is_path_suspected(const struct path_review *review, uint8_t region)
{
	if (!(review->context->up & region_bit(region))) {
		/* Its clients have been sent away. */
		review->fault->in[region].state = PATH_UNKNOWN;
		return false;
	}
	return review->fault->in[region].state == PATH_LOSSY ? is_loss_suspected(review, region)
							     : is_silence_suspected(review, region);
}

static void review_usual_path(const struct path_review *review)
{
	const struct path_context *context = review->context;
	struct path_fault *fault = review->fault;

	if (fault->region == NO_REGION || !is_path_suspected(review, fault->region)) {
		enter_path_phase(review, PATH_USUAL);
		for (size_t i = 0; i < context->baseline->n_regions; i++) {
			if (is_path_suspected(review, (uint8_t)i))
				fault->region = (uint8_t)i;
		}
		return;
	}
	fault->is_loss = fault->in[fault->region].state == PATH_LOSSY;
	/* A network that is served elsewhere may still be using earlier answers. */
	bool is_urgent = fault->is_loss || arrives_nowhere(review);

	if (context->now_s - fault->phase_s < (is_urgent ? PATH_CONFIRM_S : follow_time_s(context)))
		return;
	if (!fault->is_loss)
		fault->in[fault->region].state = PATH_STOPPED;
	fault->is_confirmed = false;
	fault->moved_s = context->now_s;
	avoid_region(review);
}

/* Returns true if the network does no better elsewhere, and sees to it that it does not move again
 * for the same reason. */
static bool dismiss_futile_move(const struct path_review *review)
{
	const struct path_context *context = review->context;
	struct path_fault *fault = review->fault;
	region_set others = ~region_bit(fault->region);
	region_set lossy = own_regions(review, PATH_LOSSY, fault->moved_s) & others;

	if (lossy || own_regions(review, PATH_ARRIVING, fault->moved_s) & others)
		fault->is_confirmed = true;
	if (fault->is_loss) {
		if (lossy)
			fault->ignores_loss_until_s = context->now_s + PATH_LOSS_HOLD_S;
		return lossy != 0;
	}
	if (fault->is_confirmed || context->now_s - fault->moved_s < follow_time_s(context))
		return false;
	memset(fault->in, 0, context->baseline->n_regions * sizeof(fault->in[0]));
	return true;
}

static void review_retried_path(const struct path_review *review)
{
	const struct path_fault *fault = review->fault;
	int32_t for_s = review->context->now_s - fault->phase_s;
	int32_t pause_s = fault->phase_s - fault->last_s - PATH_REPORT_S;

	/* Every resolver's answer expires meanwhile, and a slow network has time for a request. */
	if (for_s > MAX(PATH_TTL_S, pause_s) &&
	    network_sent_s(review, fault->region) >= fault->phase_s)
		avoid_region(review);
	else if (for_s > PATH_EVIDENCE_S)
		enter_path_phase(review, PATH_USUAL); /* DNS sends nobody there anyway */
}

static void review_moved_path(const struct path_review *review)
{
	const struct path_fault *fault = review->fault;
	enum path_state state = fault->in[fault->region].state;
	int32_t now_s = review->context->now_s;

	if (dismiss_futile_move(review)) {
		enter_path_phase(review, PATH_USUAL);
	} else if (state == PATH_ARRIVING) {
		if (fault->phase != PATH_PROBATION)
			enter_path_phase(review, PATH_PROBATION);
		else if (now_s - fault->phase_s >= PATH_PROBATION_S)
			enter_path_phase(review, PATH_USUAL);
	} else if (fault->phase == PATH_AVOIDED) {
		if (now_s >= fault->retry_s)
			enter_path_phase(review, PATH_RETRIED);
	} else if (fault->phase == PATH_PROBATION && state == PATH_LOSSY) {
		avoid_region(review);
	} else if (fault->phase == PATH_PROBATION) {
		enter_path_phase(review, PATH_RETRIED);
	} else {
		review_retried_path(review);
	}
}

/* ---- a group ---- */

static void list_moved_network(struct path_summary *summary, net_key key)
{
	for (size_t i = 0; i < PATH_MAX_LISTED && key; i++) {
		net_key listed = summary->listed[i];

		if (listed && listed < key)
			continue;
		summary->listed[i] = key;
		key = listed;
	}
}

static void summarize_path(const struct path_review *review, struct path_summary *summaries)
{
	const struct path_fault *fault = review->fault;

	for (size_t i = 0; i < review->context->baseline->n_regions; i++)
		summaries[i].n_seen += fault->in[i].state != PATH_UNKNOWN;
	if (fault->phase == PATH_USUAL || fault->phase == PATH_PROBATION || !fault->is_confirmed)
		return;
	summaries[fault->region].n_moved++;
	summaries[fault->region].n_lossy += fault->is_loss;
	list_moved_network(&summaries[fault->region], review->network->key);
}

bool path_faults_review(struct rtt_network *const *group, size_t n,
			const struct path_context *context, struct path_summary *summaries)
{
	struct path_review review = { .context = context };
	bool is_changed = false;

	for (size_t i = 0; i < n; i++)
		review.served |= regions_in_state(group[i]->fault, context->baseline->n_regions,
						  PATH_ARRIVING, context->now_s - PATH_EVIDENCE_S);
	for (size_t i = 0; i < n; i++) {
		struct path_fault *fault = review.fault = group[i]->fault;

		if (!fault)
			continue;
		enum path_phase before = fault->phase;

		review.network = group[i];
		if (context->now_s - fault->last_s > PATH_MEMORY_S) {
			is_changed |= before != PATH_USUAL;
			free(TAKE(group[i]->fault));
			continue;
		}
		if (before == PATH_USUAL)
			review_usual_path(&review);
		else
			review_moved_path(&review);
		bool is_alone =
			fault->phase == PATH_USUAL || review.served & region_bit(fault->region);

		is_changed |= fault->phase != before || fault->takes_group == is_alone;
		fault->takes_group = !is_alone;
		summarize_path(&review, summaries);
	}
	return is_changed;
}

void path_faults_write(struct rtt_network *const *group, size_t n, struct prox_draft *draft)
{
	const struct path_fault *lead = NULL;

	for (size_t i = 0; i < n; i++) {
		const struct path_fault *fault = group[i]->fault;
		const struct prefix where = net_prefix(group[i]->key);

		if (!fault || fault->phase == PATH_USUAL)
			continue;
		if (!fault->takes_group)
			prox_draft_impair(draft, &where, fault->region,
					  fault->phase == PATH_AVOIDED);
		else if (!lead || lead->phase == PATH_AVOIDED)
			lead = fault;
	}
	if (!lead)
		return;
	const struct prefix around = net_prefix(net_widen(group[0]->key, NET_WIDE));

	prox_draft_impair(draft, &around, lead->region, lead->phase == PATH_AVOIDED);
}
