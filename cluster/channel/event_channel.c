/* SPDX-License-Identifier: Apache-2.0
 *
 * event_channel: gives the core of events what happens and does what it says, as agent.c does it
 * for membership: our own go to the journal first, messages out, and what is to be done to the
 * thread that does it.
 */
#include <stdio.h>
#include <time.h>

#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/event_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

/* ---- what is to be done ------------------------------------------------------------------------
 */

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

static int give(struct cluster *cluster, const struct cluster_todo *todo)
{
	struct todo_mail *mail = calloc(1, sizeof(*mail) + todo->bytes.len);

	if (!mail)
		return err_new(-ENOMEM);
	mail->mail.fn = on_todo;
	mail->doer = &cluster->doer;
	mail->todo = *todo;
	if (todo->bytes.len)
		memcpy(mail->bytes, todo->bytes.at, todo->bytes.len);
	mail->todo.bytes = span_of(mail->bytes, todo->bytes.len);
	mailbox_post(cluster->doer.mailbox, &mail->mail);
	return 0;
}

static int give_one(struct cluster *cluster, const struct events_todo *said)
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
	metric_add(cluster->metrics.block, CLUSTER_METRIC_EVENTS_TODO, event != NULL);
	metric_add(cluster->metrics.block, CLUSTER_METRIC_EVENTS_DOUBTS, said->doubt != 0);
	return err_pass(give(cluster, &todo));
}

void drive_events_refuse(struct cluster *cluster, void *token)
{
	const struct cluster_todo todo = { .token = token };

	if (give(cluster, &todo) < 0)
		LOG_ERROR("cluster.event_refused", kv_err(-ENOMEM));
}

/* What cannot be given has failed; what comes behind it will be refused for that. */
static void give_all(struct cluster *cluster, const struct events_actions *actions)
{
	struct events_event failed = { .kind = EVENTS_FAILED };
	bool all = true;

	for (size_t i = 0; all && i < actions->n_todo; i++) {
		const struct events_todo *todo = &actions->todo[i];

		all = give_one(cluster, todo) == 0;
		if (!all && todo->event) {
			failed.owner = todo->event->owner;
			failed.number = todo->event->number;
		}
	}
	if (!all)
		drive_events_step(cluster, &failed);
}

/* ---- a step ------------------------------------------------------------------------------------
 */

/* `issued` NULL: rewrites the whole journal. */
static void write_down(struct cluster *cluster, const struct signed_event *issued)
{
	uint64_t number = issued ? issued->number : events_newest(cluster->events);
	bool is_whole = !issued || journal_wants_all(cluster->journal);
	const struct signed_event *event;
	struct buf records;

	buf_init(&records, JOURNAL_MAX_BYTES);
	if (!is_whole)
		journal_put(&records, &cluster->out, issued);
	for (size_t i = 0; is_whole && (event = events_own(cluster->events, i)); i++)
		journal_put(&records, &cluster->out, event);
	metric_add(cluster->metrics.block, CLUSTER_METRIC_EVENTS_OWN, issued != NULL);
	if (journal_write(cluster->journal, &records, is_whole, number) < 0)
		LOG_ERROR("cluster.event_unsaved", kv_uint("number", number));
}

void drive_events_resave(struct cluster *cluster)
{
	if (cluster->journal && journal_can_recover(cluster->journal))
		write_down(cluster, NULL);
}

static void send_one(struct cluster *cluster, const struct events_send *send)
{
	size_t max = send->by_tcp ? (size_t)SWIM_MAX_STREAM_BYTES : (size_t)SWIM_MAX_DATAGRAM_BYTES;
	size_t len = events_encode(&cluster->out, &send->message, cluster->bytes, max);

	_Static_assert((int)EVENTS_MAX_DATAGRAM_BYTES == (int)SWIM_MAX_DATAGRAM_BYTES,
		       "both cores fill datagrams alike");
	drive_send(cluster, &send->to, &send->addr, send->by_tcp ? SWIM_TCP : SWIM_UDP, len);
}

bool drive_events_step(struct cluster *cluster, const struct events_event *event)
{
	struct events_actions actions;

	if (!cluster->events)
		return false;
	events_step(cluster->events, loop_now(cluster->thread.loop), event, &actions);
	if (actions.issued)
		write_down(cluster, actions.issued);
	for (size_t i = 0; i < actions.n_sends; i++)
		send_one(cluster, &actions.sends[i]);
	loop_timer_set(&cluster->events_timer, actions.next_at);
	if (actions.confirmed)
		drive_view_changed(cluster);
	bool issued = event->kind != EVENTS_ISSUE || actions.issued;
	give_all(cluster, &actions); /* it may step again */
	return issued;
}

bool drive_events_hear(struct cluster *cluster, const struct member_id *from,
		       const struct addr *addr, struct span plain)
{
	struct events_message message;

	if (!cluster->events || events_decode(&cluster->in, plain, &message) != WIRE_OK)
		return false;
	const struct events_event event = {
		.kind = EVENTS_RECEIVED, .from = *from, .addr = *addr, .message = &message
	};
	metric_add(cluster->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	drive_events_step(cluster, &event);
	return true;
}

static void on_timer(void *arg)
{
	const struct events_event event = { .kind = EVENTS_TICK };

	drive_events_step(drive_enter(arg), &event);
}

static void on_written(void *arg, uint64_t number)
{
	const struct events_event event = { .kind = EVENTS_WRITTEN, .number = number };

	drive_events_step(drive_enter(arg), &event);
}

/* ---- who there is ------------------------------------------------------------------------------
 */

/* Two regions say that he is theirs: one of them lies, so neither confirms for him. */
static bool is_disputed(const struct view *view, size_t i)
{
	const struct member_id *id = &view->members[i].id;

	return (i > 0 && member_id_equal(&view->members[i - 1].id, id)) ||
	       (i + 1 < view->n_members && member_id_equal(&view->members[i + 1].id, id));
}

void drive_events_members(struct cluster *cluster)
{
	const struct view *view = cluster->view;
	struct events_event event = { .kind = EVENTS_MEMBERS,
				      .post = groups_post(cluster->groups),
				      .is_incomplete = view->is_incomplete || view->is_joining };
	CLEANUP(free_drop)
	struct events_member *members = calloc(view->n_members + 1, sizeof(*members));

	if (!cluster->events || !members)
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
			.is_far = strcmp(member->region, cluster->node->region) != 0,
			.post = member->post,
			.is_told = member->is_told,
			.told_by = is_disputed(view, i) ? member->id : member->told_by,
		};
	}
	event.members = members;
	drive_events_step(cluster, &event);
}

/* Purges are the edges': a GTM that has been taken over cannot empty their caches. */
static bool verify(void *arg, const struct signed_event *event, struct span bytes)
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);
	const struct swim_env *env = &cluster->proof.env;
	const struct member *owner = groups_member(cluster->groups, &event->owner);
	bool is_known = owner && (event->certificate.len == 0 ||
				  span_eq(event->certificate, owner->alive.certificate));
	void *key =
		is_known ? owner->key : env->key_open(env->arg, &event->owner, event->certificate);

	if (!key)
		return false;
	bool is_his = (proof_certificate(key)->roles & ROLE_EDGE) != 0 &&
		      !evictions_has(&cluster->evictions, &event->owner) &&
		      env->verify(env->arg, key, bytes, event->signature);
	if (!is_known)
		env->key_close(env->arg, key);
	return is_his;
}

static void name(void *arg, const struct member_id *id, struct view_laggard *laggard)
{
	const struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);
	const struct view_member *member = view_member_by_id(cluster->view, id);

	snprintf(laggard->name, sizeof(laggard->name), "%s", member ? member->name : "unknown");
	snprintf(laggard->region, sizeof(laggard->region), "%s",
		 member ? member->region : "unknown");
}

static int sign(void *arg, struct span bytes, uint8_t ret_signature[EVENT_SIGNATURE_BYTES])
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);

	return err_pass(cluster->proof.env.sign(&cluster->proof, bytes, ret_signature));
}

/* ---- start and stop ----------------------------------------------------------------------------
 */

static void on_recalled(void *arg, const struct signed_event *event)
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);

	/* The folder may have had another key; that log is not ours. */
	if (member_id_equal(&event->owner, &cluster->identity->certificate.id))
		(void)events_recall(cluster->events, event);
}

static int core_new(struct cluster *cluster)
{
	const struct events_self self = { .id = cluster->identity->certificate.id,
					  .least_number = (uint64_t)wall_read_us(),
					  .certificate = identity_certificate(cluster->identity) };
	uint64_t seed;
	int r = crypto_random(&seed, sizeof(seed));

	cluster->events_conf = events_conf_usual;
	cluster->events_conf.window_ms = cluster->doer.keep_ms;
	cluster->events_conf.strict_ms = cluster->doer.strict_ms;
	cluster->events_env =
		(struct events_env){ .arg = cluster, .sign = sign, .verify = verify, .name = name };
	if (r == 0)
		r = events_new(&cluster->events_conf, &cluster->events_env, &self, seed,
			       &cluster->events);
	for (size_t i = 0; r == 0 && i < cluster->doer.n_positions; i++)
		r = events_restore(cluster->events, &cluster->doer.positions[i].owner,
				   cluster->doer.positions[i].number);
	return err_pass(r);
}

int drive_events_start(struct cluster *cluster)
{
	const struct journal_out out = { .mailbox = &cluster->thread.mailbox,
					 .written = on_written,
					 .arg = cluster };

	if (!cluster->doer.fn)
		return 0;
	loop_timer_init(&cluster->events_timer, cluster->thread.loop, on_timer, cluster);
	int r = core_new(cluster);
	if (r == 0)
		r = journal_open(cluster->conf->identity, on_recalled, cluster, &out,
				 &cluster->journal);
	cluster->doer.positions = NULL; /* they were borrowed */
	cluster->doer.n_positions = 0;
	return err_pass(r);
}

void drive_events_stop(struct cluster *cluster)
{
	if (!cluster->doer.fn)
		return;
	loop_timer_stop(&cluster->events_timer);
	journal_close(TAKE(cluster->journal));
	events_free(TAKE(cluster->events));
}
