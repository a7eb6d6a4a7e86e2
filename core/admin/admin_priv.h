/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_priv: declarations shared by admin.c (listeners), admin_auth.c (access control) and
 * admin_routes.c (routes).
 */
#pragma once

#include <event2/bufferevent.h>
#include <event2/http.h>

#include "core/admin/admin.h"
#include "core/admin/audit_log.h"
#include "core/base/obj.h"
#include "core/conf/common_conf.h"

#define ADMIN_KIND OBJ_KIND('a', 'd', 'm', 'n')

enum { ADMIN_MAX_CONNS = 64, ADMIN_MAX_TOKEN_BYTES = 512, ADMIN_MAX_HANDSHAKES_PER_S = 200 };
enum admin_listener_kind {
	ADMIN_VIA_SOCKET,
	ADMIN_VIA_PLAIN,
	ADMIN_VIA_TLS,
	ADMIN_VIA_CLUSTER,
	ADMIN_N_LISTENERS
};

/* Each has its own connection limit, so a flood on a port cannot lock the operator out. */
struct admin_listener {
	struct admin *admin;
	enum admin_listener_kind kind;
	struct evhttp *http; /* owned; NULL: not configured */
	struct addr addr;
	struct evconnlistener *acceptor; /* owned by `http` */
	struct admin_conn {
		struct bufferevent *bev; /* a reference */
		bool is_unverified;      /* at the cluster TLS endpoint: no valid signature yet */
	} conns[ADMIN_MAX_CONNS];        /* oldest first; some may be closed */
	unsigned n_conns;
	struct bufferevent *accepted; /* a reference; not yet in conns */
	struct loop_task admit_task;
	struct loop_timer sweep; /* runs while there are connections */
};

enum { ADMIN_MAX_ROUTES = 128 }; /* the code fixes their number */
struct admin_route {
	const char *path, *help;
	unsigned methods;
	bool is_shared, allows_anonymous;
	unsigned roles; /* of members that may make changes */
	admin_fn fn;
	void *arg;
};

struct admin {
	uint32_t kind;
	struct loop *loop;
	struct admin_section conf;
	struct admin_listener listeners[ADMIN_N_LISTENERS];
	struct tls_context *tls;
	mono_t tls_reload_at;
	struct loop_timer tls_retry; /* while `tls` has no certificate */
	char token[ADMIN_MAX_TOKEN_BYTES + 1];
	size_t token_len; /* 0: no token */

	struct admin_route routes[ADMIN_MAX_ROUTES];
	size_t n_routes;
	LIST_HEAD(, admin_deferred) deferred;
	struct admin_relay relay;       /* forward NULL: none */
	struct sock_registry *socks;    /* borrowed */
	struct loop_timer socket_retry; /* while the disk of admin.socket is unwritable */
	struct audit *audit;
	const char *only_route; /* see admin_limit_to_route(); NULL: all are served */
	char *unhealthy;        /* owned; NULL: healthy */

	/* The cluster TLS endpoint. */
	struct admin_cluster cluster;   /* can_verify NULL: none */
	struct loop_timer accept_timer; /* runs while it does not accept */
	mono_t handshakes_until;        /* the end of the second that n_handshakes counts */
	unsigned n_handshakes;
	mono_t quiet_until; /* it logs no refusal before this */
};

/* Errors: those of reading the file; -EINVAL if the token is too short or too long. */
int admin_token_read(struct admin *admin, const char *path);
/* Rereads the TLS files periodically, so a renewed certificate or CRL needs no reload. */
int admin_tls_reload(struct admin *admin);
/* Fills in request->caller, using `who` as storage. Returns NULL, or the reason to refuse. */
const char *admin_authorize(const struct admin_listener *listener, struct admin_request *request,
			    char actor[ADMIN_ACTOR_MAX]);

/* Whether a client that was accepted earlier may still receive data: its operator key and the
 * certificate on `conn` are valid. `conn` may be NULL. The token changes only with the process. */
bool admin_client_is_valid(struct admin *admin, const struct admin_key *key,
			   struct evhttp_connection *conn);

/* Lifts the limits of unverified clients from the request's connection. */
void admin_conn_trust(const struct admin_request *request);
/* True at most once a minute, because anyone can connect to the cluster TLS endpoint. */
bool admin_may_log_public(struct admin *admin);
void admin_log_refusal(const struct admin_request *request);

/* Storage for a request's caller. */
struct admin_signer {
	struct admin_verdict verdict;
	char actor[ADMIN_ACTOR_MAX];
};
bool admin_can_verify(const struct admin *admin);
/* True: serve the signed request here. False: it has been refused or forwarded. */
bool admin_operator_accept(struct admin_request *request, struct admin_signer *signer);
/* For any other request: drops its signature, and marks a claim to be an operator as unverified. */
void admin_operator_disown(struct admin_caller *caller, struct admin_signer *signer);

/* Adds the headers of every response. `content_type` NULL: plain text. */
void admin_add_headers(struct evhttp_request *req, const char *content_type);

void admin_routes_open(struct admin *admin);
void admin_routes_close(struct admin *admin); /* deferred requests get 503 */
/* Responds with 403. It is called instead of admin_serve(). */
void admin_refuse(const struct admin_request *original, const char *reason);
