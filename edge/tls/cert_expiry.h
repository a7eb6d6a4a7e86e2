/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_expiry: the expiry times of the listeners' certificates, as metrics and JSON. A certificate
 * is identified by its first name; if several share it, the earliest expiry counts. One thread.
 */
#pragma once

#include "core/base/json.h"
#include "edge/tls/sni_certs.h"

struct validity {
	int64_t from_s, until_s; /* Unix time; 0: unreadable */
};
struct x509_st;
struct validity cert_validity(const struct x509_st *certificate); /* any thread */
bool cert_is_self_issued(const struct x509_st *certificate);      /* any thread */

struct cert_expiry; /* a table; NULL is an empty one */

/* Refills the table. Entries of `sets` may be NULL. Errors: -ENOMEM (some are missing). */
int cert_expiry_set(struct cert_expiry **table, struct cert_set *const *sets, size_t n_sets);
void cert_expiry_free(struct cert_expiry **table);
json_t *cert_expiry_json(struct cert_expiry *table); /* owned by the caller */
