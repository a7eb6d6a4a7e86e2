/* SPDX-License-Identifier: Apache-2.0
 *
 * key_stage: a table, and the keys 1, 2, 3 ... by their hashes, for the tests of both kinds.
 */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/balance/pick_consistent_hash.h"

enum { KEY_STAGE_KEYS = 100000, KEY_STAGE_MAX = 100 };

struct key_stage {
	enum chash_kind kind;
	struct chash_member members[KEY_STAGE_MAX];
	size_t n;
	struct chash *table;
};

static inline void key_stage_make(struct key_stage *stage)
{
	chash_free(TAKE(stage->table));
	assert_int_equal(chash_new(stage->kind, stage->members, stage->n, &stage->table), 0);
}

static inline void key_stage_open(struct key_stage *stage, enum chash_kind kind, size_t n)
{
	*stage = (struct key_stage){ .kind = kind, .n = n };
	for (size_t i = 0; i < n; i++)
		stage->members[i] = (struct chash_member){ (i + 1) * 1000003, 1 };
	key_stage_make(stage);
}

static inline void key_stage_close(struct key_stage *stage)
{
	chash_free(stage->table);
}

static inline uint64_t key_stage_hash(uint64_t key)
{
	return hash_fixed(span_of(&key, sizeof(key)), 0);
}

/* The id of who has that key. */
static inline uint64_t key_stage_find(const struct key_stage *stage, uint64_t key)
{
	uint32_t place = chash_find(stage->table, key_stage_hash(key));

	assert_true(place < stage->n);
	return stage->members[place].id;
}

static inline size_t key_stage_keys_of(const struct key_stage *stage, size_t member)
{
	size_t n = 0;

	for (uint64_t key = 0; key < KEY_STAGE_KEYS; key++)
		n += key_stage_find(stage, key) == stage->members[member].id;
	return n;
}

/* Without that member: how many keys find another, and how many of these were not its own. */
static inline size_t key_stage_leave(struct key_stage *stage, size_t gone, size_t *ret_needless)
{
	struct key_stage less = *stage;
	uint64_t id = stage->members[gone].id;
	size_t n_moved = 0, n_own = 0;

	less.table = NULL;
	less.n--;
	for (size_t i = gone; i < less.n; i++)
		less.members[i] = less.members[i + 1];
	key_stage_make(&less);
	for (uint64_t key = 0; key < KEY_STAGE_KEYS; key++) {
		n_own += key_stage_find(stage, key) == id;
		n_moved += key_stage_find(stage, key) != key_stage_find(&less, key);
	}
	key_stage_close(&less);
	*ret_needless = n_moved - n_own;
	return n_moved;
}

static inline size_t key_stage_moved(struct key_stage *stage, size_t gone)
{
	size_t needless;

	return key_stage_leave(stage, gone, &needless);
}

static inline size_t key_stage_moved_needlessly(struct key_stage *stage, size_t gone)
{
	size_t needless;

	key_stage_leave(stage, gone, &needless);
	return needless;
}

/* The largest share, in thousandths of the mean. */
static inline size_t key_stage_max_share_permille(const struct key_stage *stage)
{
	size_t n[KEY_STAGE_MAX] = { 0 }, most = 0;

	for (uint64_t key = 0; key < KEY_STAGE_KEYS; key++)
		n[chash_find(stage->table, key_stage_hash(key))]++;
	for (size_t i = 0; i < stage->n; i++)
		most = MAX(most, n[i]);
	return most * 1000 * stage->n / KEY_STAGE_KEYS;
}
