/* SPDX-License-Identifier: Apache-2.0
 *
 * ocsp_stapling: fetches and verifies OCSP responses, and staples them to TLS contexts (RFC 6066
 * 8). A response is fetched at once, and refreshed halfway to its expiry. If that fails, the old
 * one is served until it expires. The stapler runs on the control thread.
 */
#pragma once

#include "core/base/buf.h"
#include "core/event/loop.h"
#include "core/tls/tls.h"

/* ---- requests and responses ---- */

/* Builds OCSP requests and verifies responses (RFC 6960). Requests have no nonce, because a
 * response is shared by many clients. Any thread.
 */

struct x509_st;

enum { OCSP_MAX_BYTES = 64 * 1024, OCSP_URL_BYTES = 512 };

enum ocsp_request_outcome {
	OCSP_BUILT = 0,
	OCSP_NO_RESPONDER = 1, /* the certificate names no responder */
};
/* Appends the body of the POST request to `request`. Errors: -ENOMEM, -EIO. */
int ocsp_build_request(const struct x509_st *leaf, const struct x509_st *issuer,
		       char ret_url[OCSP_URL_BYTES], struct buf *request);

enum ocsp_outcome {
	OCSP_GOOD = 0,
	OCSP_REVOKED = 1,
	OCSP_UNKNOWN = 2, /* the responder does not know the certificate */
	OCSP_INVALID = 3, /* malformed, for another certificate, badly signed or out of date */
};
struct ocsp_validity {
	int64_t from_s, until_s;
};
/* *ret_validity is not set for OCSP_INVALID. */
enum ocsp_outcome ocsp_verify(struct x509_st *leaf, struct x509_st *issuer, struct span response,
			      int64_t now_s, struct ocsp_validity *ret_validity);

/* ---- fetching and stapling ---- */

struct stapler;

enum { STAPLER_MAX_FETCHES = 32 }; /* OCSP requests in flight; the others wait */

int stapler_new(struct loop *loop, struct stapler **ret_stapler);
void stapler_free(struct stapler *stapler); /* accepts NULL */
/* Replaces the contexts, and takes references. Certificates without an issuer in their chain or
 * without a responder URL are skipped. A response that is already cached is stapled at once.
 * Errors: -ENOMEM (some contexts may get no response). */
int stapler_set(struct stapler *stapler, struct tls_context *const *contexts, size_t n_contexts);

/* The delay until the next request: after a good response; after consecutive failures (>= 1). */
int64_t stapler_refresh_s(int64_t now_s, int64_t until_s);
int64_t stapler_retry_s(unsigned n_failures);
