/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_response: the `respond` and `redirect` actions of a route. Immutable once
 * compiled; any thread.
 */
#pragma once

#include "core/conf/variable_template.h"
#include "edge/log/request_info.h"
#include "edge/match/match.h"

struct route_respond_conf {
	bool set, error_page;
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

enum { DIRECT_ERROR_TEXT = 160 }; /* the size of an error message */

struct direct_response;

/* Exactly one configuration is set; both are borrowed. `reterr` (DIRECT_ERROR_TEXT) describes the
 * invalid value at *ret_place. Errors: -EINVAL, -ENOMEM. */
int direct_response_new(const struct route_respond_conf *respond,
			const struct route_redirect_conf *redirect,
			struct direct_response **ret_direct, const void **ret_place, char *reterr);
const struct direct_response *
direct_response_https(void); /* redirects to the same URL with https */
void direct_response_free(struct direct_response *direct); /* accepts NULL */

/* Escapes variables as the content type requires. .at is NULL if the arena is full. */
struct span direct_response_body(const struct direct_response *direct, struct request_info *info,
				 struct arena *arena);

struct redirect_base {
	struct span scheme, authority; /* as the client sent them */
	struct span target;            /* path and query, perhaps rewritten */
};
enum redirect_outcome { REDIRECT_OK = 0, REDIRECT_NO_HOST = 1 };
/* Errors: -ENOBUFS. */
int direct_response_location(const struct direct_response *direct, const struct redirect_base *from,
			     struct request_info *info, struct arena *arena,
			     struct span *ret_location);
