/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: masks secrets in logs and traces, and optionally truncates IP addresses and drops
 * queries.
 *
 * A secret is recognized by the name (secret_names.h) of its cookie, header or URL parameter:
 * `?token=…`, `#access_token=…` or `;jsessionid=…`, in any text, and also inside an encoded URL or
 * a JSON text in a parameter. A URL's user and password are always secret. Pure.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"
#include "edge/log/secret_names.h"

struct redact_conf {
	bool truncate_addresses; /* IPv4 to its /24, IPv6 to its /48 */
	bool drop_query;
	struct secret_names names;
};

struct redact {
	struct secret_names names;
	bool truncate_addresses, drop_query;
	bool masks_every_parameter; /* for a thread that cannot read the configured names */
};

/* The configuration is borrowed. */
struct redact redact_of(const struct redact_conf *conf);

#define REDACT_MASK SPAN_LIT("***")

bool redact_is_secret(const struct redact *redact, struct span name);

struct addr redact_addr(const struct redact *redact, const struct addr *addr);

/* These three return their argument if nothing is redacted, and otherwise a copy in the arena,
 * whose .at is NULL if the arena is full. */

/* Redacts a request target, or any other text that may contain URLs. */
struct span redact_text(const struct redact *redact, struct span text, struct arena *arena);
/* Redacts a query string without its question mark. */
struct span redact_query(const struct redact *redact, struct span query, struct arena *arena);
/* Redacts a header value, including IP addresses in it (X-Forwarded-For, Forwarded). */
struct span redact_header(const struct redact *redact, struct span value, struct arena *arena);
