/* SPDX-License-Identifier: Apache-2.0
 *
 * local_member: this member's own claims and facts, and refutation. The incarnation rises only on
 * signed evidence: an accusation of the current incarnation, or this member's signature from
 * another process. No other member can therefore inflate it. A renewed certificate also raises it.
 */
#include "cluster/swim/swim_priv.h"

#include "core/base/error.h"
#include "core/base/obj.h"

bool swim_sign_claim(struct swim *swim, struct swim_claim *claim)
{
	uint8_t bytes[SWIM_SIGNED_CLAIM_MAX];
	size_t len = claim_signed_bytes(claim, swim->group, bytes);

	return swim->env->sign(swim->env->arg, span_of(bytes, len), claim->signature) == 0;
}

bool swim_verify_claim(struct swim *swim, void *key, const struct swim_claim *claim)
{
	uint8_t bytes[SWIM_SIGNED_CLAIM_MAX];
	size_t len = claim_signed_bytes(claim, swim->group, bytes);

	return key && swim->env->verify(swim->env->arg, key, span_of(bytes, len), claim->signature);
}

static bool sign_fact(struct swim *swim, struct swim_fact *fact)
{
	uint8_t *at = (uint8_t *)swim->signed_bytes;
	size_t len = fact_signed_bytes(fact, swim->group, at);

	return swim->env->sign(swim->env->arg, span_of(at, len), fact->signature) == 0;
}

static bool broadcast_alive(struct swim *swim)
{
	struct member *me = swim->me;

	me->alive.incarnation = me->incarnation;
	me->alive_at = swim->now;
	if (!swim_sign_claim(swim, &me->alive))
		return false;
	broadcast_add(&swim->urgent_queue, &me->item);
	member_list_rehash(swim, me);
	return true;
}

int local_member_init(struct swim *swim, const struct swim_self *self)
{
	struct member *me = member_list_add(swim, &self->id);

	if (!me)
		return err_new(-ENOMEM);
	if (self->certificate.len > SWIM_MAX_CERTIFICATE_BYTES || self->incarnation == 0 ||
	    self->incarnation > INT64_MAX)
		return err_new(-EINVAL);
	swim->me = me;
	me->is_self = true;
	memcpy(me->certificate, self->certificate.at, self->certificate.len);
	me->alive = (struct swim_claim){
		.kind = SWIM_ALIVE,
		.subject = self->id,
		.signer = self->id,
		.addr = self->addr,
		.protocol_min = SWIM_PROTOCOL_MIN,
		.protocol_max = SWIM_PROTOCOL_MAX,
		.certificate = span_of(me->certificate, self->certificate.len),
	};
	me->key = swim->env->key_open(swim->env->arg, &me->id, me->alive.certificate);
	if (!me->key)
		return err_new(-EINVAL);
	member_list_set_state(swim, me, MEMBER_ALIVE, MONO_ZERO);
	me->incarnation = swim->generation = self->incarnation;
	return broadcast_alive(swim) ? 0 : err_new(-EIO);
}

/* The new incarnation is above `seen`. */
static void raise_incarnation(struct swim *swim, uint64_t seen)
{
	struct member *me = swim->me;

	MUST(seen >= me->incarnation);
	if (seen >= INT64_MAX) /* only a misused local key can have signed this */
		return;
	me->incarnation = seen + 1;
	swim->incarnation_raised = true;
	(void)broadcast_alive(swim);
}

/* Another process with this identity reached `seen`. Re-signs all facts, to supersede its ones. */
static void start_new_generation(struct swim *swim, uint64_t seen)
{
	struct facts *facts = &swim->me->facts;

	raise_incarnation(swim, MAX(seen, swim->me->incarnation));
	swim->generation = swim->me->incarnation;
	facts->generation = swim->generation;
	for (size_t i = 0; i < facts->n; i++) {
		struct fact *fact = facts->all[i];

		fact->record.generation = swim->generation;
		if (sign_fact(swim, &fact->record))
			facts_queue(swim, swim->me, fact);
	}
	member_list_rehash(swim, swim->me);
}

/* One conflict means a lost disk or an upgrade. Repeated conflicts mean that a second member has
 * this key. Conflicts just after the start come from the previous process and do not count. Two
 * such members outbid each other, so each does it at most once a second. */
static void defend_identity(struct swim *swim, uint64_t seen)
{
	int64_t since_ms = mono_diff_ms(swim->now, swim->clash_at);

	if (since_ms < CLASH_SPACING_MS)
		return;
	if (since_ms < CLASH_MEMORY_MS && mono_before(swim->clashes_count_from, swim->clash_at)) {
		swim->identity_clash = true;
		swim_count(swim, SWIM_N_ID_CONFLICTS);
	}
	swim->clash_at = swim->now;
	start_new_generation(swim, seen);
	gossip_urgent(swim, swim->me);
}

static void on_alive_about_self(struct swim *swim, const struct swim_claim *claim)
{
	const struct member *me = swim->me;

	if (claim->incarnation < me->incarnation ||
	    (claim->incarnation == me->incarnation &&
	     memcmp(claim->signature, me->alive.signature, SWIM_SIGNATURE_BYTES) == 0)) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
		return;
	}
	if (!swim_verify_claim(swim, me->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
		return;
	}
	defend_identity(swim, claim->incarnation);
}

static void on_left_about_self(struct swim *swim, const struct swim_claim *claim)
{
	if (claim->incarnation < swim->me->incarnation) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
	} else if (!swim_verify_claim(swim, swim->me->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
	} else {
		start_new_generation(swim, claim->incarnation);
		gossip_urgent(swim, swim->me);
	}
}

static void refute_accusation(struct swim *swim, const struct swim_claim *claim)
{
	const struct member *signer = members_find(&swim->members, &claim->signer);

	if (claim->incarnation < swim->me->incarnation) {
		swim_count(swim, SWIM_N_CLAIMS_OLD);
		swim->refutation_unseen = true;
	} else if (!signer || claim->incarnation > swim->me->incarnation) {
		swim_count(swim, SWIM_N_CLAIMS_UNKNOWN);
	} else if (!swim_verify_claim(swim, signer->key, claim)) {
		swim_count(swim, SWIM_N_CLAIMS_FORGED);
	} else {
		swim_count(swim, SWIM_N_REFUTATIONS);
		swim_raise_awareness(swim, 1);
		/* After a lost disk, the dead claim may refer to the previous process, whose facts
		 * must not survive. */
		if (claim->kind == SWIM_DEAD)
			start_new_generation(swim, claim->incarnation);
		else
			raise_incarnation(swim, claim->incarnation);
		gossip_urgent(swim, swim->me);
	}
}

void local_member_on_claim(struct swim *swim, const struct swim_claim *claim)
{
	if (swim->leaving)
		return;
	switch (claim->kind) {
	case SWIM_ALIVE:
		on_alive_about_self(swim, claim);
		return;
	case SWIM_LEFT:
		on_left_about_self(swim, claim);
		return;
	case SWIM_SUSPECT:
	case SWIM_DEAD:
		refute_accusation(swim, claim);
		return;
	}
	UNREACHABLE();
}

void local_member_on_fact(struct swim *swim, const struct swim_fact *record)
{
	const struct fact *local = facts_find(&swim->me->facts, record->key);
	bool foreign =
		record->generation == swim->generation &&
		(!local || record->version > local->record.version ||
		 (record->version == local->record.version && !fact_same(record, &local->record)));

	if (swim->leaving || (record->generation <= swim->generation && !foreign)) {
		swim_count(swim, SWIM_N_FACTS_OLD);
	} else if (!facts_verify(swim, swim->me, record)) {
		swim_count(swim, SWIM_N_FACTS_FORGED);
	} else {
		defend_identity(swim, record->generation);
	}
}

void local_member_publish(struct swim *swim, uint32_t key, struct span bytes)
{
	struct member *me = swim->me;
	struct fact *fact = facts_find(&me->facts, key);

	if (fact && span_eq(fact->record.bytes, bytes))
		return;
	struct swim_fact record = {
		.owner = me->id,
		.key = key,
		.generation = swim->generation,
		.version = fact ? fact->record.version + 1 : 1,
		.bytes = bytes,
	};
	if (bytes.len > SWIM_MAX_FACT_BYTES || facts_classify(&me->facts, &record) != FACTS_NEW) {
		swim_count(swim, SWIM_N_FACTS_FULL);
		return;
	}
	if (!sign_fact(swim, &record) || facts_put(&me->facts, &record, &fact) < 0) {
		swim_count(swim, SWIM_N_NO_MEMORY);
		return;
	}
	facts_queue(swim, me, fact);
	member_list_rehash(swim, me);
}

void local_member_renew(struct swim *swim, struct span certificate)
{
	struct member *me = swim->me;

	if (swim->leaving || certificate.len > SWIM_MAX_CERTIFICATE_BYTES)
		return;
	void *key = swim->env->key_open(swim->env->arg, &me->id, certificate);
	if (!key)
		return;
	swim->env->key_close(swim->env->arg, me->key);
	me->key = key;
	memcpy(me->certificate, certificate.at, certificate.len);
	me->alive.certificate = span_of(me->certificate, certificate.len);
	/* By 2 in all, because adding 1 would look like a refutation. */
	raise_incarnation(swim, me->incarnation + 1);
}

void local_member_leave(struct swim *swim)
{
	struct member *me = swim->me;
	struct swim_claim left = {
		.kind = SWIM_LEFT,
		.subject = me->id,
		.signer = me->id,
		.incarnation = me->incarnation,
	};

	if (swim->leaving || !swim_sign_claim(swim, &left))
		return;
	swim->leaving = true;
	swim_probe_cancel_all(swim);
	me->against[0] = left;
	me->n_against = 1;
	member_list_set_state(swim, me, MEMBER_LEFT, swim->now);
	swim->ring_changed = true;
	broadcast_add(&swim->urgent_queue, &me->item);
	member_list_rehash(swim, me);
	gossip_urgent(swim, me);
}
