/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_detection: which origins of a pool are ejected because they fail those who use them, and
 * when they come back. Pure: what was counted, what the checks say and the time are handed in.
 *
 * An origin is ejected when so many requests in a row went wrong, when so many within a time had no
 * answer, or when it fails or dawdles many times as often as the median of its pool. After its time
 * it is on trial: one request decides. Each ejection of a row lasts longer than the last. Never is
 * so much of a pool ejected that nobody is left, nor, but for want of answers, more than the
 * configured part of it.
 */
#pragma once

#include "core/base/clock.h"
#include "edge/origin/origin_outcomes.h"
#include "edge/origin/pool_conf.h"

enum { OUTLIER_WHY_BYTES = 112, OUTLIER_SLICES = 8 };

enum outlier_cause {
	OUTLIER_MAX_FAILS,
	OUTLIER_UNANSWERED,
	OUTLIER_GATEWAY_ERRORS,
	OUTLIER_5XX,
	OUTLIER_FAILURE_RATE,
	OUTLIER_LATENCY,
};

/* What is remembered of one origin: outlier_begin() makes it. */
struct outlier {
	enum origin_standing standing;
	enum outlier_cause cause;
	char why[OUTLIER_WHY_BYTES]; /* of its last change, for people */
	uint32_t
		n_ejections; /* in a row; one is forgotten for each ejection time without another */
	mono_t ejected_at, until;
	mono_t forget_at, withhold_at;       /* the next time that it may happen */
	struct origin_counts seen;           /* at the last look */
	struct origin_counts window;         /* as the window began, or it came back in it */
	uint32_t unanswered[OUTLIER_SLICES]; /* within fail_timeout */
};

enum outlier_event {
	OUTLIER_NOTHING,
	OUTLIER_EJECTED,
	OUTLIER_ON_TRIAL,
	OUTLIER_RETURNED,
	OUTLIER_WITHHELD, /* it deserves to be ejected, and too many are already */
};

struct outlier_member {
	struct outlier *outlier;
	struct origin_counts counts; /* as of now */
	bool up;                     /* its checks say nothing against it */
	bool weighs;                 /* new clients may get it */
	bool passed;                 /* a check has passed that began after it was ejected */
	bool tried;                  /* its trial is over; this came of it: */
	enum origin_fault trial;
	enum outlier_event event; /* the answer */
};

/* What is remembered of a pool. Zeroed: nothing is. */
struct outlier_pool {
	mono_t slice_until, window_until;
	unsigned slice;
};

/* What was counted before does not speak against it. */
void outlier_begin(struct outlier *outlier, const struct origin_counts *counts);
/* Often enough that a second does not matter: several times in a second. */
void outlier_look(const struct pool_conf *conf, struct outlier_pool *pool,
		  struct outlier_member *members, size_t n_members, mono_t now);
