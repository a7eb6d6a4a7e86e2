/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_conf: `guards[].jwt`: a signed token (RFC 7519) that somebody else has given out.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct jwt_claim_conf {
	const char *name, *value; /* "*": any */
};

struct jwt_conf {
	bool set;
	const char *name; /* of the rule */
	const char *realm;
	const char *keys;     /* file; or: */
	const char *keys_url; /* of a JWK set */
	const char *keys_ca;  /* file; NULL: the system's */
	int64_t keys_refresh_ms;
	int algorithm;          /* enum jwt_alg */
	const char *issuer;     /* NULL: any */
	const char **audiences; /* one of them; none: any */
	size_t n_audiences;
	struct jwt_claim_conf *claims; /* all of them */
	size_t n_claims;
	int64_t leeway_ms;
	const char *header;         /* carries the token instead of Authorization; NULL: none */
	const char *cookie, *query; /* names, where else a token may stand; NULL: nowhere */
	bool forward;               /* the origin gets the token, too */
	bool dry_run;
};
