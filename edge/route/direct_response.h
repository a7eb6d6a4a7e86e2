/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_response: what a route says by itself: a text, or where to ask instead. Compiled once,
 * then only read: any thread.
 */
#pragma once

#include "core/conf/variables.h"
#include "edge/log/request_info.h"
#include "edge/match/match.h"

struct route_respond_conf {
	bool set;
	uint32_t status;
	const char *body; /* NULL: none; it may hold variables */
	const char *content_type;
};

struct route_redirect_conf {
	bool set;
	int status;
	/* Either the whole, or what differs from the request; both may hold variables. */
	const char *location;
	const char *host;
	int scheme; /* enum match_scheme */
};

enum { ANSWER_TEXT = 160 }; /* of what is wrong with a template */

struct answer;

/* One of the two is set; both are borrowed. `reterr` (ANSWER_TEXT) says what is wrong with the
 * value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int answer_new(const struct route_respond_conf *respond, const struct route_redirect_conf *redirect,
	       struct answer **ret_answer, const void **ret_place, char *reterr);
const struct answer *answer_https(void); /* the same URL, by https */
void answer_free(struct answer *answer); /* NULL is fine */

/* Of a text. What is foreign in it is escaped as its type needs. .at NULL: no room. */
struct span answer_body(const struct answer *answer, struct facts *facts, struct arena *arena);

/* What a redirect begins with. */
struct answer_from {
	struct span scheme, authority; /* as the client asked */
	struct span target;            /* path and query, perhaps rewritten */
};
enum answer_outcome { ANSWER_MADE = 0, ANSWER_NO_HOST = 1 };
/* Errors: -ENOBUFS. */
int answer_location(const struct answer *answer, const struct answer_from *from,
		    struct facts *facts, struct arena *arena, struct span *ret_location);
