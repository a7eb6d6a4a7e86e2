/* SPDX-License-Identifier: Apache-2.0
 *
 * error_limit: the share of its clients that a region or an edge with failing requests keeps. It
 * falls at once and returns in steps (docs/guides/dns/error-steering.md). Pure; one thread at a
 * time.
 */
#pragma once

#include "gtm/policy/error_rate.h"

/* The TTL of answers with a region on trial, which limits what a failed trial costs a client. */
enum { ERROR_TRIAL_TTL_S = 1 };

/* The measurement behind a decision, for the operator. */
struct error_evidence {
	uint32_t requests, failures; /* sampled in one window; 0: unknown */
	uint32_t n_networks;         /* with failures; at least this many */
	int32_t others_permille;     /* the peers' error rate; -1: they are idle */
	uint32_t n_slow;             /* of the failures */
};
struct error_evidence error_limit_evidence(const struct error_rate *rate,
					   const struct error_baseline *baseline);

/* One service in one region, or at one edge. Zero-initialized. */
struct error_limit {
	uint16_t shed_permille; /* clients that are moved away; 0: it is not limited */
	bool is_returning;      /* the last change was a step back towards all clients */
	bool is_on_trial;       /* all were moved, and too few requests have succeeded since */
	struct error_evidence evidence;

	double usual_rps; /* with all its clients */
	double ratio;     /* of failures at the last cut */
	uint16_t cut_from_permille, cut_to_permille;
	uint16_t
		careful_permille; /* steps are small up to this share: it may be overloaded there */
	mono_t cut_at, step_at;
	bool is_settling;     /* resolvers still follow the last cut */
	double settled_ratio; /* of failures with the share that the cut left */
	struct error_mean since_step;
	struct error_mean raw_since_step; /* with the worst network */
	double step_cost;                 /* the requests that the last step made fail */
	bool step_failed;
	unsigned n_weak_failures; /* consecutive cuts on too few networks for an alarm */

	bool is_balancing;    /* it is overloaded while capacity is short, and keeps all that it can
				 serve */
	mono_t measured_from; /* the start of `since_step`, while it is balancing */
	struct error_mean peers_since_step; /* by time */
	mono_t peers_fail_until;
	uint64_t suspect_networks; /* that have failed at working peers since the cut */
	uint64_t failed_networks;  /* at the last cut */
	int64_t followed_ms;       /* how long these have been failing at a peer */
	/* The last cut that was undone because the failures moved with the clients. */
	struct futile_cut {
		double ratio;
		mono_t undone_at, retry_at;
		unsigned n; /* in a row */
	} futile;
};

struct error_limit_input {
	const struct errors_conf *conf;
	struct error_rate *rate;
	const struct error_baseline *baseline;
	bool may_begin;       /* false: a limit that exists is adjusted, but none is set */
	bool awaits_ejection; /* all failures are at edges that may yet be ejected */
	uint32_t ttl_s;
	mono_t now;
	int64_t elapsed_ms;
};

/* True if it is too early to act on an alarm. */
bool error_limit_is_undecided(const struct error_limit_input *input);
void error_limit_update(struct error_limit *limit, const struct error_limit_input *input);
/* Takes note of another GTM's share, or of this GTM's before its restart. A GTM that `is_new`
 * continues from there. Returns true if the share has changed. */
bool error_limit_merge(struct error_limit *limit, const struct errors_conf *conf,
		       uint32_t shed_permille, bool is_new, mono_t now);

/* The time until the region has all its clients again, if no more requests fail. With `limit` NULL:
 * from the moment when all were moved, with the longest wait. */
int64_t error_limit_return_ms(const struct error_limit *limit, const struct errors_conf *conf,
			      uint32_t ttl_s, mono_t now);
