/* SPDX-License-Identifier: Apache-2.0
 *
 * scope: ties a stored response to the kind of route that fetched it: the service, the pool, the
 * URL at the origin, and the guards that admit clients. A reload may give the response's URL to
 * another route, for which it must not be a hit.
 *
 * The scope is a hash in the object, not a part of its key, so purges and invalidations need not
 * know it. Any thread, unless stated otherwise.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/base/span.h"

enum { SCOPE_MAX_GUARDS = 8 };

/* The same on every edge that runs the route, whatever its origins there. */
struct scope_access {
	uint32_t route; /* a hash of the service and the route's path; 0: unknown */
	uint32_t n_guards;
	uint32_t guards[SCOPE_MAX_GUARDS]; /* hashes of their names */
};

struct cache_scope {
	uint32_t id; /* an odd hash, plus `access.guards`, which are even */
	struct scope_access access;
	const char *service;
	const uint64_t *store_routes; /* the store's cache_conf.routes */
};

/* `fetch` is a hash of everything but the guards. The caller sets the other fields. */
void scope_init(struct cache_scope *scope, uint64_t fetch, uint64_t route);
void scope_add_guard(struct cache_scope *scope, const char *name);
/* True if `id` is this scope's, or was before guards were added. */
bool scope_covers(const struct cache_scope *scope, uint32_t id);
/* May an owner with the route `own` answer a fill of an edge with the route `asker`? */
bool scope_access_allows(const struct scope_access *own, const struct scope_access *asker);

struct cache_object;
struct cache_rules;

/* May a route with these rules use the object? */
bool scope_admits(const struct cache_rules *rules, struct cache_object *object);

/* Returns the store's routes as they were at the first call for its directory, or 0 if that is not
 * known. Control thread. */
uint64_t scope_first_routes(const char *directory, uint64_t routes);
