/* SPDX-License-Identifier: Apache-2.0
 *
 * facts: receives other members' facts. The cheap version check comes first. A new fact is then
 * verified, stored and forwarded byte for byte.
 */
#include "cluster/swim/swim_priv.h"

bool facts_verify(struct swim *swim, const struct member *owner, const struct swim_fact *fact)
{
	uint8_t *at = (uint8_t *)swim->signed_bytes;
	size_t len = fact_signed_bytes(fact, swim->group, at);

	return swim->env->verify(swim->env->arg, owner->key, span_of(at, len), fact->signature);
}

void facts_queue(struct swim *swim, struct member *member, struct fact *fact)
{
	size_t max_bytes = SWIM_MAX_DATAGRAM_BYTES - SWIM_HEAD_BYTES;
	bool big = swim_fact_bytes(&fact->said) > max_bytes;
	bool urgent = swim->env->is_urgent(fact->said.key);

	fact->item.owner = member;
	fact->item.key = fact->said.key;
	fact->item.is_fact = true;
	spread_add(big      ? &swim->spread_big
		   : urgent ? &swim->spread_first
			    : &swim->spread,
		   &fact->item);
	if (is_bulk(swim, fact->said.key)) {
		uint32_t times = swim_spread_times(swim->conf, swim_n_live(swim));

		spread_skip(&fact->item, times - MIN(times, (uint32_t)BULK_TIMES));
	}
	if (urgent)
		gossip_soon(swim);
}

static void facts_take(struct swim *swim, struct member *owner, const struct swim_fact *said)
{
	struct fact *fact;
	size_t before = owner->facts.n_bytes, n_before = owner->facts.n;

	if (facts_put(&owner->facts, said, &fact) != FACTS_NEW) {
		count(swim, SWIM_N_NO_MEMORY);
	} else {
		if (!swim->catching_up || owner->facts.n <= n_before)
			facts_queue(swim, owner, fact);
		count(swim, SWIM_N_FACTS_USED);
		if (owner->facts.n > n_before && !is_bulk(swim, said->key))
			sync_on_arrival(swim);
	}
	swim->state_bytes += owner->facts.n_bytes - before;
	roster_touch(swim, owner);
}

void facts_apply(struct swim *swim, const struct swim_fact *said)
{
	struct member *owner = members_find(&swim->members, &said->owner);

	if (!owner) {
		count(swim, SWIM_N_FACTS_UNKNOWN);
		return;
	}
	if (owner->is_self) {
		own_on_fact(swim, said);
		return;
	}
	switch (facts_look(&owner->facts, said)) {
	case FACTS_OLD:
		count(swim, SWIM_N_FACTS_OLD);
		return;
	case FACTS_FULL:
		count(swim, SWIM_N_FACTS_FULL);
		return;
	case FACTS_NEW:
		break;
	}
	if (swim->state_bytes + said->bytes.len > swim->conf->max_state_bytes)
		count(swim, SWIM_N_FACTS_FULL);
	else if (!facts_verify(swim, owner, said))
		count(swim, SWIM_N_FACTS_FORGED);
	else
		facts_take(swim, owner, said);
}
