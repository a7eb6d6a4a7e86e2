/* SPDX-License-Identifier: Apache-2.0
 *
 * piggyback: fills a message with claims and facts, up to the size limit of its transport.
 * Everything is copied into the step's arena.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

void packet_begin(struct swim_packet *packet, struct swim *swim, enum swim_kind kind,
		  enum swim_transport via)
{
	*packet = (struct swim_packet){
		.swim = swim,
		.send = { .via = via, .message = { .kind = kind, .group = swim->group } },
		.used_bytes = kind == SWIM_SYNC_OPEN ? SWIM_OPEN_BYTES : SWIM_HEAD_BYTES,
		.max_bytes = via == SWIM_UDP ? SWIM_MAX_DATAGRAM_BYTES : SWIM_MAX_STREAM_BYTES,
	};
}

/* Makes space for one more element. The old array stays in the arena until the next step. */
static void *grow_packet_array(struct swim_packet *packet, void *old, size_t size, size_t n,
			       size_t *cap)
{
	if (n < *cap)
		return old;
	size_t new_cap = *cap ? *cap * 2 : 8;
	void *at = arena_take(&packet->swim->arena, new_cap * size);
	if (!at) {
		packet->failed = true;
		return NULL;
	}
	if (n)
		memcpy(at, old, n * size);
	*cap = new_cap;
	return at;
}

static bool copy_to_packet(struct swim_packet *packet, struct span *bytes)
{
	*bytes = arena_copy(&packet->swim->arena, *bytes);
	packet->failed |= bytes->at == NULL;
	return bytes->at != NULL;
}

/* The caller has checked that the claim fits. */
static void append_packet_claim(struct swim_packet *packet, const struct swim_claim *claim,
				uint32_t age_s)
{
	struct swim_message *message = &packet->send.message;
	struct swim_claim *claims = grow_packet_array(packet, packet->claims, sizeof(*claims),
						      message->n_claims, &packet->cap_claims);

	if (!claims)
		return;
	message->claims = packet->claims = claims;
	struct swim_claim *at = &claims[message->n_claims];
	*at = *claim;
	at->age_s = age_s;
	if (claim->kind == SWIM_ALIVE && !copy_to_packet(packet, &at->certificate))
		return;
	message->n_claims++;
	packet->used_bytes += swim_claim_bytes(claim);
}

bool packet_add_claim(struct swim_packet *packet, const struct swim_claim *claim, uint32_t age_s)
{
	if (swim_claim_bytes(claim) > packet->max_bytes - packet->used_bytes ||
	    packet->send.message.n_claims >= SWIM_MAX_PIGGYBACK)
		return false;
	append_packet_claim(packet, claim, age_s);
	return true;
}

bool packet_add_fact(struct swim_packet *packet, const struct swim_fact *fact)
{
	struct swim_message *message = &packet->send.message;

	if (swim_fact_bytes(fact) > packet->max_bytes - packet->used_bytes ||
	    message->n_facts >= SWIM_MAX_PIGGYBACK)
		return false;
	struct swim_fact *facts = grow_packet_array(packet, packet->facts, sizeof(*facts),
						    message->n_facts, &packet->cap_facts);
	if (!facts)
		return false;
	message->facts = packet->facts = facts;
	facts[message->n_facts] = *fact;
	if (!copy_to_packet(packet, &facts[message->n_facts].bytes))
		return false;
	message->n_facts++;
	packet->used_bytes += swim_fact_bytes(fact);
	return true;
}

static uint32_t claim_age_s(const struct swim_packet *packet, const struct member *member)
{
	int64_t age_ms = mono_diff_ms(packet->swim->now, member->since);

	return swim_is_live(member) ? 0 : (uint32_t)MIN(MAX(age_ms / MS_PER_S, 0), UINT32_MAX);
}

bool packet_add_member(struct swim_packet *packet, const struct member *member, bool full)
{
	size_t bytes = 0;
	bool with_alive = full || member->state == MEMBER_ALIVE ||
			  mono_diff_ms(packet->swim->now, member->alive_at) < RECENT_ALIVE_MS;

	with_alive = with_alive && member->alive.certificate.len;
	if (with_alive)
		bytes += swim_claim_bytes(&member->alive);
	for (size_t i = 0; i < member->n_against; i++)
		bytes += swim_claim_bytes(&member->against[i]);
	if (bytes > packet->max_bytes - packet->used_bytes ||
	    packet->send.message.n_claims + 1 + member->n_against > SWIM_MAX_PIGGYBACK)
		return false;
	if (with_alive)
		append_packet_claim(packet, &member->alive, 0);
	for (size_t i = 0; i < member->n_against; i++)
		append_packet_claim(packet, &member->against[i], claim_age_s(packet, member));
	return true;
}

void packet_send(struct swim_packet *packet, const struct member_id *to, const struct addr *addr)
{
	struct swim *swim = packet->swim;

	if (packet->failed || swim->n_sends >= MAX_SENDS) {
		swim_count(swim, SWIM_N_NO_MEMORY);
		return;
	}
	MUST(addr && packet->used_bytes <= packet->max_bytes);
	packet->send.to_known = to != NULL;
	if (to)
		packet->send.to = *to;
	packet->send.addr = *addr;
	swim->sends[swim->n_sends++] = packet->send;
	swim_count(swim,
		   packet->send.via == SWIM_UDP ? SWIM_N_SENT_DATAGRAMS : SWIM_N_SENT_STREAMS);
}

static enum broadcast_result piggyback_broadcast(void *arg, struct broadcast *item)
{
	struct swim_packet *packet = arg;
	const struct member *member = item->owner;

	if (packet->max_bytes - packet->used_bytes < SWIM_LEFT_BYTES || packet->failed)
		return BROADCAST_FULL;
	if (!item->is_fact)
		return packet_add_member(packet, member, false) ? BROADCAST_SENT
								: BROADCAST_SKIPPED;

	const struct fact *fact = facts_find(&member->facts, item->key);
	MUST(fact);
	return packet_add_fact(packet, &fact->record) ? BROADCAST_SENT : BROADCAST_SKIPPED;
}

void packet_fill(struct swim_packet *packet)
{
	struct swim *swim = packet->swim;
	uint32_t n_transmits = swim_retransmit_limit(swim->conf, swim_n_live(swim));
	/* One packet in four prefers ordinary facts, so that a rollout cannot starve load reports.
	 */
	bool yields = swim->progress_queue.n > 0 && rng_below(&swim->rng, 4) == 0;
	struct broadcast_queue *queues[] = { &swim->urgent_queue,
					     yields ? &swim->queue : &swim->progress_queue,
					     yields ? &swim->progress_queue : &swim->queue };

	for (size_t i = 0; i < ARRAY_LEN(queues); i++)
		broadcast_select(queues[i], n_transmits, MAX_SCANNED, piggyback_broadcast, packet);
}

void packet_send_full(struct swim_packet *packet, const struct member *to)
{
	packet_fill(packet);
	packet_send(packet, &to->id, &to->alive.addr);
}
