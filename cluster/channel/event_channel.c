/* SPDX-License-Identifier: Apache-2.0
 *
 * event_channel: replicates cluster-wide events, such as cache purges. It connects the pure
 * protocol (cluster/events) to the journal, the transports and the event handler's thread.
 */
#include <stdio.h>

#include "cluster/agent/channel.h"
#include "cluster/agent/fact_signature.h"
#include "cluster/channel/event_journal.h"
#include "cluster/codec/event_codec.h"
#include "cluster/events/events.h"
#include "core/base/error.h"
#include "core/log/log.h"

extern const struct cluster_channel event_channel;
struct event_channel {
	struct cluster_doer doer; /* constant; fn NULL: this member handles no events */
	struct events *events;    /* NULL without a handler */
	struct events_conf conf;
	struct events_env env;
	struct journal *journal;
	struct loop_timer timer;
};

static bool step_events(struct agent *agent, const struct events_event *event);

/* ---- delivery to the handler ---- */

struct todo_mail {
	struct mail mail;
	const struct cluster_doer *doer;
	struct cluster_todo todo;
	uint8_t bytes[];
};

static void on_todo(struct mail *mail, bool dropped)
{
	struct todo_mail *todo_mail = CONTAINER_OF(mail, struct todo_mail, mail);

	if (!dropped)
		todo_mail->doer->fn(&todo_mail->todo, todo_mail->doer->arg);
	free(todo_mail);
}

static int give(struct agent *agent, const struct cluster_todo *todo)
{
	const struct cluster_doer *doer = &CHANNEL_STATE(agent, event_channel)->doer;
	struct todo_mail *mail = calloc(1, sizeof(*mail) + todo->bytes.len);

	if (!mail)
		return err_new(-ENOMEM);
	*mail = (struct todo_mail){ .mail.fn = on_todo, .doer = doer, .todo = *todo };
	if (todo->bytes.len)
		memcpy(mail->bytes, todo->bytes.at, todo->bytes.len);
	mail->todo.bytes = span_of(mail->bytes, todo->bytes.len);
	mailbox_post(doer->mailbox, &mail->mail);
	return 0;
}

static int give_one(struct agent *agent, const struct events_todo *said)
{
	const struct signed_event *event = said->event;
	struct cluster_todo todo = {
		.doubt = said->doubt ? events_doubt_name(said->doubt) : NULL,
		.after = said->after,
		.token = said->token,
	};

	if (event) {
		todo.number = event->number;
		todo.owner = event->owner;
		todo.kind = event->kind;
		todo.bytes = event->bytes;
	}
	metric_add(agent->metrics.block, CLUSTER_METRIC_EVENTS_IN, event != NULL);
	metric_add(agent->metrics.block, CLUSTER_METRIC_REVALIDATIONS, said->doubt != 0);
	return err_pass(give(agent, &todo));
}

/* A task that cannot be posted counts as failed, and the tasks after it are not posted. */
static void give_all(struct agent *agent, const struct events_actions *actions)
{
	struct events_event failed = { .kind = EVENTS_FAILED };
	bool all = true;

	for (size_t i = 0; all && i < actions->n_todo; i++) {
		const struct events_todo *todo = &actions->todo[i];

		all = give_one(agent, todo) == 0;
		if (!all && todo->event) {
			failed.owner = todo->event->owner;
			failed.number = todo->event->number;
		}
	}
	if (!all)
		step_events(agent, &failed);
}

/* ---- protocol steps ---- */

/* `issued` NULL: rewrites the whole journal. */
static void write_down(struct agent *agent, const struct signed_event *issued)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);
	uint64_t number = issued ? issued->number : events_newest(channel->events);
	bool is_whole = !issued || journal_wants_all(channel->journal);
	const struct signed_event *event;
	struct buf records;

	buf_init(&records, JOURNAL_MAX_BYTES);
	if (!is_whole)
		journal_put(&records, &agent->out, issued);
	for (size_t i = 0; is_whole && (event = events_own(channel->events, i)); i++)
		journal_put(&records, &agent->out, event);
	metric_add(agent->metrics.block, CLUSTER_METRIC_EVENTS_ISSUED, issued != NULL);
	if (journal_write(channel->journal, &records, is_whole, number) < 0)
		LOG_ERROR("cluster.event_unsaved", kv_uint("number", number));
}

static void event_channel_every_second(struct agent *agent)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);

	if (channel->journal && journal_can_recover(channel->journal))
		write_down(agent, NULL);
}

static void send_one(struct agent *agent, const struct events_send *send)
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
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);
	struct events_actions actions;

	MUST(channel->events);
	events_step(channel->events, loop_now(agent->loop), event, &actions);
	if (actions.issued)
		write_down(agent, actions.issued);
	for (size_t i = 0; i < actions.n_sends; i++)
		send_one(agent, &actions.sends[i]);
	loop_timer_set(&channel->timer, actions.next_at);
	if (actions.confirmed)
		agent_view_changed(agent);
	bool issued = event->kind != EVENTS_ISSUE || actions.issued;
	give_all(agent, &actions); /* it may step again */
	return issued;
}

static bool event_channel_receive(struct agent *agent, const struct member_id *from,
				  const struct addr *addr, struct span plain)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);
	struct events_message message;

	if (!channel->events || events_decode(&agent->in, plain, &message) != WIRE_OK)
		return false;
	const struct events_event event = {
		.kind = EVENTS_RECEIVED, .from = *from, .addr = *addr, .message = &message
	};
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	step_events(agent, &event);
	return true;
}

static void on_timer(void *arg)
{
	const struct events_event event = { .kind = EVENTS_TICK };

	step_events(agent_enter(arg), &event);
}

static void on_written(void *arg, uint64_t number)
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
	    give(agent, &(struct cluster_todo){ .token = event.token }) < 0)
		LOG_ERROR("cluster.event_refused", kv_err(-ENOMEM));
}

int cluster_issue(struct cluster *cluster, enum cluster_event kind, struct span bytes, void *token)
{
	const struct events_event event = { .kind = EVENTS_ISSUE, .what = kind, .token = token };

	_Static_assert((int)CLUSTER_EVENT_BYTES == (int)EVENT_MAX_BYTES, "the core takes them");
	MUST(bytes.len <= CLUSTER_EVENT_BYTES);
	MUST(CHANNEL_STATE(cluster_agent(cluster), event_channel)->doer.fn);
	return err_pass(agent_post(cluster, on_posted_event, AGENT_ARGS(event), bytes));
}

int cluster_done(struct cluster *cluster, const struct member_id *owner, uint64_t number, int r)
{
	const struct events_event event = { .kind = r < 0 ? EVENTS_FAILED : EVENTS_DONE,
					    .owner = *owner,
					    .number = number };

	MUST(CHANNEL_STATE(cluster_agent(cluster), event_channel)->doer.fn);
	return err_pass(agent_post(cluster, on_posted_event, AGENT_ARGS(event), SPAN_NONE));
}

/* ---- members and signatures ---- */

/* Two regions claim the member. One of them is wrong, so neither may acknowledge for it. */
static bool is_disputed(const struct view *view, size_t i)
{
	const struct member_id *id = &view->members[i].id;

	return (i > 0 && member_id_equal(&view->members[i - 1].id, id)) ||
	       (i + 1 < view->n_members && member_id_equal(&view->members[i + 1].id, id));
}

static void event_channel_members_changed(struct agent *agent)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);
	const struct view *view = agent->view;
	struct events_event event = { .kind = EVENTS_MEMBERS,
				      .post = groups_post(agent->groups),
				      .is_incomplete = view->is_incomplete || view->is_joining };
	CLEANUP(free_drop)
	struct events_member *members = calloc(view->n_members + 1, sizeof(*members));

	if (!channel->events || !members)
		return; /* the next view tries again */
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (!(member->roles & ROLE_EDGE) || member_id_equal(&member->id, &view->self))
			continue;
		members[event.n_members++] = (struct events_member){
			.id = member->id,
			.addr = member->gossip_addr,
			.is_live = member_is_live(member->state),
			.has_left = member->state == MEMBER_LEFT,
			.is_far = strcmp(member->region, agent->node->region) != 0,
			.post = member->post,
			.is_told = member->is_told,
			.told_by = is_disputed(view, i) ? member->id : member->told_by,
		};
	}
	event.members = members;
	step_events(agent, &event);
}

static void event_channel_fill_view(struct agent *agent, struct view *view)
{
	const struct events *events = CHANNEL_STATE(agent, event_channel)->events;

	if (!events)
		return;
	for (size_t i = 0; i < view->n_members; i++)
		view->members[i].confirmed = events_confirmed(events, &view->members[i].id);
	view->beyond = *events_beyond(events);
}

/* Only edges may issue events, so that a compromised GTM cannot purge their caches. */
static bool verify(void *arg, const struct signed_event *event, struct span bytes)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	const struct swim_env *env = agent->signer;
	const struct member *owner = groups_member(agent->groups, &event->owner);
	bool is_known = owner && (event->certificate.len == 0 ||
				  span_eq(event->certificate, owner->alive.certificate));
	void *key =
		is_known ? owner->key : env->key_open(env->arg, &event->owner, event->certificate);

	if (!key)
		return false;
	bool is_his = (proof_certificate(key)->roles & ROLE_EDGE) != 0 &&
		      !evictions_has(&agent->evictions, &event->owner) &&
		      env->verify(env->arg, key, bytes, event->signature);
	if (!is_known)
		env->key_close(env->arg, key);
	return is_his;
}

static void name(void *arg, const struct member_id *id, struct view_laggard *laggard)
{
	const struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	const struct view_member *member = view_member_by_id(agent->view, id);

	snprintf(laggard->name, sizeof(laggard->name), "%s", member ? member->name : "unknown");
	snprintf(laggard->region, sizeof(laggard->region), "%s",
		 member ? member->region : "unknown");
}

static int sign(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES])
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);

	return err_pass(agent->signer->sign(agent->signer->arg, bytes, ret_signature));
}

/* ---- start and stop ---- */

static void on_recalled(void *arg, const struct signed_event *event)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);

	/* The directory may have held another identity before, whose events are ignored. */
	if (member_id_equal(&event->owner, &agent->identity->certificate.id))
		(void)events_recall(CHANNEL_STATE(agent, event_channel)->events, event);
}

static int core_new(struct agent *agent, struct event_channel *channel)
{
	const struct events_self self = { .id = agent->identity->certificate.id,
					  .least_number = (uint64_t)wall_read_us(),
					  .certificate = identity_certificate(agent->identity) };
	uint64_t seed;
	int r = crypto_random(&seed, sizeof(seed));

	channel->conf = events_conf_usual;
	channel->conf.window_ms = channel->doer.keep_ms;
	channel->conf.strict_ms = channel->doer.strict_ms;
	channel->env =
		(struct events_env){ .arg = agent, .sign = sign, .verify = verify, .name = name };
	if (r == 0)
		r = events_new(&channel->conf, &channel->env, &self, seed, &channel->events);
	for (size_t i = 0; r == 0 && i < channel->doer.n_positions; i++)
		r = events_restore(channel->events, &channel->doer.positions[i].owner,
				   channel->doer.positions[i].number);
	return err_pass(r);
}

static int event_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);
	const struct journal_out out = { .mailbox = agent->mailbox,
					 .written = on_written,
					 .arg = agent };

	if (!start->doer || !start->doer->fn)
		return 0;
	channel->doer = *start->doer;
	loop_timer_init(&channel->timer, agent->loop, on_timer, agent);
	int r = core_new(agent, channel);
	if (r == 0)
		r = journal_open(agent->conf->identity, on_recalled, agent, &out,
				 &channel->journal);
	channel->doer.positions = NULL; /* they were borrowed */
	channel->doer.n_positions = 0;
	return err_pass(r);
}

static void event_channel_stop(struct agent *agent)
{
	struct event_channel *channel = CHANNEL_STATE(agent, event_channel);

	loop_timer_stop(&channel->timer);
	journal_close(TAKE(channel->journal));
	events_free(TAKE(channel->events));
}

const struct cluster_channel event_channel = {
	.state_size = sizeof(struct event_channel),
	.start = event_channel_start,
	.stop = event_channel_stop,
	.receive = event_channel_receive,
	.every_second = event_channel_every_second,
	.fill_view = event_channel_fill_view,
	.members_changed = event_channel_members_changed,
};
