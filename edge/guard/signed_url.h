/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_url: parses the parameters of a signed URL: `expires` (Unix time), `key_id` and
 * `signature`. The signature is HMAC-SHA256 in base64url over three lines: the host, the path with
 * the signed parameters as received, and `expires`. Pure.
 *
 *     www.example.com
 *     /videos/1.mp4?quality=high
 *     1767225600
 */
#pragma once

#include "core/base/crypto.h"
#include "edge/guard/guard_conf.h"
#include "edge/http/query_cookies.h"

struct url_signature {
	struct span key_id;
	int64_t expires_s;
	uint8_t code[CRYPTO_HASH_BYTES];
	struct span text; /* the signed text; in the arena */
};

enum signature_outcome { SIGNATURE_READ = 0, SIGNATURE_NONE = 1, SIGNATURE_MALFORMED = 2 };
/* Errors: -ENOBUFS. */
int url_signature_parse(const struct signed_conf *conf, const struct http_head *request,
			struct arena *arena, struct url_signature *ret_signature);
/* Removes the three parameters from the request. Errors: -ENOBUFS. */
int url_signature_strip(struct http_head *request);
