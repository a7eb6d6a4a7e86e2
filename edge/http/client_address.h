/* SPDX-License-Identifier: Apache-2.0
 *
 * client_address: finds the real client IP address and the request ID. Behind trusted proxies
 * the client is the right-most untrusted hop of X-Forwarded-For or Forwarded (RFC 7239). Otherwise
 * it is the connection's peer, whose forwarding headers are ignored.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/rng.h"
#include "edge/http/message.h"

enum request_id_accept { REQUEST_ID_NEVER, REQUEST_ID_TRUSTED, REQUEST_ID_ALWAYS };

/* ANY uses X-Forwarded-For if present, else Forwarded. If a proxy writes one of them and passes the
 * other through, configure only the one that it writes. */
enum client_from { CLIENT_FROM_ANY, CLIENT_FROM_X_FORWARDED_FOR, CLIENT_FROM_FORWARDED };

struct client_conf {
	int from;               /* enum client_from */
	const char *header;     /* replaces `from`; may be NULL */
	struct prefix *trusted; /* proxies in front of the edge */
	size_t n_trusted;
	bool request_id;       /* give each request an ID */
	int request_id_accept; /* enum request_id_accept: whose IDs are kept */
	const char *request_id_header;
};

struct client {
	const struct addr *peer; /* the connection's, when the request began */
	const struct addr *addr; /* the peer, or in the arena */
	bool trusted;            /* the peer is a trusted proxy */
	bool secure;             /* the client used HTTPS to the edge or to a trusted proxy */
	struct span id;          /* request ID; empty: none */
};

bool client_is_trusted(const struct client_conf *conf, const struct addr *addr);

/* `peer` is the connection's remote address and must outlive the result. Errors: -ENOBUFS. */
int client_find(const struct client_conf *conf, const struct http_head *request,
		const struct addr *peer, struct rng *rng, struct arena *arena,
		struct client *ret_client);

/* request_id.c: both set client->id. Errors: -ENOBUFS. */
int generate_request_id(struct rng *rng, struct arena *arena, struct client *client);
int assign_request_id(const struct client_conf *conf, const struct http_head *request,
		      struct rng *rng, struct arena *arena, struct client *client);
