/* SPDX-License-Identifier: Apache-2.0
 *
 * membership: what is said of other members. Of two claims the later in the order (incarnation,
 * alive < suspect < dead < left) holds. An accusation counts only against an incarnation that its
 * subject has signed and we have seen: nobody else can raise it.
 */
#include "cluster/swim/swim_priv.h"

#include "cluster/swim/suspicion.h"
#include "core/base/obj.h"

_Static_assert((int)SWIM_ALIVE == (int)MEMBER_ALIVE && (int)SWIM_SUSPECT == (int)MEMBER_SUSPECT &&
		       (int)SWIM_DEAD == (int)MEMBER_DEAD && (int)SWIM_LEFT == (int)MEMBER_LEFT,
	       "claims and states have one order");

/* Whoever accused wrongly does not confirm for a while: one above is a refutation, a new life
 * begins higher. What TCP said was no opinion, and a death of long ago was a split, and nobody's
 * fault. */
static void take_credit(struct swim *swim, const struct member *member)
{
	if (!is_live(member) && mono_diff_ms(swim->now, member->since) >= swim->conf->old_news_ms)
		return;
	for (size_t i = 0; i < member->n_against; i++) {
		const struct swim_claim *claim = &member->against[i];
		struct member *signer = members_find(&swim->members, &claim->signer);

		if (signer && !signer->is_self && !claim->refused)
			signer->no_credit_until = mono_add_ms(swim->now, swim->conf->credit_ms);
	}
}

/* It was not alive here, so it may have been cut off; a stranger too, for an island chooses its own
 * representatives, unless it is we who are new. What it has come to think meanwhile goes round
 * until it is old news, or, if it was not away long enough to die, for about a suspicion. */
static void note_return(struct swim *swim, struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	uint32_t ms = is_live(member) ? conf->suspicion_min_ms * conf->suspicion_max_factor
				      : conf->old_news_ms;

	if (member->incarnation || mono_diff_ms(swim->now, swim->me->since) >= conf->old_news_ms)
		member->away_until = mono_max(member->away_until, mono_add_ms(swim->now, ms));
}

/* It has verified, and is later than what we had. `key` is moved. */
static void take_alive(struct swim *swim, struct member *member, const struct swim_claim *claim,
		       void *key)
{
	bool is_news = !swim->catching_up || member->incarnation != 0;
	bool is_refutation = claim->incarnation == member->incarnation + 1;

	if (!is_live(member) && member->incarnation) {
		count(swim, SWIM_N_REVIVALS);
		member->revived_at = swim->now;
		member->past_generation = is_refutation ? 0 : member->facts.generation;
	}
	if (member->state != MEMBER_ALIVE)
		note_return(swim, member);
	if (is_refutation)
		take_credit(swim, member);
	if (member->key && member->key != key)
		swim->env->key_close(swim->env->arg, member->key);
	if (is_live(member) && !addr_eq(&member->alive.addr, &claim->addr))
		watch_note(swim, member);

	roster_goto(swim, member, MEMBER_ALIVE, swim->now);
	member->key = key;
	member->incarnation = claim->incarnation;
	member->n_against = 0;
	member->alive_at = swim->now;
	memcpy(member->certificate, claim->certificate.at, claim->certificate.len);
	member->alive = *claim;
	member->alive.certificate = span_of(member->certificate, claim->certificate.len);
	if (is_news)
		spread_add(&swim->spread_first, &member->item);
	roster_touch(swim, member);
	count(swim, SWIM_N_CLAIMS_USED);
}

/* Whoever said that does not know what we know; most of all the subject itself, after a restart. */
static void on_stale_alive(struct swim *swim, const struct swim_event *event,
			   const struct swim_claim *claim, struct member *member)
{
	bool from_itself = member_id_equal(&event->from, &member->id);
	bool differs = claim->incarnation < member->incarnation || member->state != MEMBER_ALIVE ||
		       !addr_eq(&claim->addr, &member->alive.addr);

	count(swim, SWIM_N_CLAIMS_OLD);
	if (from_itself ? differs : !is_live(member))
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
	bool verified = own_verify(swim, key, claim);
	bool was_gone = member && !is_live(member);

	if (!verified)
		count(swim, SWIM_N_CLAIMS_FORGED);
	else if (!member)
		member = roster_add(swim, &claim->subject);
	if (!verified || !member) {
		if (key && !same)
			swim->env->key_close(swim->env->arg, key);
		return;
	}
	take_alive(swim, member, claim, key);
	/* It came back, or a split heals: let both sides know all at once. */
	if (was_gone && member_id_equal(&event->from, &claim->subject))
		sync_want(swim, &member->id, &member->alive.addr);
}

static const struct swim_claim *witness_beside(const struct member *member,
					       const struct member_id *signer)
{
	for (size_t i = 0; i < member->n_against; i++)
		if (!member_id_equal(&member->against[i].signer, signer))
			return &member->against[i];
	return NULL;
}

static size_t n_refused(const struct member *member)
{
	size_t n = 0;

	for (size_t i = 0; i < member->n_against; i++)
		n += member->against[i].refused;
	return n;
}

/* A death travels with one other witness, so that it can be believed at once, and as one claim when
 * there is none. The witness stands first: it is read first. */
static void set_death(struct member *member, const struct swim_claim *death)
{
	const struct swim_claim *witness = witness_beside(member, &death->signer);
	struct swim_claim kept;

	member->was_refused = n_refused(member) > 0;
	member->n_against = 0;
	if (witness) {
		kept = *witness;
		member->against[member->n_against++] = kept;
	}
	member->against[member->n_against++] = *death;
}

static void queue_change(struct swim *swim, struct member *member)
{
	swim->has_news = true;
	spread_add(&swim->spread_first, &member->item);
	roster_touch(swim, member);
}

/* A tombstone that we, as newcomers, find: to all others it is no news. */
static void keep_quiet(struct swim *swim, struct member *member)
{
	spread_remove(&member->item);
	roster_touch(swim, member);
}

/* Dead by our own judgement. */
static void declare_dead(struct swim *swim, struct member *member, bool at_once)
{
	struct swim_claim claim = {
		.kind = SWIM_DEAD,
		.subject = member->id,
		.signer = swim->me->id,
		.incarnation = member->incarnation,
	};

	if (!own_sign_claim(swim, &claim)) {
		member->suspect_until = mono_add_ms(swim->now, MS_PER_S);
		return;
	}
	count(swim, SWIM_N_DEATHS);
	set_death(member, &claim);
	roster_goto(swim, member, MEMBER_DEAD, swim->now);
	queue_change(swim, member);
	if (at_once)
		gossip_urgent(swim, member);
}

void claims_bury(struct swim *swim, struct member *member)
{
	declare_dead(swim, member, true);
}

static uint32_t least_suspicion_ms(const struct swim *swim, const struct member *member)
{
	return swim_suspicion_min_ms(swim->conf, member->srtt_us, swim->missed) + leeway_ms(swim);
}

static void set_suspect_until(struct swim *swim, struct member *member)
{
	const struct swim_conf *conf = swim->conf;
	size_t n = swim_n_live(swim), n_others = n > 2 ? n - 2 : 0;
	uint32_t least_ms = least_suspicion_ms(swim, member);

	member->suspect_until = mono_add_ms(
		member->since,
		suspicion_ms(least_ms, least_ms * conf->suspicion_max_factor, member->n_against - 1,
			     MIN(conf->suspicion_confirmations, n_others)));
}

/* One more accuses it, or on better grounds; the accusation is in. */
static void suspect_more(struct swim *swim, struct member *member)
{
	size_t n_observers = MIN(swim->conf->refused_observers, swim_n_live(swim) - 1);

	roster_goto(swim, member, MEMBER_SUSPECT, swim->now);
	set_suspect_until(swim, member);
	if (n_refused(member) >= n_observers)
		declare_dead(swim, member, true);
	else
		queue_change(swim, member);
}

static struct swim_claim *accusation_by(struct member *member, const struct member_id *signer)
{
	for (size_t i = 0; i < member->n_against; i++)
		if (member_id_equal(&member->against[i].signer, signer))
			return &member->against[i];
	return NULL;
}

static bool is_news(struct member *member, const struct swim_claim *claim)
{
	const struct swim_claim *old = accusation_by(member, &claim->signer);

	return old ? claim->refused && !old->refused : member->n_against < MEMBER_MAX_ACCUSERS;
}

/* Where a new accusation goes: over the signer's last; NULL: it says nothing new. */
static struct swim_claim *place_for(struct member *member, const struct swim_claim *claim)
{
	if (!is_news(member, claim))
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

	if (swim->leaving || !is_live(member) || member->is_self || !own_sign_claim(swim, &claim))
		return;
	if (!accusation_by(member, &swim->me->id) || !due(swim, member->in_vain_since))
		member->in_vain_since = swim->now;
	struct swim_claim *place = place_for(member, &claim);
	if (!place)
		return;
	*place = claim;
	count(swim, refused ? SWIM_N_REFUSED : SWIM_N_SUSPICIONS);
	suspect_more(swim, member);
	if (refused && member->state == MEMBER_SUSPECT)
		gossip_urgent(swim, member);
}

/* Directed confirmation: a few of us look for themselves at once. */
static void confirm(struct swim *swim, struct member *member, bool by_tcp)
{
	double share = (double)swim->conf->confirm_members / (double)swim_n_live(swim);

	if (probe_missed(swim, member)) {
		probe_accuse(swim, member);
		return;
	}
	if (rng_unit(&swim->rng) < share && is_live(member) &&
	    !accusation_by(member, &swim->me->id))
		probe_start(swim, member, false, by_tcp);
}

/* For whoever sends it. Not signed, but who lies about it only makes us ask the accused. */
static bool is_old_news(const struct swim *swim, const struct swim_claim *claim)
{
	return claim->age_s >= swim->conf->old_news_ms / MS_PER_S;
}

static void apply_suspect(struct swim *swim, const struct swim_claim *claim, struct member *member,
			  struct member *signer)
{
	bool was_alive = member->state == MEMBER_ALIVE;
	bool old_news = is_old_news(swim, claim);

	if (old_news || (!was_alive && mono_before(swim->now, signer->no_credit_until))) {
		gossip_tell_accused(swim, member, claim);
		count(swim, old_news ? SWIM_N_CLAIMS_OLD : SWIM_N_CLAIMS_NO_CREDIT);
		return;
	}
	if (!is_news(member, claim)) {
		count(swim, SWIM_N_CLAIMS_OLD);
		return;
	}
	if (!own_verify(swim, signer->key, claim)) {
		count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	struct swim_claim *place = place_for(member, claim);
	MUST(place);
	*place = *claim;
	count(swim, SWIM_N_CLAIMS_USED);
	suspect_more(swim, member);
	if (was_alive || claim->refused)
		confirm(swim, member, claim->refused);
}

/* Whom do we believe? A split heals: each side brings deaths that the other side knows better. A
 * member was cut off alone: it brings the deaths of all. So one voice is not enough when others
 * could have seen it too, and old news is none about a member that lives here. A member that we
 * have just come to know by the same message has nobody here who knows better. */
static bool death_is_believed(const struct swim *swim, const struct swim_claim *claim,
			      const struct member *member)
{
	bool is_new = member->met_in_step == swim->n_steps;
	bool old_news = is_old_news(swim, claim);

	if (is_new)
		return true;
	return !old_news && witness_beside(member, &claim->signer);
}

static bool was_away(const struct swim *swim, const struct member_id *id)
{
	const struct member *member = members_find(&swim->members, id);

	return !member || member->state != MEMBER_ALIVE || !due(swim, member->away_until);
}

/* To whoever is cut off all others seem dead, and two who were are each other's witness. So it
 * takes two who were not missed here. Those who were back before anybody missed them bring
 * suspicion and death at one time; of a true death we hear the suspicion well before. */
static bool death_is_in_doubt(const struct swim *swim, const struct swim_claim *claim,
			      struct member *member)
{
	if (member->met_in_step == swim->n_steps || n_refused(member) > 0 ||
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
	bool old_news = is_old_news(swim, claim);

	if (!own_verify(swim, signer->key, claim)) {
		count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	if (death_is_believed(swim, claim, member)) {
		if (death_is_in_doubt(swim, claim, member)) {
			probe_last(swim, member);
			return;
		}
		count(swim, SWIM_N_CLAIMS_USED);
		set_death(member, claim);
		roster_goto(swim, member, MEMBER_DEAD,
			    mono_add_ms(swim->now, -MS_PER_S * (int64_t)claim->age_s));
		if (old_news)
			keep_quiet(swim, member);
		else
			queue_change(swim, member);
		return;
	}
	/* The accused itself is to answer; if it cannot, our own probes will tell. */
	gossip_tell_accused(swim, member, claim);
	if (old_news || mono_before(swim->now, signer->no_credit_until)) {
		count(swim, old_news ? SWIM_N_CLAIMS_OLD : SWIM_N_CLAIMS_NO_CREDIT);
		return;
	}
	struct swim_claim *place = place_for(member, claim);
	if (place) {
		count(swim, SWIM_N_CLAIMS_USED);
		*place = *claim;
		suspect_more(swim, member);
	}
}

static void apply_accusation(struct swim *swim, const struct swim_event *event,
			     const struct swim_claim *claim)
{
	struct member *member = members_find(&swim->members, &claim->subject);
	struct member *signer = members_find(&swim->members, &claim->signer);
	/* We said so ourselves: that is news only to us who have lost our memory since. */
	bool known = signer && signer->is_self && member && member->met_in_step != swim->n_steps;

	if (!member || !signer) {
		count(swim, SWIM_N_CLAIMS_UNKNOWN);
	} else if (claim->incarnation > member->incarnation) {
		count(swim, SWIM_N_CLAIMS_UNKNOWN);
		sync_want(swim, &event->from, &event->addr);
	} else if (claim->incarnation < member->incarnation || !is_live(member) || known) {
		count(swim, SWIM_N_CLAIMS_OLD);
	} else if (claim->kind == SWIM_SUSPECT) {
		apply_suspect(swim, claim, member, signer);
	} else {
		apply_dead(swim, claim, member, signer);
	}
}

static void apply_left(struct swim *swim, const struct swim_claim *claim)
{
	struct member *member = members_find(&swim->members, &claim->subject);

	if (!member) {
		count(swim, SWIM_N_CLAIMS_UNKNOWN);
		return;
	}
	if (claim->incarnation < member->incarnation + (member->state == MEMBER_LEFT)) {
		count(swim, SWIM_N_CLAIMS_OLD);
		return;
	}
	if (!own_verify(swim, member->key, claim)) {
		count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	count(swim, SWIM_N_CLAIMS_USED);
	member->incarnation = claim->incarnation;
	member->against[0] = *claim;
	member->n_against = 1;
	roster_goto(swim, member, MEMBER_LEFT,
		    mono_add_ms(swim->now, -MS_PER_S * (int64_t)claim->age_s));
	if (is_old_news(swim, claim))
		keep_quiet(swim, member);
	else
		queue_change(swim, member);
}

void claims_apply(struct swim *swim, const struct swim_event *event, const struct swim_claim *claim)
{
	if (member_id_equal(&claim->subject, &swim->me->id)) {
		own_on_claim(swim, claim);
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

/* Its time is over. Who has not asked it in vain for a while does not judge, but asks: gossip may
 * have passed him over with the refutation, and one probe is easily lost. And who has heard from it
 * lately waits: that must be on its way. */
static void judge(struct swim *swim, struct member *member)
{
	uint32_t least_ms = least_suspicion_ms(swim, member);
	int64_t silent_ms = mono_diff_ms(swim->now, member->heard_at);

	if (accusation_by(member, &swim->me->id) &&
	    !mono_before(mono_add_ms(swim->now, -(int64_t)least_ms / 2), member->in_vain_since) &&
	    silent_ms >= least_ms) {
		declare_dead(swim, member, true);
		return;
	}
	/* No room for our voice, and the verdict of the others would be old news by now. */
	if (member->n_against == MEMBER_MAX_ACCUSERS && silent_ms >= least_ms &&
	    mono_diff_ms(swim->now, member->since) >= swim->conf->old_news_ms)
		probe_last(swim, member);
	else
		probe_start(swim, member, false, false);
	member->suspect_until = mono_add_ms(swim->now, least_ms);
}

mono_t claims_run(struct swim *swim)
{
	struct member *member, *next;
	mono_t next_at = MONO_NEVER;

	LIST_FOREACH_SAFE (member, &swim->members.suspects, by_state, next) {
		if (!swim->leaving && due(swim, member->suspect_until))
			judge(swim, member);
		if (member->state == MEMBER_SUSPECT && !swim->leaving)
			next_at = mono_min(next_at, member->suspect_until);
	}
	return next_at;
}
