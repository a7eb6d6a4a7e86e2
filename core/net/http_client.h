/* SPDX-License-Identifier: Apache-2.0
 *
 * http_client: the control plane's HTTP client, which runs libcurl's multi interface on the event
 * loop. Health checks, probes and meridianctl use it; the data path never does.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "core/event/loop.h"

struct fetcher;    /* one per loop */
struct http_fetch; /* one request in flight */

int fetcher_new(struct loop *loop, struct fetcher **ret_fetcher);
void fetcher_free(struct fetcher *fetcher); /* aborts requests, without callbacks */

/* Receives the body as it arrives. Returning false ends the request successfully. The callback must
 * not start or cancel a request. */
typedef bool (*fetch_piece_fn)(long status, struct span piece, void *arg);

enum { FETCH_MAX_FIELDS = 3, FETCH_FIELD_TEXT = 1024 };

struct fetch_request {
	const char *url;
	const char *method;                   /* NULL: GET */
	const char *const *headers;           /* "Name: value"…, NULL-terminated; may be NULL */
	struct span body;                     /* copied */
	const char *fields[FETCH_MAX_FIELDS]; /* response headers or trailers to return */
	const char *unix_socket;              /* overrides the URL's address; may be NULL */
	const struct addr *connect_to;        /* the same; keeps the URL's host and SNI */
	const char *ca_file;
	struct span ca_pem; /* instead of ca_file: trust only these CAs */
	/* Without either: reads the system's CA bundle once a day, not for each connection. */
	bool keep_authorities;
	bool insecure;
	int tls_version;              /* use only this one, 0x0303 or 0x0304; 0: either */
	const char *certificate_file; /* client certificate, PEM; NULL: none */
	const char *key_file;         /* NULL: the key is in certificate_file */
	int64_t timeout_ms;      /* total, > 0; with on_chunk an idle timeout, in whole seconds */
	fetch_piece_fn on_piece; /* streams the body; NULL: fn gets all of it */
	size_t max_body_bytes;
	bool cut_body;         /* stop at max_body_bytes without an error */
	bool fresh_connection; /* health checks: no reuse */
	bool certificate;      /* report the expiry of the server's certificate */
	bool http2;            /* HTTP/2 also without TLS, by prior knowledge */
	bool proxy_header;     /* sends a PROXY v1 header with the connection's own addresses */
};

struct fetch_response {
	int r; /* 0, or -ETIMEDOUT, -ECONNREFUSED, -EPROTO, -EMSGSIZE (body too long), -EIO */
	const char *error; /* libcurl's text when r < 0 */
	bool is_our_fault; /* no descriptor, port, memory or CA file: not the server's fault */
	long status;
	struct span body; /* this and the headers are valid during the callback */
	const char *fields[FETCH_MAX_FIELDS]; /* truncated if long; NULL: absent */
	int64_t certificate_until_s;          /* 0: not requested or not seen */
	uint64_t took_us;
};
typedef void (*fetch_fn)(const struct fetch_response *response, void *arg);

/* Copies all of `request`. fn runs once, in a later loop iteration, unless cancelled. */
int fetch_start(struct fetcher *fetcher, const struct fetch_request *request, fetch_fn fn,
		void *arg, struct http_fetch **ret_fetch);
void fetch_cancel(struct http_fetch *fetch); /* only before its fn has run */
