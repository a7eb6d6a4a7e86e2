/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_expiry: when the certificates end that listeners serve, for metrics and for people. Each
 * goes by its first name; of several with the same, the earliest counts. One thread.
 */
#pragma once

#include "core/base/json.h"
#include "edge/tls/certs.h"

struct expiry; /* a table; NULL is an empty one */

/* Those of these sets (NULL among them is fine) and no others, from now on. Errors: -ENOMEM: some
 * are missing. */
int expiries_set(struct expiry **table, struct cert_set *const *sets, size_t n_sets);
void expiries_free(struct expiry **table);
json_t *expiries_json(struct expiry *table); /* owned by the caller */
