/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_clients: users, played. Each visits once a second: it asks a resolver unless its last
 * answer still holds, and fetches the URL from the first address of the answer, over a new
 * connection, once. The loop is open: a visit is due whatever has become of those before it, and
 * its time counts from then. The loop's thread.
 */
#pragma once

#include "daemon/drill/synthetic_request.h"

struct clients;
typedef void (*clients_fn)(const struct visit *visit, void *arg);

/* The script's strings are borrowed for as long. fn runs for each visit that has ended, unless the
 * fault was this host's; it must not free the clients. Errors: -ENOMEM, -EINVAL (URL, resolvers).
 */
int clients_new(struct loop *loop, const struct script *script, clients_fn fn, void *arg,
		struct clients **ret_clients);
void clients_free(struct clients *clients); /* NULL is fine */
