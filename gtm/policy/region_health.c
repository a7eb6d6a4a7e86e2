/* SPDX-License-Identifier: Apache-2.0
 *
 * region_health: implements the rules in docs/guides/dns/failover.md.
 */
#include "gtm/policy/region_health.h"

#include <math.h>

#include "core/base/obj.h"

enum {
	WEAK_MS = 5000,           /* too few healthy edges are tolerated this long if probes pass */
	SIGHTS_FOLLOW_MS = 15000, /* how long probe results may lag after edges stop */
	STARTING_MS = 15000,      /* the time allowed for a new process's first health checks */
	NEW_MS = 120000, /* a region that first works later than this was down, not starting */
};
#define FLAPPING_FROM  2.5
#define FLAPPING_UNTIL 1.0
#define MOST_PENALTY   8.0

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

/* ---- at one moment -------------------------------------------------------------------------- */

/* Blind vantage points take no region out, but their going blind brings none back either. */
static bool is_unreachable(const struct verdict *verdict, const struct outside *outside,
			   unsigned least_eyes)
{
	if (verdict->finding == FINDING_UNREACHABLE && outside->n_blind &&
	    outside->n_failing[0] == outside->n_eyes)
		return true;
	return outside->n_eyes >= least_eyes && outside_fails(outside, 3);
}

static enum finding find_heard(const struct verdict *verdict, const struct signs *signs, mono_t now)
{
	int64_t weak_ms = mono_diff_ms(now, verdict->sound_at);
	bool is_borne_with = verdict->is_up && signs->inside.n_works &&
			     outside_works(&signs->outside) && weak_ms < WEAK_MS;

	if (!signs->inside.n_live)
		return signs->inside.n_resting ? FINDING_RESTING : FINDING_GONE;
	if (mono_before(verdict->sound_at, now) && !is_borne_with)
		return signs->inside.any_stale ? FINDING_STALE : FINDING_FAILS;
	/* One vantage point does not outweigh a region's own reports. */
	return is_unreachable(verdict, &signs->outside, 2) ? FINDING_UNREACHABLE : FINDING_WORKS;
}

static enum finding find_unheard(const struct verdict *verdict, const struct signs *signs,
				 mono_t now)
{
	const struct contact_with *contact = signs->contact;
	bool is_silent = contact->hearing == HEARING_SILENT;
	bool is_seen = outside_works(&signs->outside) &&
		       (is_silent || mono_diff_ms(now, contact->since) > SIGHTS_FOLLOW_MS);

	if (is_seen && !mono_before(verdict->sound_at, now))
		return FINDING_UNHEARD;
	if (!contact->is_held)
		return is_silent ? FINDING_SILENT : FINDING_GONE;
	if (outside_fails(&signs->outside, 3) || verdict->finding == FINDING_UNREACHABLE)
		return FINDING_UNREACHABLE;
	enum finding last = find_heard(verdict, signs, now);
	return finding_works(last) ? FINDING_HELD : last;
}

/* A binary upgrade does not count as a failure. */
static bool is_starting(const struct verdict *verdict, const struct signs *signs, mono_t now)
{
	return verdict->is_up && signs->contact->hearing == HEARING_WELL &&
	       signs->inside.any_starts && !signs->inside.any_fails &&
	       mono_before(verdict->sound_at, now) &&
	       mono_diff_ms(now, verdict->sound_at) < STARTING_MS;
}

enum finding verdict_find(struct verdict *verdict, const struct verdict_conf *conf,
			  const struct signs *signs, mono_t now)
{
	enum finding finding = FINDING_UNKNOWN;

	if (signs->inside.share_pct + signs->inside.unreachable_pct >= (int)conf->min_share_pct)
		verdict->sound_at = now;
	else /* also if it was healthy at this same instant */
		verdict->sound_at = mono_min(verdict->sound_at, mono_add_us(now, -1));
	if (is_starting(verdict, signs, now))
		return FINDING_STARTING;
	if (signs->inside.known)
		finding = signs->contact->hearing == HEARING_WELL
				  ? find_heard(verdict, signs, now)
				  : find_unheard(verdict, signs, now);
	if (finding_works(finding) && signs->inside.unreachable_pct &&
	    signs->inside.share_pct < conf->min_share_pct)
		finding = FINDING_ADDRESSES_FAIL;
	if (finding_works(finding) || (!signs->has_static && !signs->inside.all_static_fail))
		return finding;
	if (is_unreachable(verdict, &signs->outside, 1))
		return FINDING_UNREACHABLE;
	return signs->has_static ? FINDING_STATIC : FINDING_ADDRESSES_FAIL;
}

/* ---- over time ------------------------------------------------------------------------------ */

static double penalty(const struct verdict *verdict, const struct verdict_conf *conf, mono_t now)
{
	if (conf->flap_half_life_ms == 0 || verdict->penalty <= 0)
		return 0;
	return verdict->penalty * exp2((double)mono_diff_ms(verdict->penalty_at, now) /
				       (double)conf->flap_half_life_ms);
}

/* Draining adds no flap penalty. */
static void fall(struct verdict *verdict, const struct verdict_conf *conf, enum finding finding,
		 mono_t now)
{
	verdict->is_up = false;
	verdict->fell_by_silence = finding == FINDING_SILENT;
	verdict->penalty =
		fmin(penalty(verdict, conf, now) + (finding != FINDING_RESTING), MOST_PENALTY);
	verdict->penalty_at = now;
}

static void try_to_rise(struct verdict *verdict, const struct verdict_conf *conf, bool is_needed,
			mono_t now)
{
	bool was_wronged = verdict->fell_by_silence && verdict->finding == FINDING_HELD;
	bool is_new = !verdict->was_ever_up && mono_diff_ms(now, verdict->known_since) < NEW_MS;
	double wait_ms = (double)conf->return_after_ms * fmax(1, penalty(verdict, conf, now));

	if (was_wronged || is_new) {
		verdict->penalty = fmax(0, verdict->penalty - 1);
		verdict->is_up = verdict->was_ever_up = true;
	} else if (is_needed || (double)mono_diff_ms(now, verdict->works_since) >= wait_ms) {
		verdict->is_up = verdict->was_ever_up = true;
		verdict->starts_until = mono_add_ms(now, is_needed ? 0 : conf->slow_start_ms);
	}
}

static uint16_t permille_of(const struct verdict *verdict, const struct verdict_conf *conf,
			    mono_t now)
{
	static const uint16_t by_thirds_left[] = { 500, 250, 100 };
	int64_t left_ms = MIN(mono_diff_ms(verdict->starts_until, now), conf->slow_start_ms);

	if (!verdict->is_up)
		return 0;
	if (left_ms > 0)
		return by_thirds_left[(left_ms - 1) * 3 / conf->slow_start_ms];
	return verdict->is_flapping ? ALL_PERMILLE / 2 : ALL_PERMILLE;
}

void verdict_follow(struct verdict *verdict, const struct verdict_conf *conf, enum finding finding,
		    bool is_needed, mono_t now)
{
	if (verdict->finding == FINDING_UNKNOWN)
		verdict->known_since = now;
	if (!finding_works(verdict->finding))
		verdict->works_since = now;
	verdict->finding = finding;
	if (verdict->is_up && !finding_works(finding))
		fall(verdict, conf, finding, now);
	else if (!verdict->is_up && finding_works(finding))
		try_to_rise(verdict, conf, is_needed, now);
	verdict->is_flapping = penalty(verdict, conf, now) >
			       (verdict->is_flapping ? FLAPPING_UNTIL : FLAPPING_FROM);
	verdict->permille = permille_of(verdict, conf, now);
}
