/* SPDX-License-Identifier: Apache-2.0
 *
 * failover_failback: implements the rules in docs/guides/dns/failover.md.
 */
#include "gtm/policy/failover_failback.h"

#include <math.h>

#include "core/base/obj.h"

enum {
	WEAK_MS = 5000,       /* too few healthy edges are tolerated this long if probes pass */
	PROBE_LAG_MS = 15000, /* how long probe results may lag after edges stop */
	STARTING_MS = 15000,  /* the time allowed for a new process's first health checks */
	NEW_MS = 120000,      /* a region that first works later than this was down, not starting */
};
#define FLAPPING_FROM    2.5
#define FLAPPING_UNTIL   1.0
#define MAX_FLAP_PENALTY 8.0

static const struct {
	bool works;
	const char *text;
} findings[] = {
#define FINDING(name, works, text) { works, text },
#include "gtm/policy/health_findings.def"
#undef FINDING
};

bool finding_works(enum finding finding)
{
	return findings[finding].works;
}

const char *finding_text(enum finding finding)
{
	return findings[finding].text;
}

/* ---- at one moment ---- */

/* Blind vantage points take no region out, but their going blind brings none back either. */
static bool region_is_unreachable(const struct region_health *health,
				  const struct probe_health *probes, unsigned min_voters)
{
	if (health->finding == FINDING_UNREACHABLE && probes->n_blind &&
	    probes->n_failing[0] == probes->n_voters)
		return true;
	return probes->n_voters >= min_voters && probes_fail(probes, 3);
}

static enum finding finding_in_contact(const struct region_health *health,
				       const struct health_signals *signals, mono_t now)
{
	int64_t weak_ms = mono_diff_ms(now, health->healthy_at);
	bool is_tolerated = health->is_up && signals->edges.n_works &&
			    probes_pass(&signals->probes) && weak_ms < WEAK_MS;

	if (!signals->edges.n_live)
		return signals->edges.n_draining ? FINDING_DRAINING : FINDING_GONE;
	if (mono_before(health->healthy_at, now) && !is_tolerated)
		return signals->edges.any_stale ? FINDING_STALE : FINDING_UNHEALTHY;
	/* One vantage point does not outweigh a region's own reports. */
	return region_is_unreachable(health, &signals->probes, 2) ? FINDING_UNREACHABLE
								  : FINDING_UP;
}

static enum finding finding_no_contact(const struct region_health *health,
				       const struct health_signals *signals, mono_t now)
{
	const struct region_contact *contact = signals->contact;
	bool is_silent = contact->state == CONTACT_SILENT;
	bool is_seen = probes_pass(&signals->probes) &&
		       (is_silent || mono_diff_ms(now, contact->since) > PROBE_LAG_MS);

	if (is_seen && !mono_before(health->healthy_at, now))
		return FINDING_PROBES_ONLY;
	if (!contact->is_held)
		return is_silent ? FINDING_NO_LIVE_EDGE : FINDING_GONE;
	if (probes_fail(&signals->probes, 3) || health->finding == FINDING_UNREACHABLE)
		return FINDING_UNREACHABLE;
	enum finding last = finding_in_contact(health, signals, now);
	return finding_works(last) ? FINDING_LAST_KNOWN : last;
}

/* A binary upgrade does not count as a failure. */
static bool region_is_starting(const struct region_health *health,
			       const struct health_signals *signals, mono_t now)
{
	return health->is_up && signals->contact->state == CONTACT_LIVE &&
	       signals->edges.any_starts && !signals->edges.any_fails &&
	       mono_before(health->healthy_at, now) &&
	       mono_diff_ms(now, health->healthy_at) < STARTING_MS;
}

enum finding health_finding(struct region_health *health, const struct failover_conf *conf,
			    const struct health_signals *signals, mono_t now)
{
	enum finding finding = FINDING_UNKNOWN;

	if (signals->edges.share_pct + signals->edges.unreachable_pct >= (int)conf->min_share_pct)
		health->healthy_at = now;
	else /* also if it was healthy at this same instant */
		health->healthy_at = mono_min(health->healthy_at, mono_add_us(now, -1));
	if (region_is_starting(health, signals, now))
		return FINDING_STARTING;
	if (signals->edges.known)
		finding = signals->contact->state == CONTACT_LIVE
				  ? finding_in_contact(health, signals, now)
				  : finding_no_contact(health, signals, now);
	if (finding_works(finding) && signals->edges.unreachable_pct &&
	    signals->edges.share_pct < conf->min_share_pct)
		finding = FINDING_ADDRESSES_FAIL;
	if (finding_works(finding) || (!signals->has_static && !signals->edges.all_static_fail))
		return finding;
	if (region_is_unreachable(health, &signals->probes, 1))
		return FINDING_UNREACHABLE;
	return signals->has_static ? FINDING_STATIC : FINDING_ADDRESSES_FAIL;
}

/* ---- over time ---- */

static double flap_penalty(const struct region_health *health, const struct failover_conf *conf,
			   mono_t now)
{
	if (conf->flap_half_life_ms == 0 || health->penalty <= 0)
		return 0;
	return health->penalty * exp2((double)mono_diff_ms(health->penalty_at, now) /
				      (double)conf->flap_half_life_ms);
}

/* Draining adds no flap penalty. */
static void mark_region_down(struct region_health *health, const struct failover_conf *conf,
			     enum finding finding, mono_t now)
{
	health->is_up = false;
	health->failed_by_silence = finding == FINDING_NO_LIVE_EDGE;
	health->penalty = fmin(flap_penalty(health, conf, now) + (finding != FINDING_DRAINING),
			       MAX_FLAP_PENALTY);
	health->penalty_at = now;
}

static void try_failback(struct region_health *health, const struct failover_conf *conf,
			 bool is_needed, mono_t now)
{
	bool was_false_alarm = health->failed_by_silence && health->finding == FINDING_LAST_KNOWN;
	bool is_new = !health->was_ever_up && mono_diff_ms(now, health->known_since) < NEW_MS;
	double wait_ms = (double)conf->return_after_ms * fmax(1, flap_penalty(health, conf, now));

	if (was_false_alarm || is_new) {
		health->penalty = fmax(0, health->penalty - 1);
		health->is_up = health->was_ever_up = true;
	} else if (is_needed || (double)mono_diff_ms(now, health->works_since) >= wait_ms) {
		health->is_up = health->was_ever_up = true;
		health->starts_until = mono_add_ms(now, is_needed ? 0 : conf->slow_start_ms);
	}
}

static uint16_t health_permille(const struct region_health *health,
				const struct failover_conf *conf, mono_t now)
{
	static const uint16_t by_thirds_left[] = { 500, 250, 100 };
	int64_t left_ms = MIN(mono_diff_ms(health->starts_until, now), conf->slow_start_ms);

	if (!health->is_up)
		return 0;
	if (left_ms > 0)
		return by_thirds_left[(left_ms - 1) * 3 / conf->slow_start_ms];
	return health->is_flapping ? ALL_PERMILLE / 2 : ALL_PERMILLE;
}

void health_follow(struct region_health *health, const struct failover_conf *conf,
		   enum finding finding, bool is_needed, mono_t now)
{
	if (health->finding == FINDING_UNKNOWN)
		health->known_since = now;
	if (!finding_works(health->finding))
		health->works_since = now;
	health->finding = finding;
	if (health->is_up && !finding_works(finding))
		mark_region_down(health, conf, finding, now);
	else if (!health->is_up && finding_works(finding))
		try_failback(health, conf, is_needed, now);
	health->is_flapping = flap_penalty(health, conf, now) >
			      (health->is_flapping ? FLAPPING_UNTIL : FLAPPING_FROM);
	health->permille = health_permille(health, conf, now);
}
