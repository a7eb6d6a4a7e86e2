/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_outcomes: the results of requests to one origin, across all workers, for passive health
 * checks (edge/balance/outlier_detection.h). It is one cache line of atomics after that of
 * origin_stats.h, written only for pools that eject. Workers write; the control thread reads.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In order of increasing severity. */
enum origin_fault {
	ORIGIN_FINE,          /* a status below 500 */
	ORIGIN_ERROR,         /* any other 5xx */
	ORIGIN_GATEWAY_ERROR, /* 502, 503, 504 */
	ORIGIN_UNANSWERED,    /* no connection, a timeout, or a truncated response */
	ORIGIN_N_FAULTS
};
enum origin_fault origin_fault_of(unsigned status);

enum origin_standing {
	ORIGIN_IN,
	ORIGIN_EJECTED,
	ORIGIN_ON_TRIAL, /* one trial request tests whether it has recovered */
};

enum { ORIGIN_RECORD_LINE = 64 };

struct origin_record {
	/* The count and latency of response heads: see origin_typical_us(). */
	_Alignas(ORIGIN_RECORD_LINE) _Atomic uint64_t latency;
	/* Consecutive results this bad or worse, and the longest streak since the last read. */
	_Atomic uint32_t row[ORIGIN_N_FAULTS], longest[ORIGIN_N_FAULTS];
	_Atomic uint32_t n_unanswered;
	_Atomic uint32_t trial;        /* enum half_open_state */
	enum origin_standing standing; /* control thread only; workers get it from views */
};

/* ---- workers ---- */

void origin_record_result(struct origin_record *record, enum origin_fault fault);
void origin_record_latency(struct origin_record *record, uint32_t latency_us);
/* True: the caller's request is the trial. The caller ends it, or releases it if inconclusive. */
bool origin_trial_take(struct origin_record *record);
void origin_trial_end(struct origin_record *record, enum origin_fault fault);
void origin_trial_give_back(struct origin_record *record);

/* ---- the control thread ---- */

/* Running totals, except for `longest`. */
struct origin_counts {
	uint64_t latency;
	uint64_t n_requests, n_failed;
	uint32_t n_unanswered;
	uint32_t longest[ORIGIN_N_FAULTS];
};
/* Fills all but n_requests and n_failed, which origin_stats.h counts. */
void origin_record_read(struct origin_record *record, struct origin_counts *ret_counts);
void origin_record_forget_rows(struct origin_record *record);
void origin_trial_open(struct origin_record *record);
/* True: the trial has ended, with *ret_result. */
bool origin_trial_result(const struct origin_record *record, enum origin_fault *ret_fault);

/* The geometric mean of the *ret_n samples between two readings of `latency`, so that a rare slow
 * response does not dominate. Returns 0 if there are none. */
uint32_t origin_typical_us(uint64_t before, uint64_t after, uint32_t *ret_n);
