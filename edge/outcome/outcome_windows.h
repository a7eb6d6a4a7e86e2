/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_windows: the sampled requests of the last ERROR_WINDOW_S seconds, for each service
 * that had any. Services are known by name, so a reload loses nothing. The control thread.
 */
#pragma once

#include "cluster/model/error_report.h"
#include "edge/outcome/client_impact.h"

/* The two are sampled separately, so that cache hits do not hide failing origins. */
enum outcome_class {
	OUTCOME_ORIGIN, /* requests that needed an origin, and their failures */
	OUTCOME_EDGE,   /* all requests, and the 5xx responses that involved no origin */
	N_OUTCOME_CLASSES,
};

/* Waiting is weak evidence: a long poll that has so far answered at once looks the same. */
enum outcome_evidence {
	OUTCOME_FINAL,
	OUTCOME_STALL,       /* counts unless other paths of its pool are being answered */
	OUTCOME_AFTER_STALL, /* the final result of such a request; counts if stalls do not */
};

struct outcome_sample {
	uint32_t service; /* error_service_key() */
	enum outcome_class class;
	struct error_sample request;
	enum outcome_evidence evidence;
	uint32_t pool;                 /* its index */
	uint32_t took_ms, min_slow_ms; /* of a success; as in struct slowdown_response */
	bool is_abandoned;             /* its client gave up waiting */
	bool is_unsteered;             /* it counts only in the totals */
	float weight; /* how many requests it stands for; 0: it does not count in the totals */
};

/* A service's sampled requests that needed an origin, for rollouts. Steering excuses the failures
 * of one path or client, because another region would not help. An undo may, so here they all
 * count. */
struct outcome_totals {
	uint64_t n, n_errors;
	uint64_t n_late;    /* stalled, abandoned or slow */
	double n_estimated; /* failures of both kinds, including those that were not sampled */
};

struct outcome_windows { /* starts zeroed */
	struct outcome_window *table;
	uint32_t second;
};

/* Without memory, samples are dropped. */
void outcome_windows_add(struct outcome_windows *windows, const struct outcome_sample *samples,
			 size_t n);
/* Returns false if the service had no failure. */
bool outcome_windows_count(struct outcome_windows *windows, const char *service,
			   struct error_counts *ret_counts);
struct client_impact_verdict outcome_windows_impact(struct outcome_windows *windows,
						    const char *service);
/* NULL: the service has had no request for a day. */
const struct outcome_totals *outcome_windows_totals(struct outcome_windows *windows,
						    const char *service);
/* Once a second, after counting. */
void outcome_windows_advance(struct outcome_windows *windows);
void outcome_windows_fini(struct outcome_windows *windows);
