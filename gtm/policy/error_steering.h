/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering: the share of its clients that a region with failing requests keeps. It falls at
 * once and returns in steps (docs/guides/dns/error-steering.md). Pure; one thread at a time.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/policy/error_rate.h"

/* The TTL of answers with a region on trial, which limits what a failed trial costs a client. */
enum { ERROR_TRIAL_TTL_S = 1 };

/* The measurement behind a decision, for the operator. */
struct error_evidence {
	uint32_t requests, failures; /* sampled in one window; 0: unknown */
	uint32_t n_networks;         /* with failures; at least this many */
	int32_t others_permille;     /* the other regions' error rate; -1: they are idle */
};

/* One service in one region. Zero-initialized. */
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
};

/* The time until the region has all its clients again, if no more requests fail. With `limit` NULL:
 * from the moment when all were moved, with the longest wait. */
int64_t error_limit_return_ms(const struct error_limit *limit, const struct errors_conf *conf,
			      uint32_t ttl_s, mono_t now);

/* How steering responded to a region's failed requests, for the operator. Any thread. */
enum error_state {
	ERRORS_NONE,
	/* Requests fail, and no client is moved: */
	ERRORS_FEW,
	ERRORS_ONE_NETWORK,
	ERRORS_ONE_PATH,
	ERRORS_EVERYWHERE,
	ERRORS_OVER_CAPACITY,
	/* Clients are moved: */
	ERRORS_LIMITED,
	ERRORS_RETURNING,
};

struct error_status {
	enum error_state state;
	uint16_t shed_permille;
	bool is_capped; /* by `steering.errors.max_capacity` */
	bool is_on_trial;
	struct error_evidence evidence; /* while clients are moved: of the last cut */
};

enum { ERROR_TEXT_MAX = 384 };
/* Writes a sentence without a full stop into `text`, and returns it. Not for ERRORS_NONE. */
const char *error_status_text(const struct error_status *status, char text[ERROR_TEXT_MAX]);
/* Returns NULL for ERRORS_NONE. */
json_t *error_status_to_json(const struct error_status *status);
