/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_traffic: one mail carries the census to each worker in turn, and back after each.
 * The old process of a binary upgrade comes last.
 */
#include "edge/control/drain_traffic.h"

#include "core/base/json_fields.h"
#include "edge/fetch/open_traffic.h"
#include "edge/worker/worker.h"

enum { MAX_CLIENTS = 10 };

struct census_mail {
	struct mail mail;
	const struct edge_env *env;
	struct upgrade_link *link;
	struct worker_context *ctx;   /* of the worker that has the mail; NULL: on its way back */
	size_t n_visited;             /* workers */
	struct admin_deferred *later; /* NULL: no admin request waits for the result */
	json_int_t call_id;           /* 0: the new process does not wait for it */
	struct traffic_census census;
	char service[];
};

static json_t *census_json(const struct census_mail *msg)
{
	return json_pack("{s:b, s:I, s:I, s:O*}", "draining", edge_is_draining(msg->env), "open",
			 (json_int_t)msg->census.n_open, "finished",
			 (json_int_t)msg->census.n_finished, "clients", msg->census.clients);
}

static void census_respond(struct admin_request *request, void *msg)
{
	admin_reply_json(request, census_json(msg));
}

static void census_mail_free(struct census_mail *msg)
{
	json_decref(msg->census.clients);
	free(msg);
}

/* `old` is the census of the previous process, or NULL. */
static void census_finish(const json_t *old, void *arg)
{
	struct census_mail *msg = arg;

	msg->census.n_open += (uint64_t)number_at(old, "open");
	JSON_EACH (row, json_object_get(old, "clients")) {
		if (json_array_size(msg->census.clients) < MAX_CLIENTS)
			json_array_append_new(msg->census.clients, json_deep_copy(row));
	}
	if (msg->later && msg->env->daemon->admin) /* else admin_close() responds */
		admin_complete(msg->later, census_respond, msg);
	if (msg->call_id)
		upgrade_link_reply(msg->link, UPGRADE_NEW, msg->call_id, census_json(msg));
	census_mail_free(msg);
}

/* An old process that cannot be asked has something open, or it would have exited. */
static void census_ask_old_process(struct census_mail *msg)
{
	json_t *call =
		json_pack("{s:s, s:s, s:b, s:b}", "call", "census", "service", msg->service, "ends",
			  msg->census.ends_streams, "clients", msg->census.clients != NULL);

	if (upgrade_link_call(msg->link, UPGRADE_OLD, call, census_finish, msg))
		return;
	msg->census.n_open += upgrade_link_has_relay(msg->link, UPGRADE_OLD);
	census_finish(NULL, msg);
}

static void on_census_mail(struct mail *mail, bool dropped)
{
	struct census_mail *msg = CONTAINER_OF(mail, struct census_mail, mail);
	struct daemon *daemon = msg->env->daemon;

	if (!dropped && msg->ctx) {
		traffic_census_run(&msg->census, TAKE(msg->ctx));
		mailbox_post(&daemon->mailbox, mail);
	} else if (!dropped && msg->n_visited < daemon->n_workers) {
		struct worker_thread *worker = daemon->workers[msg->n_visited++];

		msg->ctx = edge_worker_context(worker);
		mailbox_post(&worker->thread.mailbox, mail);
	} else if (dropped || msg->census.idle_since.ns) { /* each process has its own idle limit */
		census_mail_free(msg);
	} else {
		census_ask_old_process(msg);
	}
}

static struct census_mail *census_mail_new(const struct edge_env *env, struct upgrade_link *link,
					   const char *service)
{
	struct census_mail *msg = calloc(1, sizeof(*msg) + strlen(service) + 1);

	if (!msg)
		return NULL;
	msg->mail.fn = on_census_mail;
	msg->env = env;
	msg->link = link;
	msg->census.service = memcpy(msg->service, service, strlen(service) + 1);
	return msg;
}

void drain_traffic_end(const struct edge_env *env, struct upgrade_link *link, const char *service)
{
	struct census_mail *msg = census_mail_new(env, link, service);

	if (!msg)
		return;
	msg->census.ends_streams = true;
	mailbox_post(&env->daemon->mailbox, &msg->mail);
}

void drain_traffic_end_idle(const struct edge_env *env, struct upgrade_link *link, mono_t since)
{
	struct census_mail *msg = census_mail_new(env, link, "");

	if (!msg)
		return;
	msg->census.idle_since = since;
	mailbox_post(&env->daemon->mailbox, &msg->mail);
}

void drain_traffic_serve_link(const struct edge_env *env, struct upgrade_link *link, json_int_t id,
			      const json_t *call)
{
	struct census_mail *msg = census_mail_new(env, link, string_at(call, "service"));

	if (!msg) {
		upgrade_link_reply(link, UPGRADE_NEW, id, json_pack("{s:i}", "open", 1));
		return;
	}
	msg->call_id = id;
	msg->census.ends_streams = flag_at(call, "ends");
	msg->census.clients = flag_at(call, "clients") ? json_array() : NULL;
	mailbox_post(&env->daemon->mailbox, &msg->mail);
}

/* Routes from before a restart may be of a drain that has ended. */
void drain_traffic_follow_region(const struct edge_env *env, struct upgrade_link *link,
				 const struct target_snapshot *targets)
{
	/* After a binary upgrade they are no longer updated, and the new process follows them. */
	if (env->daemon->has_successor || !targets || targets->source.is_unconfirmed)
		return;
	for (size_t i = 0; i < targets->routes.n_rows; i++) {
		const char *name = targets->routes.rows[i].service;

		if (span_starts(span_str(name), SPAN_LIT(RESCUE_DEADLINE_PREFIX)))
			drain_traffic_end(env, link, name + strlen(RESCUE_DEADLINE_PREFIX));
	}
}

void drain_traffic_serve(struct admin_request *request, const struct edge_env *env,
			 struct upgrade_link *link)
{
	bool names_clients = strcmp(admin_query(request, "traffic"), "clients") == 0;

	/* Even a count costs the workers time. */
	if (!request->caller.may_change && (names_clients || !request->caller.operator_name)) {
		admin_fail(request, 403,
			   "the open traffic needs credentials, and its clients need the scope "
			   "requests");
		return;
	}
	struct census_mail *msg = census_mail_new(env, link, admin_query(request, "service") ?: "");
	if (!msg || !(msg->later = admin_defer(request))) {
		free(msg);
		admin_fail(request, 500, "out of memory");
		return;
	}
	msg->census.clients = names_clients ? json_array() : NULL;
	mailbox_post(&env->daemon->mailbox, &msg->mail);
}
