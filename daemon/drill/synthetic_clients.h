/* SPDX-License-Identifier: Apache-2.0
 *
 * synthetic_clients: simulated users. Once a second, each resolves the name unless its cached
 * answer is valid, and fetches the URL from the first address on a new connection, without retry.
 * The load is open-loop: latency counts from when a request was due. Loop thread only.
 */
#pragma once

#include "daemon/drill/synthetic_result.h"

struct synthetic_clients;
typedef void (*clients_fn)(const struct synthetic_request *req, void *arg);

/* Borrows the script's strings until freed. fn runs for each finished request, unless the error was
 * local; it must not free the clients. Errors: -ENOMEM, -EINVAL (URL, resolvers). */
int clients_new(struct loop *loop, const struct script *script, clients_fn fn, void *arg,
		struct synthetic_clients **ret_clients);
void clients_free(struct synthetic_clients *clients); /* accepts NULL */
