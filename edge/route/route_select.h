/* SPDX-License-Identifier: Apache-2.0
 *
 * route_select: the whole routing decision within a service: path normalization, the route lookup,
 * the trailing-slash redirect, and the refusal of requests that could bypass a restriction. It has
 * no side effects, so a rollout's prediction uses it too. Any thread.
 *
 * Routes match the decoded path. Everything that is derived from that path is percent-encoded
 * again, so no later step decodes a byte twice.
 */
#pragma once

#include "edge/route/virtual_hosts.h"

/* The spans are in the request's arena. */
struct route_selection {
	const struct route *route; /* may also be set for a refused request */
	struct request_captures captures;
	struct span path;      /* normalized and decoded; .at is NULL if it is invalid */
	struct span file_path; /* for a `files` route; empty: the path cannot name a file */
	/* With REASON_NO_ROUTE: the redirect's target, if the path lacks only the last slash of a
	 * prefix that proxies or serves files. Otherwise .at is NULL. */
	struct span with_slash;
};

/* Returns REASON_DONE, or why the request is refused. Sets request->path from the head. */
enum close_reason route_select(const struct service *service, struct match_request *request,
			       struct route_selection *ret_selection);
/* Returns the request that the route's `rewrite` starts from, or NULL if the arena is full. `path`
 * is that of the selection. */
const struct http_head *route_rewrite_input(const struct route *route, const struct http_head *head,
					    struct span path, struct arena *arena);
/* Gives the path's captures the client's spelling, if the route's `rewrite` keeps it too and
 * the group accepts it. Conditions and guards see the normalized ones. False: the arena is full. */
bool route_respell_captures(const struct route *route, const struct match_request *request,
			    struct request_captures *captures);

/* Of a request body; 0: no limit. */
static inline uint64_t route_max_body_bytes(const struct service *service,
					    const struct route *route)
{
	const struct route_conf *conf = route->conf;

	return conf->max_body_bytes || conf->max_body_set ? conf->max_body_bytes
							  : service->conf->max_body_bytes;
}
