/* SPDX-License-Identifier: Apache-2.0
 *
 * rewrite: another path and other parameters than the client has asked for. Compiled once, then
 * only read: any thread.
 *
 * What comes out is a target as RFC 9112 3.2.1 wants it, whatever the client has written: what must
 * not stand there is encoded, it begins with one slash, and a path that climbs ("..") out of what
 * takes its beginning's place is refused.
 */
#pragma once

#include "core/base/buf.h"
#include "core/conf/variables.h"
#include "edge/http/message.h"
#include "edge/log/request_info.h"

struct parameter_conf {
	const char *name, *value; /* the value may hold variables */
};

struct rewrite_conf {
	/* At most one: what takes the place of the prefix of the route, or of the whole path. Both
	 * may hold variables. */
	const char *prefix, *path;
	struct rewrite_query_conf {
		const char **remove; /* names; "utm_*" for all that begin so */
		size_t n_remove;
		struct parameter_conf *set;
		size_t n_set;
	} query;
	bool redirects; /* an origin's Location is turned round (location_rewrite.h) */
};

enum { REWRITE_TEXT = 160 }; /* of what is wrong with a template */

struct rewrite;

/* `prefix` is what the route's paths begin with. The configuration is borrowed; one that asks for
 * nothing makes NULL. `reterr` (REWRITE_TEXT) says what is wrong with the value at *ret_place.
 * Errors: -EINVAL, -ENOMEM. */
int rewrite_new(const struct rewrite_conf *conf, struct span prefix, struct rewrite **ret_rewrite,
		const void **ret_place, char *reterr);
void rewrite_free(struct rewrite *rewrite); /* NULL is fine */
/* What edge_vars_choosing() says of its templates. */
void rewrite_choosing(const struct rewrite *rewrite, struct buf *out);

struct url_target {
	struct span target, path, query; /* as in a head */
	struct span instead;             /* what took the prefix's place; .at NULL: nothing */
};
enum rewrite_outcome { REWRITE_DONE = 0, REWRITE_CLIMBS = 1 };
/* Errors: -ENOBUFS. */
int rewrite_target(const struct rewrite *rewrite, const struct http_head *request,
		   struct facts *facts, struct arena *arena, struct url_target *ret_target);
