/* SPDX-License-Identifier: Apache-2.0
 *
 * outlier_counters: the results of requests to one origin, across all workers, for passive health
 * checks (edge/balance/outlier_detection.h). It is one cache line of atomics after that of
 * origin_stats.h, written only for pools that eject. Workers write; the control thread reads.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In order of increasing severity. */
enum origin_result {
	ORIGIN_OK,            /* a status below 500 */
	ORIGIN_ERROR,         /* any other 5xx */
	ORIGIN_GATEWAY_ERROR, /* 502, 503, 504 */
	ORIGIN_UNANSWERED,    /* no connection, a timeout, or a truncated response */
	ORIGIN_N_RESULTS
};
enum origin_result origin_result_of(unsigned status);

enum ejection_state {
	ORIGIN_ACTIVE,
	ORIGIN_EJECTED,
	ORIGIN_HALF_OPEN, /* one trial request tests whether it has recovered */
};

enum { ORIGIN_OUTCOMES_LINE = 64 };

struct origin_outcomes {
	/* The count and latency of response heads: see origin_typical_us(). */
	_Alignas(ORIGIN_OUTCOMES_LINE) _Atomic uint64_t latency;
	/* Consecutive results this bad or worse, and the longest streak since the last read. */
	_Atomic uint32_t streak[ORIGIN_N_RESULTS], longest[ORIGIN_N_RESULTS];
	_Atomic uint32_t n_unanswered;
	_Atomic uint32_t trial;       /* enum half_open_state */
	enum ejection_state ejection; /* control thread only; workers get it from views */
};

/* ---- workers ---- */

void origin_record_result(struct origin_outcomes *outcomes, enum origin_result result);
void origin_record_latency(struct origin_outcomes *outcomes, uint32_t latency_us);
/* True: the caller's request is the trial. The caller ends it, or releases it if inconclusive. */
bool origin_half_open_claim(struct origin_outcomes *outcomes);
void origin_half_open_end(struct origin_outcomes *outcomes, enum origin_result result);
void origin_half_open_release(struct origin_outcomes *outcomes);

/* ---- the control thread ---- */

/* Running totals, except for `longest`. */
struct origin_counts {
	uint64_t latency;
	uint64_t n_requests, n_failed;
	uint32_t n_unanswered;
	uint32_t longest[ORIGIN_N_RESULTS];
};
/* Fills all but n_requests and n_failed, which origin_stats.h counts. */
void origin_outcomes_read(struct origin_outcomes *outcomes, struct origin_counts *ret_counts);
void origin_reset_streaks(struct origin_outcomes *outcomes);
void origin_half_open_start(struct origin_outcomes *outcomes);
/* True: the trial has ended, with *ret_result. */
bool origin_half_open_result(const struct origin_outcomes *outcomes,
			     enum origin_result *ret_result);

/* The geometric mean of the *ret_n samples between two readings of `latency`, so that a rare slow
 * response does not dominate. Returns 0 if there are none. */
uint32_t origin_typical_us(uint64_t before, uint64_t after, uint32_t *ret_n);
