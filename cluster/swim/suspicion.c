/* SPDX-License-Identifier: Apache-2.0
 *
 * suspicion: decides when a suspect is dead. It applies suspect and dead claims, counts
 * confirmations, and runs the suspicion timeouts. An accusation counts only against an incarnation
 * that its subject is known to have signed, so no accuser can raise it.
 */
#include "cluster/swim/swim_priv.h"

#include <math.h>

#include "core/base/obj.h"

/* After a refutation, which adds exactly 1 to the incarnation while a restart adds more, the
 * accusers' confirmations are ignored for a while. Refused connections are exempt, and so are old
 * deaths, which indicate a partition. */
void distrust_accusers(struct swim *swim, const struct member *member)
{
	if (!swim_is_live(member) &&
	    mono_diff_ms(swim->now, member->since) >= swim->conf->old_news_ms)
		return;
	for (size_t i = 0; i < member->n_against; i++) {
		const struct swim_claim *claim = &member->against[i];
		struct member *signer = members_find(&swim->members, &claim->signer);

		if (signer && !signer->is_self && !claim->refused)
			signer->distrusted_until = mono_add_ms(swim->now, swim->conf->credit_ms);
	}
}

/* A member that was not alive here may have been cut off. So may an unknown one, since an isolated
 * region selects its own gateways, unless this member is the new one. Its false accusations
 * circulate until they expire or, if it was only suspect, for about one suspicion timeout. */
void mark_returned(struct swim *swim, struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	uint32_t ms = swim_is_live(member) ? conf->suspicion_min_ms * conf->suspicion_max_factor
					   : conf->old_news_ms;

	if (member->incarnation || mono_diff_ms(swim->now, swim->me->since) >= conf->old_news_ms)
		member->away_until = mono_max(member->away_until, mono_add_ms(swim->now, ms));
}

static const struct swim_claim *other_accusation(const struct member *member,
						 const struct member_id *signer)
{
	for (size_t i = 0; i < member->n_against; i++)
		if (!member_id_equal(&member->against[i].signer, signer))
			return &member->against[i];
	return NULL;
}

static size_t count_refusals(const struct member *member)
{
	size_t n = 0;

	for (size_t i = 0; i < member->n_against; i++)
		n += member->against[i].refused;
	return n;
}

/* A dead claim is gossiped with one other member's accusation, if there is one, so that receivers
 * can accept it immediately. That accusation comes first because it must be applied first. */
static void set_death(struct member *member, const struct swim_claim *death)
{
	const struct swim_claim *witness = other_accusation(member, &death->signer);
	struct swim_claim copy;

	member->was_refused = count_refusals(member) > 0;
	member->n_against = 0;
	if (witness) {
		copy = *witness;
		member->against[member->n_against++] = copy;
	}
	member->against[member->n_against++] = *death;
}

/* Declares the member dead on this member's own evidence. */
void claims_declare_dead(struct swim *swim, struct member *member)
{
	struct swim_claim claim = {
		.kind = SWIM_DEAD,
		.subject = member->id,
		.signer = swim->me->id,
		.incarnation = member->incarnation,
	};

	if (!swim_sign_claim(swim, &claim)) {
		member->suspect_until = mono_add_ms(swim->now, MS_PER_S);
		return;
	}
	swim_count(swim, SWIM_N_DEATHS);
	set_death(member, &claim);
	member_list_set_state(swim, member, MEMBER_DEAD, swim->now);
	broadcast_state_change(swim, member);
	gossip_urgent(swim, member);
}

uint32_t swim_suspicion_min_ms(const struct swim_conf *conf, uint32_t srtt_us, double loss_ratio)
{
	uint32_t min_ms = MAX(conf->suspicion_min_ms, srtt_us / 250); /* 4 RTTs, in ms */

	return (uint32_t)(min_ms * (1 + conf->suspicion_loss_factor * loss_ratio * loss_ratio));
}

/* The first confirmation shortens it most: a second observer is the strongest evidence. */
uint32_t swim_suspicion_ms(uint32_t min_ms, uint32_t max_ms, size_t n_confirmed, size_t n_needed)
{
	MUST(min_ms <= max_ms);
	if (n_confirmed >= n_needed)
		return min_ms;
	double share = log((double)n_confirmed + 1) / log((double)n_needed + 1);
	return max_ms - (uint32_t)((max_ms - min_ms) * share);
}

static uint32_t min_suspicion_ms(const struct swim *swim, const struct member *member)
{
	return swim_suspicion_min_ms(swim->conf, member->srtt_us, swim->loss_ratio) +
	       swim_lag_margin_ms(swim);
}

static void set_suspect_until(struct swim *swim, struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	size_t n = swim_n_live(swim), n_others = n > 2 ? n - 2 : 0;
	uint32_t min_ms = min_suspicion_ms(swim, member);

	member->suspect_until = mono_add_ms(
		member->since, swim_suspicion_ms(min_ms, min_ms * conf->suspicion_max_factor,
						 member->n_against - 1,
						 MIN(conf->suspicion_confirmations, n_others)));
}

/* Runs after an accusation was added, or upgraded to a refused connection. */
static void on_new_accusation(struct swim *swim, struct member *member)
{
	size_t n_observers = MIN(swim->conf->refused_observers, swim_n_live(swim) - 1);

	member_list_set_state(swim, member, MEMBER_SUSPECT, swim->now);
	set_suspect_until(swim, member);
	if (count_refusals(member) >= n_observers)
		claims_declare_dead(swim, member);
	else
		broadcast_state_change(swim, member);
}

static struct swim_claim *accusation_by(struct member *member, const struct member_id *signer)
{
	for (size_t i = 0; i < member->n_against; i++)
		if (member_id_equal(&member->against[i].signer, signer))
			return &member->against[i];
	return NULL;
}

static bool is_new_accusation(struct member *member, const struct swim_claim *claim)
{
	const struct swim_claim *old = accusation_by(member, &claim->signer);

	return old ? claim->refused && !old->refused : member->n_against < MEMBER_MAX_ACCUSERS;
}

/* Returns the signer's previous slot or a free one. NULL: the accusation adds nothing. */
static struct swim_claim *accusation_slot(struct member *member, const struct swim_claim *claim)
{
	if (!is_new_accusation(member, claim))
		return NULL;
	struct swim_claim *old = accusation_by(member, &claim->signer);
	return old ? old : &member->against[member->n_against++];
}

void claims_accuse(struct swim *swim, struct member *member, bool refused)
{
	struct swim_claim claim = {
		.kind = SWIM_SUSPECT,
		.subject = member->id,
		.signer = swim->me->id,
		.incarnation = member->incarnation,
		.refused = refused,
	};

	if (swim->leaving || !swim_is_live(member) || member->is_self ||
	    !swim_sign_claim(swim, &claim))
		return;
	if (!accusation_by(member, &swim->me->id) || !swim_is_due(swim, member->unanswered_since))
		member->unanswered_since = swim->now;
	struct swim_claim *place = accusation_slot(member, &claim);
	if (!place)
		return;
	*place = claim;
	swim_count(swim, refused ? SWIM_N_REFUSED : SWIM_N_SUSPICIONS);
	on_new_accusation(swim, member);
	if (refused && member->state == MEMBER_SUSPECT)
		gossip_urgent(swim, member);
}

/* About `confirm_members` members of the group probe a new suspect immediately. */
static void confirm_suspicion(struct swim *swim, struct member *member, bool by_tcp)
{
	double share = (double)swim->conf->confirm_members / (double)swim_n_live(swim);

	if (swim_probe_missed(swim, member)) {
		swim_probe_accuse(swim, member);
		return;
	}
	if (rng_unit(&swim->rng) < share && swim_is_live(member) &&
	    !accusation_by(member, &swim->me->id))
		swim_probe_start(swim, member, false, by_tcp);
}

/* The age is the sender's and is not signed. A false age only gets the accused notified. */
bool claim_is_expired(const struct swim *swim, const struct swim_claim *claim)
{
	return claim->age_s >= swim->conf->old_news_ms / MS_PER_S;
}

static void apply_suspect(struct swim *swim, const struct swim_claim *claim, struct member *member,
			  struct member *signer)
{
	bool was_alive = member->state == MEMBER_ALIVE;
	bool is_expired = claim_is_expired(swim, claim);

	if (is_expired || (!was_alive && mono_before(swim->now, signer->distrusted_until))) {
		gossip_notify_accused(swim, member, claim);
		swim_count(swim, is_expired ? SWIM_N_CLAIMS_OLD : SWIM_N_CLAIMS_NO_CREDIT);
		return;
	}
	if (!is_new_accusation(member, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
		return;
	}
	if (!swim_verify_claim(swim, signer->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	struct swim_claim *place = accusation_slot(member, claim);
	MUST(place);
	*place = *claim;
	swim_count(swim, SWIM_N_CLAIMS_USED);
	on_new_accusation(swim, member);
	if (was_alive || claim->refused)
		confirm_suspicion(swim, member, claim->refused);
}

/* When a partition heals, each side brings false dead claims about the other. One accuser is
 * therefore not enough, and an expired claim does not count against a live member. The exception is
 * a member first seen in this same message, about which nothing better is known. */
static bool death_is_corroborated(const struct swim *swim, const struct swim_claim *claim,
				  const struct member *member)
{
	bool is_new = member->met_in_step == swim->n_steps;
	bool is_expired = claim_is_expired(swim, claim);

	if (is_new)
		return true;
	return !is_expired && other_accusation(member, &claim->signer);
}

static bool was_away(const struct swim *swim, const struct member_id *id)
{
	const struct member *member = members_find(&swim->members, id);

	return !member || member->state != MEMBER_ALIVE || !swim_is_due(swim, member->away_until);
}

/* All others look dead to a member that is cut off, and two such members corroborate each other. A
 * death therefore needs two accusers that were not recently away. Members whose absence went
 * unnoticed deliver suspicion and death together, whereas a real suspicion arrives well before. */
static bool death_needs_probe(const struct swim *swim, const struct swim_claim *claim,
			      struct member *member)
{
	if (member->met_in_step == swim->n_steps || count_refusals(member) > 0 ||
	    accusation_by(member, &swim->me->id))
		return false;
	size_t n_present =
		!accusation_by(member, &claim->signer) && !was_away(swim, &claim->signer);
	for (size_t i = 0; i < member->n_against; i++)
		n_present += !was_away(swim, &member->against[i].signer);
	return n_present < 2 ||
	       mono_diff_ms(swim->now, member->since) < swim->conf->suspicion_min_ms / 4;
}

static void apply_dead(struct swim *swim, const struct swim_claim *claim, struct member *member,
		       const struct member *signer)
{
	bool is_expired = claim_is_expired(swim, claim);

	if (!swim_verify_claim(swim, signer->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	if (death_is_corroborated(swim, claim, member)) {
		if (death_needs_probe(swim, claim, member)) {
			swim_probe_final(swim, member);
			return;
		}
		swim_count(swim, SWIM_N_CLAIMS_USED);
		set_death(member, claim);
		member_list_set_state(swim, member, MEMBER_DEAD,
				      mono_add_ms(swim->now, -MS_PER_S * (int64_t)claim->age_s));
		if (is_expired)
			skip_broadcast(swim, member);
		else
			broadcast_state_change(swim, member);
		return;
	}
	/* The accused gets the chance to refute. If it cannot, local probes decide. */
	gossip_notify_accused(swim, member, claim);
	if (is_expired || mono_before(swim->now, signer->distrusted_until)) {
		swim_count(swim, is_expired ? SWIM_N_CLAIMS_OLD : SWIM_N_CLAIMS_NO_CREDIT);
		return;
	}
	struct swim_claim *place = accusation_slot(member, claim);
	if (place) {
		swim_count(swim, SWIM_N_CLAIMS_USED);
		*place = *claim;
		on_new_accusation(swim, member);
	}
}

void apply_accusation(struct swim *swim, const struct swim_event *event,
		      const struct swim_claim *claim)
{
	struct member *member = members_find(&swim->members, &claim->subject);
	struct member *signer = members_find(&swim->members, &claim->signer);
	/* This member's own accusation is new to it only after a restart. */
	bool known = signer && signer->is_self && member && member->met_in_step != swim->n_steps;

	if (!member || !signer) {
		swim_count(swim, SWIM_N_CLAIMS_UNKNOWN);
	} else if (claim->incarnation > member->incarnation) {
		swim_count(swim, SWIM_N_CLAIMS_UNKNOWN);
		sync_request(swim, &event->from, &event->addr);
	} else if (claim->incarnation < member->incarnation || !swim_is_live(member) || known) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
	} else if (claim->kind == SWIM_SUSPECT) {
		apply_suspect(swim, claim, member, signer);
	} else {
		apply_dead(swim, claim, member, signer);
	}
}

/* Only a member whose own probes have gone unanswered for a while declares the suspect dead. Any
 * other probes again, because it may have missed the refutation, and one probe is easily lost.
 * Recent contact also postpones the decision, because a refutation is probably on its way. */
static void on_suspicion_timeout(struct swim *swim, struct member *member)
{
	uint32_t min_ms = min_suspicion_ms(swim, member);
	int64_t silent_ms = mono_diff_ms(swim->now, member->last_contact_at);

	if (accusation_by(member, &swim->me->id) &&
	    !mono_before(mono_add_ms(swim->now, -(int64_t)min_ms / 2), member->unanswered_since) &&
	    silent_ms >= min_ms) {
		claims_declare_dead(swim, member);
		return;
	}
	/* No slot is free for this member's accusation, and the others' dead claims have expired.
	 */
	if (member->n_against == MEMBER_MAX_ACCUSERS && silent_ms >= min_ms &&
	    mono_diff_ms(swim->now, member->since) >= swim->conf->old_news_ms)
		swim_probe_final(swim, member);
	else
		swim_probe_start(swim, member, false, false);
	member->suspect_until = mono_add_ms(swim->now, min_ms);
}

mono_t claims_run(struct swim *swim)
{
	struct member *member, *next;
	mono_t next_at = MONO_NEVER;

	LIST_FOREACH_SAFE (member, &swim->members.suspects, by_state, next) {
		if (!swim->leaving && swim_is_due(swim, member->suspect_until))
			on_suspicion_timeout(swim, member);
		if (member->state == MEMBER_SUSPECT && !swim->leaving)
			next_at = mono_min(next_at, member->suspect_until);
	}
	return next_at;
}
