/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_client: calls an admin route of another member, by direct message, for this member or for an
 * operator who passed `at=MEMBER`. One admin port thus reaches the whole cluster, and none has to
 * be exposed to the network. Each route declares which roles may call it (admin_route_share()).
 * Requests are not retried, and an unanswered change may have been applied. Control thread only.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/admin/admin.h"

enum { CALL_TIMEOUT_MS = 5000 };

struct calls;
struct call;

/* Everything is borrowed until rpc_free(). */
struct calls_setup {
	struct loop *loop;
	struct admin *admin; /* only until it closes, which must be before rpc_free() */
	const struct node_conf *node;
	enum member_role role;
	/* These point to the program's variables, which are NULL while it has no cluster or view.
	 */
	struct cluster *const *cluster;
	struct view *const *view;
};
/* Errors: -ENOMEM, -EIO. */
int calls_new(const struct calls_setup *setup, struct calls **ret_calls);
void calls_free(struct calls *calls); /* runs no callbacks; NULL is fine */
const struct calls_setup *calls_home(const struct calls *calls);
/* The callback for struct direct_msg_handler. */
void calls_read(const struct letter *letter, const struct certificate *from, void *calls);

/* A member that has called this one. It can be called back even if the view lacks it. */
struct call_peer {
	char name[VIEW_NAME_MAX];
	struct member_id id;
	struct addr addr;
};

struct call_request {
	/* A member's name, or "@gtm" or "@edge": this member if it has the role, else a live one.
	 * An edge that gossips only in its region reads from unknown members through its reporter,
	 * which sees the responses. The target gives such a request no member's permissions. */
	const char *at;
	enum admin_method method;
	const char *target; /* "/path?query" */
	struct span body;
	const struct call_peer *peer; /* the member `at`; NULL: look it up in the view */
};
struct call_answer {
	int status; /* the route's, or 502 (unreachable) or 504 (timeout) with {"error": …} */
	struct span body; /* borrowed for the call */
	bool is_json, is_routine;
};
typedef void (*call_fn)(const struct call_answer *answer, void *arg);

/* Copies the request. fn runs once, in a later loop iteration, unless the call is cancelled; a
 * local route also runs later. Errors: -ENOMEM, -EMSGSIZE, -EBUSY (thousands of calls are pending).
 */
int call_start(struct calls *calls, const struct call_request *request, call_fn fn, void *arg,
	       struct call **ret_call);
void call_cancel(struct call *call); /* only before its fn starts; NULL is fine */
