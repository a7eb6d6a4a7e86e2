/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_channel: replicates the keys for session tickets and DNS cookies. It connects the pure
 * protocol (cluster/secrets) to UDP, the clock and the subscriber's thread.
 */
#include "cluster/agent/channel.h"
#include "cluster/codec/secrets_codec.h"
#include "cluster/secrets/secrets.h"
#include "core/base/error.h"
#include "core/log/log.h"

extern const struct cluster_channel secrets_channel;
struct secrets_channel {
	struct secrets_subscriber subscriber;
	struct secrets *secrets; /* NULL without a subscriber */
	struct loop_timer timer;
};

struct ring_mail {
	struct mail mail;
	struct secrets_subscriber subscriber; /* a copy: the cluster may have ended meanwhile */
	struct cluster_secrets secrets;
};

static void on_secrets_mail(struct mail *mail, bool dropped)
{
	struct ring_mail *ring_mail = CONTAINER_OF(mail, struct ring_mail, mail);

	if (!dropped)
		ring_mail->subscriber.fn(&ring_mail->secrets, ring_mail->subscriber.arg);
	crypto_wipe(&ring_mail->secrets, sizeof(ring_mail->secrets));
	free(ring_mail);
}

static void deliver_secrets(const struct agent *agent, const struct secrets_channel *channel)
{
	const struct secrets_ring *ring = secrets_ring(channel->secrets);
	struct ring_mail *mail = calloc(1, sizeof(*mail));

	_Static_assert(sizeof(mail->secrets.keys) == sizeof(ring->keys), "they are the same");
	LOG_INFO("cluster.secrets", kv_uint("version", ring->version),
		 kv_bool("ours",
			 member_id_equal(&ring->generator, &agent->identity->certificate.id)));
	if (!mail)
		return; /* the subscriber gets the next ring */
	mail->mail.fn = on_secrets_mail;
	mail->subscriber = channel->subscriber;
	memcpy(mail->secrets.keys, ring->keys, sizeof(ring->keys));
	mailbox_post(channel->subscriber.mailbox, &mail->mail);
}

static void step_secrets(struct agent *agent, const struct secrets_event *event)
{
	struct secrets_channel *channel = CHANNEL_STATE(agent, secrets_channel);
	struct secrets_actions actions;

	secrets_step(channel->secrets, loop_now(agent->loop), event, &actions);
	for (size_t i = 0; i < actions.n_sends; i++) {
		size_t len = secrets_encode(agent->role, secrets_ring(channel->secrets),
					    agent->send_buf, SWIM_MAX_DATAGRAM_BYTES);

		agent_send(agent, &actions.sends[i].id, &actions.sends[i].addr, SWIM_UDP, len);
	}
	loop_timer_set(&channel->timer, actions.next_at);
	if (actions.changed)
		deliver_secrets(agent, channel);
}

static void on_secrets_timer(void *arg)
{
	const struct secrets_event event = { .kind = SECRETS_TICK };

	step_secrets(agent_enter(arg), &event);
}

/* Accepts a ring only for this member's role, and from a member whose certificate has that role. */
static bool secrets_channel_receive(struct agent *agent, const struct member_id *from,
				    const struct addr *addr, struct span plain)
{
	struct secrets_channel *channel = CHANNEL_STATE(agent, secrets_channel);
	const struct certificate *certificate = agent_certificate(agent, from);
	enum member_role role;
	struct secrets_ring ring;

	if (secrets_decode(&agent->in, plain, &role, &ring) != CODEC_OK)
		return false;
	const struct secrets_event event = { .kind = SECRETS_RECEIVED,
					     .from = { .id = *from, .addr = *addr },
					     .ring = &ring };
	if (channel->secrets && role == agent->role && certificate &&
	    (certificate->roles & (unsigned)role) != 0)
		step_secrets(agent, &event);
	crypto_wipe(&ring, sizeof(ring));
	return true;
}

static void secrets_channel_evictions_changed(struct agent *agent)
{
	if (CHANNEL_STATE(agent, secrets_channel)->secrets)
		step_secrets(agent, &(struct secrets_event){ .kind = SECRETS_EVICTED });
}

static void secrets_channel_members_changed(struct agent *agent)
{
	struct secrets_channel *channel = CHANNEL_STATE(agent, secrets_channel);
	const struct view *view = agent->view;
	struct secrets_event event = { .kind = SECRETS_MEMBERS,
				       .role = groups_role(agent->groups) };
	CLEANUP(free_drop)
	struct secrets_member *members = malloc((view->n_members + 1) * sizeof(*members));

	if (!channel->secrets || !members)
		return; /* the next view tries again */
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if ((member->roles & (unsigned)agent->role) && member_is_live(member->state) &&
		    !member->is_indirect && !member_id_equal(&member->id, &view->self))
			members[event.n_members++] =
				(struct secrets_member){ member->id, member->gossip_addr,
							 member->gossip_role == GOSSIP_LOCAL };
	}
	event.members = members;
	step_secrets(agent, &event);
}

static int secrets_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct secrets_channel *channel = CHANNEL_STATE(agent, secrets_channel);
	uint64_t seed;

	if (!start->secrets_subscriber || !start->secrets_subscriber->fn)
		return 0;
	const struct secrets_conf conf = { .self = agent->identity->certificate.id,
					   .rotation_ms = start->secrets_subscriber->rotation_ms,
					   .random = crypto_random };
	channel->subscriber = *start->secrets_subscriber;
	loop_timer_init(&channel->timer, agent->loop, on_secrets_timer, agent);
	int r = crypto_random(&seed, sizeof(seed));
	return r < 0 ? err_pass(r) : err_pass(secrets_new(&conf, seed, &channel->secrets));
}

static void secrets_channel_stop(struct agent *agent)
{
	struct secrets_channel *channel = CHANNEL_STATE(agent, secrets_channel);

	loop_timer_stop(&channel->timer);
	secrets_free(TAKE(channel->secrets));
}

const struct cluster_channel secrets_channel = {
	.state_size = sizeof(struct secrets_channel),
	.start = secrets_channel_start,
	.stop = secrets_channel_stop,
	.receive = secrets_channel_receive,
	.members_changed = secrets_channel_members_changed,
	.evictions_changed = secrets_channel_evictions_changed,
};
