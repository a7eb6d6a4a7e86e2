/* SPDX-License-Identifier: Apache-2.0
 *
 * lost_pool: compares, for each service, TCP listener and the guards, how many of its pools have no
 * address before and after the reload. Counting is independent of the pools' names, and a pool that
 * was already empty blocks nothing. New services and mirrors have no clients to lose.
 */
#include "edge/control/lost_pool.h"

struct pool_user {
	const struct edge_conf *edge;
	const struct origin_watch *watch;
	/* At most one. Neither: the forward authentication guards. */
	const struct service_conf *service;
	const struct tcp_conf *tcp;
};

static bool user_has_pool(const struct pool_user *user, const char *pool)
{
	const struct span name = span_str(pool);
	bool is_used = user->tcp && span_eq(span_str(user->tcp->pool), name);

	if (user->service) {
		for (size_t i = 0; i < user->service->n_required_pools; i++)
			is_used |= span_eq(span_str(user->service->required_pools[i]), name);
		return is_used || service_uses_pool(user->service, pool);
	}
	for (size_t i = 0; user->tcp && i < user->tcp->n_routes; i++)
		is_used |= span_eq(span_str(user->tcp->routes[i].pool), name);
	for (size_t i = 0; !user->tcp && i < user->edge->n_guards; i++)
		is_used |= span_eq(span_str(user->edge->guards[i].ask.pool), name);
	return is_used;
}

static size_t count_empty_pools(const struct pool_user *user)
{
	size_t n = 0;

	for (size_t i = 0; i < user->edge->n_pools; i++)
		n += !origin_watch_has_addresses(user->watch, i) &&
		     user_has_pool(user, user->edge->pools[i].name);
	return n;
}

struct pool_change {
	struct pool_user before, after;
	const char *pool; /* it is empty afterwards */
	bool was_empty;   /* or would become so without the reload */
};

static bool user_loses_pool(const struct pool_change *change)
{
	return user_has_pool(&change->after, change->pool) &&
	       !(change->was_empty && user_has_pool(&change->before, change->pool)) &&
	       count_empty_pools(&change->after) > count_empty_pools(&change->before);
}

/* A renamed service is known by its first host. */
static const struct service_conf *find_same_service(const struct edge_conf *edge,
						    const struct service_conf *service)
{
	const struct service_conf *renamed = NULL;

	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *other = &edge->services[i];

		if (strcmp(other->name, service->name) == 0)
			return other;
		if (other->n_hosts && service->n_hosts &&
		    strcmp(other->hosts[0], service->hosts[0]) == 0)
			renamed = other;
	}
	return renamed;
}

static bool any_service_loses_pool(struct pool_change change)
{
	for (size_t i = 0; i < change.after.edge->n_services; i++) {
		change.after.service = &change.after.edge->services[i];
		if (!user_has_pool(&change.after, change.pool))
			continue;
		change.before.service = find_same_service(change.before.edge, change.after.service);
		if (change.before.service && user_loses_pool(&change))
			return true;
	}
	return false;
}

static bool any_listener_loses_pool(struct pool_change change)
{
	const struct edge_conf *before = change.before.edge, *after = change.after.edge;

	for (size_t i = 0; i < after->n_listeners; i++) {
		change.after.tcp = &after->listeners[i].tcp;
		for (size_t k = 0; change.after.tcp->set && k < before->n_listeners; k++) {
			change.before.tcp = &before->listeners[k].tcp;
			if (addr_eq(&before->listeners[k].address, &after->listeners[i].address) &&
			    user_loses_pool(&change))
				return true;
		}
	}
	return false;
}

const struct pool_conf *lost_pool_find(const struct edge_control *control,
				       const struct edge_conf *next,
				       const struct origin_watch *watch)
{
	struct pool_change change = { .before = { .edge = control->config->edge,
						  .watch = control->watch },
				      .after = { .edge = next, .watch = watch } };

	for (size_t i = 0; change.before.edge->n_listeners && i < next->n_pools; i++) {
		/* The old source's list would hide the failure from a rollout's stages. */
		if (control->is_provisional && origin_watch_loses_source(watch, i))
			return &next->pools[i];
		if (origin_watch_has_addresses(watch, i))
			continue;
		change.pool = next->pools[i].name;
		const struct origin_pool_info *running =
			origin_view_pool(control->origins, change.pool);
		change.was_empty =
			(running && !running->n_origins) || origin_watch_keeps_source(watch, i);
		if (user_loses_pool(&change) || any_service_loses_pool(change) ||
		    any_listener_loses_pool(change))
			return &next->pools[i];
	}
	return NULL;
}
