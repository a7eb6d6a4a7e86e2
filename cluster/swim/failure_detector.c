/* SPDX-License-Identifier: Apache-2.0
 *
 * failure_detector: SWIM probes. One member is pinged per period, in shuffled order, and suspects
 * get extra probes. After a timeout, helpers ping indirectly and this member tries TCP. If that
 * fails too, the target becomes suspect. Probe results also set Lifeguard's local health multiplier
 * (`awareness`), so an unhealthy member waits longer before it accuses.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

void swim_raise_awareness(struct swim *swim, uint32_t by)
{
	swim->awareness = MIN(swim->awareness + by, swim->conf->max_awareness);
}

static void lower_awareness(struct swim *swim)
{
	if (swim->awareness)
		swim->awareness--;
}

void swim_probe_cancel_all(struct swim *swim)
{
	for (size_t i = 0; i < MAX_PROBES; i++)
		swim->probes[i].stage = PROBE_FREE;
	for (size_t i = 0; i < MAX_RELAYS; i++)
		swim->relays[i].used = false;
}

/* Computed like TCP's retransmission timeout. */
static uint32_t direct_ping_timeout_ms(const struct swim *swim, const struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	uint32_t more_us = MAX(4 * member->rttvar_us, member->srtt_us / 4);
	uint32_t ms =
		member->srtt_us ? (member->srtt_us + more_us) / 1000 : conf->probe_timeout_max_ms;

	return MAX(MIN(ms, conf->probe_timeout_max_ms), conf->probe_timeout_min_ms);
}

/* Allows for the TCP and session handshakes, or for the detour through the slowest helper. */
static uint32_t indirect_ping_timeout_ms(const struct swim *swim, const struct member *member,
					 struct member *const *helpers, size_t n_helpers)
{
	uint32_t srtt_us = member->srtt_us, slowest_us = 4 * srtt_us;

	if (srtt_us == 0) /* the distance is unknown */
		return 2 * swim->conf->probe_timeout_max_ms;
	for (size_t i = 0; i < n_helpers; i++)
		slowest_us = MAX(slowest_us, 2 * helpers[i]->srtt_us + 2 * srtt_us);
	return MAX(MIN(slowest_us / 1000, 2 * swim->conf->probe_timeout_max_ms),
		   2 * swim->conf->probe_timeout_min_ms);
}

static uint32_t swim_probe_period_ms(const struct swim *swim)
{
	return swim->conf->probe_period_ms * (1 + swim->awareness) + swim_lag_margin_ms(swim) / 2;
}

static struct swim_probe *find_swim_probe(struct swim *swim, const struct member_id *target)
{
	for (size_t i = 0; i < MAX_PROBES; i++)
		if (swim->probes[i].stage != PROBE_FREE &&
		    member_id_equal(&swim->probes[i].target, target))
			return &swim->probes[i];
	return NULL;
}

/* A ping to an accused member carries the accusation (Lifeguard's buddy system). */
static void swim_send_ping(struct swim *swim, const struct member *to, uint32_t seq,
			   enum swim_transport via)
{
	struct swim_packet packet;

	packet_begin(&packet, swim, SWIM_PING, via);
	packet.send.message.seq = seq;
	packet.send.message.target = to->id;
	if (to->state != MEMBER_ALIVE)
		packet_add_member(&packet, to, true);
	if (via == SWIM_UDP)
		packet_fill(&packet);
	packet_send(&packet, &to->id, &to->alive.addr);
}

void swim_probe_start(struct swim *swim, struct member *member, bool is_periodic, bool by_tcp)
{
	struct swim_probe *probe = NULL;

	if (swim->leaving || !swim_is_live(member) || find_swim_probe(swim, &member->id))
		return;
	for (size_t i = 0; i < MAX_PROBES && !probe; i++)
		if (swim->probes[i].stage == PROBE_FREE)
			probe = &swim->probes[i];
	if (!probe)
		return;
	int64_t direct_ms = (int64_t)direct_ping_timeout_ms(swim, member) * (1 + swim->awareness);
	*probe = (struct swim_probe){
		.stage = PROBE_DIRECT,
		.is_periodic = is_periodic,
		.target = member->id,
		.seq = swim->next_seq++,
		.sent_at = swim->now,
		.indirect_at = mono_add_ms(swim->now, direct_ms),
	};
	swim_count(swim, SWIM_N_PROBES);
	if (by_tcp)
		swim_send_ping(swim, member, probe->seq, SWIM_TCP);
	swim_send_ping(swim, member, probe->seq, SWIM_UDP);
}

void swim_probe_final(struct swim *swim, struct member *member)
{
	struct swim_probe *probe = find_swim_probe(swim, &member->id);

	if (probe && probe->is_last)
		return;
	if (probe) /* it may have been sent during a partition */
		probe->stage = PROBE_FREE;
	swim_probe_start(swim, member, false, false);
	probe = find_swim_probe(swim, &member->id);
	if (!probe)
		return;
	probe->is_last = true;
	probe->indirect_at = mono_add_ms(swim->now, direct_ping_timeout_ms(swim, member));
}

/* A moving average that starts at no loss. Early samples weigh more than later ones. */
static void update_loss_ratio(struct swim *swim, double loss_ratio)
{
	enum { MIN_LOSS_SAMPLES = 3, MAX_LOSS_SAMPLES = 64 };

	swim->n_loss_samples = MIN(swim->n_loss_samples + 1, (unsigned)MAX_LOSS_SAMPLES);
	swim->loss_ratio += (loss_ratio - swim->loss_ratio) /
			    MAX(swim->n_loss_samples, (unsigned)MIN_LOSS_SAMPLES);
}

static void start_indirect_probe(struct swim *swim, struct swim_probe *probe,
				 const struct member *member)
{
	struct member *helpers[MAX_HELPERS];

	probe->stage = PROBE_INDIRECT;
	probe->n_helpers = swim_pick_live(swim, member, swim->conf->n_helpers, helpers);
	int64_t more_ms = indirect_ping_timeout_ms(swim, member, helpers, probe->n_helpers);
	if (!probe->is_last)
		more_ms *= 1 + swim->awareness;
	probe->until = mono_add_ms(swim->now, more_ms + swim_lag_margin_ms(swim));
	if (probe->is_periodic)
		update_loss_ratio(swim, 1);
	swim_count(swim, SWIM_N_PROBES_INDIRECT);
	for (size_t i = 0; i < probe->n_helpers; i++) {
		struct swim_packet packet;

		packet_begin(&packet, swim, SWIM_PING_REQ, SWIM_UDP);
		packet.send.message.seq = probe->seq;
		packet.send.message.target = member->id;
		packet_send_full(&packet, helpers[i]);
	}
	swim_send_ping(swim, member, probe->seq, SWIM_TCP);
}

/* Helpers that do not even send a NACK suggest that this member is the one cut off. */
static void penalize_missed_nacks(struct swim *swim, const struct swim_probe *probe)
{
	if (probe->n_helpers > probe->n_nacks)
		swim_raise_awareness(swim, (uint32_t)(probe->n_helpers - probe->n_nacks));
	else if (probe->n_helpers == 0)
		swim_raise_awareness(swim, 1);
}

void swim_probe_accuse(struct swim *swim, struct member *member)
{
	claims_accuse(swim, member, false);
	swim_probe_start(swim, member, false, false);
}

static void on_swim_probe_failed(struct swim *swim, struct swim_probe *probe, struct member *member)
{
	probe->stage = PROBE_FREE;
	swim_count(swim, SWIM_N_PROBES_FAILED);
	if (probe->is_last) {
		/* The member may have refuted since the probe was sent. */
		if (member->state == MEMBER_SUSPECT && !mono_before(probe->sent_at, member->since))
			claims_declare_dead(swim, member);
		return;
	}
	if (member->state == MEMBER_ALIVE)
		penalize_missed_nacks(swim, probe);
	swim_probe_accuse(swim, member);
}

static void on_swim_probe_acked(struct swim *swim, struct swim_probe *probe)
{
	if (probe->is_periodic)
		lower_awareness(swim);
	if (probe->is_periodic && probe->stage == PROBE_DIRECT)
		update_loss_ratio(swim, 0);
	probe->stage = PROBE_FREE;
}

static struct swim_relay *find_unused_relay(struct swim *swim)
{
	for (size_t i = 0; i < MAX_RELAYS; i++)
		if (!swim->relays[i].used)
			return &swim->relays[i];
	return NULL;
}

static void send_ack_or_nack(struct swim *swim, enum swim_kind kind, uint32_t seq,
			     const struct swim_event *request)
{
	struct swim_packet packet;
	const struct member *requester = members_find(&swim->members, &request->from);

	packet_begin(&packet, swim, kind, request->via);
	packet.send.message.seq = seq;
	if (requester && requester->state != MEMBER_ALIVE)
		packet_add_member(&packet, requester, true);
	if (swim->refutation_unseen || swim->leaving)
		packet_add_member(&packet, swim->me, true);
	if (request->via == SWIM_UDP)
		packet_fill(&packet);
	packet_send(&packet, &request->from, &request->addr);
}

void swim_on_ping(struct swim *swim, const struct swim_event *event)
{
	/* A ping for a previous holder of this address gets no ACK. */
	if (member_id_equal(&event->message->target, &swim->me->id))
		send_ack_or_nack(swim, SWIM_ACK, event->message->seq, event);
}

void swim_on_ping_req(struct swim *swim, const struct swim_event *event)
{
	const struct member *target = members_find(&swim->members, &event->message->target);
	struct swim_relay *relay = find_unused_relay(swim);

	if (!target || target->is_self || !relay) {
		send_ack_or_nack(swim, SWIM_NACK, event->message->seq, event);
		return;
	}
	*relay = (struct swim_relay){
		.used = true,
		.target = target->id,
		.requester = event->from,
		.requester_addr = event->addr,
		.requester_seq = event->message->seq,
		.seq = swim->next_seq++,
		.sent_at = swim->now,
		.nack_at = mono_add_ms(swim->now, direct_ping_timeout_ms(swim, target)),
	};
	swim_send_ping(swim, target, relay->seq, SWIM_UDP);
}

static void answer_ping_req(struct swim *swim, const struct swim_relay *relay, enum swim_kind kind)
{
	struct swim_event request = {
		.from = relay->requester,
		.addr = relay->requester_addr,
		.via = SWIM_UDP,
	};

	send_ack_or_nack(swim, kind, relay->requester_seq, &request);
}

static void update_member_rtt(struct swim *swim, const struct swim_probe *probe,
			      struct member *member)
{
	int64_t us = mono_diff_us(swim->now, probe->sent_at);
	uint32_t rtt_us = (uint32_t)MIN(MAX(us, 1), INT64_C(10000000));

	if (member->srtt_us == 0) {
		member->srtt_us = rtt_us;
		member->rttvar_us = rtt_us / 4;
		return;
	}
	uint32_t off_us =
		rtt_us > member->srtt_us ? rtt_us - member->srtt_us : member->srtt_us - rtt_us;
	member->rttvar_us = (3 * member->rttvar_us + off_us) / 4;
	member->srtt_us = (7 * member->srtt_us + rtt_us) / 8;
}

static bool relay_on_ack(struct swim *swim, const struct swim_event *event)
{
	for (size_t i = 0; i < MAX_RELAYS; i++) {
		struct swim_relay *relay = &swim->relays[i];

		if (relay->used && relay->seq == event->message->seq &&
		    member_id_equal(&relay->target, &event->from)) {
			relay->used = false;
			answer_ping_req(swim, relay, SWIM_ACK);
			return true;
		}
	}
	return false;
}

void swim_on_ack(struct swim *swim, const struct swim_event *event)
{
	if (relay_on_ack(swim, event))
		return;
	for (size_t i = 0; i < MAX_PROBES; i++) {
		struct swim_probe *probe = &swim->probes[i];
		struct member *member = members_find(&swim->members, &probe->target);
		bool from_target = member_id_equal(&probe->target, &event->from);

		if (probe->stage == PROBE_FREE || probe->seq != event->message->seq ||
		    (!from_target && probe->stage != PROBE_INDIRECT))
			continue;
		if (member)
			member->unanswered_since = MONO_NEVER;
		if (member && from_target && event->via == SWIM_UDP)
			update_member_rtt(swim, probe, member);
		on_swim_probe_acked(swim, probe);
	}
}

void swim_on_nack(struct swim *swim, const struct swim_event *event)
{
	for (size_t i = 0; i < MAX_PROBES; i++) {
		struct swim_probe *probe = &swim->probes[i];

		if (probe->stage == PROBE_INDIRECT && probe->seq == event->message->seq)
			probe->n_nacks = MIN(probe->n_nacks + 1, probe->n_helpers);
	}
}

void swim_on_evidence(struct swim *swim, const struct swim_event *event)
{
	struct member *member = members_find(&swim->members, &event->from);

	/* Evidence about a member's former address is ignored. */
	if (!member || !swim_is_live(member) || !addr_eq(&member->alive.addr, &event->addr))
		return;
	switch (event->evidence) {
	case SWIM_REFUSED:
		claims_accuse(swim, member, true);
		return;
	case SWIM_CONN_LOST:
		swim_probe_start(swim, member, false, true);
		return;
	}
	UNREACHABLE();
}

static void shuffle_probe_order(struct swim *swim)
{
	for (size_t i = swim->members.n_live; i > 1; i--)
		members_swap_live(&swim->members, i - 1, rng_below(&swim->rng, i));
}

static void probe_next_member(struct swim *swim)
{
	size_t n_live = swim->members.n_live;

	if (n_live == 0) {
		lower_awareness(swim); /* no probe can succeed while alone */
	} else {
		if (swim->next_target >= n_live) {
			shuffle_probe_order(swim);
			swim->next_target = 0;
		}
		swim_probe_start(swim, swim->members.live[swim->next_target++], true, false);
	}
	swim->probe_at = mono_add_ms(swim->now, swim_probe_period_ms(swim));
}

static void advance_swim_probe(struct swim *swim, struct swim_probe *probe)
{
	struct member *member = members_find(&swim->members, &probe->target);

	if (!member || !swim_is_live(member)) {
		probe->stage = PROBE_FREE;
		return;
	}
	if (probe->stage == PROBE_DIRECT && swim_is_due(swim, probe->indirect_at))
		start_indirect_probe(swim, probe, member);
	else if (probe->stage == PROBE_INDIRECT && swim_is_due(swim, probe->until))
		on_swim_probe_failed(swim, probe, member);
}

/* The relayed ping failed too, so this member can confirm the requester's suspicion. */
static void relay_failed(struct swim *swim, struct swim_relay *relay)
{
	struct member *target = members_find(&swim->members, &relay->target);

	relay->used = false;
	if (!target || !swim_is_live(target) ||
	    mono_before(relay->sent_at, target->last_contact_at))
		return;
	target->missed_at = swim->now;
	if (target->state == MEMBER_SUSPECT)
		swim_probe_accuse(swim, target);
}

/* The NACK shows that this helper is reachable. The helper then tries TCP for its own evidence. */
static void relay_send_nack(struct swim *swim, struct swim_relay *relay)
{
	const struct member *target = members_find(&swim->members, &relay->target);

	relay->nacked = true;
	answer_ping_req(swim, relay, SWIM_NACK);
	relay->until = swim->now;
	if (!target || !swim_is_live(target))
		return;
	swim_send_ping(swim, target, relay->seq, SWIM_TCP);
	relay->until = mono_add_ms(swim->now, indirect_ping_timeout_ms(swim, target, NULL, 0) +
						      swim_lag_margin_ms(swim));
}

static mono_t run_relay(struct swim *swim, struct swim_relay *relay)
{
	if (!relay->nacked && swim_is_due(swim, relay->nack_at))
		relay_send_nack(swim, relay);
	if (!relay->nacked)
		return relay->nack_at;
	if (!swim_is_due(swim, relay->until))
		return relay->until;
	relay_failed(swim, relay);
	return MONO_NEVER;
}

bool swim_probe_missed(const struct swim *swim, const struct member *member)
{
	enum { RECENT_MISS_MS = 2000 };

	return mono_before(member->last_contact_at, member->missed_at) &&
	       mono_diff_ms(swim->now, member->missed_at) < RECENT_MISS_MS;
}

mono_t swim_probe_run(struct swim *swim)
{
	mono_t next = MONO_NEVER;

	for (size_t i = 0; i < MAX_RELAYS; i++)
		if (swim->relays[i].used)
			next = mono_min(next, run_relay(swim, &swim->relays[i]));
	if (!swim->leaving && swim_is_due(swim, swim->probe_at))
		probe_next_member(swim);
	for (size_t i = 0; i < MAX_PROBES; i++)
		if (swim->probes[i].stage != PROBE_FREE)
			advance_swim_probe(swim, &swim->probes[i]);
	for (size_t i = 0; i < MAX_PROBES; i++) {
		const struct swim_probe *probe = &swim->probes[i];

		if (probe->stage != PROBE_FREE)
			next = mono_min(next, probe->stage == PROBE_DIRECT ? probe->indirect_at
									   : probe->until);
	}
	return swim->leaving ? next : mono_min(next, swim->probe_at);
}
