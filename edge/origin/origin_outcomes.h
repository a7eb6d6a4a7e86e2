/* SPDX-License-Identifier: Apache-2.0
 *
 * origin_outcomes: how an origin has treated those who use it, as all workers of an edge saw it:
 * what edge/balance/outlier_detection.h judges by. A cache line of atomics beside that of
 * origin_stats.h, written only for pools that eject. Workers write, the control thread reads.
 */
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What came of a request; each is worse than the one before. */
enum origin_fault {
	ORIGIN_FINE,          /* an answer below 500 */
	ORIGIN_ERROR,         /* any other 5xx */
	ORIGIN_GATEWAY_ERROR, /* 502, 503, 504 */
	ORIGIN_UNANSWERED,    /* no connection, silence, or an answer that broke off */
	ORIGIN_N_FAULTS
};
enum origin_fault origin_fault_of(unsigned status);

/* May it be asked? */
enum origin_standing {
	ORIGIN_IN,
	ORIGIN_EJECTED,
	ORIGIN_ON_TRIAL, /* one request finds out whether it is well again */
};

enum { ORIGIN_RECORD_LINE = 64 };

struct origin_record {
	/* How often a head came and how long it took: see origin_typical_us(). */
	_Alignas(ORIGIN_RECORD_LINE) _Atomic uint64_t latency;
	/* Of each fault or worse: how many in a row, and the longest row since the last reading. */
	_Atomic uint32_t row[ORIGIN_N_FAULTS], longest[ORIGIN_N_FAULTS];
	_Atomic uint32_t n_unanswered;
	_Atomic uint32_t trial;        /* enum trial, of origin_outcomes.c */
	enum origin_standing standing; /* the control thread's alone; workers learn it by views */
};

/* ---- workers -----------------------------------------------------------------------------------
 */

void origin_record_result(struct origin_record *record, enum origin_fault fault);
void origin_record_latency(struct origin_record *record, uint32_t latency_us);
/* True: the caller's request is the one. It ends the trial, or gives it back when nothing came of
 * the request that would say anything. */
bool origin_trial_take(struct origin_record *record);
void origin_trial_end(struct origin_record *record, enum origin_fault fault);
void origin_trial_give_back(struct origin_record *record);

/* ---- the control thread ------------------------------------------------------------------------
 */

/* Totals, but for the rows. */
struct origin_counts {
	uint64_t latency;
	uint64_t n_requests, n_failed;
	uint32_t n_unanswered;
	uint32_t longest[ORIGIN_N_FAULTS]; /* since the last reading */
};
/* All but n_requests and n_failed, which origin_stats.h counts. */
void origin_record_read(struct origin_record *record, struct origin_counts *ret_counts);
void origin_record_forget_rows(struct origin_record *record);
void origin_trial_open(struct origin_record *record);
/* True: it is over, and this came of it. */
bool origin_trial_result(const struct origin_record *record, enum origin_fault *ret_fault);

/* The geometric mean of what was recorded between two readings of `latency`, so that one slow
 * answer in a hundred does not speak for all; *ret_n: of how many. 0 for none. */
uint32_t origin_typical_us(uint64_t before, uint64_t after, uint32_t *ret_n);
