/* SPDX-License-Identifier: Apache-2.0
 *
 * write_token: tells any edge when and where a client last wrote to a service. A client cannot
 * forge one to bypass the caches. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

#define WRITE_TOKEN_COOKIE "meridian-last-write"
#define WRITE_TOKEN_HEADER "Meridian-Last-Write"

enum { WRITE_TOKEN_MAX = 64 };

struct write_token {
	int64_t wall_ms;
	uint32_t primary; /* as primary_route.region_hash at the edge that issued it */
};

/* Signs with the secret that is in use. Returns false if there is none. */
bool write_token_format(const struct view_secret *secrets, size_t n, const char *service,
			struct write_token token, char ret_text[WRITE_TOKEN_MAX]);
/* Returns zeros unless one of the secrets has signed the text. */
struct write_token write_token_parse(const struct view_secret *secrets, size_t n,
				     const char *service, struct span text);
