/* SPDX-License-Identifier: Apache-2.0
 *
 * resolve: the addresses of one name, asked for again when their time to live is over, and every
 * two seconds while none of them works. A failure leaves what was known. The control thread's.
 */
#pragma once

#include "core/net/resolver.h"

struct resolve;

struct resolve_setup {
	struct loop *loop;
	struct resolver *resolver; /* borrowed for the resolve's life, as is: */
	const char *server;        /* host:port */
	int64_t max_ttl_ms;
	const struct addr *known; /* from before; copied */
	size_t n_known;
	/* The first answer or failure has come, or the addresses have changed. In a later turn. */
	void (*on_change)(void *arg);
	/* Do all of the present addresses fail? NULL: never. */
	bool (*all_fail)(void *arg);
	void *arg;
};

/* Asks at once; a server that is given by its address is known at once, and for ever. Errors:
 * -ENOMEM, -EINVAL (no host:port). */
int resolve_start(const struct resolve_setup *setup, struct resolve **ret_resolve);
void resolve_free(struct resolve *resolve); /* NULL is fine */
/* With the port, in the order of their bytes; borrowed until the next on_change. */
const struct addr *resolve_addrs(const struct resolve *resolve, size_t *ret_n);
bool resolve_answered(const struct resolve *resolve); /* once at least, be it with a failure */

/* "host:port" or "[v6]:port" in its parts. False when it is neither. */
bool resolve_split(struct span server, struct span *ret_host, uint16_t *ret_port);
/* The name for SNI and certificate verification: `instead`, or if that is NULL the host of
 * `server`. Borrowed from them, without a final dot (RFC 6066 3). Empty: `server` is no host:port.
 */
struct span resolve_host_name(const char *server, const char *instead);
