/* SPDX-License-Identifier: Apache-2.0
 *
 * redact: what of a request is not written down: secrets, always; of people's addresses and of
 * queries what a log is to do without.
 *
 * A secret is known by its name: that of a parameter, wherever in a text a URL may stand
 * (`?token=…`, `#access_token=…`, `;jsessionid=…`), of a cookie or of a field. Names are compared
 * without regard to case, and `-` is `_`. Authorization, Cookie and the like are secrets whatever
 * the list says, and so are user and password in a URL. Pure.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/arena.h"

struct scrub_conf {
	bool truncate_addresses; /* IPv4 to its /24, IPv6 to its /48 */
	bool drop_query;
	const char **secrets; /* not set: scrub_usual_secrets */
	size_t n_secrets;
	bool secrets_set;
	const char *const *token_headers; /* derived: every `jwt.header`; always secret */
	size_t n_token_headers;
};

struct scrub {
	const char *const *secrets; /* borrowed */
	size_t n_secrets;
	const char *const *token_headers; /* borrowed */
	size_t n_token_headers;
	bool truncate_addresses, drop_query;
};

extern const char *const scrub_usual_secrets[]; /* ends with NULL */

/* The configuration is borrowed. */
struct scrub scrub_of(const struct scrub_conf *conf);

/* What stands in place of a secret. */
#define SCRUB_MASK SPAN_LIT("***")

bool scrub_hides(const struct scrub *scrub, struct span name);
bool scrub_hides_field(const struct scrub *scrub, struct span name);

struct addr scrub_addr(const struct scrub *scrub, const struct addr *addr);

/* All three give their argument if there is nothing to hide, else a copy in the arena; .at is NULL
 * when that is full. */

/* A target, or any other text in which URLs may stand. */
struct span scrub_text(const struct scrub *scrub, struct span text, struct arena *arena);
/* What followed a question mark. */
struct span scrub_query(const struct scrub *scrub, struct span query, struct arena *arena);
/* A field's value: addresses in it are people's, too (X-Forwarded-For, Forwarded). */
struct span scrub_field(const struct scrub *scrub, struct span value, struct arena *arena);
