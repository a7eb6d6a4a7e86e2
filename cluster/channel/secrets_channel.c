/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_channel: gives the core of shared secrets what happens and does what it says.
 */
#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/secrets_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

struct ring_mail {
	struct mail mail;
	const struct cluster_keeper *keeper;
	struct cluster_secrets secrets;
};

static void on_ring(struct mail *mail, bool dropped)
{
	struct ring_mail *ring_mail = CONTAINER_OF(mail, struct ring_mail, mail);

	if (!dropped)
		ring_mail->keeper->fn(&ring_mail->secrets, ring_mail->keeper->arg);
	crypto_wipe(&ring_mail->secrets, sizeof(ring_mail->secrets));
	free(ring_mail);
}

static void give(struct cluster *cluster)
{
	const struct secrets_ring *ring = secrets_ring(cluster->secrets);
	struct ring_mail *mail = calloc(1, sizeof(*mail));

	_Static_assert(sizeof(mail->secrets.keys) == sizeof(ring->keys), "they are the same");
	LOG_INFO(
		"cluster.secrets", kv_uint("version", ring->version),
		kv_bool("ours", member_id_equal(&ring->maker, &cluster->identity->certificate.id)));
	if (!mail)
		return; /* the next one comes */
	mail->mail.fn = on_ring;
	mail->keeper = &cluster->keeper;
	memcpy(mail->secrets.keys, ring->keys, sizeof(ring->keys));
	mailbox_post(cluster->keeper.mailbox, &mail->mail);
}

static void step(struct cluster *cluster, const struct secrets_event *event)
{
	struct secrets_actions actions;

	secrets_step(cluster->secrets, loop_now(cluster->thread.loop), event, &actions);
	for (size_t i = 0; i < actions.n_sends; i++) {
		size_t len = secrets_encode(cluster->role, secrets_ring(cluster->secrets),
					    cluster->bytes, SWIM_MAX_DATAGRAM_BYTES);

		drive_send(cluster, &actions.sends[i].id, &actions.sends[i].addr, SWIM_UDP, len);
	}
	loop_timer_set(&cluster->secrets_timer, actions.next_at);
	if (actions.changed)
		give(cluster);
}

static void on_timer(void *arg)
{
	const struct secrets_event event = { .kind = SECRETS_TICK };

	step(drive_enter(arg), &event);
}

/* Only who is in our role has a say in it, and only as such. */
bool drive_secrets_hear(struct cluster *cluster, const struct member_id *from,
			const struct addr *addr, struct span plain)
{
	const struct certificate *certificate = drive_certificate(cluster, from);
	enum member_role role;
	struct secrets_ring ring;

	if (secrets_decode(&cluster->in, plain, &role, &ring) != WIRE_OK)
		return false;
	const struct secrets_event event = { .kind = SECRETS_RECEIVED,
					     .from = { .id = *from, .addr = *addr },
					     .ring = &ring };
	if (cluster->secrets && role == cluster->role && certificate &&
	    (certificate->roles & (unsigned)role) != 0)
		step(cluster, &event);
	crypto_wipe(&ring, sizeof(ring));
	return true;
}

void drive_secrets_betrayed(struct cluster *cluster)
{
	const struct secrets_event event = { .kind = SECRETS_BETRAYED };

	if (cluster->secrets)
		step(cluster, &event);
}

void drive_secrets_members(struct cluster *cluster)
{
	const struct view *view = cluster->view;
	struct secrets_event event = { .kind = SECRETS_MEMBERS,
				       .post = groups_post(cluster->groups) };
	CLEANUP(free_drop)
	struct secrets_member *members = calloc(view->n_members + 1, sizeof(*members));

	if (!cluster->secrets || !members)
		return; /* the next view tries again */
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if ((member->roles & (unsigned)cluster->role) && member_is_live(member->state) &&
		    !member->is_told && !member_id_equal(&member->id, &view->self))
			members[event.n_members++] =
				(struct secrets_member){ member->id, member->gossip_addr,
							 member->post == POST_WARD };
	}
	event.members = members;
	step(cluster, &event);
}

int drive_secrets_start(struct cluster *cluster)
{
	const struct secrets_conf conf = { .self = cluster->identity->certificate.id,
					   .rotation_ms = cluster->keeper.rotation_ms,
					   .random = crypto_random };
	uint64_t seed;

	if (!cluster->keeper.fn)
		return 0;
	loop_timer_init(&cluster->secrets_timer, cluster->thread.loop, on_timer, cluster);
	int r = crypto_random(&seed, sizeof(seed));
	return r < 0 ? err_pass(r) : err_pass(secrets_new(&conf, seed, &cluster->secrets));
}

void drive_secrets_stop(struct cluster *cluster)
{
	if (!cluster->keeper.fn)
		return;
	loop_timer_stop(&cluster->secrets_timer);
	secrets_free(TAKE(cluster->secrets));
}
