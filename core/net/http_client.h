/* SPDX-License-Identifier: Apache-2.0
 *
 * http_client: the one control-plane HTTP client: libcurl's multi interface on our loop. For health
 * checks, outside probes and meridianctl; never on the data path.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "core/event/loop.h"

struct fetcher;    /* one per loop */
struct http_fetch; /* one request under way */

int fetcher_new(struct loop *loop, struct fetcher **ret_fetcher);
void fetcher_free(struct fetcher *fetcher); /* aborts what is under way, without calling back */

/* A piece of a body, as it comes. False: it is enough, and the request ends well. No request may be
 * begun or cancelled from inside. */
typedef bool (*fetch_piece_fn)(long status, struct span piece, void *arg);

enum { FETCH_MAX_FIELDS = 3, FETCH_FIELD_TEXT = 1024 };

struct fetch_request {
	const char *url;
	const char *method;                   /* NULL: GET */
	const char *const *headers;           /* "Name: value"…, NULL-terminated; may be NULL */
	struct span body;                     /* copied */
	const char *fields[FETCH_MAX_FIELDS]; /* of the answer's head or trailers, to be told */
	const char *unix_socket;              /* connect here whatever the URL says; NULL: no */
	const struct addr *connect_to; /* connect here, keep the URL's host and SNI; NULL: no */
	const char *ca_file;
	struct span ca_pem; /* instead: these authorities, and no others */
	/* Without either: the system's bundle is read once a day, and not for each connection. */
	bool keep_authorities;
	bool insecure;
	int tls_version;              /* the only one to speak: 0x0303 or 0x0304; 0: either */
	const char *certificate_file; /* ours, PEM; NULL: none */
	const char *key_file;         /* NULL: it stands in certificate_file */
	int64_t timeout_ms;           /* whole; > 0. With on_piece: without a byte, in seconds */
	fetch_piece_fn on_piece;      /* for a body that may never end; NULL: fn gets it whole */
	size_t max_body_bytes;
	bool cut_body;         /* the first of these bytes are enough: the rest is not waited for */
	bool fresh_connection; /* health checks: no reuse */
	bool certificate;      /* say until when the server's holds */
	bool http2;            /* HTTP/2 also without TLS, by prior knowledge */
	bool proxy_header;     /* begins with a PROXY header, version 1, of the connection itself */
};

struct fetch_response {
	int r; /* 0, or -ETIMEDOUT, -ECONNREFUSED, -EPROTO, -EMSGSIZE (body too long), -EIO */
	const char *error; /* libcurl's text when r < 0 */
	bool is_our_fault; /* no descriptor, port, memory or authorities: the server may be well */
	long status;
	struct span body;                     /* valid during the callback, as is: */
	const char *fields[FETCH_MAX_FIELDS]; /* their values, cut if long; NULL: did not come */
	int64_t certificate_until_s;          /* 0: none was asked for, or seen */
	uint64_t took_us;
};
typedef void (*fetch_fn)(const struct fetch_response *response, void *arg);

/* All of `request` is copied. fn runs once, in a later turn, unless cancelled. */
int fetch_start(struct fetcher *fetcher, const struct fetch_request *request, fetch_fn fn,
		void *arg, struct http_fetch **ret_fetch);
void fetch_cancel(struct http_fetch *fetch); /* before its fn has run */
