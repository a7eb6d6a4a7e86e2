/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_client: a pending call waits for a response with its number, from the member that it went to.
 */
#include <stdio.h>

#include "cluster/rpc/rpc_priv.h"
#include "core/base/error.h"
#include "core/base/release.h"
#include "core/tls/tls.h"

enum { MAX_PENDING = 4096 };

struct rpc_call {
	LIST_ENTRY(rpc_call) link;
	struct rpc *rpc;
	uint64_t number;
	char at[VIEW_NAME_MAX];
	struct member_id peer; /* zero: this member */
	bool is_forwarded;
	struct buf local_request; /* a request to this member, until the next loop iteration */
	const char *route_error;  /* to be reported in the next loop iteration */
	struct loop_timer timer;
	rpc_fn fn;
	void *arg;
};

/* ---- routing ---- */

static bool rpc_target_matches(const char *at, const char *name, unsigned roles)
{
	return (strcmp(at, "@gtm") == 0 && (roles & ROLE_GTM)) ||
	       (strcmp(at, "@edge") == 0 && (roles & ROLE_EDGE)) || strcmp(at, name) == 0;
}

bool rpc_targets_self(const struct rpc *rpc, const char *at)
{
	return rpc_target_matches(at, rpc->self.name, rpc->self.roles);
}

/* Lower is better. Any edge can put any name into a region summary, so a certificate ranks first.
 */
static unsigned rpc_target_rank(const struct view_member *member)
{
	return 2 * (unsigned)member->state + member->is_indirect;
}

/* Returns the healthiest member that matches `at`, or a reporter if `at` is NULL. Dead members
 * count too, because a drill may be simulating the failure. */
static const struct view_member *rpc_find_target(const struct view *view, const char *at)
{
	const struct view_member *best = NULL;

	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		bool matches = at ? rpc_target_matches(at, member->name, member->roles)
				  : member->gossip_role == GOSSIP_REPORTER;

		if (matches && !member_id_equal(&member->id, &view->self) &&
		    (!best || rpc_target_rank(member) < rpc_target_rank(best)))
			best = member;
	}
	return best;
}

/* Returns NULL, or why the target is unreachable. */
static const char *rpc_route_request(const struct rpc *rpc, const struct rpc_request *request,
				     struct rpc_message *message, struct direct_msg *msg)
{
	const struct view *view = *rpc->conf.view;
	const char *at = request->at;

	if (!view || !*rpc->conf.cluster)
		return "cannot be reached: this member is in no cluster";
	const struct view_member *self = view_member_by_id(view, &view->self);
	if (self && message->method != ADMIN_GET)
		message->sender = self->gossip_addr;
	if (request->peer) {
		*msg = (struct direct_msg){ .peer = request->peer->id,
					    .addr = request->peer->addr };
		return NULL;
	}
	const struct view_member *to = rpc_find_target(view, at);
	if (!to && view->is_regional) {
		if (message->method != ADMIN_GET && !message->signature.input)
			return "is outside this edge's region; connect to a GTM, or use "
			       "--operator-key";
		message->forward_to = at;
		to = rpc_find_target(view, NULL);
	}
	if (!to || (message->forward_to && strlen(at) >= VIEW_NAME_MAX))
		return "is not a known member";
	if (to->is_too_old)
		return "is refused, because its release is too old: " RELEASE_UPGRADE_PATH;
	if (to->state == MEMBER_LEFT)
		return "has left the cluster";
	if (at[0] == '@' && !member_is_live(to->state))
		return "matches no live member";
	msg->peer = to->id;
	msg->addr = to->gossip_addr;
	return NULL;
}

/* ---- one call ---- */

void rpc_call_cancel(struct rpc_call *call)
{
	if (!call)
		return;
	LIST_REMOVE(call, link);
	call->rpc->n_pending--;
	loop_timer_stop(&call->timer);
	buf_fini(&call->local_request);
	free(call);
}

static void rpc_call_finish(struct rpc_call *call, const struct rpc_response *response)
{
	rpc_fn fn = call->fn;
	void *arg = call->arg;

	rpc_call_cancel(call);
	fn(response, arg);
}

static void rpc_call_fail(struct rpc_call *call, int status, const char *why)
{
	CLEANUP(buf_fini) struct buf body;
	char text[256];

	buf_init(&body, 4096);
	snprintf(text, sizeof(text), "%s %s", call->at, why);
	admin_fail(&(struct admin_request){ .out = &body }, status, text);
	rpc_call_finish(call, &(struct rpc_response){
				      .status = status, .body = buf_span(&body), .is_json = true });
}

static void rpc_call_set_timer(struct rpc_call *call, int64_t ms)
{
	loop_timer_set(&call->timer, mono_add_ms(loop_now(call->rpc->conf.loop), ms));
}

static void on_rpc_call_timer(void *arg)
{
	struct rpc_call *call = arg;
	CLEANUP(buf_fini) struct buf local_request = call->local_request;

	buf_init(&call->local_request, DIRECT_MSG_MAX_BYTES);
	if (call->route_error) {
		rpc_call_fail(call, 502, call->route_error);
	} else if (local_request.len == 0) {
		rpc_call_fail(call, 504, "did not answer in time: it is down or unreachable");
	} else {
		rpc_call_set_timer(call, RPC_TIMEOUT_MS);
		rpc_receive(&(struct direct_msg){ .bytes = buf_span(&local_request) },
			    &call->rpc->self, call->rpc);
	}
}

static int rpc_call_send(struct rpc_call *call, const struct rpc_request *request,
			 const struct admin_caller *caller)
{
	struct rpc_message message = { .number = call->number,
				       .method = request->method,
				       .target = request->target,
				       .body = request->body,
				       .actor = caller->actor,
				       .may_change = caller->may_change,
				       .signature = caller->signature };
	struct direct_msg msg = { .bytes = SPAN_NONE };
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, DIRECT_MSG_MAX_BYTES);
	rpc_call_set_timer(call, 0);
	if (rpc_targets_self(call->rpc, request->at))
		return err_pass(rpc_encode(&message, &call->local_request));
	call->route_error = rpc_route_request(call->rpc, request, &message, &msg);
	if (call->route_error)
		return 0;
	call->peer = msg.peer;
	rpc_call_set_timer(call, RPC_TIMEOUT_MS);
	int r = rpc_encode(&message, &bytes);
	msg.bytes = buf_span(&bytes);
	return err_pass(r < 0 ? r : cluster_send_direct(*call->rpc->conf.cluster, &msg));
}

static int rpc_call_new(struct rpc *rpc, const struct rpc_request *request,
			const struct admin_caller *caller, rpc_fn fn, void *arg,
			struct rpc_call **ret_call)
{
	MUST(rpc->kind == RPC_KIND && request->method);
	if (rpc->n_pending >=
	    (caller->may_change || caller->operator_name ? MAX_PENDING : MAX_PENDING / 2))
		return err_new(-EBUSY);
	struct rpc_call *call = malloc(sizeof(*call));
	if (!call)
		return err_new(-ENOMEM);
	*call = (struct rpc_call){ .rpc = rpc,
				   .number = rpc->next_number++,
				   .is_forwarded = caller->actor != NULL,
				   .fn = fn,
				   .arg = arg };
	snprintf(call->at, sizeof(call->at), "%s", request->at);
	buf_init(&call->local_request, DIRECT_MSG_MAX_BYTES);
	loop_timer_init(&call->timer, rpc->conf.loop, on_rpc_call_timer, call);
	LIST_INSERT_HEAD(&rpc->pending, call, link);
	rpc->n_pending++;
	int r = rpc_call_send(call, request, caller);
	if (r < 0) {
		rpc_call_cancel(call);
		return err_pass(r);
	}
	*ret_call = call;
	return 0;
}

int rpc_call_start(struct rpc *rpc, const struct rpc_request *request, rpc_fn fn, void *arg,
		   struct rpc_call **ret_call)
{
	return err_pass(rpc_call_new(rpc, request, &(struct admin_caller){ .may_change = true }, fn,
				     arg, ret_call));
}

int rpc_call_forward(struct rpc *rpc, const struct rpc_request *request,
		     const struct admin_caller *caller, rpc_fn fn, void *arg)
{
	struct rpc_call *call;

	MUST(caller->actor[0]);
	return err_pass(rpc_call_new(rpc, request, caller, fn, arg, &call));
}

void rpc_on_response(struct rpc *rpc, const struct member_id *from,
		     const struct rpc_message *response)
{
	struct rpc_call *call;

	LIST_FOREACH (call, &rpc->pending, link) {
		if (call->number != response->number || !member_id_equal(&call->peer, from))
			continue;
		rpc_call_finish(call,
				&(struct rpc_response){ response->status, response->body,
							response->is_json, response->is_routine });
		return;
	}
}

/* ---- all calls ---- */

void rpc_on_admin_close(void *arg)
{
	struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	struct rpc_call *call, *next;

	rpc->conf.admin = NULL;
	LIST_FOREACH_SAFE (call, &rpc->pending, link, next) {
		if (call->is_forwarded)
			rpc_call_fail(call, 504,
				      "had not answered when the forwarding member shut down");
	}
}

int rpc_new(const struct rpc_conf *conf, struct rpc **ret_rpc)
{
	uint64_t first; /* random, so that responses to the previous process do not match */
	int r = crypto_random(&first, sizeof(first));

	if (r < 0)
		return err_pass(r);
	struct rpc *rpc = OBJ_NEW(struct rpc, RPC_KIND);
	if (!rpc)
		return err_new(-ENOMEM);
	rpc->conf = *conf;
	rpc->next_number = first;
	rpc->self.roles = conf->role;
	snprintf(rpc->self.name, sizeof(rpc->self.name), "%s", conf->node->name);
	snprintf(rpc->self.region, sizeof(rpc->self.region), "%s", conf->node->region);
	LIST_INIT(&rpc->pending);
	r = rpc_operator_init(rpc);
	if (r < 0) {
		OBJ_FREE(rpc);
		return err_pass(r);
	}
	admin_set_relay(conf->admin, &(struct admin_relay){ rpc_relay, rpc_on_admin_close, rpc });
	admin_route_share(conf->admin, "/metrics", 0);
	admin_route_share(conf->admin, "/audit", ROLE_GTM);
	*ret_rpc = rpc;
	return 0;
}

const struct rpc_conf *rpc_get_conf(const struct rpc *rpc)
{
	return &rpc->conf;
}

void rpc_free(struct rpc *rpc)
{
	struct rpc_call *call, *next;

	if (!rpc)
		return;
	MUST(!rpc->conf.admin);
	LIST_FOREACH_SAFE (call, &rpc->pending, link, next)
		rpc_call_cancel(call);
	tls_unref(rpc->tls);
	OBJ_FREE(rpc);
}
