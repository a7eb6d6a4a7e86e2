/* SPDX-License-Identifier: Apache-2.0
 *
 * guard: who may keep a request out. A guard is a named set of rules of the configuration
 * (rule.h). A route's chain is the rules of its service's and its own guards in the one order of
 * enum guard_stage. Made once and then only read: any thread; a visit is the worker's.
 */
#pragma once

#include "edge/guard/rule.h"

enum { GUARD_MAX_CHAIN = 64 }; /* guards of one request */

/* `before`: the guard of that name that is still in use; NULL: none. `countries` (NULL:
 * nobody knows them) is borrowed for the guard's life. Errors: -ENOMEM; -EINVAL: `ret_place` and
 * `reterr` (160 bytes) say what is wrong. */
int guard_new(const struct guard_conf *conf, const struct guard *before,
	      const struct country_map *countries, struct guard **ret_guard, const void **ret_place,
	      char *reterr);
void guard_free(struct guard *guard); /* NULL is fine */
const char *guard_name(const struct guard *guard);
/* What was found in its files when it was made. */
const struct guard_warnings *guard_warnings(const struct guard *guard);

/* All that there are. */
struct guard_set {
	struct guard *const *at;
	size_t n;
};

/* Names of the service, then of the route. *ret_chain is NULL when nothing guards it. The guards
 * are borrowed. Errors: -ENOMEM, -EINVAL (an unknown name, or too many). */
int guard_chain_new(const struct guard_set *set, const char *const *service_names,
		    size_t n_service_names, const char *const *route_names, size_t n_route_names,
		    struct guard_chain **ret_chain);
/* For a listener: what is asked when somebody connects. Errors: as above; -EINVAL also when a guard
 * has rules that need a request, as `reterr` (160 bytes) says. */
int guard_door_new(const struct guard_set *set, const char *const *names, size_t n,
		   struct guard_chain **ret_chain, char *reterr);
void guard_chain_free(struct guard_chain *chain); /* NULL is fine */

/* Somebody connects from there: may he? NULL: all may. Refusals are counted. A worker's thread. */
bool guard_lets_in(const struct guard_chain *door, const struct addr *client);

/* Asks the rules from visit->next on: GUARD_PASSED (all), GUARD_REFUSED, GUARD_WAITS (decided()
 * follows), or GUARD_WANTS_BODY (call again when visit->body is whole). */
enum guard_outcome guard_admit(struct guard_visit *visit);
/* The request was answered in another way: no rule is waited for. */
void guard_cancel(struct guard_visit *visit);
/* The exchange ends. */
void guard_leave(struct guard_visit *visit);
/* Of limits that are the region's this edge gives out so many thousandths, from 1. */
void guard_share(struct guard *guard, uint32_t share);
/* As kept_tend(), of what its rules keep. */
bool guard_tend(struct guard *guard, struct kept_care *care);
