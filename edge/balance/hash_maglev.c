/* SPDX-License-Identifier: Apache-2.0
 *
 * hash_maglev: the lookup table of "Maglev: A Fast and Reliable Software Network Load Balancer"
 * (NSDI 2016, 3.4). In weighted round robin, each member claims the next free entry in its own
 * permutation of the table.
 */
#include "core/base/error.h"
#include "core/base/obj.h"
#include "edge/balance/consistent_hash_priv.h"

/* A prime, so that every skip visits all entries. A larger table moves fewer keys: removing one of
 * 100 members moves 1.5% with 65537 entries, 1.3% with 262147 and 1.2% with this size. The size
 * must not depend on the member count, because resizing would move all keys. */
enum { SLOTS = 655373 };

struct taker {
	uint32_t slot, step; /* next preferred entry; the paper's skip */
	uint32_t credit;
};

static void slot_take(struct key_maglev *maglev, struct taker *taker, uint32_t who)
{
	while (maglev->slots[taker->slot] != UINT32_MAX)
		taker->slot = (taker->slot + taker->step) % SLOTS;
	maglev->slots[taker->slot] = who;
}

static void slots_fill(struct key_maglev *maglev, struct taker *takers,
		       const struct key_table_member *members, size_t n_members)
{
	uint32_t max_weight = key_max_weight(members, n_members);
	size_t n_taken = 0;

	for (size_t i = 0; n_taken < SLOTS; i = (i + 1) % n_members) {
		takers[i].credit += members[i].weight;
		if (takers[i].credit < max_weight)
			continue;
		takers[i].credit -= max_weight;
		slot_take(maglev, &takers[i], (uint32_t)i);
		n_taken++;
	}
}

int key_maglev_init(struct key_maglev *maglev, const struct key_table_member *members,
		    size_t n_members)
{
	CLEANUP(free_drop) struct taker *takers = calloc(n_members, sizeof(*takers));

	maglev->slots = calloc(SLOTS, sizeof(*maglev->slots));
	if (!maglev->slots || !takers)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < SLOTS; i++)
		maglev->slots[i] = UINT32_MAX;
	for (size_t i = 0; i < n_members; i++) {
		takers[i].slot = (uint32_t)(key_draw(&members[i], 1) % SLOTS);
		takers[i].step = (uint32_t)(key_draw(&members[i], 2) % (SLOTS - 1)) + 1;
	}
	slots_fill(maglev, takers, members, n_members);
	return 0;
}

void key_maglev_fini(struct key_maglev *maglev)
{
	free(maglev->slots);
}

uint32_t key_maglev_find(const struct key_maglev *maglev, uint64_t hash)
{
	return maglev->slots[hash % SLOTS];
}
