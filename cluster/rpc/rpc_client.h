/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_client: one member asks for an admin page of another, by letter: for itself, or for an
 * operator who has said `at=MEMBER`. So one admin port reaches the whole cluster, and none has to
 * be open to the network. What may be asked, and by which role, each page says: admin_share().
 * Nothing is sent twice; a change that has no answer may have been made. The control thread's.
 */
#pragma once

#include "cluster/agent/cluster.h"
#include "core/admin/admin.h"

enum { CALL_TIMEOUT_MS = 5000 };

struct calls;
struct call;

/* All is borrowed until the end. */
struct calls_setup {
	struct loop *loop;
	struct admin *admin; /* … or until it is closed, which is before */
	const struct node_conf *node;
	enum member_role role;
	/* Of the program, which may have neither yet, or any more: NULL. */
	struct cluster *const *cluster;
	struct view *const *view;
};
/* Errors: -ENOMEM, -EIO. */
int calls_new(const struct calls_setup *setup, struct calls **ret_calls);
void calls_free(struct calls *calls); /* nobody is called back; NULL is fine */
const struct calls_setup *calls_home(const struct calls *calls);
/* For struct cluster_reader. */
void calls_read(const struct letter *letter, const struct certificate *from, void *calls);

/* Who has called us can be called back, whatever our view has of him. */
struct call_peer {
	char name[VIEW_NAME_MAX];
	struct member_id id;
	struct addr addr;
};

struct call_request {
	/* A member's name; "@gtm", "@edge": we if we are one, else one that lives. A ward reads
	 * from those whom he does not know through his speaker, who sees all, and is nobody to
	 * them. */
	const char *at;
	enum admin_method method;
	const char *target; /* "/path?query" */
	struct span body;
	const struct call_peer *peer; /* who `at` is; NULL: the view says it */
};
struct call_answer {
	int status; /* the page's; 502: there is no way, 504: no answer; with {"error": …} */
	struct span body; /* borrowed for the call */
	bool is_json, is_routine;
};
typedef void (*call_fn)(const struct call_answer *answer, void *arg);

/* All is copied. fn runs once, in a later turn, unless cancelled; so does a page of our own.
 * Errors: -ENOMEM, -EMSGSIZE, -EBUSY (thousands wait). */
int call_start(struct calls *calls, const struct call_request *request, call_fn fn, void *arg,
	       struct call **ret_call);
void call_cancel(struct call *call); /* before its fn has begun; NULL is fine */
