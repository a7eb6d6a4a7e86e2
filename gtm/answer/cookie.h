/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie: DNS cookies (RFC 7873) as all servers of a name make them (RFC 9018): who shows one that
 * we gave it not long ago has the address that it says. Any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/siphash.h"

enum {
	COOKIE_CLIENT_BYTES = 8,
	COOKIE_BYTES = COOKIE_CLIENT_BYTES + 16, /* the client's part and ours */
	COOKIE_MAX_BYTES = 40,                   /* somebody else's may be longer */
	COOKIE_MAX_SECRETS = 4,
};

/* The first makes cookies, any of them proves one: so secrets change without anybody noticing (RFC
 * 9018 5). */
struct cookie_secrets {
	uint8_t keys[COOKIE_MAX_SECRETS][SIPHASH_KEY_BYTES];
	size_t n;
};

/* Those of this process, for whom the configuration names none: one that is made up at its first
 * use, until all servers of the cluster have the same: then theirs, of which the first makes
 * cookies, and that one for what it has given out. Never freed. NULL: there was no randomness. */
const struct cookie_secrets *cookie_secrets_now(void);
/* One thread at a time. Errors: -ENOMEM. */
int cookie_secrets_share(const struct cookie_secrets *shared);
/* A line each, 32 hexadecimal digits. False: it is none, or there are too many. */
bool cookie_secrets_read(struct span text, struct cookie_secrets *ret_secrets);

/* `cookie` begins with the client's part. */
void cookie_make(const struct cookie_secrets *secrets, struct span cookie, const struct addr *from,
		 int64_t now_s, uint8_t ret_cookie[COOKIE_BYTES]);
/* Ours, for this address, at most an hour old. */
bool cookie_is_ours(const struct cookie_secrets *secrets, struct span cookie,
		    const struct addr *from, int64_t now_s);
