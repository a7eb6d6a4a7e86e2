/* SPDX-License-Identifier: Apache-2.0
 *
 * write_token: tells any edge when a client last wrote to a service. A client cannot forge one to
 * bypass the caches. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"

#define WRITE_TOKEN_COOKIE "meridian-last-write"
#define WRITE_TOKEN_HEADER "Meridian-Last-Write"

enum { WRITE_TOKEN_MAX = 48 };

/* Signs with the secret that is in use. Returns false if there is none. */
bool write_token_format(const struct view_secret *secrets, size_t n, const char *service,
			int64_t wall_ms, char ret_text[WRITE_TOKEN_MAX]);
/* Returns the wall time of the write, or 0 unless one of the secrets has signed the text. */
int64_t write_token_parse(const struct view_secret *secrets, size_t n, const char *service,
			  struct span text);
