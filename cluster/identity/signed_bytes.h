/* SPDX-License-Identifier: Apache-2.0
 *
 * signed_bytes: an Ed25519 signature, followed by the body. The signature covers a domain string, a
 * NUL and the body, so that it is valid for one purpose only. Any thread.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/crypto.h"

/* Appends to `out`. Errors: -ENOMEM (also at the limit of `out`), -EIO. */
int signed_bytes_pack(const struct sign_key *key, const char *domain, struct span body,
		      struct buf *out);
/* False if the signature is invalid. *ret_body points into `bytes`. */
bool signed_bytes_open(const uint8_t public_key[CRYPTO_KEY_BYTES], const char *domain,
		       struct span bytes, struct span *ret_body);
bool signed_bytes_verify(const struct verify_key *key, const char *domain, struct span bytes,
			 struct span *ret_body);
