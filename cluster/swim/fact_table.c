/* SPDX-License-Identifier: Apache-2.0
 *
 * fact_table: stores each member's facts in a sorted array, and applies received facts
 * within the `max_state` limit.
 */
#include "cluster/swim/fact_table.h"

#include <stdlib.h>

#include "cluster/swim/swim_priv.h"
#include "core/base/error.h"
#include "core/base/obj.h"

int fact_compare(const struct swim_fact *a, const struct swim_fact *b)
{
	if (a->generation != b->generation)
		return a->generation < b->generation ? -1 : 1;
	return a->version < b->version ? -1 : a->version > b->version;
}

bool fact_same(const struct swim_fact *a, const struct swim_fact *b)
{
	return fact_compare(a, b) == 0 &&
	       memcmp(a->signature, b->signature, SWIM_SIGNATURE_BYTES) == 0;
}

static void fact_free(struct fact *fact)
{
	broadcast_remove(&fact->item);
	free(fact->bytes);
	free(fact);
}

static void facts_empty(struct facts *facts)
{
	for (size_t i = 0; i < facts->n; i++)
		fact_free(facts->all[i]);
	facts->n = 0;
	facts->n_bytes = 0;
	facts->hash = 0;
}

void facts_fini(struct facts *facts)
{
	facts_empty(facts);
	free(facts->all);
	*facts = (struct facts){ 0 };
}

/* Returns the key's index, or its insertion point. */
static size_t fact_index(const struct facts *facts, uint32_t key)
{
	size_t low = 0, high = facts->n;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (facts->all[middle]->record.key < key)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct fact *facts_find(const struct facts *facts, uint32_t key)
{
	size_t i = fact_index(facts, key);

	return i < facts->n && facts->all[i]->record.key == key ? facts->all[i] : NULL;
}

struct span facts_bytes(const struct facts *facts, uint32_t key)
{
	const struct fact *fact = facts_find(facts, key);

	return fact ? fact->record.bytes : SPAN_NONE;
}

enum facts_outcome facts_classify(const struct facts *facts, const struct swim_fact *record)
{
	if (record->generation != facts->generation)
		return record->generation < facts->generation ? FACTS_OLD : FACTS_NEW;

	const struct fact *fact = facts_find(facts, record->key);
	if (fact)
		return fact_compare(record, &fact->record) > 0 ? FACTS_NEW : FACTS_OLD;
	return facts->n < SWIM_MAX_FACTS ? FACTS_NEW : FACTS_FULL;
}

static int fact_add(struct facts *facts, uint32_t key, struct fact **ret_fact)
{
	struct fact **all = reallocarray(facts->all, facts->n + 1, sizeof(struct fact *));

	if (!all)
		return err_new(-ENOMEM);
	facts->all = all;
	struct fact *fact = calloc(1, sizeof(*fact));
	if (!fact)
		return err_new(-ENOMEM);

	size_t at = fact_index(facts, key);
	MUST(facts->n < SWIM_MAX_FACTS);
	memmove(&facts->all[at + 1], &facts->all[at], (facts->n - at) * sizeof(struct fact *));
	facts->all[at] = fact;
	facts->n++;
	*ret_fact = fact;
	return 0;
}

int facts_put(struct facts *facts, const struct swim_fact *record, struct fact **ret_fact)
{
	enum facts_outcome outcome = facts_classify(facts, record);

	if (outcome != FACTS_NEW)
		return outcome;

	CLEANUP(free_drop) uint8_t *bytes = malloc(MAX(record->bytes.len, (size_t)1));
	if (!bytes)
		return err_new(-ENOMEM);
	if (record->bytes.len)
		memcpy(bytes, record->bytes.at, record->bytes.len);

	if (record->generation > facts->generation)
		facts_empty(facts);
	struct fact *fact = facts_find(facts, record->key);
	int r = fact ? 0 : fact_add(facts, record->key, &fact);
	if (r < 0)
		return err_pass(r);

	MUST(fact);
	facts->generation = record->generation;
	facts->n_bytes += record->bytes.len - fact->record.bytes.len;
	free(fact->bytes);
	fact->record = *record;
	fact->bytes = TAKE(bytes);
	fact->record.bytes = span_of(fact->bytes, record->bytes.len);
	facts->hash -= fact->hash;
	fact->hash = hash_fixed(span_of(&fact->record.key, sizeof(fact->record.key)),
				hash_keyed(fact->record.bytes));
	facts->hash += fact->hash;
	*ret_fact = fact;
	return FACTS_NEW;
}

/* ---- other members' facts ---- */

/* The cheap version check comes first. A new fact is
 * then verified, stored and forwarded byte for byte.
 */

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
	bool is_progress = swim->env->is_progress && swim->env->is_progress(fact->record.key);

	fact->item.owner = member;
	fact->item.key = fact->record.key;
	fact->item.is_fact = true;
	broadcast_add(big           ? &swim->tcp_queue
		      : urgent      ? &swim->urgent_queue
		      : is_progress ? &swim->progress_queue
				    : &swim->queue,
		      &fact->item);
	if (swim_is_bulk(swim, fact->record.key)) {
		uint32_t n_transmits = swim_retransmit_limit(swim->conf, swim_n_live(swim));

		broadcast_skip(&fact->item,
			       n_transmits - MIN(n_transmits, (uint32_t)BULK_TRANSMITS));
	}
	if (urgent || is_progress)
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
