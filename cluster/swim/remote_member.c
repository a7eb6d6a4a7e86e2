/* SPDX-License-Identifier: Apache-2.0
 *
 * remote_member: applies alive and left claims about other members, and passes suspect and dead
 * claims to suspicion.c. The higher (incarnation, alive < suspect < dead < left) wins.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/obj.h"

_Static_assert((int)SWIM_ALIVE == (int)MEMBER_ALIVE && (int)SWIM_SUSPECT == (int)MEMBER_SUSPECT &&
		       (int)SWIM_DEAD == (int)MEMBER_DEAD && (int)SWIM_LEFT == (int)MEMBER_LEFT,
	       "claims and states have one order");

/* The claim is verified and newer than the stored one. Takes ownership of `key`. */
static void accept_alive(struct swim *swim, struct member *member, const struct swim_claim *claim,
			 void *key)
{
	bool is_update = !swim->catching_up || member->incarnation != 0;
	bool is_refutation = claim->incarnation == member->incarnation + 1;

	if (!swim_is_live(member) && member->incarnation) {
		swim_count(swim, SWIM_N_REJOINS);
		member->revived_at = swim->now;
		member->past_generation = is_refutation ? 0 : member->facts.generation;
	}
	if (member->state != MEMBER_ALIVE)
		mark_returned(swim, member);
	if (is_refutation)
		distrust_accusers(swim, member);
	if (member->key && member->key != key)
		swim->env->key_close(swim->env->arg, member->key);
	if (swim_is_live(member) && !addr_eq(&member->alive.addr, &claim->addr))
		crash_watch_on_change(swim, member);

	member_list_set_state(swim, member, MEMBER_ALIVE, swim->now);
	member->key = key;
	member->incarnation = claim->incarnation;
	member->n_against = 0;
	member->alive_at = swim->now;
	memcpy(member->certificate, claim->certificate.at, claim->certificate.len);
	member->alive = *claim;
	member->alive.certificate = span_of(member->certificate, claim->certificate.len);
	if (is_update)
		broadcast_add(&swim->urgent_queue, &member->item);
	member_list_rehash(swim, member);
	swim_count(swim, SWIM_N_CLAIMS_USED);
}

/* Corrects a sender whose state is outdated, typically the subject itself after a restart. */
static void on_stale_alive(struct swim *swim, const struct swim_event *event,
			   const struct swim_claim *claim, struct member *member)
{
	bool from_itself = member_id_equal(&event->from, &member->id);
	bool differs = claim->incarnation < member->incarnation || member->state != MEMBER_ALIVE ||
		       !addr_eq(&claim->addr, &member->alive.addr);

	swim_count(swim, SWIM_N_CLAIMS_OLD);
	if (from_itself ? differs : !swim_is_live(member))
		gossip_answer(swim, event, member);
}

static void apply_alive(struct swim *swim, const struct swim_event *event,
			const struct swim_claim *claim)
{
	struct member *member = members_find(&swim->members, &claim->subject);

	if (member && claim->incarnation <= member->incarnation) {
		on_stale_alive(swim, event, claim, member);
		return;
	}
	bool same = member && member->key && span_eq(member->alive.certificate, claim->certificate);
	void *key = same ? member->key
			 : swim->env->key_open(swim->env->arg, &claim->subject, claim->certificate);
	bool verified = swim_verify_claim(swim, key, claim);
	bool was_gone = member && !swim_is_live(member);

	if (!verified)
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
	else if (!member)
		member = member_list_add(swim, &claim->subject);
	if (!verified || !member) {
		if (key && !same)
			swim->env->key_close(swim->env->arg, key);
		return;
	}
	accept_alive(swim, member, claim, key);
	/* The member restarted or a partition is healing, so both sides sync immediately. */
	if (was_gone && member_id_equal(&event->from, &claim->subject))
		sync_request(swim, &member->id, &member->alive.addr);
}

void broadcast_state_change(struct swim *swim, struct member *member)
{
	swim->has_updates = true;
	broadcast_add(&swim->urgent_queue, &member->item);
	member_list_rehash(swim, member);
}

/* An old tombstone is new only to a joining member, so it is not gossiped. */
void skip_broadcast(struct swim *swim, struct member *member)
{
	broadcast_remove(&member->item);
	member_list_rehash(swim, member);
}

static void apply_left(struct swim *swim, const struct swim_claim *claim)
{
	struct member *member = members_find(&swim->members, &claim->subject);

	if (!member) {
		swim_count(swim, SWIM_N_CLAIMS_UNKNOWN);
		return;
	}
	if (claim->incarnation < member->incarnation + (member->state == MEMBER_LEFT)) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
		return;
	}
	if (!swim_verify_claim(swim, member->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	swim_count(swim, SWIM_N_CLAIMS_USED);
	member->incarnation = claim->incarnation;
	member->against[0] = *claim;
	member->n_against = 1;
	member_list_set_state(swim, member, MEMBER_LEFT,
			      mono_add_ms(swim->now, -MS_PER_S * (int64_t)claim->age_s));
	if (claim_is_expired(swim, claim))
		skip_broadcast(swim, member);
	else
		broadcast_state_change(swim, member);
}

void claims_apply(struct swim *swim, const struct swim_event *event, const struct swim_claim *claim)
{
	if (member_id_equal(&claim->subject, &swim->me->id)) {
		local_member_on_claim(swim, claim);
		return;
	}
	switch (claim->kind) {
	case SWIM_ALIVE:
		apply_alive(swim, event, claim);
		return;
	case SWIM_SUSPECT:
	case SWIM_DEAD:
		apply_accusation(swim, event, claim);
		return;
	case SWIM_LEFT:
		apply_left(swim, claim);
		return;
	}
	UNREACHABLE();
}
