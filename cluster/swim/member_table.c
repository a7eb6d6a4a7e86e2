/* SPDX-License-Identifier: Apache-2.0
 *
 * member_table: a hash table by id, a dense array of live members for random selection and the
 * probe order, and lists of the suspects and the tombstones. The member_list functions change the
 * table and maintain what depends on it: the bucket hashes, the list of state changes, the probe
 * order and the expiry of tombstones.
 */
#include "cluster/swim/member_table.h"

#include <stdlib.h>

#include "cluster/swim/swim_priv.h"
#include "core/base/obj.h"

#define BIT(state) (1u << (state))

/* See docs/internals/fsm/member.dot. A new member starts in LEFT. */
static const unsigned member_transitions[] = {
	[MEMBER_ALIVE] = BIT(MEMBER_SUSPECT) | BIT(MEMBER_DEAD) | BIT(MEMBER_LEFT),
	[MEMBER_SUSPECT] = BIT(MEMBER_ALIVE) | BIT(MEMBER_DEAD) | BIT(MEMBER_LEFT),
	[MEMBER_DEAD] = BIT(MEMBER_ALIVE) | BIT(MEMBER_LEFT),
	[MEMBER_LEFT] = BIT(MEMBER_ALIVE),
};

bool member_transition_ok(enum member_state from, enum member_state to)
{
	return member_transitions[from] & BIT(to);
}

void members_init(struct members *members)
{
	*members = (struct members){ 0 };
	LIST_INIT(&members->suspects);
	LIST_INIT(&members->gone);
	for (size_t i = 0; i < SWIM_BUCKETS; i++)
		LIST_INIT(&members->buckets[i]);
}

void members_fini(struct members *members)
{
	while (members->n_all)
		members_remove(members, members->all[members->n_all - 1]);
	free(members->all);
	free(members->live);
	members->all = members->live = NULL;
}

struct member *members_find(const struct members *members, const struct member_id *id)
{
	struct member *member;

	TABLE_FIND(members->table, span_of(id->bytes, MEMBER_ID_BYTES), member);
	return member;
}

static bool grow_member_arrays(struct members *members)
{
	if (members->n_all < members->cap)
		return true;
	size_t cap = MAX(members->cap * 2, (size_t)16);
	struct member **all = realloc(members->all, cap * sizeof(struct member *));
	if (!all)
		return false;
	members->all = all;
	struct member **live = realloc(members->live, cap * sizeof(struct member *));
	if (!live)
		return false;
	members->live = live;
	members->cap = cap;
	return true;
}

struct member *members_add(struct members *members, const struct member_id *id)
{
	if (members->n_all >= SWIM_MAX_MEMBERS || !grow_member_arrays(members))
		return NULL;
	struct member *member = calloc(1, sizeof(*member));
	if (!member)
		return NULL;
	member->id = *id;
	if (!TABLE_ADD(members->table, span_of(member->id.bytes, MEMBER_ID_BYTES), member)) {
		free(member);
		return NULL;
	}
	member->state = MEMBER_LEFT;
	member->at_live = SIZE_MAX;
	member->item.owner = member;
	member->at_all = members->n_all;
	members->all[members->n_all++] = member;
	LIST_INSERT_HEAD(&members->gone, member, by_state);
	LIST_INSERT_HEAD(&members->buckets[id->bytes[0]], member, by_bucket);
	return member;
}

static void live_remove(struct members *members, struct member *member)
{
	struct member *last = members->live[--members->n_live];

	MUST(members->live[member->at_live] == member);
	members->live[member->at_live] = last;
	last->at_live = member->at_live;
	member->at_live = SIZE_MAX;
}

void members_remove(struct members *members, struct member *member)
{
	struct member *last = members->all[--members->n_all];

	MUST(members->all[member->at_all] == member && !member->key);
	members->all[member->at_all] = last;
	last->at_all = member->at_all;
	if (member->at_live != SIZE_MAX)
		live_remove(members, member);
	if (member->state != MEMBER_ALIVE)
		LIST_REMOVE(member, by_state);
	LIST_REMOVE(member, by_bucket);
	/* The analyser assumes that a non-empty table may have no first item. */
	TABLE_DELETE(members->table, member); /* NOLINT(clang-analyzer-core.NullDereference) */
	broadcast_remove(&member->item);
	facts_fini(&member->facts);
	free(member);
}

static void gone_insert(struct members *members, struct member *member)
{
	struct member *other, *later = NULL;

	LIST_FOREACH (other, &members->gone, by_state) {
		if (mono_before(other->since, member->since))
			break;
		later = other;
	}
	if (later)
		LIST_INSERT_AFTER(later, member, by_state);
	else
		LIST_INSERT_HEAD(&members->gone, member, by_state);
}

void member_set_state(struct members *members, struct member *member, enum member_state to,
		      mono_t since)
{
	if (member->state == to)
		return;
	MUST(member_transition_ok(member->state, to));
	if (member->state != MEMBER_ALIVE)
		LIST_REMOVE(member, by_state);
	member->state = to;
	member->since = since;
	if (to == MEMBER_SUSPECT)
		LIST_INSERT_HEAD(&members->suspects, member, by_state);
	else if (to != MEMBER_ALIVE)
		gone_insert(members, member);

	bool listed = member->at_live != SIZE_MAX;
	if (listed && !member_is_live(to)) {
		live_remove(members, member);
	} else if (!listed && member_is_live(to) && !member->is_self) {
		member->at_live = members->n_live;
		members->live[members->n_live++] = member;
	}
	MUST(members->n_live <= members->n_all);
}

void members_swap_live(struct members *members, size_t a, size_t b)
{
	MUST(a < members->n_live && b < members->n_live);
	struct member *moved = members->live[a];
	members->live[a] = members->live[b];
	members->live[b] = moved;
	members->live[a]->at_live = a;
	members->live[b]->at_live = b;
}

/* ---- changes during a step ---- */

struct member_hash_input {
	uint8_t id[MEMBER_ID_BYTES];
	uint64_t incarnation;
	uint64_t state; /* suspect is hashed as alive, because it is temporary */
};
struct fact_hash_input {
	uint64_t key, generation, version;
	uint8_t signature[8]; /* enough to distinguish two processes */
};

bool member_list_is_expiring(const struct swim *swim, const struct member *member)
{
	int64_t keep_ms = (int64_t)swim->conf->tombstone_ms - TOMBSTONE_MARGIN_MS;

	return !swim_is_live(member) && !member->is_self &&
	       mono_diff_ms(swim->now, member->since) > keep_ms;
}

static uint64_t member_state_hash(const struct swim *swim, const struct member *member)
{
	/* The seed separates member hashes from fact hashes. */
	enum { SEED_MEMBER = 1, SEED_FACT = 2 };
	struct member_hash_input input = {
		.incarnation = member->incarnation,
		.state = swim_is_live(member) ? MEMBER_ALIVE : member->state,
	};

	if (member_list_is_expiring(swim, member))
		return 0;
	memcpy(input.id, member->id.bytes, MEMBER_ID_BYTES);
	uint64_t base = hash_fixed(span_of(&input, sizeof(input)), SEED_MEMBER);
	uint64_t sum = base;
	for (size_t i = 0; i < member->facts.n; i++) {
		const struct swim_fact *record = &member->facts.all[i]->record;
		struct fact_hash_input fact = {
			record->key, record->generation, record->version, { 0 }
		};

		memcpy(fact.signature, record->signature, sizeof(fact.signature));
		sum += hash_fixed(span_of(&fact, sizeof(fact)), base ^ SEED_FACT);
	}
	return sum;
}

void member_list_rehash(struct swim *swim, struct member *member)
{
	uint64_t *hash = &swim->hashes[member->id.bytes[0]];

	*hash -= member->hash;
	member->hash = member_state_hash(swim, member);
	*hash += member->hash;
	swim->view_changed = true;
}

struct member *member_list_add(struct swim *swim, const struct member_id *id)
{
	struct member *member = members_add(&swim->members, id);

	if (member)
		member->met_in_step = swim->n_steps;
	else if (swim->members.n_all >= SWIM_MAX_MEMBERS)
		swim_count(swim, SWIM_N_MEMBERS_FULL);
	else
		swim_count(swim, SWIM_N_NO_MEMORY);
	return member;
}

static void track_state_change(struct swim *swim, const struct member *member, enum member_state to)
{
	/* Only a step's first and last state count, since a tombstone arrives as alive, then dead.
	 */
	for (size_t i = 0; i < swim->n_changes; i++) {
		if (member_id_equal(&swim->changes[i].id, &member->id)) {
			swim->changes[i].to = to;
			return;
		}
	}
	if (swim->n_changes < MAX_CHANGES)
		swim->changes[swim->n_changes++] = (struct swim_change){
			.id = member->id,
			.is_new = member->incarnation == 0,
			.from = member->state,
			.to = to,
		};
}

/* Removing a member that this round has probed must not make the round skip another. */
static void keep_probe_order(struct swim *swim, struct member *member, enum member_state to)
{
	struct members *members = &swim->members;
	bool comes = member_is_live(to);

	if (!comes && member->at_live < swim->next_target) {
		swim->next_target--;
		members_swap_live(members, member->at_live, swim->next_target);
	}
}

void member_list_set_state(struct swim *swim, struct member *member, enum member_state to,
			   mono_t since)
{
	if (member->state == to)
		return;
	bool was_live = member->at_live != SIZE_MAX;

	track_state_change(swim, member, to);
	if (was_live)
		keep_probe_order(swim, member, to);
	member_set_state(&swim->members, member, to, since);
	if (!was_live && member->at_live != SIZE_MAX && swim->next_target < swim->members.n_live) {
		size_t n_waiting = swim->members.n_live - swim->next_target;

		members_swap_live(&swim->members, member->at_live,
				  swim->next_target + rng_below(&swim->rng, n_waiting));
	}
	if (!was_live && member->at_live != SIZE_MAX)
		sync_on_arrival(swim);
	if (was_live != (member->at_live != SIZE_MAX))
		crash_watch_on_change(swim, member);
	if (to == MEMBER_DEAD || to == MEMBER_LEFT)
		reconnect_sooner(swim);
}

void member_list_remove(struct swim *swim, struct member *member)
{
	swim->hashes[member->id.bytes[0]] -= member->hash;
	if (!member->is_self)
		swim->state_bytes -= member->facts.n_bytes;
	if (member->key)
		swim->env->key_close(swim->env->arg, member->key);
	member->key = NULL;
	if (member->at_live != SIZE_MAX)
		crash_watch_on_change(swim, member);
	swim->view_changed = true;
	members_remove(&swim->members, member);
}

/* Whether the table or the facts exceed `pct` percent of their limit. */
static bool exceeds_member_limits(const struct swim *swim, size_t n, uint64_t n_bytes, unsigned pct)
{
	return n * 100 > (size_t)SWIM_MAX_MEMBERS * pct ||
	       n_bytes * 100 > swim->conf->max_state_bytes * pct;
}

/* Tombstones must not crowd out new members. In a table that is filling up, the oldest are removed
 * early, until the others take half of it. */
mono_t member_list_run(struct swim *swim)
{
	struct member *member, *next;
	bool is_crowded = exceeds_member_limits(swim, swim->members.n_all, swim->state_bytes, 75);
	size_t n_gone = 0;
	uint64_t gone_bytes = 0;
	int64_t keep_ms = swim->conf->tombstone_ms;

	if (!swim_is_due(swim, swim->sweep_at))
		return swim->sweep_at;
	LIST_FOREACH_SAFE (member, &swim->members.gone, by_state, next) {
		if (member->is_self)
			continue;
		gone_bytes += member->facts.n_bytes;
		if (mono_diff_ms(swim->now, member->since) > keep_ms ||
		    (is_crowded && exceeds_member_limits(swim, ++n_gone, gone_bytes, 50)))
			member_list_remove(swim, member);
		else if (member->hash && member_list_is_expiring(swim, member))
			member_list_rehash(swim, member);
	}
	swim->sweep_at = mono_add_ms(swim->now, SWEEP_PERIOD_MS);
	return swim->sweep_at;
}
