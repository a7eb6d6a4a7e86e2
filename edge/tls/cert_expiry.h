/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_expiry: the expiry times of the listeners' certificates, as metrics and JSON. A certificate
 * is identified by its first name; if several share it, the earliest expiry counts. One thread.
 */
#pragma once

#include "core/base/json.h"
#include "edge/tls/certs.h"

struct validity {
	int64_t from_s, until_s; /* Unix time; 0: unreadable */
};
struct x509_st;
struct validity validity_of(const struct x509_st *certificate); /* any thread */

struct expiry; /* a table; NULL is an empty one */

/* Refills the table. Entries of `sets` may be NULL. Errors: -ENOMEM (some are missing). */
int expiries_set(struct expiry **table, struct cert_set *const *sets, size_t n_sets);
void expiries_free(struct expiry **table);
json_t *expiries_json(struct expiry *table); /* owned by the caller */
