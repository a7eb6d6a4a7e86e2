/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_channel: replicates cluster-wide events, such as cache purges. It connects the pure
 * protocol (cluster/events) to the journal, the transports and the event handler's thread.
 */
#include <stdio.h>

#include "cluster/agent/channel.h"
#include "cluster/agent/fact_signature.h"
#include "cluster/channel/purge_journal.h"
#include "cluster/codec/purge_codec.h"
#include "cluster/events/purge_events.h"
#include "core/base/error.h"
#include "core/log/log.h"

extern const struct cluster_channel purge_channel;
struct purge_channel {
	struct cluster_event_handler handler; /* constant; fn NULL: this member handles no events */
	struct events *events;                /* NULL without a handler */
	struct events_conf conf;
	struct events_env env;
	struct journal *journal;
	struct loop_timer timer;
	mono_t horizon; /* this and `awaited`: as last reported to the handler */
	struct events_awaited awaited;
	size_t evicted_bytes; /* the shortest list of evicted members in any view */
};

static bool step_events(struct agent *agent, const struct events_event *event);

/* ---- delivery to the handler ---- */

struct task_mail {
	struct mail mail;
	struct cluster_event_handler handler; /* a copy: the cluster may have ended meanwhile */
	struct cluster_task task;
	uint8_t bytes[];
};

static void on_task_mail(struct mail *mail, bool dropped)
{
	struct task_mail *task_mail = CONTAINER_OF(mail, struct task_mail, mail);

	if (!dropped)
		task_mail->handler.fn(&task_mail->task, task_mail->handler.arg);
	free(task_mail);
}

static int queue_handler_task(struct agent *agent, const struct cluster_task *task)
{
	const struct cluster_event_handler *handler = &CHANNEL_STATE(agent, purge_channel)->handler;
	struct task_mail *mail = calloc(1, sizeof(*mail) + task->bytes.len);

	if (!mail)
		return err_new(-ENOMEM);
	*mail = (struct task_mail){ .mail.fn = on_task_mail, .handler = *handler, .task = *task };
	if (task->bytes.len)
		memcpy(mail->bytes, task->bytes.at, task->bytes.len);
	mail->task.bytes = span_of(mail->bytes, task->bytes.len);
	mailbox_post(handler->mailbox, &mail->mail);
	return 0;
}

static int deliver_task(struct agent *agent, const struct events_task *due)
{
	const struct signed_event *event = due->event;
	struct cluster_task task = {
		.revalidate = due->revalidate ? events_revalidate_name(due->revalidate) : NULL,
		.previous = due->after,
		.token = due->token,
	};

	if (event) {
		task.number = event->number;
		task.issuer = event->issuer;
		task.kind = event->kind;
		task.bytes = event->bytes;
	}
	metric_add(agent->metrics.block, CLUSTER_METRIC_EVENTS_IN, event != NULL);
	metric_add(agent->metrics.block, CLUSTER_METRIC_REVALIDATIONS, due->revalidate != 0);
	return err_pass(queue_handler_task(agent, &task));
}

/* A task that cannot be posted counts as failed, and the tasks after it are not posted. */
static void deliver_tasks(struct agent *agent, const struct events_actions *actions)
{
	struct events_event failed = { .kind = EVENTS_FAILED };
	bool all = true;

	for (size_t i = 0; all && i < actions->n_tasks; i++) {
		const struct events_task *task = &actions->tasks[i];

		all = deliver_task(agent, task) == 0;
		if (!all && task->event) {
			failed.issuer = task->event->issuer;
			failed.number = task->event->number;
		}
	}
	if (!all)
		step_events(agent, &failed);
}

struct horizon_mail {
	struct mail mail;
	struct cluster_event_handler handler;
	mono_t horizon;
	char awaited[CLUSTER_AWAITED_BYTES];
};

static void on_horizon_mail(struct mail *mail, bool dropped)
{
	struct horizon_mail *report = CONTAINER_OF(mail, struct horizon_mail, mail);

	if (!dropped)
		report->handler.on_horizon(report->horizon, report->awaited, report->handler.arg);
	free(report);
}

static void name_awaited(const struct view *view, const struct events_awaited *awaited, char *text)
{
	char *at = text, *end = text + CLUSTER_AWAITED_BYTES;

	_Static_assert(CLUSTER_AWAITED_BYTES >= ARRAY_LEN(awaited->first) * VIEW_NAME_MAX + 128,
		       "nothing is cut");
	for (size_t i = 0; i < MIN(awaited->n, ARRAY_LEN(awaited->first)); i++) {
		const struct view_member *member = view_member_by_id(view, &awaited->first[i]);

		at += snprintf(at, (size_t)(end - at), "%s%.*s", i ? ", " : "", VIEW_NAME_MAX,
			       member ? member->name : "another edge");
	}
	snprintf(at, (size_t)(end - at), "%s%s%s",
		 awaited->n > ARRAY_LEN(awaited->first) ? ", more edges" : "",
		 awaited->n && awaited->has_unknown ? " and " : "",
		 awaited->has_unknown ? "the rest of the cluster (a GTM, gateway or other seed)"
				      : "");
}

static void deliver_horizon(struct agent *agent)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	struct events_awaited awaited = channel->awaited;
	mono_t horizon = events_horizon(channel->events);

	if (awaited.n || awaited.has_unknown)
		awaited = events_horizon_awaits(channel->events);
	if (!channel->handler.on_horizon ||
	    (horizon.ns == channel->horizon.ns && awaited.n == channel->awaited.n &&
	     awaited.has_unknown == channel->awaited.has_unknown))
		return;
	struct horizon_mail *report = malloc(sizeof(*report));
	if (!report)
		return; /* the next step tries again */
	*report = (struct horizon_mail){ { .fn = on_horizon_mail }, channel->handler, horizon, "" };
	name_awaited(agent->view, &awaited, report->awaited);
	channel->horizon = horizon;
	channel->awaited = awaited;
	mailbox_post(channel->handler.mailbox, &report->mail);
}

/* ---- protocol steps ---- */

/* `issued` NULL: rewrites the whole journal. */
static void journal_own_events(struct agent *agent, const struct signed_event *issued)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	uint64_t number = issued ? issued->number : events_newest(channel->events);
	bool is_rewrite = !issued || journal_needs_rewrite(channel->journal);
	const struct signed_event *event;
	struct buf records;

	buf_init(&records, JOURNAL_MAX_BYTES);
	if (!is_rewrite)
		journal_put(&records, &agent->out, issued);
	for (size_t i = 0; is_rewrite && (event = events_local(channel->events, i)); i++)
		journal_put(&records, &agent->out, event);
	metric_add(agent->metrics.block, CLUSTER_METRIC_EVENTS_ISSUED, issued != NULL);
	if (journal_write(channel->journal, &records, is_rewrite, number) < 0)
		LOG_ERROR("cluster.event_unsaved", kv_uint("number", number));
}

static void purge_channel_every_second(struct agent *agent)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);

	if (channel->journal && journal_can_recover(channel->journal))
		journal_own_events(agent, NULL);
}

static void send_events_message(struct agent *agent, const struct events_send *send)
{
	size_t max = send->by_tcp ? (size_t)SWIM_MAX_STREAM_BYTES : (size_t)SWIM_MAX_DATAGRAM_BYTES;
	size_t len = events_encode(&agent->out, &send->message, agent->send_buf, max);

	_Static_assert((int)EVENTS_MAX_DATAGRAM_BYTES == (int)SWIM_MAX_DATAGRAM_BYTES,
		       "both cores fill datagrams alike");
	agent_send(agent, &send->to, &send->addr, send->by_tcp ? SWIM_TCP : SWIM_UDP, len);
}

/* Returns false if the event was EVENTS_ISSUE and nothing was issued. */
static bool step_events(struct agent *agent, const struct events_event *event)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	struct events_actions actions;

	MUST(channel->events);
	events_step(channel->events, loop_now(agent->loop), event, &actions);
	if (actions.issued)
		journal_own_events(agent, actions.issued);
	for (size_t i = 0; i < actions.n_sends; i++)
		send_events_message(agent, &actions.sends[i]);
	loop_timer_set(&channel->timer, actions.next_at);
	if (actions.confirmed)
		agent_view_changed(agent);
	deliver_horizon(agent);
	bool issued = event->kind != EVENTS_ISSUE || actions.issued;
	deliver_tasks(agent, &actions); /* it may step again */
	return issued;
}

static bool purge_channel_receive(struct agent *agent, const struct member_id *from,
				  const struct addr *addr, struct span plain)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	struct events_message message;

	if (!channel->events || events_decode(&agent->in, plain, &message) != CODEC_OK)
		return false;
	const struct events_event event = {
		.kind = EVENTS_RECEIVED, .from = *from, .addr = *addr, .message = &message
	};
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	step_events(agent, &event);
	return true;
}

static void on_events_timer(void *arg)
{
	const struct events_event event = { .kind = EVENTS_TICK };

	step_events(agent_enter(arg), &event);
}

static void on_journal_written(void *arg, uint64_t number)
{
	const struct events_event event = { .kind = EVENTS_WRITTEN, .number = number };

	step_events(agent_enter(arg), &event);
}

/* ---- calls from other threads ---- */

/* An event that cannot be issued comes back to the handler with its token and no number. */
static void on_posted_event(struct agent *agent, const void *args, struct span bytes)
{
	struct events_event event = *(const struct events_event *)args;

	event.bytes = bytes;
	if (!step_events(agent, &event) &&
	    queue_handler_task(agent, &(struct cluster_task){ .token = event.token }) < 0)
		LOG_ERROR("cluster.event_refused", kv_err(-ENOMEM));
}

int cluster_issue(struct cluster *cluster, enum cluster_event kind, struct span bytes, void *token)
{
	const struct events_event event = { .kind = EVENTS_ISSUE,
					    .event_kind = kind,
					    .token = token };

	_Static_assert((int)CLUSTER_EVENT_BYTES == (int)EVENT_MAX_BYTES, "the core takes them");
	MUST(bytes.len <= CLUSTER_EVENT_BYTES);
	MUST(CHANNEL_STATE(cluster_agent(cluster), purge_channel)->handler.fn);
	return err_pass(agent_post(cluster, on_posted_event, AGENT_ARGS(event), bytes));
}

int cluster_done(struct cluster *cluster, const struct member_id *issuer, uint64_t number, int r)
{
	const struct events_event event = { .kind = r < 0 ? EVENTS_FAILED : EVENTS_DONE,
					    .issuer = *issuer,
					    .number = number };

	MUST(CHANNEL_STATE(cluster_agent(cluster), purge_channel)->handler.fn);
	return err_pass(agent_post(cluster, on_posted_event, AGENT_ARGS(event), SPAN_NONE));
}

/* ---- members and signatures ---- */

/* Two regions claim the member. One of them is wrong, so neither may acknowledge for it. */
static bool member_is_disputed(const struct view *view, size_t i)
{
	const struct member_id *id = &view->members[i].id;

	return (i > 0 && member_id_equal(&view->members[i - 1].id, id)) ||
	       (i + 1 < view->n_members && member_id_equal(&view->members[i + 1].id, id));
}

static int compare_events_members(const void *a, const void *b)
{
	const struct events_member *x = a, *y = b;
	int order = memcmp(x->id.bytes, y->id.bytes, MEMBER_ID_BYTES);

	return order != 0 ? order : x->has_left - y->has_left;
}

/* A forgotten edge counts as having left, so that an edge that was down still fetches its purges.
 * A member that was already evicted when this process started has issued none during its absence.
 */
static void purge_channel_members_changed(struct agent *agent)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	const struct view *view = agent->view;
	struct events_event event = { .kind = EVENTS_MEMBERS,
				      .role = groups_role(agent->groups),
				      .has_evictions = view->evicted.len > channel->evicted_bytes,
				      .is_incomplete = view->is_incomplete || view->is_joining };
	CLEANUP(free_drop)
	struct events_member *members =
		channel->events ? calloc(view->n_members + view->n_forgotten + 1, sizeof(*members))
				: NULL;

	if (!members)
		return; /* the next view tries again */
	channel->evicted_bytes = MIN(channel->evicted_bytes, view->evicted.len);
	for (size_t i = 0; i < view->n_members + view->n_forgotten; i++) {
		const struct view_member *member = &view->members[i];
		bool is_remote = strcmp(member->region, agent->node->region) != 0;
		bool is_live_gtm = (member->roles & ROLE_GTM) && member_is_known_live(member);

		event.sees_gtm |= is_live_gtm;
		event.sees_remote_gtm |= is_live_gtm && is_remote;
		if (!(member->roles & ROLE_EDGE) || member_id_equal(&member->id, &view->self))
			continue;
		members[event.n_members++] = (struct events_member){
			.id = member->id,
			.addr = member->gossip_addr,
			.is_live = member_is_live(member->state),
			.has_left = member->state == MEMBER_LEFT || i >= view->n_members,
			.is_forgotten = i >= view->n_members,
			.is_remote = is_remote,
			.role = member->gossip_role,
			.is_indirect = member->is_indirect,
			.reporter = member_is_disputed(view, i) ? member->id : member->reporter,
		};
	}
	if (view->n_forgotten > 0)
		qsort(members, event.n_members, sizeof(*members), compare_events_members);
	event.members = members;
	step_events(agent, &event);
}

static void purge_channel_fill_view(struct agent *agent, struct view *view)
{
	const struct events *events = CHANNEL_STATE(agent, purge_channel)->events;

	if (!events)
		return;
	for (size_t i = 0; i < view->n_members; i++)
		view->members[i].confirmed = events_confirmed(events, &view->members[i].id);
	view->remote_acks = *events_remote_acks(events);
}

/* Only edges may issue events, so that a compromised GTM cannot purge their caches. */
static bool verify_event(void *arg, const struct signed_event *event, struct span bytes)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	const struct swim_env *env = agent->signer;
	const struct member *issuer = groups_member(agent->groups, &event->issuer);
	/* The event may carry a certificate that has been renewed and has expired since. */
	bool is_known = issuer && (event->certificate.len == 0 ||
				   fact_key_certificate(issuer->key)->has_issuer ||
				   span_eq(event->certificate, issuer->alive.certificate));
	void *key = is_known ? issuer->key
			     : env->key_open(env->arg, &event->issuer, event->certificate);

	if (!key)
		return false;
	bool is_valid = (fact_key_certificate(key)->roles & ROLE_EDGE) != 0 &&
			!evictions_reject(&agent->evictions, fact_key_certificate(key)) &&
			env->verify(env->arg, key, bytes, event->signature);
	if (!is_known)
		env->key_close(env->arg, key);
	return is_valid;
}

static void name_laggard(void *arg, const struct member_id *id, struct view_laggard *laggard)
{
	const struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	const struct view_member *member = view_member_by_id(agent->view, id);

	snprintf(laggard->name, sizeof(laggard->name), "%s", member ? member->name : "unknown");
	snprintf(laggard->region, sizeof(laggard->region), "%s",
		 member ? member->region : "unknown");
}

static int sign_event(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES])
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);

	return err_pass(agent->signer->sign(agent->signer->arg, bytes, ret_signature));
}

/* ---- start and stop ---- */

static void on_journal_event(void *arg, const struct signed_event *event)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);

	/* The directory may have held another identity before, whose events are ignored. */
	if (member_id_equal(&event->issuer, &agent->identity->certificate.id))
		(void)events_restore_local(CHANNEL_STATE(agent, purge_channel)->events, event);
}

static int start_events(struct agent *agent, struct purge_channel *channel)
{
	const struct events_self self = { .id = agent->identity->certificate.id,
					  .min_number = (uint64_t)wall_read_us(),
					  .certificate = identity_certificate(agent->identity) };
	uint64_t seed;
	int r = crypto_random(&seed, sizeof(seed));

	channel->conf = events_conf_default;
	channel->conf.window_ms = channel->handler.keep_ms;
	channel->conf.is_strict = channel->handler.strict_ms != 0;
	if (channel->conf.is_strict)
		channel->conf.isolation_ms =
			MIN(channel->conf.isolation_ms, channel->handler.strict_ms);
	channel->env = (struct events_env){
		.arg = agent, .sign = sign_event, .verify = verify_event, .name = name_laggard
	};
	if (r == 0)
		r = events_new(&channel->conf, &channel->env, &self, seed, &channel->events);
	for (size_t i = 0; r == 0 && i < channel->handler.n_positions; i++)
		r = events_restore(channel->events, &channel->handler.positions[i].issuer,
				   channel->handler.positions[i].number);
	if (r == 0 && channel->handler.has_horizon)
		events_restore_horizon(channel->events, channel->handler.horizon);
	return err_pass(r);
}

static int purge_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);
	const struct journal_out out = { .mailbox = agent->mailbox,
					 .written = on_journal_written,
					 .arg = agent };

	if (!start->event_handler || !start->event_handler->fn)
		return 0;
	channel->handler = *start->event_handler;
	channel->awaited.has_unknown = true;
	channel->evicted_bytes = SIZE_MAX;
	loop_timer_init(&channel->timer, agent->loop, on_events_timer, agent);
	int r = start_events(agent, channel);
	if (r == 0)
		r = journal_open(agent->conf->identity, on_journal_event, agent, &out,
				 &channel->journal);
	channel->handler.positions = NULL; /* they were borrowed */
	channel->handler.n_positions = 0;
	return err_pass(r);
}

static void purge_channel_stop(struct agent *agent)
{
	struct purge_channel *channel = CHANNEL_STATE(agent, purge_channel);

	loop_timer_stop(&channel->timer);
	journal_close(TAKE(channel->journal));
	events_free(TAKE(channel->events));
}

static void purge_channel_certificate_renewed(struct agent *agent)
{
	struct events *events = CHANNEL_STATE(agent, purge_channel)->events;

	if (events)
		events_set_certificate(events, identity_certificate(agent->identity));
}

const struct cluster_channel purge_channel = {
	.state_size = sizeof(struct purge_channel),
	.start = purge_channel_start,
	.stop = purge_channel_stop,
	.receive = purge_channel_receive,
	.every_second = purge_channel_every_second,
	.fill_view = purge_channel_fill_view,
	.members_changed = purge_channel_members_changed,
	.certificate_renewed = purge_channel_certificate_renewed,
};
