/* SPDX-License-Identifier: Apache-2.0
 *
 * objects: what an authority says (RFC 8555 7.1), read without trust. Strings are borrowed from the
 * JSON, which may be NULL, or anything. Pure.
 */
#pragma once

#include "cluster/records/acme_state.h"
#include "core/base/json.h"

enum { ACME_MAX_WAIT_S = 86400 }; /* whatever anybody says, we ask again after that */

const char *acme_text(const json_t *object, const char *key); /* "": there is none */
bool acme_has_status(const json_t *object, const char *status);
bool acme_is_url(const char *text); /* of https; NULL is not */
/* "badNonce", of a problem document (6.7). */
const char *acme_problem_type(const json_t *problem);
/* Of Retry-After in either form, from now; 0: there is none. */
int64_t acme_retry_after_s(const char *field, int64_t now_s);
const char *acme_kind_name(enum acme_kind kind); /* "dns-01" */

struct acme_offer {
	const char *host, *url, *token;
	bool is_pending;       /* the authority waits for our word */
	const json_t *problem; /* why it has failed */
};
/* The challenge of that kind in an authorization. False: it has no sound one; `host` is set then,
 * too. */
bool acme_offer_read(const json_t *authorization, enum acme_kind kind,
		     struct acme_offer *ret_offer);

/* The CA's suggested renewal window (RFC 9773 4.2), in seconds since 1970. Zeroes: none. */
struct acme_window {
	int64_t start_s, end_s;
};
/* From a RenewalInfo object. False: the window is missing, malformed or empty. */
bool acme_window_read(const json_t *renewal_info, struct acme_window *ret_window);
