/* SPDX-License-Identifier: Apache-2.0
 *
 * enrolments: a GTM's record of the members that may hold a valid certificate, and of the tokens
 * with which it enrolled them. `cluster evict` and `keyring remove` read it, because the view lacks
 * members that have been down for long or have not started yet. Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

#define ENROLMENTS_FILE "enrolments.json"

struct enrolments {
	const struct feature_env *env;
	json_t *members; /* by ID */
	mono_t update_at;
};

/* Adds GET /enrolments. Close it also after an error. Errors: -ENOMEM. */
int enrolments_open(struct enrolments *enrolments, const struct feature_env *env);
void enrolments_close(struct enrolments *enrolments);
/* Adds the view's members, and drops the rejected ones. It is rate-limited unless urgent. */
void enrolments_view_changed(struct enrolments *enrolments, bool is_urgent);
/* Whether the member's issuer no longer covers it, even if the member has left the view. */
bool enrolments_reject(const struct enrolments *enrolments, const struct member_id *id);
void enrolments_add(struct enrolments *enrolments, const struct certificate *member,
		    const char *token_hash, const json_t *token);
