/* SPDX-License-Identifier: Apache-2.0
 *
 * url_signature: what a signed URL says beside its own words: `expires` (seconds since 1970),
 * `key_id` and `signature`, which is HMAC-SHA256 in base64url over three lines:
 *
 *     www.example.com
 *     /videos/1.mp4?quality=high
 *     1767225600
 *
 * the host, the path with the parameters that are signed, as they came, and `expires`. Pure.
 */
#pragma once

#include "core/base/crypto.h"
#include "edge/guard/signed_url_conf.h"
#include "edge/http/query_cookies.h"

struct signature {
	struct span key_id;
	int64_t expires_s;
	uint8_t code[CRYPTO_HASH_BYTES];
	struct span text; /* that was signed; in the arena */
};

enum signature_outcome { SIGNATURE_READ = 0, SIGNATURE_NONE = 1, SIGNATURE_MALFORMED = 2 };
/* Errors: -ENOBUFS. */
int signature_read(const struct signed_conf *conf, const struct http_head *request,
		   struct arena *arena, struct signature *ret_signature);
/* Takes the three parameters out of the request. Errors: -ENOBUFS. */
int signature_drop(struct http_head *request);
