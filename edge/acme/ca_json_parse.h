/* SPDX-License-Identifier: Apache-2.0
 *
 * ca_json_parse: reads the CA's JSON objects (RFC 8555 7.1) as untrusted input. Strings are
 * borrowed from the JSON, which may be NULL or of any type. Pure.
 */
#pragma once

#include "cluster/records/acme_record.h"
#include "core/base/json.h"

enum { ACME_MAX_WAIT_S = 86400 }; /* the upper limit of any requested delay */

const char *acme_text(const json_t *object, const char *key); /* "": missing */
bool acme_has_status(const json_t *object, const char *status);
bool acme_is_url(const char *text); /* https:// only; false for NULL */
/* Returns the type of a problem document (6.7), such as "badNonce". */
const char *acme_problem_type(const json_t *problem);
/* Parses either form of Retry-After into a delay. Returns 0 if there is none. */
int64_t acme_retry_after_s(const char *header, int64_t now_s);
const char *acme_kind_name(enum acme_kind kind); /* "dns-01" */

struct acme_offer {
	const char *host, *url, *token;
	bool is_pending;       /* the CA waits for the challenge response */
	const json_t *problem; /* why validation failed */
};
/* Finds an authorization's challenge of that kind. `host` is set even if none is valid (false). */
bool acme_offer_read(const json_t *authorization, enum acme_kind kind,
		     struct acme_offer *ret_offer);

/* The CA's suggested renewal window (RFC 9773 4.2), in seconds since 1970. Zeroes: none. */
struct acme_window {
	int64_t start_s, end_s;
};
/* From a RenewalInfo object. False: the window is missing, malformed or empty. */
bool acme_window_read(const json_t *renewal_info, struct acme_window *ret_window);
