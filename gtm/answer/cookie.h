/* SPDX-License-Identifier: Apache-2.0
 *
 * cookie: interoperable DNS server cookies (RFC 7873, 9018). A recent valid cookie proves that the
 * client's address is not spoofed. Any thread.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/siphash.h"

enum {
	COOKIE_CLIENT_BYTES = 8,
	COOKIE_BYTES = COOKIE_CLIENT_BYTES + 16, /* client cookie and server cookie */
	COOKIE_MAX_BYTES = 40,                   /* another server's may be longer */
	COOKIE_MAX_SECRETS = 4,
};

/* The first secret creates cookies and all of them verify, which allows rotation (RFC 9018 5). */
struct cookie_secrets {
	uint8_t keys[COOKIE_MAX_SECRETS][SIPHASH_KEY_BYTES];
	size_t n;
};

/* The process's secrets, used if none are configured. A random one is generated at first use. Once
 * the cluster shares secrets, their first creates cookies, and the random one still verifies. Never
 * freed. Returns NULL if no randomness was available. */
const struct cookie_secrets *cookie_secrets_now(void);
/* One thread at a time. Errors: -ENOMEM. */
int cookie_secrets_share(const struct cookie_secrets *shared);
/* Parses lines of 32 hexadecimal digits. Returns false for none, an invalid line or too many. */
bool cookie_secrets_read(struct span text, struct cookie_secrets *ret_secrets);

/* `cookie` begins with the client cookie. */
void cookie_make(const struct cookie_secrets *secrets, struct span cookie, const struct addr *from,
		 int64_t now_s, uint8_t ret_cookie[COOKIE_BYTES]);
/* True if one of the secrets made it for this address, at most an hour ago. */
bool cookie_is_valid(const struct cookie_secrets *secrets, struct span cookie,
		     const struct addr *from, int64_t now_s);
