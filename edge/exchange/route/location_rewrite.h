/* SPDX-License-Identifier: Apache-2.0
 *
 * location_rewrite: maps the origin's host and path in a Location or Refresh header back to those
 * that the client uses, like nginx's proxy_redirect.
 */
#pragma once

#include "core/base/arena.h"

struct location_mapping {
	struct span scheme, authority; /* the client's; authority is empty without Host */
	struct span sent;              /* the authority sent to the origin */
	struct span prefix;            /* of the client's paths */
	struct span replacement;       /* the prefix sent to the origin; .at NULL: the same */
};

/* The authority of an absolute http or https URL; empty for any other. */
struct span location_authority(struct span location);
/* Returns the URL's offset in a Refresh value such as "5; url=/next"; without one, the length. */
size_t location_refresh_offset(struct span refresh);

/* Returns the Location for the client. It is unchanged if it names another host or is already in
 * the client's form. .at is NULL if the arena is full. */
struct span location_rewrite(const struct location_mapping *mapping, struct span location,
			     struct arena *arena);

struct exchange;
struct http_head;
struct origin_set;

/* Rewrites an origin's Location, Refresh and Set-Cookie as the route's `rewrite` specifies. Errors:
 * -ENOBUFS. */
int rewrite_redirect_headers(const struct exchange *x, struct http_head *head);
/* Returns the authority by which a redirect names this edge's origin, or an empty span. */
struct span location_find_origin(const struct exchange *x, const struct http_head *head);
/* Replaces another edge's such authority by one of `origins`, or else by the Host that they are
 * `sent`, so that rewrite_redirect_headers() recognizes it. Errors: -ENOBUFS. */
int location_replace_origin(struct http_head *head, struct span authority,
			    const struct origin_set *origins, struct span sent);
