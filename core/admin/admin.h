/* SPDX-License-Identifier: Apache-2.0
 *
 * admin: the operator's pages, on the control thread, and three doors to them
 * (docs/reference/admin-api.md): a unix socket for root and our own user, a plain port, a port with
 * TLS. At the ports, this machine and `admin.allow` may read; who has the token or a client
 * certificate may change things, too. Each change is written to the audit log.
 *
 * Guarded: 8 KiB of headers, 1 MiB of body, 64 connections a door, 30 s of idleness.
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/json.h"
#include "core/event/loop.h"
#include "core/listen/sock.h"

struct admin;

struct admin_section; /* core/conf/common_conf.h */

/* Serves /metrics, /healthz, /audit and the index page by itself. What `conf` points to is borrowed
 * until the end. What is wrong is logged. Errors: those of sock_get(), those of reading its files,
 * -EINVAL for a token under 16 bytes. */
int admin_open(struct loop *loop, struct sock_registry *socks, const struct admin_section *conf,
	       struct admin **ret_admin);
void admin_close(struct admin *admin); /* NULL is fine */
/* The loopback address with the port it got; len 0: none. Valid as long as admin. */
const struct addr *admin_addr(const struct admin *admin);

enum admin_method { ADMIN_GET = 1, ADMIN_POST = 2, ADMIN_PUT = 4, ADMIN_DELETE = 8 };

enum { ADMIN_WHO_MAX = 256 };
/* Only the owner reaches the unix socket, so it takes a whole configuration file. */
enum { ADMIN_MAX_BODY_BYTES = 1 << 20, ADMIN_MAX_SOCKET_BODY_BYTES = 8 << 20 };

struct admin_caller {
	const char *who; /* for people: "uid 0 (says alice) through gtm-1"; printable ASCII */
	bool may_change;
	bool is_at_socket; /* root or our own user, who can read our files anyway */
	unsigned roles; /* of the member that has brought the request; 0: it came by a door of ours
			 */
	/* That member, as its certificate says, if it asks for itself; NULL if for somebody else.
	 */
	const char *member, *region;
	/* Another member that has brought a change, for calling it back; else NULL. Borrowed for
	 * the page's call. */
	const struct call_peer *peer;
};

struct admin_request;
typedef void (*admin_fn)(struct admin_request *request, void *arg);

struct admin_request {
	struct admin_caller caller;
	const char *target; /* path and query, as they came */
	enum admin_method method;
	struct span body;
	struct evkeyvalq *query;  /* see admin_query() */
	struct buf *out;          /* the answer's body */
	const char *content_type; /* to be set; text/plain when NULL */
	int status;               /* to be set; 200 */
	bool is_routine; /* may be set: a change that is not worth a line in the audit log */
	struct admin_later *later;   /* set by admin_later() */
	struct evhttp_request *http; /* NULL: it came by no door */
	struct admin *admin;
	admin_fn reply; /* gets the answer, once */
	void *reply_arg;
};

/* Serves `path` (exact) for the methods. A page with POST, PUT or DELETE is a changing one: it is
 * refused (403) where it may not come from. GET of the same path stays readable. `help` is a line
 * for the index; "": it is not listed. */
int admin_page(struct admin *admin, const char *path, unsigned methods, admin_fn fn, void *arg,
	       const char *help);
/* Other members may read that page; those with one of these roles may change things there. */
void admin_share(struct admin *admin, const char *path, unsigned roles);
/* A field of the request's head; NULL when it is not there. */
const char *admin_header(const struct admin_request *request, const char *name);
/* The answer is this JSON, which is moved; NULL: there was no memory. */
void admin_say(struct admin_request *request, json_t *json);
/* A query parameter, decoded; NULL when it is not there. */
const char *admin_query(const struct admin_request *request, const char *name);
/* The answer is an error: JSON {"error": text}. */
void admin_fail(struct admin_request *request, int status, const char *text);
/* The answer is not known yet: what else fn says of it is not heard. To be answered once. NULL:
 * there is no memory, and the answer is due now. */
struct admin_later *admin_later(struct admin_request *request);
/* fn says the answer now; of the request it sees nothing. Whether anybody is left to hear it does
 * not matter. */
void admin_answer(struct admin_later *later, admin_fn fn, void *arg);
/* GET /healthz answers 200 "ok" or, once this was called with a text, 503 and the text. NULL:
 * healthy. */
void admin_set_unhealthy(struct admin *admin, const char *text);

/* ---- for who carries requests between members ---- */

struct admin_relay {
	/* As a page, for each request that has `at` in its query. False: that is here. */
	bool (*take)(struct admin_request *request, const char *at, void *arg);
	void (*on_close)(void *arg); /* the last moment to answer */
	void *arg;
};
void admin_set_relay(struct admin *admin, const struct admin_relay *relay); /* copied */
/* Takes a request of which caller, target, method, body and reply are set; all is borrowed for the
 * call. `reply` runs now, later, or in admin_close(). */
void admin_serve(struct admin *admin, const struct admin_request *asked);
