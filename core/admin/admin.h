/* SPDX-License-Identifier: Apache-2.0
 *
 * admin: the admin API's HTTP server, on the control thread (docs/reference/admin-api.md). It
 * listens on a Unix socket for root and the daemon's user, a plain port and a TLS port. On the
 * ports, this host and `admin.allow` may read; the token, a client certificate or an operator's
 * signature also allows changes. A fourth listener, the cluster TLS endpoint, needs the signature.
 * Each change is written to the audit log.
 *
 * Limits: 8 KiB of headers, 1 MiB of body, 64 connections per listener, 30 s idle.
 */
#pragma once

#include "core/admin/scopes.h"
#include "core/admin/signature_headers.h"
#include "core/base/buf.h"
#include "core/base/json.h"
#include "core/event/loop.h"
#include "core/listen/sock.h"

struct admin;

struct admin_section; /* core/conf/common_conf.h */

/* Serves /metrics, /healthz, /audit and the index itself. What `conf` points to is borrowed until
 * admin_close(). Failures are logged. Errors: those of binding a socket or reading a configured
 * file; -EINVAL for a token under 16 bytes. */
int admin_open(struct loop *loop, struct sock_registry *socks, const struct admin_section *conf,
	       struct admin **ret_admin);
void admin_close(struct admin *admin); /* NULL is fine */
/* While it is false, new connections wait in the kernel's queue, or go to another process. */
void admin_set_accepting(struct admin *admin, bool accepts);
/* Stops accepting. Open connections get one more response, which is 503 except for `path` (static)
 * and /healthz. */
void admin_limit_to_route(struct admin *admin, const char *path);
/* The plain listener's bound address; len 0: none. It is valid as long as `admin`. */
const struct addr *admin_addr(const struct admin *admin);

enum admin_method { ADMIN_GET = 1, ADMIN_POST = 2, ADMIN_PUT = 4, ADMIN_DELETE = 8 };
/* Add it to the methods of a route that changes saved state. Changes then get 503 during a binary
 * upgrade, because the new process may have read the files already. */
enum { ADMIN_SAVES = 16 };
#define ADMIN_UPGRADING "a binary upgrade is in progress; try again"

const char *admin_method_name(unsigned method);

enum { ADMIN_ACTOR_MAX = 256, ADMIN_OPERATOR_MAX = 64, ADMIN_CLUSTER_PORT = 7948 };
/* Only the owner reaches the Unix socket, so it accepts a whole configuration file. */
enum { ADMIN_MAX_BODY_BYTES = 1 << 20, ADMIN_MAX_SOCKET_BODY_BYTES = 8 << 20 };
/* At the cluster TLS endpoint, until a request on the connection has had a valid signature. */
enum { ADMIN_MAX_UNSIGNED_BODY_BYTES = 16 << 10 };

/* What identifies an operator key after its request has been verified. */
struct admin_key {
	uint8_t id[8];
	int64_t not_after_s; /* 0: there is no key */
};

struct admin_caller {
	const char *actor; /* for logs: "uid 0 (says alice) through gtm-1"; printable ASCII */
	bool may_change;
	bool is_at_socket; /* root or the daemon's user, which can read its files anyway */
	unsigned roles;    /* of the member that forwarded the request; 0: from a local listener */
	/* From that member's certificate, if the request is its own; NULL if it is relayed. */
	const char *member, *region;
	/* The member that sent a change, for an RPC back to it, or NULL. Borrowed while the handler
	 * runs. */
	const struct rpc_peer *peer;
	const char *operator_name;          /* from a verified signature; NULL: there is none */
	struct admin_key key;               /* of that operator */
	struct span scopes;                 /* of that operator's key; empty: no restriction */
	struct signature_headers signature; /* as received, for forwarding */
};

struct admin_request;
typedef void (*admin_fn)(struct admin_request *request, void *arg);

struct admin_request {
	struct admin_caller caller;
	const char *target; /* path and query, as received */
	enum admin_method method;
	struct span body;
	struct evkeyvalq *query;  /* see admin_query() */
	struct buf *out;          /* the response body */
	const char *content_type; /* set by the handler; NULL: text/plain */
	int status;               /* set by the handler; default 200 */
	bool skips_audit;         /* set by the handler to keep a change out of the audit log */
	struct admin_deferred *deferred; /* set by admin_defer() */
	struct evhttp_request *http;     /* NULL: not from a local listener */
	bool is_public;                  /* it arrived at the cluster TLS endpoint */
	struct admin *admin;
	admin_fn reply; /* receives the response, once */
	void *reply_arg;
};

/* Registers a handler for the exact `path`. POST, PUT and DELETE count as changes, and get 403
 * without write permission; GET of the same path needs only read permission. `help` is the route's
 * line in the index; "" hides it. An operator key needs the scope admin, unless route_scopes.c
 * lists the route. Both strings are borrowed. */
void admin_route_add(struct admin *admin, const char *path, unsigned methods, admin_fn fn,
		     void *arg, const char *help);
/* Lets other members read the route. Those with one of `roles` may also make changes. */
void admin_route_share(struct admin *admin, const char *path, unsigned roles);
/* The cluster TLS endpoint, and only it, serves the route without a signature, for all of its
 * methods. The handler must authenticate the client itself. Such a request has `may_change` false,
 * is never forwarded, and is audited only if the handler sets `may_change`. */
void admin_route_allow_anonymous(struct admin *admin, const char *path);
/* Appends an audit entry for a change that no request made. `action` is its method: "ROLLOUT". */
void admin_audit_event(struct admin *admin, const char *actor, const char *action,
		       const char *target, int status);
/* Returns a request header's value, or NULL if it is absent. */
const char *admin_header(const struct admin_request *request, const char *name);
/* Responds with `json`, and takes ownership of it. NULL gives a 500 (out of memory). */
void admin_reply_json(struct admin_request *request, json_t *json);
/* Returns a decoded query parameter, or NULL if it is absent. */
const char *admin_query(const struct admin_request *request, const char *name);
/* Responds with the JSON object {"error": text}. */
void admin_fail(struct admin_request *request, int status, const char *text);
/* The same with a formatted text, which is cut at 2 KiB. */
__attribute__((format(printf, 3, 4))) void admin_failf(struct admin_request *request, int status,
						       const char *fmt, ...);
/* Defers the response, and discards what the handler has written. Call admin_complete() exactly
 * once. NULL: out of memory, and the handler must respond now. */
struct admin_deferred *admin_defer(struct admin_request *request);
/* Calls `fn` to write the deferred response. It does not see the request's query, headers or body.
 * The client may have disconnected meanwhile. If its key has become invalid, it gets a 403. */
void admin_complete(struct admin_deferred *deferred, admin_fn fn, void *arg);
/* Makes GET /healthz return 503 with this text. NULL restores 200 "ok". */
void admin_set_unhealthy(struct admin *admin, const char *text);

/* ---- forwarding requests between members ---- */

struct admin_relay {
	/* Handles each request with `at` in its query. Returns false if `at` is this member. */
	bool (*forward)(struct admin_request *request, const char *at, void *arg);
	void (*on_close)(void *arg); /* the last chance to respond */
	void *arg;
};
void admin_set_relay(struct admin *admin, const struct admin_relay *relay); /* copied */
/* Serves a request whose caller, target, method, body and reply are set. They are borrowed for the
 * call. `reply` runs now, later, or in admin_close(). */
void admin_serve(struct admin *admin, const struct admin_request *original);

/* ---- operators' signatures and the cluster TLS endpoint ---- */

struct admin_verdict {
	char problem[320]; /* why the request is refused; "": it is valid */
	char operator_name[ADMIN_OPERATOR_MAX], scopes[SCOPES_MAX];
	struct admin_key key;
	const char *recipient; /* the right one, if only the recipient is wrong; else NULL */
};

struct tls_context;
struct admin_cluster {
	/* While this is false, signatures are ignored. */
	bool (*can_verify)(void *arg);
	bool (*is_self)(const char *at, void *arg);
	/* `is_recipient` is false if this member only forwards the request. */
	void (*verify)(const struct admin_request *request, bool is_recipient,
		       struct admin_verdict *ret_verdict, void *arg);
	/* Borrowed until the next call. While it is NULL, the endpoint accepts no connection. */
	struct tls_context *(*member_tls)(void *arg);
	bool (*is_evicted)(const struct admin_key *key, void *arg);
	void *arg;
};
/* Copied. It needs admin_set_relay() too. */
void admin_set_cluster(struct admin *admin, const struct admin_cluster *cluster);
