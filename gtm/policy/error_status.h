/* SPDX-License-Identifier: Apache-2.0
 *
 * error_status: explains to the operator how steering responded to a region's failed requests.
 * Pure; any thread.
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
/* Writes a sentence without a full stop into `text`, and returns it. Not for ERRORS_NONE. */
const char *error_status_text(const struct error_status *status, char text[ERROR_TEXT_MAX]);
/* Returns NULL for ERRORS_NONE. */
json_t *error_status_to_json(const struct error_status *status);
