/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_chain: runs access control, rate limits, authentication and the WAF on a request. A guard
 * is a named set of rules (rule.h). A route's chain has the rules of its own and its service's
 * guards, ordered by enum guard_stage. Any thread may read a chain; a guard_request belongs to a
 * worker.
 */
#pragma once

#include "edge/guard/rule.h"

enum { GUARD_MAX_CHAIN = 64 }; /* guards per request */

/* `previous` is the running guard of the same name, or NULL. `countries` (may be NULL) is borrowed
 * for the guard's life. Errors: -ENOMEM; -EINVAL with `ret_place` and `reterr` (160 bytes). */
int guard_new(const struct guard_conf *conf, const struct guard *before,
	      const struct country_map *countries, struct guard **ret_guard, const void **ret_place,
	      char *reterr);
void guard_free(struct guard *guard); /* NULL is fine */
/* The problems that guard_new() found in the guard's files. */
const struct guard_warnings *guard_warnings(const struct guard *guard);

struct guard_set {
	struct guard *const *at;
	size_t n;
};

/* *ret_chain is NULL if there are no rules. The guards are borrowed. Errors: -ENOMEM, -EINVAL (an
 * unknown name, or too many). */
int guard_chain_new(const struct guard_set *set, const char *const *service_names,
		    size_t n_service_names, const char *const *route_names, size_t n_route_names,
		    struct guard_chain **ret_chain);
/* Builds a listener's chain, which runs on each new connection. Errors: as above; also -EINVAL,
 * with a message in `reterr` (160 bytes), if a rule needs a request. */
int guard_listener_chain_new(const struct guard_set *set, const char *const *names, size_t n,
			     struct guard_chain **ret_chain, char *reterr);
void guard_chain_free(struct guard_chain *chain); /* NULL is fine */

struct guard_link {
	struct guard_rule *rule;
	uint32_t guard; /* the guard's index in the chain */
	const struct guard_conf *conf;
};

/* NULL past the last rule, and for a NULL chain. */
const struct guard_link *guard_chain_at(const struct guard_chain *chain, size_t i);
/* Whether a rule checks credentials, and so may remove them from the request. */
bool guard_chain_authenticates(const struct guard_chain *chain);
/* Runs an `access` rule without counting or waiting; other rules pass. It needs `info`, `arena` and
 * `scratch`. Without `worker`, it runs on any thread, and may wait for an IP list to be read. */
enum guard_outcome guard_preview(const struct guard_link *link, struct guard_request *req,
				 struct match_hook *hook);

/* Runs a listener's chain (NULL allows all) on a worker's thread, and counts rejections. */
bool guard_admit_connection(const struct guard_chain *chain, const struct addr *client);

/* Runs the rules from req->next. Returns GUARD_PASSED, GUARD_REFUSED, GUARD_WAITS (decided()
 * follows), or GUARD_WANTS_BODY (call again when req->body is complete). */
enum guard_outcome guard_admit(struct guard_request *req);
/* Cancels a waiting rule, because the request was answered in another way. */
void guard_cancel(struct guard_request *req);
/* Call it when the exchange ends. */
void guard_finish(struct guard_request *req);
/* Sets this edge's share of region-wide limits, in thousandths; at least 1. */
void guard_set_share(struct guard *guard, uint32_t share);
struct guard_rule *guard_rule_at(const struct guard *guard, size_t i); /* NULL past the last */
/* Calls cred_source_update() for the sources of all rules. */
bool guard_update(struct guard *guard, struct cred_updater *updater);
