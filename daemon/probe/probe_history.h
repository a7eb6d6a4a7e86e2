/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_history: turns one vantage point's probes of one address into the result that it publishes,
 * and sets the pace of client probes. Pure; one thread at a time.
 */
#pragma once

#include "cluster/records/address_probe_record.h"
#include "core/base/clock.h"

/* Shared by a vantage point's targets of one kind. Starts zeroed. */
struct probe_peers {
	mono_t passed_at;    /* when the last probe began that showed one of them to be good */
	uint32_t n_to_check; /* the good client probes that this takes, after one had trouble */
};

struct probe_history {
	/* The caller sets these two and result.key, and zeroes the rest. */
	enum reach_layer layer;
	struct probe_peers *peers;
	uint32_t fall, rise; /* it may set these too; 0: REACH_FALL and REACH_RISE */
	bool expects_route;  /* likewise: a missing route is a failure from the start */
	bool starts_down;    /* likewise: the first passing result also takes `rise` probes */
	struct reach_result result;
	bool has_result;
	uint32_t n_failed, n_passed, n_inconclusive; /* in a row */
	mono_t first_failed_at;
	/* Of client probes: */
	enum { CLIENT_PROBE_PASSING, CLIENT_PROBE_SUSPECT, CLIENT_PROBE_FAILING } state;
	uint32_t score;
	bool is_intermittent; /* since it last was CLIENT_PROBE_PASSING */
	mono_t period_ends_at;
	uint32_t usual_ms, period_min_ms; /* 0: none yet */
};

struct probe_sample {
	int outcome; /* an enum reach_outcome; negative: inconclusive */
	mono_t began_at, ended_at;
	uint32_t elapsed_ms; /* of a client probe */
};

/* Returns true if the result must be published again. */
bool probe_history_add(struct probe_history *history, const struct probe_sample *sample);
/* True if the next probes may change the result. */
bool probe_history_is_unsettled(const struct probe_history *history);

/* ---- client probes ---- */

/* The time from the start of the last probe to that of the next, and the next one's timeout. */
uint32_t probe_history_interval_ms(const struct probe_history *history);
uint32_t probe_history_timeout_ms(const struct probe_history *history);
