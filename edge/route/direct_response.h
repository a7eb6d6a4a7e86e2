/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_response: the `respond` and `redirect` actions of a route. Immutable once compiled; any
 * thread.
 */
#pragma once

#include "core/conf/variables.h"
#include "edge/log/request_info.h"
#include "edge/match/match.h"

struct route_respond_conf {
	bool set;
	uint32_t status;
	const char *body; /* NULL: none; may contain variables */
	const char *content_type;
};

struct route_redirect_conf {
	bool set;
	int status;
	/* A complete URL, or the parts that differ from the request. Variables are allowed. */
	const char *location;
	const char *host;
	int scheme; /* enum match_scheme */
};

enum { ANSWER_TEXT = 160 }; /* the size of an error message */

struct answer;

/* Exactly one configuration is set; both are borrowed. `reterr` (DIRECT_ERROR_TEXT) describes the
 * invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int answer_new(const struct route_respond_conf *respond, const struct route_redirect_conf *redirect,
	       struct answer **ret_answer, const void **ret_place, char *reterr);
const struct answer *answer_https(void); /* redirects to the same URL with https */
void answer_free(struct answer *answer); /* accepts NULL */

/* Escapes variables as the content type requires. .at is NULL if the arena is full. */
struct span answer_body(const struct answer *answer, struct facts *facts, struct arena *arena);

struct answer_from {
	struct span scheme, authority; /* as the client sent them */
	struct span target;            /* path and query, perhaps rewritten */
};
enum answer_outcome { ANSWER_MADE = 0, ANSWER_NO_HOST = 1 };
/* Errors: -ENOBUFS. */
int answer_location(const struct answer *answer, const struct answer_from *from,
		    struct facts *facts, struct arena *arena, struct span *ret_location);
