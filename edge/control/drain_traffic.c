/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_traffic: one mail carries the census to each worker in turn, and back after each.
 */
#include "edge/control/drain_traffic.h"

#include "edge/control/control_priv.h"
#include "edge/fetch/open_traffic.h"

struct census_mail {
	struct mail mail;
	struct edge_control *control;
	struct worker_context *ctx;   /* of the worker that has the mail; NULL: on its way back */
	size_t n_visited;             /* workers */
	struct admin_deferred *later; /* NULL: nobody waits for the result */
	struct traffic_census census;
	char service[];
};

static void census_respond(struct admin_request *request, void *arg)
{
	const struct census_mail *msg = arg;

	admin_reply_json(request, json_pack("{s:b, s:I, s:I, s:O*}", "draining",
					    edge_is_draining(msg->control), "open",
					    (json_int_t)msg->census.n_open, "finished",
					    (json_int_t)msg->census.n_finished, "clients",
					    msg->census.clients));
}

static void on_census_mail(struct mail *mail, bool dropped)
{
	struct census_mail *msg = CONTAINER_OF(mail, struct census_mail, mail);
	struct daemon *daemon = &msg->control->daemon;

	if (!dropped && msg->ctx) {
		traffic_census_run(&msg->census, TAKE(msg->ctx));
		mailbox_post(&daemon->mailbox, mail);
	} else if (!dropped && msg->n_visited < daemon->n_workers) {
		struct worker_thread *worker = daemon->workers[msg->n_visited++];

		msg->ctx = edge_worker_context(worker);
		mailbox_post(&worker->thread.mailbox, mail);
	} else {
		if (!dropped && msg->later && daemon->admin) /* else admin_close() responds */
			admin_complete(msg->later, census_respond, msg);
		json_decref(msg->census.clients);
		free(msg);
	}
}

static struct census_mail *census_mail_new(struct edge_control *control, const char *service)
{
	struct census_mail *msg = calloc(1, sizeof(*msg) + strlen(service) + 1);

	if (!msg)
		return NULL;
	msg->mail.fn = on_census_mail;
	msg->control = control;
	msg->census.service = memcpy(msg->service, service, strlen(service) + 1);
	return msg;
}

void drain_traffic_end(struct edge_control *control, const char *service)
{
	struct census_mail *msg = census_mail_new(control, service);

	if (!msg)
		return;
	msg->census.ends_streams = true;
	mailbox_post(&control->daemon.mailbox, &msg->mail);
}

/* Routes from before a restart may be of a drain that has ended. */
void drain_traffic_follow_region(struct edge_control *control)
{
	const struct target_snapshot *targets = control->rescue.targets;

	for (size_t i = 0; targets && !targets->source.is_unconfirmed && i < targets->routes.n_rows;
	     i++) {
		const char *name = targets->routes.rows[i].service;

		if (span_starts(span_str(name), SPAN_LIT(RESCUE_DEADLINE_PREFIX)))
			drain_traffic_end(control, name + strlen(RESCUE_DEADLINE_PREFIX));
	}
}

void drain_traffic_serve(struct admin_request *request, struct edge_control *control)
{
	bool names_clients = strcmp(admin_query(request, "traffic"), "clients") == 0;

	/* Even a count costs the workers time. */
	if (!request->caller.may_change && (names_clients || !request->caller.operator_name)) {
		admin_fail(request, 403,
			   "the open traffic needs credentials, and its clients need the scope "
			   "requests");
		return;
	}
	struct census_mail *msg = census_mail_new(control, admin_query(request, "service") ?: "");
	if (!msg || !(msg->later = admin_defer(request))) {
		free(msg);
		admin_fail(request, 500, "out of memory");
		return;
	}
	msg->census.clients = names_clients ? json_array() : NULL;
	mailbox_post(&control->daemon.mailbox, &msg->mail);
}
