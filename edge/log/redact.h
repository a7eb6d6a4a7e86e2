/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: masks secrets in logs and traces, and optionally truncates IP addresses and drops
 * queries.
 *
 * A secret is recognized by the name of its cookie, header or URL parameter (`?token=…`,
 * `#access_token=…`, `;jsessionid=…`, in any text). Names are case-insensitive, and `-` equals `_`.
 * Authorization and cookie headers and a URL's user and password are always secret. Pure.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"

struct redact_conf {
	bool truncate_addresses; /* IPv4 to its /24, IPv6 to its /48 */
	bool drop_query;
	const char **secrets; /* not set: redact_default_secrets */
	size_t n_secrets;
	bool secrets_set;
	const char *const *token_headers; /* derived: every `jwt.header`; always secret */
	size_t n_token_headers;
	const char *const *token_parameters; /* likewise, every `jwt.query` and `jwt.cookie` */
	size_t n_token_parameters;
};

struct redact {
	const char *const *secrets; /* borrowed */
	size_t n_secrets;
	const char *const *token_headers; /* borrowed */
	size_t n_token_headers;
	const char *const *token_parameters; /* borrowed */
	size_t n_token_parameters;
	bool truncate_addresses, drop_query;
};

extern const char *const redact_default_secrets[]; /* ends with NULL */

/* The configuration is borrowed. */
struct redact redact_of(const struct redact_conf *conf);

#define REDACT_MASK SPAN_LIT("***")

/* The form in which the bytes of names are compared. */
static inline uint8_t redact_fold(uint8_t byte)
{
	if (byte >= 'A' && byte <= 'Z')
		return (uint8_t)(byte - 'A' + 'a');
	return byte == '-' ? '_' : byte;
}

bool redact_is_secret(const struct redact *redact, struct span name);
bool redact_is_secret_header(const struct redact *redact, struct span name);

struct addr redact_addr(const struct redact *redact, const struct addr *addr);

/* These three return their argument if nothing is redacted, and otherwise a copy in the arena,
 * whose .at is NULL if the arena is full. */

/* Redacts a request target, or any other text that may contain URLs. */
struct span redact_text(const struct redact *redact, struct span text, struct arena *arena);
/* Redacts a query string without its question mark. */
struct span redact_query(const struct redact *redact, struct span query, struct arena *arena);
/* Redacts a header value, including IP addresses in it (X-Forwarded-For, Forwarded). */
struct span redact_header(const struct redact *redact, struct span value, struct arena *arena);
