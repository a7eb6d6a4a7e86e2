/* SPDX-License-Identifier: Apache-2.0
 *
 * http_client: the control plane's HTTP client, which runs libcurl's multi interface on the event
 * loop. Health checks, probes and meridianctl use it; the data path never does. Host names are
 * looked up in /etc/hosts, and at the name servers of /etc/resolv.conf.
 */
#pragma once

#include "core/base/addr.h"
#include "core/base/buf.h"
#include "core/event/loop.h"

struct http_client; /* one per loop */
struct http_call;   /* one request in flight */

int http_client_new(struct loop *loop, struct http_client **ret_client);
void http_client_free(struct http_client *client); /* aborts requests, without callbacks */
/* Later requests reuse no connection that is open at this time. */
void http_client_retire_connections(struct http_client *client);
/* For the whole process, before its first request: a name that cannot be resolved is also given to
 * getaddrinfo(), for mDNS or LDAP. Not for daemons: a lookup that hangs leaves a thread behind. */
void http_client_allow_nss(void);

/* Receives the body as it arrives. Returning false ends the request successfully. The callback must
 * not start or cancel a request. */
typedef bool (*http_call_chunk_fn)(long status, struct span chunk, void *arg);

/* Authenticates a cluster member (core/tls/tls_member.h) before each request is sent, also on a
 * reused connection. `server` is NULL if it has no member certificate. False fails the request. */
struct tls_member_peer;
typedef bool (*http_call_member_fn)(const struct tls_member_peer *server, void *arg);

enum { HTTP_CALL_MAX_HEADERS = 8, HTTP_CALL_HEADER_TEXT = 1024 };

struct http_call_request {
	const char *url;
	const char *method;         /* NULL: GET */
	const char *const *headers; /* "Name: value"…, NULL-terminated; may be NULL */
	struct span body;           /* copied */
	const char *response_headers[HTTP_CALL_MAX_HEADERS]; /* response headers or trailers to
								return */
	const char *unix_socket;       /* overrides the URL's address; may be NULL */
	const struct addr *connect_to; /* the same; keeps the URL's host and SNI */
	const char *ca_file;           /* trust only its CAs; read for each request */
	struct span ca_pem;            /* the same, instead of ca_file */
	/* Without either: reads the system's CA bundle once a day, not for each connection. */
	bool cache_ca_bundle;
	bool insecure;
	http_call_member_fn verify_member; /* replaces X.509 verification; may be NULL */
	int tls_version;                   /* use only this one, 0x0303 or 0x0304; 0: either */
	bool prefers_x25519;               /* instead of the order of groups in openssl.cnf */
	const char *certificate_file;      /* client certificate, PEM; NULL: none */
	const char *key_file;              /* NULL: the key is in certificate_file */
	int64_t timeout_ms; /* > 0; total, with the lookup; with on_chunk an idle timeout */
	http_call_chunk_fn on_chunk; /* streams the body; NULL: fn gets all of it */
	size_t max_body_bytes;
	bool truncate_body;    /* stop at max_body_bytes without an error */
	bool fresh_connection; /* health checks: no reuse */
	bool reuse_only;       /* -ECONNREFUSED unless an idle connection, of any age, is open */
	bool http1;            /* HTTP/1.1 also with TLS */
	bool want_cert_expiry; /* report the expiry of the server's certificate */
	bool http2;            /* HTTP/2 also without TLS, by prior knowledge */
	bool proxy_header;     /* sends a PROXY v1 header with the connection's own addresses */
};

struct http_call_response {
	int r; /* 0, or -ETIMEDOUT, -ECONNREFUSED, -EPROTO, -EMSGSIZE (body too long), -EIO */
	const char *error;   /* when r < 0; never has the URL's query or userinfo */
	bool is_local_error; /* no descriptor, port, memory or CA file: not the server's fault */
	bool has_connected;  /* the TCP handshake has completed */
	long connect_errno;  /* of a failed connect(); otherwise 0 */
	long status;
	struct span body; /* this and the headers are valid during the callback */
	const char *headers[HTTP_CALL_MAX_HEADERS]; /* truncated if long; NULL: absent */
	int64_t cert_expiry_s;                      /* 0: not requested or not seen */
};
typedef void (*http_call_fn)(const struct http_call_response *response, void *arg);

/* Copies all of `request`. fn runs once, in a later loop iteration, unless cancelled. Errors:
 * -ENOMEM, or that of a hung or failing disk with the CA, certificate or key. */
int http_call_start(struct http_client *client, const struct http_call_request *request,
		    http_call_fn fn, void *arg, struct http_call **ret_call);
void http_call_cancel(struct http_call *call); /* only before its fn has run */
