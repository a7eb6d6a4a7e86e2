/* SPDX-License-Identifier: Apache-2.0
 *
 * forwarded_headers: adds and removes X-Forwarded-*, Forwarded, Via and client certificate headers,
 * and applies Max-Forwards (RFC 9110 7.6). The parser has already removed hop-by-hop headers.
 */
#pragma once

#include "core/net/conn_info.h"
#include "edge/http/client_address.h"

enum forward_for { FORWARD_FOR_APPEND, FORWARD_FOR_REPLACE, FORWARD_FOR_OFF };

struct forward_conf {
	struct client_conf client;
	int x_forwarded_for; /* enum forward_for */
	bool x_forwarded_proto, x_forwarded_host, x_forwarded_port, x_real_ip;
	bool forwarded;          /* RFC 7239 */
	bool client_certificate; /* X-SSL-Client-*, Client-Cert (RFC 9440) */
	bool request_id_response;
	const char *via; /* the edge's name in Via; "": no Via */
};

/* Builds the head for the origin in the arena. `request` is unchanged and must outlive the result.
 * Errors: -ENOBUFS, which the caller answers with 431. */
int forward_request(const struct forward_conf *conf, const struct http_head *request,
		    const struct client *client, const struct conn_info *conn, struct arena *arena,
		    struct http_head *ret_head);
/* Adds the edge to Via, which is all that a response needs. Errors: -ENOBUFS. */
int forward_add_via(const struct forward_conf *conf, struct http_head *head, struct arena *arena);

/* Max-Forwards applies only to OPTIONS and TRACE (RFC 9110 7.6.2). */
enum forward_hops {
	FORWARD_HOPS_LEFT = 0,    /* absent, or above 0 */
	FORWARD_HOPS_NONE = 1,    /* 0: the edge must answer */
	FORWARD_HOPS_INVALID = 2, /* not a number: 400 */
};
int forward_hops(const struct http_head *request);
