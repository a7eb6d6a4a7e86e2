/* SPDX-License-Identifier: Apache-2.0
 *
 * failure_detector: SWIM probes. One member is pinged per period, in shuffled order, and suspects
 * get extra probes. After a timeout, helpers ping indirectly and this member tries TCP. If that
 * fails too, the target becomes suspect. Probe results also set Lifeguard's local health multiplier
 * (`awareness`), so an unhealthy member waits longer before it accuses.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

void probe_ail(struct swim *swim, uint32_t by)
{
	swim->awareness = MIN(swim->awareness + by, swim->conf->max_awareness);
}

static void recover(struct swim *swim)
{
	if (swim->awareness)
		swim->awareness--;
}

void probe_cancel_all(struct swim *swim)
{
	for (size_t i = 0; i < MAX_PROBES; i++)
		swim->probes[i].stage = PROBE_FREE;
	for (size_t i = 0; i < MAX_RELAYS; i++)
		swim->relays[i].used = false;
}

/* Computed like TCP's retransmission timeout. */
static uint32_t timeout_ms(const struct swim *swim, const struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	uint32_t more_us = MAX(4 * member->rttvar_us, member->srtt_us / 4);
	uint32_t ms =
		member->srtt_us ? (member->srtt_us + more_us) / 1000 : conf->probe_timeout_max_ms;

	return MAX(MIN(ms, conf->probe_timeout_max_ms), conf->probe_timeout_min_ms);
}

/* Allows for the TCP and session handshakes, or for the detour through the slowest helper. */
static uint32_t long_way_ms(const struct swim *swim, const struct member *member,
			    struct member *const *helpers, size_t n_helpers)
{
	uint32_t srtt_us = member->srtt_us, far_us = 4 * srtt_us;

	if (srtt_us == 0) /* the distance is unknown */
		return 2 * swim->conf->probe_timeout_max_ms;
	for (size_t i = 0; i < n_helpers; i++)
		far_us = MAX(far_us, 2 * helpers[i]->srtt_us + 2 * srtt_us);
	return MAX(MIN(far_us / 1000, 2 * swim->conf->probe_timeout_max_ms),
		   2 * swim->conf->probe_timeout_min_ms);
}

static uint32_t period_ms(const struct swim *swim)
{
	return swim->conf->probe_period_ms * (1 + swim->awareness) + leeway_ms(swim) / 2;
}

static struct probe *probe_of(struct swim *swim, const struct member_id *target)
{
	for (size_t i = 0; i < MAX_PROBES; i++)
		if (swim->probes[i].stage != PROBE_FREE &&
		    member_id_equal(&swim->probes[i].target, target))
			return &swim->probes[i];
	return NULL;
}

/* A ping to an accused member carries the accusation (Lifeguard's buddy system). */
static void send_ping(struct swim *swim, const struct member *to, uint32_t seq,
		      enum swim_transport via)
{
	struct packet packet;

	packet_begin(&packet, swim, SWIM_PING, via);
	packet.send.message.seq = seq;
	packet.send.message.target = to->id;
	if (to->state != MEMBER_ALIVE)
		packet_add_member(&packet, to, true);
	if (via == SWIM_UDP)
		packet_fill(&packet);
	packet_send(&packet, &to->id, &to->alive.addr);
}

void probe_start(struct swim *swim, struct member *member, bool in_turn, bool by_tcp)
{
	struct probe *probe = NULL;

	if (swim->leaving || !is_live(member) || probe_of(swim, &member->id))
		return;
	for (size_t i = 0; i < MAX_PROBES && !probe; i++)
		if (swim->probes[i].stage == PROBE_FREE)
			probe = &swim->probes[i];
	if (!probe)
		return;
	int64_t direct_ms = (int64_t)timeout_ms(swim, member) * (1 + swim->awareness);
	*probe = (struct probe){
		.stage = PROBE_DIRECT,
		.in_turn = in_turn,
		.target = member->id,
		.seq = swim->next_seq++,
		.sent_at = swim->now,
		.indirect_at = mono_add_ms(swim->now, direct_ms),
	};
	count(swim, SWIM_N_PROBES);
	if (by_tcp)
		send_ping(swim, member, probe->seq, SWIM_TCP);
	send_ping(swim, member, probe->seq, SWIM_UDP);
}

void probe_last(struct swim *swim, struct member *member)
{
	struct probe *probe = probe_of(swim, &member->id);

	if (probe && probe->is_last)
		return;
	if (probe) /* it may have been sent during a partition */
		probe->stage = PROBE_FREE;
	probe_start(swim, member, false, false);
	probe = probe_of(swim, &member->id);
	if (!probe)
		return;
	probe->is_last = true;
	probe->indirect_at = mono_add_ms(swim->now, timeout_ms(swim, member));
}

/* A moving average that starts at no loss. Early samples weigh more than later ones. */
static void note_missed(struct swim *swim, double missed)
{
	enum { HOPED_FOR = 3, REMEMBERED = 64 };

	swim->n_asked = MIN(swim->n_asked + 1, (unsigned)REMEMBERED);
	swim->missed += (missed - swim->missed) / MAX(swim->n_asked, (unsigned)HOPED_FOR);
}

static void go_indirect(struct swim *swim, struct probe *probe, const struct member *member)
{
	struct member *helpers[MAX_HELPERS];

	probe->stage = PROBE_INDIRECT;
	probe->n_helpers = pick_live(swim, member, swim->conf->n_helpers, helpers);
	int64_t more_ms = long_way_ms(swim, member, helpers, probe->n_helpers);
	if (!probe->is_last)
		more_ms *= 1 + swim->awareness;
	probe->until = mono_add_ms(swim->now, more_ms + leeway_ms(swim));
	if (probe->in_turn)
		note_missed(swim, 1);
	count(swim, SWIM_N_PROBES_INDIRECT);
	for (size_t i = 0; i < probe->n_helpers; i++) {
		struct packet packet;

		packet_begin(&packet, swim, SWIM_PING_REQ, SWIM_UDP);
		packet.send.message.seq = probe->seq;
		packet.send.message.target = member->id;
		packet_send_full(&packet, helpers[i]);
	}
	send_ping(swim, member, probe->seq, SWIM_TCP);
}

/* Helpers that do not even send a NACK suggest that this member is the one cut off. */
static void ail_by(struct swim *swim, const struct probe *probe)
{
	if (probe->n_helpers > probe->n_nacks)
		probe_ail(swim, (uint32_t)(probe->n_helpers - probe->n_nacks));
	else if (probe->n_helpers == 0)
		probe_ail(swim, 1);
}

void probe_accuse(struct swim *swim, struct member *member)
{
	claims_accuse(swim, member, false);
	probe_start(swim, member, false, false);
}

static void probe_failed(struct swim *swim, struct probe *probe, struct member *member)
{
	probe->stage = PROBE_FREE;
	count(swim, SWIM_N_PROBES_FAILED);
	if (probe->is_last) {
		/* The member may have refuted since the probe was sent. */
		if (member->state == MEMBER_SUSPECT && !mono_before(probe->sent_at, member->since))
			claims_bury(swim, member);
		return;
	}
	if (member->state == MEMBER_ALIVE)
		ail_by(swim, probe);
	probe_accuse(swim, member);
}

static void probe_succeeded(struct swim *swim, struct probe *probe)
{
	if (probe->in_turn)
		recover(swim);
	if (probe->in_turn && probe->stage == PROBE_DIRECT)
		note_missed(swim, 0);
	probe->stage = PROBE_FREE;
}

static struct relay *free_relay(struct swim *swim)
{
	for (size_t i = 0; i < MAX_RELAYS; i++)
		if (!swim->relays[i].used)
			return &swim->relays[i];
	return NULL;
}

static void answer(struct swim *swim, enum swim_kind kind, uint32_t seq,
		   const struct swim_event *asked)
{
	struct packet packet;
	const struct member *asker = members_find(&swim->members, &asked->from);

	packet_begin(&packet, swim, kind, asked->via);
	packet.send.message.seq = seq;
	if (asker && asker->state != MEMBER_ALIVE)
		packet_add_member(&packet, asker, true);
	if (swim->misjudged || swim->leaving)
		packet_add_member(&packet, swim->me, true);
	if (asked->via == SWIM_UDP)
		packet_fill(&packet);
	packet_send(&packet, &asked->from, &asked->addr);
}

void probe_on_ping(struct swim *swim, const struct swim_event *event)
{
	/* A ping for a previous holder of this address gets no ACK. */
	if (member_id_equal(&event->message->target, &swim->me->id))
		answer(swim, SWIM_ACK, event->message->seq, event);
}

void probe_on_ping_req(struct swim *swim, const struct swim_event *event)
{
	const struct member *target = members_find(&swim->members, &event->message->target);
	struct relay *relay = free_relay(swim);

	if (!target || target->is_self || !relay) {
		answer(swim, SWIM_NACK, event->message->seq, event);
		return;
	}
	*relay = (struct relay){
		.used = true,
		.target = target->id,
		.asker = event->from,
		.asker_addr = event->addr,
		.asker_seq = event->message->seq,
		.seq = swim->next_seq++,
		.sent_at = swim->now,
		.nack_at = mono_add_ms(swim->now, timeout_ms(swim, target)),
	};
	send_ping(swim, target, relay->seq, SWIM_UDP);
}

static void answer_asker(struct swim *swim, const struct relay *relay, enum swim_kind kind)
{
	struct swim_event asked = {
		.from = relay->asker,
		.addr = relay->asker_addr,
		.via = SWIM_UDP,
	};

	answer(swim, kind, relay->asker_seq, &asked);
}

static void measure(struct swim *swim, const struct probe *probe, struct member *member)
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
		struct relay *relay = &swim->relays[i];

		if (relay->used && relay->seq == event->message->seq &&
		    member_id_equal(&relay->target, &event->from)) {
			relay->used = false;
			answer_asker(swim, relay, SWIM_ACK);
			return true;
		}
	}
	return false;
}

void probe_on_ack(struct swim *swim, const struct swim_event *event)
{
	if (relay_on_ack(swim, event))
		return;
	for (size_t i = 0; i < MAX_PROBES; i++) {
		struct probe *probe = &swim->probes[i];
		struct member *member = members_find(&swim->members, &probe->target);
		bool from_target = member_id_equal(&probe->target, &event->from);

		if (probe->stage == PROBE_FREE || probe->seq != event->message->seq ||
		    (!from_target && probe->stage != PROBE_INDIRECT))
			continue;
		if (member)
			member->in_vain_since = MONO_NEVER;
		if (member && from_target && event->via == SWIM_UDP)
			measure(swim, probe, member);
		probe_succeeded(swim, probe);
	}
}

void probe_on_nack(struct swim *swim, const struct swim_event *event)
{
	for (size_t i = 0; i < MAX_PROBES; i++) {
		struct probe *probe = &swim->probes[i];

		if (probe->stage == PROBE_INDIRECT && probe->seq == event->message->seq)
			probe->n_nacks = MIN(probe->n_nacks + 1, probe->n_helpers);
	}
}

void probe_on_evidence(struct swim *swim, const struct swim_event *event)
{
	struct member *member = members_find(&swim->members, &event->from);

	/* Evidence about a member's former address is ignored. */
	if (!member || !is_live(member) || !addr_eq(&member->alive.addr, &event->addr))
		return;
	switch (event->evidence) {
	case SWIM_REFUSED:
		claims_accuse(swim, member, true);
		return;
	case SWIM_LINE_LOST:
		probe_start(swim, member, false, true);
		return;
	}
	UNREACHABLE();
}

static void shuffle(struct swim *swim)
{
	for (size_t i = swim->members.n_live; i > 1; i--)
		members_swap_live(&swim->members, i - 1, rng_below(&swim->rng, i));
}

static void take_turn(struct swim *swim)
{
	size_t n_live = swim->members.n_live;

	if (n_live == 0) {
		recover(swim); /* no probe can succeed while alone */
	} else {
		if (swim->next_turn >= n_live) {
			shuffle(swim);
			swim->next_turn = 0;
		}
		probe_start(swim, swim->members.live[swim->next_turn++], true, false);
	}
	swim->probe_at = mono_add_ms(swim->now, period_ms(swim));
}

static void run_probe(struct swim *swim, struct probe *probe)
{
	struct member *member = members_find(&swim->members, &probe->target);

	if (!member || !is_live(member)) {
		probe->stage = PROBE_FREE;
		return;
	}
	if (probe->stage == PROBE_DIRECT && due(swim, probe->indirect_at))
		go_indirect(swim, probe, member);
	else if (probe->stage == PROBE_INDIRECT && due(swim, probe->until))
		probe_failed(swim, probe, member);
}

/* The relayed ping failed too, so this member can confirm the requester's suspicion. */
static void relay_failed(struct swim *swim, struct relay *relay)
{
	struct member *target = members_find(&swim->members, &relay->target);

	relay->used = false;
	if (!target || !is_live(target) || mono_before(relay->sent_at, target->heard_at))
		return;
	target->missed_at = swim->now;
	if (target->state == MEMBER_SUSPECT)
		probe_accuse(swim, target);
}

/* The NACK shows that this helper is reachable. The helper then tries TCP for its own evidence. */
static void relay_says_no(struct swim *swim, struct relay *relay)
{
	const struct member *target = members_find(&swim->members, &relay->target);

	relay->nacked = true;
	answer_asker(swim, relay, SWIM_NACK);
	relay->until = swim->now;
	if (!target || !is_live(target))
		return;
	send_ping(swim, target, relay->seq, SWIM_TCP);
	relay->until = mono_add_ms(swim->now, long_way_ms(swim, target, NULL, 0) + leeway_ms(swim));
}

static mono_t run_relay(struct swim *swim, struct relay *relay)
{
	if (!relay->nacked && due(swim, relay->nack_at))
		relay_says_no(swim, relay);
	if (!relay->nacked)
		return relay->nack_at;
	if (!due(swim, relay->until))
		return relay->until;
	relay_failed(swim, relay);
	return MONO_NEVER;
}

bool probe_missed(const struct swim *swim, const struct member *member)
{
	enum { LATELY_MS = 2000 };

	return mono_before(member->heard_at, member->missed_at) &&
	       mono_diff_ms(swim->now, member->missed_at) < LATELY_MS;
}

mono_t probe_run(struct swim *swim)
{
	mono_t next = MONO_NEVER;

	for (size_t i = 0; i < MAX_RELAYS; i++)
		if (swim->relays[i].used)
			next = mono_min(next, run_relay(swim, &swim->relays[i]));
	if (!swim->leaving && due(swim, swim->probe_at))
		take_turn(swim);
	for (size_t i = 0; i < MAX_PROBES; i++)
		if (swim->probes[i].stage != PROBE_FREE)
			run_probe(swim, &swim->probes[i]);
	for (size_t i = 0; i < MAX_PROBES; i++) {
		const struct probe *probe = &swim->probes[i];

		if (probe->stage != PROBE_FREE)
			next = mono_min(next, probe->stage == PROBE_DIRECT ? probe->indirect_at
									   : probe->until);
	}
	return swim->leaving ? next : mono_min(next, swim->probe_at);
}
