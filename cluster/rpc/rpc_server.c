/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_server: serves admin requests from other members, and forwards those of operators and of
 * edges that gossip only in their region. It also gives the admin API the cluster's keys.
 */
#include <stdio.h>

#include "cluster/rpc/rpc_priv.h"
#include "core/base/error.h"
#include "core/log/log.h"
#include "core/tls/tls_member.h"

enum {
	MAX_DEBT_MS = 2000,
	/* higher, so that a heavy reader gets a 503 and can still write */
	MAX_MEMBER_DEBT_MS = 3000,
};

/* ---- from an operator ---- */

static void write_relayed_response(struct admin_request *request, void *arg)
{
	const struct rpc_response *response = arg;

	request->status = response->status;
	/* The body comes from another member, so it never gets a type that a browser would execute.
	 */
	request->content_type = response->is_json ? "application/json" : NULL;
	request->skips_audit = response->is_routine;
	buf_add(request->out, response->body);
}

static void on_relayed_response(const struct rpc_response *response, void *later)
{
	struct rpc_response copy = *response;

	admin_complete(later, write_relayed_response, &copy);
}

static const struct rpc_response *rpc_error_response(int r)
{
	static const char large[] = "{\"error\":\"too large to forward between members; connect to "
				    "that member's own admin endpoint\"}";
	static const char busy[] = "{\"error\":\"too many requests between members; try again\"}";
	static const struct rpc_response responses[] = {
		{ 503, { (const uint8_t *)busy, sizeof(busy) - 1 }, true, false },
		{ 502, { (const uint8_t *)large, sizeof(large) - 1 }, true, false },
	};

	return &responses[r == -EMSGSIZE];
}

void rpc_call_and_respond(struct rpc *rpc, const struct rpc_request *call,
			  const struct admin_caller *caller, struct admin_request *request)
{
	struct admin_deferred *later = admin_defer(request);
	if (!later) {
		admin_fail(request, 500, "out of memory");
		return;
	}
	int r = rpc_call_forward(rpc, call, caller, on_relayed_response, later);
	if (r < 0)
		on_relayed_response(rpc_error_response(r), later);
}

bool rpc_relay(struct admin_request *request, const char *at, void *arg)
{
	struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	const struct rpc_request call = { at, request->method, request->target,
					  .body = request->body };

	if (rpc_targets_self(rpc, at))
		return false;
	rpc_call_and_respond(rpc, &call, &request->caller, request);
	return true;
}

/* ---- from a member ---- */

struct rpc_return_route {
	struct rpc *rpc;
	uint64_t number;
	struct direct_msg msg;
	bool is_local;
};

static int rpc_send_response(struct rpc_return_route *route, const struct rpc_response *response)
{
	const struct rpc_message message = { .number = route->number,
					     .status = response->status,
					     .body = response->body,
					     .is_json = response->is_json,
					     .is_routine = response->is_routine };
	struct cluster *cluster = *route->rpc->conf.cluster;
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, DIRECT_MSG_MAX_BYTES);
	if (!route->rpc->conf.admin)
		return 0; /* the program is shutting down */
	if (route->is_local) {
		rpc_on_response(route->rpc, &route->msg.peer, &message);
		return 0;
	}
	int r = rpc_encode(&message, &bytes);
	route->msg.bytes = buf_span(&bytes);
	return err_pass(r == 0 && cluster ? cluster_send_direct(cluster, &route->msg) : r);
}

/* Frees `route`. */
static void rpc_respond(const struct rpc_response *response, void *route)
{
	int r = rpc_send_response(route, response);

	if (r < 0)
		(void)rpc_send_response(route, rpc_error_response(r));
	free(route);
}

static void on_rpc_served(struct admin_request *request, void *route)
{
	bool is_json = span_eq(span_str(request->content_type), SPAN_LIT("application/json"));

	rpc_respond(&(struct rpc_response){ request->status, buf_span(request->out), is_json,
					    request->skips_audit },
		    route);
}

static void rpc_serve(struct rpc_return_route *route, const struct certificate *from,
		      const struct rpc_message *message)
{
	bool for_itself = !message->actor[0];
	char caller_name[ADMIN_ACTOR_MAX];

	snprintf(caller_name, sizeof(caller_name), "%.180s%s%s", message->actor,
		 for_itself ? "" : " through ", from->name);
	if (message->forward_to[0]) { /* it gets none of this member's permissions */
		bool is_signed = message->signature.input != NULL;
		const struct rpc_request call = { .at = message->forward_to,
						  .method = is_signed ? message->method : ADMIN_GET,
						  .target = message->target,
						  .body = is_signed ? message->body : SPAN_NONE };
		const struct admin_caller caller = { .actor = caller_name,
						     .signature = message->signature };
		int r = rpc_call_forward(route->rpc, &call, &caller, rpc_respond, route);

		if (r < 0)
			rpc_respond(rpc_error_response(r), route);
		return;
	}
	struct rpc_peer peer = { .id = from->id, .addr = message->sender };
	snprintf(peer.name, sizeof(peer.name), "%s", from->name);
	const struct admin_request request = {
		.caller = { .actor = caller_name,
			    .may_change = message->may_change,
			    .roles = from->roles,
			    .peer = peer.addr.len ? &peer : NULL,
			    .member = for_itself ? from->name : NULL,
			    .region = for_itself ? from->region : NULL,
			    .signature = message->signature },
		.method = message->method,
		.target = message->target,
		.body = message->body,
		.reply = on_rpc_served,
		.reply_arg = route,
	};
	admin_serve(route->rpc->conf.admin, &request);
}

/* Reads get at most half of this thread's time, which also runs health checks or steering. */
static bool rpc_has_budget(const struct rpc *rpc, const struct rpc_message *message)
{
	return message->method != ADMIN_GET ||
	       mono_diff_ms(rpc->debt_until, mono_read()) < MAX_DEBT_MS;
}

static void rpc_add_debt(mono_t *until, mono_t began)
{
	until->ns = mono_max(*until, began).ns + 2 * (mono_read().ns - began.ns);
}

static void rpc_handle_message(struct rpc *rpc, const struct direct_msg *msg,
			       const struct certificate *from)
{
	CLEANUP(pb_decoder_fini) struct pb_decoder decoder;
	struct rpc_message message;
	mono_t began = mono_read();

	pb_decoder_init(&decoder, DIRECT_MSG_MAX_BYTES);
	if (!rpc->conf.admin || !rpc_decode(&decoder, msg->bytes, &message))
		return;
	if (!message.method) {
		rpc_on_response(rpc, &msg->peer, &message);
		return;
	}
	struct rpc_return_route *route = malloc(sizeof(*route));
	if (!route)
		return;
	*route = (struct rpc_return_route){ rpc, message.number, *msg, from == &rpc->self };
	if (!rpc_has_budget(rpc, &message)) {
		rpc_respond(rpc_error_response(-EBUSY), route);
		return;
	}
	rpc_serve(route, from, &message);
	rpc_add_debt(&rpc->debt_until, began);
}

/* A new member replaces the one with the smallest debt. */
static struct rpc_debt *rpc_debt_of(struct rpc *rpc, const struct member_id *id)
{
	struct rpc_debt *least = &rpc->debts[0];

	for (size_t i = 0; i < ARRAY_LEN(rpc->debts); i++) {
		if (member_id_equal(&rpc->debts[i].id, id))
			return &rpc->debts[i];
		if (mono_before(rpc->debts[i].debt_until, least->debt_until))
			least = &rpc->debts[i];
	}
	*least = (struct rpc_debt){ .id = *id };
	return least;
}

/* A small message can take milliseconds before it turns out to be refused or unsolicited. Each
 * member therefore gets at most half of the thread's time, whatever it sends. */
void rpc_receive(const struct direct_msg *msg, const struct certificate *from, void *arg)
{
	struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	struct rpc_debt *debt = rpc_debt_of(rpc, &msg->peer);
	mono_t began = mono_read();

	if (from != &rpc->self && mono_diff_ms(debt->debt_until, began) >= MAX_MEMBER_DEBT_MS) {
		LOG_WARN("cluster.calls_dropped", kv_str("member", from->name));
		return;
	}
	rpc_handle_message(rpc, msg, from);
	rpc_add_debt(&debt->debt_until, began);
}

/* ---- the admin API's keys, for operators' signatures and the cluster TLS endpoint ---- */

/* The eviction list arrives with the first view. */
static bool rpc_can_verify(void *arg)
{
	const struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);

	return *rpc->conf.cluster && *rpc->conf.view;
}

static bool rpc_is_self(const char *at, void *arg)
{
	return rpc_targets_self(OBJ_CAST(struct rpc, arg, RPC_KIND), at);
}

static void rpc_verify_operator(const struct admin_request *request, bool is_recipient,
				struct admin_verdict *ret_verdict, void *arg)
{
	struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	const struct operator_trust trust = { cluster_ca_public(*rpc->conf.cluster),
					      (*rpc->conf.view)->evicted,
					      loop_wall_s(rpc->conf.loop) };

	operator_auth_check(&rpc->operator_auth, &trust, request, is_recipient, ret_verdict);
}

static bool rpc_key_is_evicted(const struct admin_key *key, void *arg)
{
	const struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	struct member_id id;

	memcpy(id.bytes, key->id, sizeof(id.bytes));
	return *rpc->conf.view && member_ids_contain((*rpc->conf.view)->evicted, &id);
}

static struct tls_context *rpc_member_tls(void *arg)
{
	struct rpc *rpc = OBJ_CAST(struct rpc, arg, RPC_KIND);
	uint8_t cert[CERTIFICATE_MAX_BYTES];
	struct tls_context *tls;

	if (!rpc_can_verify(rpc))
		return NULL;
	const struct tls_member_conf conf = {
		.is_server = true,
		.key = cluster_member_key(*rpc->conf.cluster),
		.member_cert = span_of(cert, cluster_certificate_copy(*rpc->conf.cluster, cert)),
		.ca_key = cluster_ca_public(*rpc->conf.cluster),
	};
	if (!span_eq(conf.member_cert, span_of(rpc->tls_cert, rpc->tls_cert_len)) &&
	    tls_member_new(&conf, &tls) == 0) { /* on failure the old context stays */
		tls_unref(rpc->tls);
		rpc->tls = tls;
		rpc->tls_cert_len = conf.member_cert.len;
		memcpy(rpc->tls_cert, cert, rpc->tls_cert_len);
	}
	return rpc->tls;
}

const struct operator_auth *rpc_operator_auth(const struct rpc *rpc)
{
	return &rpc->operator_auth;
}

int rpc_operator_init(struct rpc *rpc)
{
	const struct admin_cluster hooks = { rpc_can_verify,      rpc_is_self,
					     rpc_verify_operator, rpc_member_tls,
					     rpc_key_is_evicted,  rpc };
	int r = operator_auth_init(&rpc->operator_auth, rpc->self.name);

	if (r == 0)
		admin_set_cluster(rpc->conf.admin, &hooks);
	return err_pass(r);
}
