/* SPDX-License-Identifier: Apache-2.0
 *
 * gossip: sends queued updates to a few random members each period. A detected crash, a refutation
 * and a leave are sent immediately.
 */
#include "cluster/swim/swim_priv.h"

static void gossip_claims_to(struct swim *swim, const struct member *to, const struct member *about,
			     bool with_alive)
{
	struct swim_packet packet;

	packet_begin(&packet, swim, SWIM_GOSSIP, SWIM_UDP);
	packet_add_member(&packet, about, with_alive);
	packet_send(&packet, &to->id, &to->alive.addr);
}

void gossip_urgent(struct swim *swim, struct member *about)
{
	struct member *recipients[MAX_URGENT];
	size_t n = swim_pick_live(swim, about, MAX_URGENT, recipients);

	for (size_t i = 0; i < n; i++)
		gossip_claims_to(swim, recipients[i], about, false);
	if (!about->is_self && about->state != MEMBER_ALIVE)
		gossip_claims_to(swim, about, about, true);
}

static bool gossip_may_answer(struct swim *swim, struct member *about)
{
	if (!swim_is_due(swim, about->answer_at))
		return false;
	about->answer_at = mono_add_ms(swim->now, ANSWER_SPACING_MS);
	return true;
}

void gossip_answer(struct swim *swim, const struct swim_event *event, struct member *about)
{
	struct swim_packet packet;

	if (!gossip_may_answer(swim, about))
		return;
	packet_begin(&packet, swim, SWIM_GOSSIP, event->via);
	packet_add_member(&packet, about, true);
	packet_send(&packet, &event->from, &event->addr);
}

void gossip_notify_accused(struct swim *swim, struct member *accused,
			   const struct swim_claim *accusation)
{
	struct swim_packet packet;

	if (!gossip_may_answer(swim, accused))
		return;
	packet_begin(&packet, swim, SWIM_GOSSIP, SWIM_UDP);
	packet_add_claim(&packet, accusation, accusation->age_s);
	packet_send(&packet, &accused->id, &accused->alive.addr);
}

/* The first fact always fits, because none exceeds SWIM_MAX_FACT_BYTES. */
static enum broadcast_result add_large_fact(void *arg, struct broadcast *item)
{
	struct swim_packet *packet = arg;
	const struct member *member = item->owner;
	const struct fact *fact = facts_find(&member->facts, item->key);

	MUST(fact);
	if (packet->used_bytes >= MIN_BIG_BYTES)
		return BROADCAST_FULL;
	return packet_add_fact(packet, &fact->record) ? BROADCAST_SENT : BROADCAST_SKIPPED;
}

/* Facts that fit no datagram go by TCP, to one member at a time, at a limited rate. */
static void gossip_large_facts(struct swim *swim)
{
	struct member *to;
	struct swim_packet packet;

	if (swim->tcp_queue.n == 0 || !swim_is_due(swim, swim->big_at) ||
	    swim_pick_live(swim, NULL, 1, &to) == 0)
		return;
	packet_begin(&packet, swim, SWIM_GOSSIP, SWIM_TCP);
	broadcast_select(&swim->tcp_queue, swim_retransmit_limit(swim->conf, swim_n_live(swim)),
			 MAX_SCANNED, add_large_fact, &packet);
	packet_send(&packet, &to->id, &to->alive.addr);
	swim->big_at = mono_add_ms(swim->now, (int64_t)(packet.used_bytes * (size_t)MS_PER_S /
							swim->conf->big_bytes_per_s));
}

static size_t n_udp_broadcasts(const struct swim *swim)
{
	return swim->urgent_queue.n + swim->progress_queue.n + swim->queue.n;
}

/* Random selection sometimes misses a member, so an update also goes to the ring successor. */
static void gossip_round(struct swim *swim)
{
	struct member *recipients[16];
	struct member *next = swim->has_updates && swim->n_watched > 0
				      ? members_find(&swim->members, &swim->watched[0].id)
				      : NULL;
	size_t n = next != NULL;

	recipients[0] = next;
	n += swim_pick_live(swim, next, swim->conf->gossip_fanout - n, recipients + n);
	swim->has_updates = false;
	for (size_t i = 0; i < n && n_udp_broadcasts(swim); i++) {
		struct swim_packet packet;

		packet_begin(&packet, swim, SWIM_GOSSIP, SWIM_UDP);
		packet_send_full(&packet, recipients[i]);
	}
}

void gossip_soon(struct swim *swim)
{
	mono_t at = mono_add_ms(swim->gossiped_at, swim->conf->gossip_period_ms / 5);

	swim->has_updates = true;
	swim->gossip_at = mono_min(swim->gossip_at, mono_max(at, swim->now));
}

mono_t gossip_run(struct swim *swim)
{
	if (swim->members.n_live == 0 || n_udp_broadcasts(swim) + swim->tcp_queue.n == 0)
		return MONO_NEVER;
	if (swim_is_due(swim, swim->gossip_at)) {
		gossip_round(swim);
		gossip_large_facts(swim);
		swim->gossiped_at = swim->now;
		swim->gossip_at = mono_add_ms(swim->now, swim->conf->gossip_period_ms);
	}
	return swim->gossip_at;
}
