/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_detection: compares with the median, not the mean and standard deviation. Of five origins
 * none can be two deviations out, and if none ever fails, a single failure makes an outlier. See
 * docs/internals/load-balancing.md.
 */
#include "edge/balance/outlier_detection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/obj.h"

enum { MIN_COMPARED = 3, PERMILLE = 1000, US_PER_MS = 1000 };

struct look {
	const struct pool_conf *conf;
	struct outlier_pool *pool;
	struct outlier_member *members;
	size_t n;
	mono_t now;
};

/* The least severe result that fails a trial request, by cause of ejection. */
static const enum origin_fault trial_fails_from[] = {
	[OUTLIER_MAX_FAILS] = ORIGIN_UNANSWERED,         [OUTLIER_UNANSWERED] = ORIGIN_UNANSWERED,
	[OUTLIER_GATEWAY_ERRORS] = ORIGIN_GATEWAY_ERROR, [OUTLIER_5XX] = ORIGIN_ERROR,
	[OUTLIER_FAILURE_RATE] = ORIGIN_ERROR,           [OUTLIER_LATENCY] = ORIGIN_UNANSWERED,
};

static bool is_in(const struct outlier_member *member)
{
	return member->outlier->standing == ORIGIN_IN;
}

static bool is_usable(const struct outlier_member *member)
{
	return member->up && member->weighs && is_in(member);
}

/* ---- ejection ---- */

static void eject(const struct look *look, struct outlier_member *member, enum outlier_cause cause)
{
	struct outlier *outlier = member->outlier;
	const struct outliers_conf *conf = &look->conf->outliers;
	int64_t time_ms = look->conf->fail_timeout_ms;

	outlier->n_ejections++;
	if (cause != OUTLIER_MAX_FAILS)
		time_ms = MIN(conf->ejection_time_ms * outlier->n_ejections,
			      conf->max_ejection_time_ms);
	outlier->standing = ORIGIN_EJECTED;
	outlier->cause = cause;
	outlier->ejected_at = look->now;
	outlier->until = mono_add_ms(look->now, time_ms);
	member->event = OUTLIER_EJECTED;
}

static void come_back(const struct look *look, struct outlier_member *member, const char *why)
{
	struct outlier *outlier = member->outlier;

	outlier->standing = ORIGIN_IN;
	outlier->window = member->counts;
	outlier->forget_at = mono_add_ms(look->now, look->conf->outliers.ejection_time_ms);
	memset(outlier->unanswered, 0, sizeof(outlier->unanswered));
	snprintf(outlier->why, sizeof(outlier->why), "%s", why);
	member->event = OUTLIER_RETURNED;
}

static bool may_eject(const struct look *look, const struct outlier_member *member,
		      enum outlier_cause cause)
{
	size_t n_out = 0, n_left = 0;

	for (size_t i = 0; i < look->n; i++) {
		const struct outlier_member *other = &look->members[i];
		n_out += !is_in(other);
		n_left += other != member && is_usable(other);
	}
	if (n_left == 0)
		return false;
	return cause == OUTLIER_MAX_FAILS || n_out == 0 ||
	       (n_out + 1) * 100 <= look->n * look->conf->outliers.max_ejected_pct;
}

/* Ejects the member if the limits allow it. */
static void condemn(const struct look *look, struct outlier_member *member,
		    enum outlier_cause cause, const char *why)
{
	struct outlier *outlier = member->outlier;

	if (may_eject(look, member, cause)) {
		eject(look, member, cause);
	} else if (!mono_before(look->now, outlier->withhold_at)) {
		outlier->withhold_at =
			mono_add_ms(look->now, look->conf->outliers.ejection_time_ms);
		member->event = OUTLIER_WITHHELD;
	} else {
		return;
	}
	snprintf(outlier->why, sizeof(outlier->why), "%s", why);
}

/* ---- recovery ---- */

static void ejected_look(const struct look *look, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;

	/* A passed check proves only that the origin responds, not that requests succeed. */
	if (member->passed && look->conf->outliers.return_on_check &&
	    outlier->cause <= OUTLIER_UNANSWERED) {
		come_back(look, member, "a health check passed");
	} else if (!mono_before(look->now, outlier->until)) {
		if (!member->weighs) {
			come_back(look, member, "the ejection time ended");
			return;
		}
		outlier->standing = ORIGIN_ON_TRIAL;
		member->event = OUTLIER_ON_TRIAL;
	}
}

static void trial_look(const struct look *look, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;

	if (!member->tried)
		return;
	if (member->trial < trial_fails_from[outlier->cause]) {
		come_back(look, member, "the trial request succeeded");
		return;
	}
	eject(look, member, outlier->cause);
	snprintf(outlier->why, sizeof(outlier->why), "the trial request got %s",
		 member->trial == ORIGIN_UNANSWERED ? "no response" : "an error");
}

/* If no origin is usable, ejected ones return: an unreliable origin is better than none. */
static void last_resort(const struct look *look)
{
	for (size_t i = 0; i < look->n; i++) {
		if (is_usable(&look->members[i]))
			return;
	}
	for (size_t i = 0; i < look->n; i++) {
		struct outlier_member *member = &look->members[i];
		if (!is_in(member) && member->up && member->weighs)
			come_back(look, member, "no other origin is usable");
	}
}

/* ---- failure counts ---- */

static void slice_turn(const struct look *look)
{
	struct outlier_pool *pool = look->pool;

	if (mono_before(look->now, pool->slice_until))
		return;
	pool->slice = (pool->slice + 1) % OUTLIER_SLICES;
	pool->slice_until = mono_add_ms(look->now, look->conf->fail_timeout_ms / OUTLIER_SLICES);
	for (size_t i = 0; i < look->n; i++)
		look->members[i].outlier->unanswered[pool->slice] = 0;
}

/* Returns the number of requests without a response within fail_timeout. */
static uint32_t unanswered_add(const struct look *look, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;
	uint32_t sum = 0;

	outlier->unanswered[look->pool->slice] +=
		member->counts.n_unanswered - outlier->seen.n_unanswered;
	outlier->seen = member->counts;
	for (size_t i = 0; i < OUTLIER_SLICES; i++)
		sum += outlier->unanswered[i];
	return sum;
}

static bool exceeds(uint32_t n, uint32_t limit)
{
	return limit && n >= limit;
}

static void rows_look(const struct look *look, struct outlier_member *member, uint32_t n_unanswered)
{
	const struct outliers_conf *conf = &look->conf->outliers;
	const uint32_t *longest = member->counts.longest;
	char why[OUTLIER_WHY_BYTES];

	if (exceeds(n_unanswered, look->conf->max_fails)) {
		snprintf(why, sizeof(why), "%u requests without a response within %g s",
			 n_unanswered, (double)look->conf->fail_timeout_ms / MS_PER_S);
		condemn(look, member, OUTLIER_MAX_FAILS, why);
	} else if (exceeds(longest[ORIGIN_UNANSWERED], conf->consecutive_unanswered)) {
		snprintf(why, sizeof(why), "%u requests in a row without a response",
			 longest[ORIGIN_UNANSWERED]);
		condemn(look, member, OUTLIER_UNANSWERED, why);
	} else if (exceeds(longest[ORIGIN_GATEWAY_ERROR], conf->consecutive_gateway_errors)) {
		snprintf(why, sizeof(why), "502, 503, 504 or no response %u times in a row",
			 longest[ORIGIN_GATEWAY_ERROR]);
		condemn(look, member, OUTLIER_GATEWAY_ERRORS, why);
	} else if (exceeds(longest[ORIGIN_ERROR], conf->consecutive_5xx)) {
		snprintf(why, sizeof(why), "5xx or no response %u times in a row",
			 longest[ORIGIN_ERROR]);
		condemn(look, member, OUTLIER_5XX, why);
	}
}

static void member_look(const struct look *look, struct outlier_member *member)
{
	struct outlier *outlier = member->outlier;
	uint32_t n_unanswered = unanswered_add(look, member);

	member->event = OUTLIER_NOTHING;
	switch (outlier->standing) {
	case ORIGIN_EJECTED:
		ejected_look(look, member);
		return;
	case ORIGIN_ON_TRIAL:
		trial_look(look, member);
		return;
	case ORIGIN_IN:
		break;
	}
	if (outlier->n_ejections && !mono_before(look->now, outlier->forget_at)) {
		outlier->n_ejections--;
		outlier->forget_at = mono_add_ms(look->now, look->conf->outliers.ejection_time_ms);
	}
	if (member->up)
		rows_look(look, member, n_unanswered);
}

/* ---- comparison with the median, once per window ---- */

struct comparison {
	enum outlier_cause cause;
	/* Returns false if there are too few samples. */
	bool (*measure)(const struct outlier_member *member, uint32_t min_requests,
			uint32_t *ret_value);
	void (*tell)(uint32_t value, uint32_t median, char *ret_why);
	uint64_t factor, floor; /* an outlier exceeds both factor * median and floor */
	uint32_t min_requests;
};

static bool failures_permille(const struct outlier_member *member, uint32_t min_requests,
			      uint32_t *ret_value)
{
	const struct origin_counts *since = &member->outlier->window;
	uint64_t n = member->counts.n_requests - since->n_requests;

	if (n < min_requests)
		return false;
	*ret_value = (uint32_t)((member->counts.n_failed - since->n_failed) * PERMILLE / n);
	return true;
}

static bool latency_us(const struct outlier_member *member, uint32_t min_requests,
		       uint32_t *ret_value)
{
	uint32_t n;

	*ret_value = origin_typical_us(member->outlier->window.latency, member->counts.latency, &n);
	return n >= min_requests;
}

static void failures_tell(uint32_t value, uint32_t median, char *ret_why)
{
	snprintf(ret_why, OUTLIER_WHY_BYTES,
		 "%g %% of its requests fail, the pool's median is %g %%", value / 10.0,
		 median / 10.0);
}

static void latency_tell(uint32_t value, uint32_t median, char *ret_why)
{
	snprintf(ret_why, OUTLIER_WHY_BYTES, "responses take %.3g ms, the pool's median is %.3g ms",
		 (double)value / US_PER_MS, (double)median / US_PER_MS);
}

static int compare_u32(const void *a, const void *b)
{
	const uint32_t *one = a, *two = b;

	return *one < *two ? -1 : *one > *two;
}

/* Computes the lower median. Returns false if too few origins can be compared. */
static bool median_of(const struct look *look, const struct comparison *by, uint32_t *ret_median)
{
	CLEANUP(free_drop) uint32_t *values = calloc(look->n + 1, sizeof(*values));
	size_t n = 0;

	for (size_t i = 0; values && i < look->n; i++) {
		const struct outlier_member *member = &look->members[i];
		n += is_usable(member) && by->measure(member, by->min_requests, &values[n]);
	}
	if (n < MIN_COMPARED)
		return false;
	qsort(values, n, sizeof(*values), compare_u32);
	*ret_median = values[(n - 1) / 2];
	return true;
}

/* Returns NULL if no member exceeds `limit`. */
static struct outlier_member *worst_of(const struct look *look, const struct comparison *by,
				       uint64_t limit, uint32_t *ret_value)
{
	struct outlier_member *worst = NULL;
	uint32_t value;

	for (size_t i = 0; i < look->n; i++) {
		struct outlier_member *member = &look->members[i];
		if (!is_usable(member) || !by->measure(member, by->min_requests, &value) ||
		    value <= limit)
			continue;
		worst = member;
		limit = *ret_value = value;
	}
	return worst;
}

/* Ejects the worst first, until an ejection is withheld. */
static void compare(const struct look *look, const struct comparison *by)
{
	struct outlier_member *worst;
	char why[OUTLIER_WHY_BYTES];
	uint32_t median, value;

	if (!median_of(look, by, &median))
		return;
	while ((worst = worst_of(look, by, MAX(by->factor * median, by->floor), &value))) {
		by->tell(value, median, why);
		condemn(look, worst, by->cause, why);
		if (is_in(worst))
			return;
	}
}

static void window_judge(const struct look *look)
{
	const struct outliers_conf *conf = &look->conf->outliers;
	const struct comparison by_failures = {
		OUTLIER_FAILURE_RATE,
		failures_permille,
		failures_tell,
		conf->failure_rate.factor,
		conf->failure_rate.above_pct * UINT64_C(10),
		conf->failure_rate.min_requests,
	};
	const struct comparison by_latency = {
		OUTLIER_LATENCY,
		latency_us,
		latency_tell,
		conf->latency.factor,
		(uint64_t)conf->latency.above_ms * US_PER_MS,
		conf->latency.min_requests,
	};

	if (conf->failure_rate.set)
		compare(look, &by_failures);
	if (conf->latency.set)
		compare(look, &by_latency);
}

static void window_look(const struct look *look)
{
	struct outlier_pool *pool = look->pool;

	if (mono_before(look->now, pool->window_until))
		return;
	if (pool->window_until.ns)
		window_judge(look);
	pool->window_until = mono_add_ms(look->now, look->conf->outliers.window_ms);
	for (size_t i = 0; i < look->n; i++)
		look->members[i].outlier->window = look->members[i].counts;
}

void outlier_begin(struct outlier *outlier, const struct origin_counts *counts)
{
	*outlier = (struct outlier){ .seen = *counts, .window = *counts };
}

void outlier_look(const struct pool_conf *conf, struct outlier_pool *pool,
		  struct outlier_member *members, size_t n_members, mono_t now)
{
	const struct look look = { conf, pool, members, n_members, now };

	slice_turn(&look);
	for (size_t i = 0; i < n_members; i++)
		member_look(&look, &members[i]);
	window_look(&look);
	last_resort(&look);
}
