/* SPDX-License-Identifier: Apache-2.0
 *
 * jwt_conf: `guards[].jwt`: validation of JSON Web Tokens (RFC 7519).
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
	const char *keys;     /* a file, or else keys_url */
	const char *keys_url; /* of a JWK set */
	const char *keys_ca;  /* file; NULL: the system's */
	int64_t keys_refresh_ms;
	int algorithm;          /* enum jwt_alg */
	const char *issuer;     /* NULL: any */
	const char **audiences; /* one must match; empty: any */
	size_t n_audiences;
	struct jwt_claim_conf *claims; /* all must match */
	size_t n_claims;
	int64_t leeway_ms;
	const char *header;         /* carries the token instead of Authorization; NULL: none */
	const char *cookie, *query; /* other places for the token; NULL: not used */
	bool forward;               /* forwards the token to the origin */
	bool dry_run;
};
