/* SPDX-License-Identifier: Apache-2.0
 *
 * error_status: what steering made of a region's failed requests, with the numbers, for the
 * operator. Pure; any thread.
 */
#pragma once

#include "core/base/json.h"
#include "gtm/policy/error_limit.h"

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
/* A sentence without its full stop, in `text`, which is returned. Not for ERRORS_NONE. */
const char *error_status_text(const struct error_status *status, char text[ERROR_TEXT_MAX]);
/* NULL: ERRORS_NONE. */
json_t *error_status_to_json(const struct error_status *status);
