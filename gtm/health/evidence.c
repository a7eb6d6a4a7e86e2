/* SPDX-License-Identifier: Apache-2.0
 *
 * evidence: a CUSUM test finds a target that fails. It counts requests, so it takes longer under
 * light traffic. Windows overlap, so each counts for the time that has passed.
 */
#include "gtm/health/evidence.h"

#include <math.h>
#include <string.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

void evidence_window_fill(struct evidence_window *window, double unlisted_rps, double sampled_rps)
{
	struct error_counts *counts = &window->counts;

	unlisted_rps = fmax(unlisted_rps, 0);
	/* The reported load is smoothed and rounded, so it may be 0 under light traffic. */
	window->load_rps = fmax(counts->load_rps, (double)counts->all.requests / ERROR_WINDOW_S) +
			   unlisted_rps;
	counts->all.requests += (uint32_t)(ERROR_WINDOW_S * fmin(unlisted_rps, sampled_rps));
}

static struct error_ratio ratio_without(struct error_ratio all, struct error_ratio part)
{
	return (struct error_ratio){ all.requests - part.requests, all.failures - part.failures };
}

static struct error_ratio ordinary_counts(const struct error_counts *counts)
{
	return ratio_without(ratio_without(counts->all, counts->ignored), counts->suspects);
}

struct error_ratio evidence_counted(const struct evidence *evidence)
{
	return ratio_without(evidence->window.counts.all, evidence->window.counts.ignored);
}

void attempts_add(struct attempts *sum, struct error_ratio count, int64_t elapsed_ms)
{
	double weight = (double)elapsed_ms / (ERROR_WINDOW_S * MS_PER_S);

	sum->requests += count.requests * weight;
	sum->failures += count.failures * weight;
}

static void attempts_scale(struct attempts *sum, double factor)
{
	sum->requests *= factor;
	sum->failures *= factor;
}

/* ---- the groups ---- */

/* A slot's failures include those of the window, which are not added yet. Otherwise groups that
 * begin to fail together would displace each other, and be compared as part of the rest. */
static void evidence_take_group(struct evidence *evidence, struct error_group group)
{
	struct evidence_group *least = NULL;
	double fewest = group.count.failures;

	for (size_t i = error_slots_begin(group.key); i < error_slots_end(group.key); i++) {
		struct evidence_group *slot = &evidence->groups[i];
		double failures = slot->here.failures +
				  error_counts_group(&evidence->window.counts, slot->key).failures;

		if (slot->key == group.key)
			return;
		if (failures < fewest) {
			least = slot;
			fewest = failures;
		}
	}
	if (least)
		*least = (struct evidence_group){ .key = group.key };
}

/* Splits a window by the target's groups. */
static void evidence_split(const struct evidence *evidence, const struct error_counts *counts,
			   struct error_ratio ret_groups[ERROR_MAX_GROUPS + 1])
{
	struct error_ratio rest = ordinary_counts(counts);

	for (size_t i = 0; i < ERROR_MAX_GROUPS; i++) {
		uint32_t key = evidence->groups[i].key;

		ret_groups[i] = key ? error_counts_group(counts, key) : (struct error_ratio){ 0 };
		if (i < ERROR_MAX_KINDS)
			rest = ratio_without(rest, ret_groups[i]);
	}
	ret_groups[EVIDENCE_REST] = rest;
}

/* The target's own counts do not fade while it has few requests, because it may have lost them. */
static void evidence_decay(struct evidence *evidence, const struct evidence_step *step)
{
	double kept = exp(-(double)step->elapsed_ms / (EVIDENCE_S * MS_PER_S));
	double kept_here =
		evidence->all.requests > EVIDENCE_S && evidence->window.counts.all.requests ? kept
											    : 1;

	attempts_scale(&evidence->all, kept_here);
	attempts_scale(&evidence->suspects, kept_here);
	for (size_t i = 0; i < ARRAY_LEN(evidence->groups); i++) {
		attempts_scale(&evidence->groups[i].here, kept_here);
		for (enum peers peers = 0; peers < N_PEERS; peers++)
			attempts_scale(&evidence->groups[i].there[peers], kept);
	}
}

static void evidence_count(struct evidence *evidence, const struct evidence_step *step)
{
	const struct error_counts *counts = &evidence->window.counts;
	struct error_ratio split[ERROR_MAX_GROUPS + 1];

	evidence_decay(evidence, step);
	for (size_t i = 0; i < ERROR_MAX_GROUPS; i++) {
		if (counts->groups[i].count.failures)
			evidence_take_group(evidence, counts->groups[i]);
	}
	evidence_split(evidence, counts, split);
	for (size_t i = 0; i < ARRAY_LEN(split); i++)
		attempts_add(&evidence->groups[i].here, split[i], step->elapsed_ms);
	attempts_add(&evidence->all, evidence_counted(evidence), step->elapsed_ms);
	attempts_add(&evidence->suspects, counts->suspects, step->elapsed_ms);
}

/* All requests of a peer without groups stand for each kind. */
void evidence_add_peer(struct evidence *evidence, const struct evidence_window *peer,
		       bool is_working, const struct evidence_step *step)
{
	struct error_ratio split[ERROR_MAX_GROUPS + 1];

	if (!peer->is_measured)
		return;
	evidence_split(evidence, &peer->counts, split);
	for (size_t i = 0; i < ARRAY_LEN(split); i++) {
		if (peer->lacks_groups && i < ERROR_MAX_KINDS && !split[i].requests)
			split[i] = split[EVIDENCE_REST];
		attempts_add(&evidence->groups[i].there[PEERS_ALL], split[i], step->elapsed_ms);
		if (is_working)
			attempts_add(&evidence->groups[i].there[PEERS_WORKING], split[i],
				     step->elapsed_ms);
	}
}

/* ---- the score ---- */

bool evidence_still_fails(const struct evidence *evidence, const struct errors_conf *conf,
			  bool with_suspects)
{
	struct error_ratio count = with_suspects ? evidence_counted(evidence)
						 : ordinary_counts(&evidence->window.counts);

	return 100.0 * count.failures > (double)count.requests * conf->threshold_pct;
}

void evidence_restart(struct evidence *evidence)
{
	evidence->score = 0;
	evidence->failing_ms = 0;
	evidence->is_confirmed = false;
}

void evidence_close(struct evidence *evidence)
{
	evidence_restart(evidence);
	evidence->all = evidence->suspects = (struct attempts){ 0 };
	memset(evidence->groups, 0, sizeof(evidence->groups));
}

/* A window without failures counts against a confirmed failure as much as the failure predicts. */
static void evidence_score(struct evidence *evidence, const struct evidence_step *step)
{
	double allowed = step->conf->threshold_pct / 100.0;
	struct attempts now = { 0 };

	attempts_add(&now, evidence_counted(evidence), step->elapsed_ms);
	if (now.failures <= 0 && evidence->score >= REPEAT_FAILURES)
		allowed = fmax(allowed, failure_share(evidence->all) / 2);
	evidence->failing_ms += evidence->score > 0 ? step->elapsed_ms : 0;
	evidence->score = fmin(evidence->score + now.failures - now.requests * allowed -
				       (double)step->elapsed_ms / (WATCH_S * MS_PER_S),
			       2 * CONFIRM_FAILURES);
	if (evidence->score <= 0)
		evidence_restart(evidence);
	evidence->is_confirmed |= evidence->score >= CONFIRM_FAILURES &&
				  evidence->failing_ms >= CONFIRM_FAILURES_MS &&
				  evidence_still_fails(evidence, step->conf, true);
}

void evidence_add(struct evidence *evidence, const struct evidence_window *window, bool is_limited,
		  const struct evidence_step *step)
{
	const struct error_ratio count = ratio_without(window->counts.all, window->counts.ignored);

	evidence->usual_ms =
		MIN(evidence->usual_ms + step->elapsed_ms, (int64_t)WATCH_S * MS_PER_S);
	double weight = (double)step->elapsed_ms / (double)MAX(evidence->usual_ms, 1L);

	evidence->window = *window;
	evidence->failed_rps = window->load_rps * count.failures / fmax(count.requests, 1);
	if (!is_limited && evidence->score <= 0 && evidence->full_rps <= 0)
		evidence->usual_rps += (window->load_rps - evidence->usual_rps) * weight;
	evidence_score(evidence, step);
	if (evidence->score > 0 || is_limited)
		evidence_count(evidence, step);
	else if (evidence_is_open(evidence))
		evidence_close(evidence);
}
