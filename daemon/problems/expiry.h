/* SPDX-License-Identifier: Apache-2.0
 *
 * expiry: reports what has expired or soon will. "Soon" is capped at a share of the lifetime, so a
 * short-lived certificate is reported only when its renewal is overdue. Pure.
 */
#pragma once

#include <stdbool.h>

#include "core/tls/tls_dates.h"
#include "daemon/problems/problem.h"

enum {
	EXPIRY_WARNING_S = 14 * 86400, /* and within the last quarter of the lifetime */
	EXPIRY_CRITICAL_S = 2 * 86400, /* and within the last eighth */
};

struct expiry {
	const char *kind, *remedy;
	int64_t from_s, until_s, now_s; /* Unix time; from_s is 0 if the lifetime is unknown */
	bool spares_clients;            /* it is never critical */
};

/* PROBLEM_INFO: there is nothing to report. */
enum problem_severity expiry_severity(const struct expiry *expiry);
/* Adds "SUBJECT expires at TIME: REMEDY" if that is due, and returns whether it is. */
__attribute__((format(printf, 3, 4))) bool
expiry_report(struct problem_list *list, const struct expiry *expiry, const char *subject, ...);
/* The same for all that a context has loaded. `tls` may be NULL. `use`: "DNS over TLS". */
bool expiry_report_tls(struct problem_list *list, const struct tls_context *tls, const char *use,
		       int64_t now_s);
