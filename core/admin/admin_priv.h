/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_priv: declarations shared by admin.c (listeners), admin_auth.c (access control) and
 * admin_handler.c (routes).
 */
#pragma once

#include <event2/bufferevent.h>
#include <event2/http.h>

#include "core/admin/admin.h"
#include "core/admin/audit_log.h"
#include "core/base/obj.h"
#include "core/conf/common_conf.h"

#define ADMIN_KIND OBJ_KIND('a', 'd', 'm', 'n')

enum { ADMIN_MAX_CONNS = 64, ADMIN_MAX_TOKEN_BYTES = 512 };
enum admin_door_kind { ADMIN_DOOR_SOCKET, ADMIN_DOOR_PLAIN, ADMIN_DOOR_TLS, ADMIN_N_DOORS };

/* Each has its own connection limit, so a flood on a port cannot lock the operator out. */
struct admin_door {
	struct admin *admin;
	enum admin_door_kind kind;
	struct evhttp *http; /* owned; NULL: not configured */
	struct addr addr;
	struct bufferevent *conns[ADMIN_MAX_CONNS]; /* references; some may be closed */
	unsigned n_conns;
	struct bufferevent *accepted; /* a reference; not yet in conns */
	struct loop_task turn_end;
	struct loop_timer sweep; /* runs while there are connections */
};

struct admin {
	uint32_t kind;
	struct loop *loop;
	struct admin_section conf;
	struct admin_door doors[ADMIN_N_DOORS];
	struct tls_context *tls;
	mono_t tls_fresh_until;
	char token[ADMIN_MAX_TOKEN_BYTES + 1];
	size_t token_len; /* 0: no token */

	TAILQ_HEAD(, admin_page) pages;
	LIST_HEAD(, admin_later) laters;
	struct admin_relay relay;       /* forward NULL: none */
	struct sock_registry *socks;    /* borrowed */
	struct loop_timer socket_retry; /* while the disk of admin.socket is unwritable */
	struct audit *audit;
	char *unhealthy; /* owned; NULL: healthy */
};

/* Errors: those of reading the file; -EINVAL if the token is too short or too long. */
int admin_token_read(struct admin *admin, const char *path);
/* Fills in request->caller, using `who` as storage. Returns NULL, or the reason to refuse. */
const char *admin_admit(const struct admin_door *door, struct admin_request *request,
			char who[ADMIN_WHO_MAX]);

/* Adds the headers of every response. `content_type` NULL: plain text. */
void admin_add_headers(struct evhttp_request *req, const char *content_type);

int admin_pages_open(struct admin *admin);   /* Errors: -ENOMEM. */
void admin_pages_close(struct admin *admin); /* deferred requests get 503 */
/* Responds with 403. It is called instead of admin_serve(). */
void admin_refuse(const struct admin_request *asked, const char *why);
