/* SPDX-License-Identifier: Apache-2.0
 *
 * forecast: where clients would be, once resolvers have asked again, if the cluster were otherwise.
 * The pilot is asked, and stays as he is. Pure. One thread at a time.
 */
#pragma once

#include "gtm/policy/planner.h"

enum forecast_time { FORECAST_NOW, FORECAST_AFTER, N_FORECAST_TIMES };

struct forecast_move {
	const char *service;
	size_t home, from, to; /* regions */
	double share, rps;     /* of the clients of `home` */
};

struct forecast {
	/* What the caller says. */
	struct view *views[N_FORECAST_TIMES]; /* with the same loads */
	const char *service;                  /* that `is_up` speaks of; "": any */
	void (*on_move)(const struct forecast_move *move, void *arg);
	void *arg;

	struct forecast_region { /* begin as zeros */
		bool is_up;
		struct usage usage; /* of all services */
		double full;        /* of that, or of its fullest service: 1 is all */
		bool has_limit;
	} regions[N_FORECAST_TIMES][STEER_MAX_REGIONS];
};

/* Errors: -ENOMEM. */
int forecast_make(struct forecast *forecast, const struct pilot *pilot, struct moment moment);
