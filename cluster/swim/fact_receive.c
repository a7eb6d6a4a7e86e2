/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_receive: receives other members' facts. The cheap version check comes first. A new fact is
 * then verified, stored and forwarded byte for byte.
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
	bool big = swim_fact_bytes(&fact->record) > max_bytes;
	bool urgent = swim->env->is_urgent(fact->record.key);

	fact->item.owner = member;
	fact->item.key = fact->record.key;
	fact->item.is_fact = true;
	broadcast_add(big      ? &swim->tcp_queue
		      : urgent ? &swim->urgent_queue
			       : &swim->queue,
		      &fact->item);
	if (swim_is_bulk(swim, fact->record.key)) {
		uint32_t n_transmits = swim_retransmit_limit(swim->conf, swim_n_live(swim));

		broadcast_skip(&fact->item,
			       n_transmits - MIN(n_transmits, (uint32_t)BULK_TRANSMITS));
	}
	if (urgent)
		gossip_soon(swim);
}

static void store_received_fact(struct swim *swim, struct member *owner,
				const struct swim_fact *record)
{
	struct fact *fact;
	size_t before = owner->facts.n_bytes, n_before = owner->facts.n;

	if (facts_put(&owner->facts, record, &fact) != FACTS_NEW) {
		swim_count(swim, SWIM_N_NO_MEMORY);
	} else {
		if (!swim->catching_up || owner->facts.n <= n_before)
			facts_queue(swim, owner, fact);
		swim_count(swim, SWIM_N_FACTS_USED);
		if (owner->facts.n > n_before && !swim_is_bulk(swim, record->key))
			sync_on_arrival(swim);
	}
	swim->state_bytes += owner->facts.n_bytes - before;
	member_list_rehash(swim, owner);
}

void facts_apply(struct swim *swim, const struct swim_fact *record)
{
	struct member *owner = members_find(&swim->members, &record->owner);

	if (!owner) {
		swim_count(swim, SWIM_N_FACTS_UNKNOWN);
		return;
	}
	if (owner->is_self) {
		local_member_on_fact(swim, record);
		return;
	}
	switch (facts_classify(&owner->facts, record)) {
	case FACTS_OLD:
		swim_count(swim, SWIM_N_FACTS_OLD);
		return;
	case FACTS_FULL:
		swim_count(swim, SWIM_N_FACTS_FULL);
		return;
	case FACTS_NEW:
		break;
	}
	if (swim->state_bytes + record->bytes.len > swim->conf->max_state_bytes)
		swim_count(swim, SWIM_N_FACTS_FULL);
	else if (!facts_verify(swim, owner, record))
		swim_count(swim, SWIM_N_FACTS_FORGED);
	else
		store_received_fact(swim, owner, record);
}
