/* SPDX-License-Identifier: Apache-2.0
 *
 * gather: answers an admin request from the parts of many members. A GTM asks each member that the
 * parameters `region` and `edge` select, with `local=1`. An edge has only its own part. The
 * response names every selected member that gave none. Control thread only.
 */
#pragma once

#include "daemon/feature/feature.h"

enum {
	GATHER_MAX_MEMBERS = 256,
	GATHER_TIMEOUT_MS = 2500, /* below RPC_TIMEOUT_MS, because the request may be forwarded */
};

struct gather_route {
	const char *path;
	enum member_role role; /* of the members that have a part */
	/* Returns this member's part. One with the key "error" says why there is none. */
	json_t *(*part)(json_t *params, void *arg);
	/* Returns the response. `parts` have "member" and "region" added; the rest is untrusted. */
	json_t *(*merge)(json_t *params, json_t *parts, void *arg);
};

/* Starts zeroed, except for `env` and `arg`. */
struct gatherer {
	const struct feature_env *env;
	void *arg;
	LIST_HEAD(, gather) running;
};
void gatherer_fini(struct gatherer *gatherer); /* admin_close() answers the waiting requests */

/* Returns the request's parameters as an object of strings, without empty ones. NULL: it has
 * responded, because one is not among the comma-separated `names`, or is too long. */
json_t *gather_params(struct admin_request *request, const char *names);
/* Whether a parameter, whose names are separated by commas, selects this one. Empty: all. */
bool gather_list_has(struct span list, struct span name);
/* A number in a part, limited so that it cancels no other part's and sums stay finite. */
double gather_amount(const json_t *number);
/* Responds, now or later. The response gets "members", the number of parts, and "missing". */
void gather_start(struct gatherer *gatherer, const struct gather_route *route,
		  struct admin_request *request, json_t *params);
