/* SPDX-License-Identifier: Apache-2.0
 *
 * consistent_hash: common code. A member's hashes depend only on its id, so all edges agree.
 */
#include "edge/balance/consistent_hash.h"

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/balance/consistent_hash_priv.h"

#define TABLE_KIND OBJ_KIND('k', 'e', 'y', 't')

struct key_table {
	uint32_t kind;
	enum key_table_kind of;
	union {
		struct key_ring ring;
		struct key_maglev maglev;
	};
};

uint64_t key_draw(const struct key_table_member *member, uint64_t n)
{
	return hash_fixed(span_of(&member->id, sizeof(member->id)), n);
}

uint32_t key_max_weight(const struct key_table_member *members, size_t n_members)
{
	uint32_t max = 1;

	for (size_t i = 0; i < n_members; i++)
		max = MAX(max, members[i].weight);
	return max;
}

int key_table_new(enum key_table_kind kind, const struct key_table_member *members,
		  size_t n_members, struct key_table **ret_table)
{
	struct key_table *table = OBJ_NEW(struct key_table, TABLE_KIND);
	int r = 0;

	MUST(n_members > 0);
	if (!table)
		return err_new(-ENOMEM);
	table->of = kind;
	switch (kind) {
	case KEY_TABLE_RING:
		r = key_ring_init(&table->ring, members, n_members);
		break;
	case KEY_TABLE_MAGLEV:
		r = key_maglev_init(&table->maglev, members, n_members);
		break;
	}
	if (r < 0) {
		key_table_free(table);
		return err_pass(r);
	}
	*ret_table = table;
	return 0;
}

void key_table_free(struct key_table *table)
{
	if (!table)
		return;
	switch (table->of) {
	case KEY_TABLE_RING:
		key_ring_fini(&table->ring);
		break;
	case KEY_TABLE_MAGLEV:
		key_maglev_fini(&table->maglev);
		break;
	}
	OBJ_FREE(table);
}

uint32_t key_table_find(const struct key_table *table, uint64_t hash)
{
	MUST(table->kind == TABLE_KIND);
	switch (table->of) {
	case KEY_TABLE_RING:
		return key_ring_find(&table->ring, hash);
	case KEY_TABLE_MAGLEV:
		return key_maglev_find(&table->maglev, hash);
	}
	UNREACHABLE();
}
