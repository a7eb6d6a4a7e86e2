/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_stage: origins that only count, under a clock of their own, for the tests of the rule.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/obj.h"
#include "edge/balance/outlier_detection.h"

enum { OUTLIER_STAGE_MAX = 20, OUTLIER_STAGE_LOOK_MS = 200 };

struct outlier_stage {
	struct pool_conf conf;
	struct outlier_pool pool;
	struct outlier outliers[OUTLIER_STAGE_MAX];
	struct origin_outcomes records[OUTLIER_STAGE_MAX];
	uint64_t n_requests[OUTLIER_STAGE_MAX], n_failed[OUTLIER_STAGE_MAX];
	struct outlier_member members[OUTLIER_STAGE_MAX]; /* `up`, `weighs`, `passed` stay */
	size_t n;
	mono_t now;
};

/* What the tables of the configuration would say, and no way to be ejected. */
static inline void outlier_stage_open(struct outlier_stage *stage, size_t n)
{
	const struct origin_counts none = { 0 };

	*stage = (struct outlier_stage){
		.conf = { .fail_timeout_ms = 10000,
			  .outlier_detection = { .window_ms = 10000,
						 .ejection_time_ms = 30000,
						 .max_ejection_time_ms = 300000,
						 .max_ejected_pct = 50,
						 .return_on_check = true } },
		.n = n,
		.now = { 1000000 * NS_PER_MS },
	};
	assert_true(n <= OUTLIER_STAGE_MAX);
	for (size_t i = 0; i < n; i++) {
		outlier_init(&stage->outliers[i], &none);
		stage->members[i] = (struct outlier_member){ .up = true, .has_weight = true };
	}
}

/* A request, as edge/balance/pool_pick.c would tell it. */
static inline void outlier_stage_result(struct outlier_stage *stage, size_t i,
					enum origin_result fault, uint32_t latency_us)
{
	struct origin_outcomes *record = &stage->records[i];

	stage->n_requests[i]++;
	stage->n_failed[i] += fault != ORIGIN_OK;
	origin_record_result(record, fault);
	if (fault == ORIGIN_OK)
		origin_record_latency(record, latency_us);
	if (origin_half_open_claim(record))
		origin_half_open_end(record, fault);
}

/* n times '.' fine, 'e' error, 'g' gateway error, '-' no answer. */
static inline void outlier_stage_run(struct outlier_stage *stage, size_t i, const char *results)
{
	for (; *results; results++)
		outlier_stage_result(stage, i,
				     *results == 'e'   ? ORIGIN_ERROR
				     : *results == 'g' ? ORIGIN_GATEWAY_ERROR
				     : *results == '-' ? ORIGIN_UNANSWERED
						       : ORIGIN_OK,
				     10000);
}

static inline void outlier_stage_look(struct outlier_stage *stage)
{
	for (size_t i = 0; i < stage->n; i++) {
		struct outlier_member *member = &stage->members[i];
		member->outlier = &stage->outliers[i];
		origin_outcomes_read(&stage->records[i], &member->counts);
		member->counts.n_requests = stage->n_requests[i];
		member->counts.n_failed = stage->n_failed[i];
		member->trial_done = stage->outliers[i].state == ORIGIN_HALF_OPEN &&
				     origin_half_open_result(&stage->records[i], &member->trial);
	}
	outlier_evaluate(&stage->conf, &stage->pool, stage->members, stage->n, stage->now);
	for (size_t i = 0; i < stage->n; i++) {
		if (stage->members[i].event == OUTLIER_HALF_OPEN)
			origin_half_open_start(&stage->records[i]);
		if (stage->members[i].event == OUTLIER_RETURNED)
			origin_reset_streaks(&stage->records[i]);
	}
}

/* Looks on for so long. */
static inline void outlier_stage_wait(struct outlier_stage *stage, int64_t wait_ms)
{
	mono_t end = mono_add_ms(stage->now, wait_ms);

	while (mono_before(stage->now, end)) {
		stage->now = mono_add_ms(stage->now, OUTLIER_STAGE_LOOK_MS);
		outlier_stage_look(stage);
	}
}
