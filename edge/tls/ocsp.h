/* SPDX-License-Identifier: Apache-2.0
 *
 * ocsp: builds OCSP requests and verifies responses (RFC 6960). Requests have no nonce, because a
 * response is shared by many clients. Any thread.
 */
#pragma once

#include "core/base/buf.h"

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
