/* SPDX-License-Identifier: Apache-2.0
 *
 * error_rate: detects from the edges' error reports that a service's requests fail in one
 * region, or at one edge, and succeed at its peers. Pure; one thread at a time.
 */
#pragma once

#include "cluster/model/error_report.h"
#include "gtm/policy/steer_conf.h"

enum {
	/* Longer than a window, so that a single burst of failures raises no alarm. */
	ERROR_CONFIRM_MS = ERROR_WINDOW_S * MS_PER_S + 200,
	/* From a total failure to the alarm, with 3 s for a stall and 2 s for the report. */
	ERROR_DETECTION_MS = 5 * MS_PER_S + ERROR_CONFIRM_MS,
	ERROR_FEW_NETWORKS = 16, /* more fill so much of a bitmap that any two match */
};

/* Exponentially weighted sums. */
struct error_mean {
	double requests, failures;
};
static inline double error_mean_ratio(struct error_mean mean)
{
	return mean.requests > 0 ? mean.failures / mean.requests : 0;
}

/* One service in one region, or at some of its edges. Zero-initialized. */
struct error_rate {
	bool is_measured; /* its edges report failures, and this service's would be listed */
	struct error_counts counts; /* the latest window; zeros: no failure */
	double n_requests;          /* in it, with those of the edges that had no failure */
	double load_rps, failed_rps;
	double mean_rps; /* over about a minute */

	/* Without the worst client network, and without a path that fails alone. */
	struct error_mean window, recent, history; /* the latest; about 2 s; about 10 s */
	struct error_mean worst_path, other_paths;
	bool is_one_path;

	double score;     /* CUSUM: failures above the threshold */
	int64_t score_ms; /* how long it has been above 0 */
	bool is_failing;  /* from an alarm until the score is back at 0 */
};

/* Accounts for `elapsed_ms` more of traffic. `counts` is NULL if no request has failed. */
void error_rate_update(struct error_rate *rate, const struct errors_conf *conf,
		       const struct error_counts *counts, double load_rps, int64_t elapsed_ms);
/* True if enough requests have failed for long enough, and requests still fail. */
bool error_rate_alarms(const struct error_rate *rate, const struct errors_conf *conf);
/* Forgets the evidence for an alarm: it belongs to another share of the clients. */
void error_rate_restart(struct error_rate *rate);

/* The error rate of the peers: the other regions, or an edge's neighbours. Zero-initialized. */
struct error_baseline {
	struct error_mean working, failing; /* of the peers without and with an alarm or a limit */
	unsigned n_working, n_failing;
	unsigned n_out;            /* peers that have lost clients to a failure or a drain */
	bool has_same_path;        /* one fails the only path that is requested from this region */
	uint64_t suspect_networks; /* that fail at a peer that serves its other clients */
	uint64_t moved_networks;   /* set by the caller: those that failed here, and were moved */
	bool has_same_clients;     /* they are now the suspects of one peer */
};
/* `is_limited`: clients were moved away from `other`. */
void error_baseline_add(struct error_baseline *baseline, const struct error_rate *rate,
			const struct error_rate *other, bool is_limited);
/* True if the peers do significantly better. Idle ones count if none fails, or if the failures here
 * are known to be an overload. */
bool error_baseline_is_better(const struct error_baseline *baseline, const struct error_rate *rate,
			      bool is_overloaded);
/* The error rate that a moved client can expect. */
double error_baseline_ratio(const struct error_baseline *baseline);
