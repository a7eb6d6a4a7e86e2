/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_limit: a set is an array, which allows random sampling. Removal moves the last conn into the
 * gap.
 */
#include "core/net/conn_limit.h"

#include <stdlib.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/net/conn_priv.h"

enum {
	N_COUNTS = 1 << 20,
	FIRST_CAPACITY = 64,
	/* Sampling stops after MAX_SAMPLES conns, or MAX_FOUND evictable ones. If a quarter of the
	 * conns are idle, it finds none once in 100 million times. */
	MAX_SAMPLES = 64,
	MAX_FOUND = 16,
};

struct conn_counts {
	_Atomic uint32_t of[N_COUNTS];
};

int conn_counts_new(struct conn_counts **ret_counts)
{
	*ret_counts = calloc(1, sizeof(**ret_counts));
	return *ret_counts ? 0 : err_new(-ENOMEM);
}

void conn_counts_free(struct conn_counts *counts)
{
	free(counts);
}

_Atomic uint32_t *conn_counts_find(struct conn_counts *counts, const struct prefix *client)
{
	if (client->len == 0)
		return NULL;
	return &counts->of[hash_keyed(span_of(client->ip, client->len)) % N_COUNTS];
}

void conn_set_init(struct conn_set *set)
{
	*set = (struct conn_set){ 0 };
	rng_seed_os(&set->rng);
}

void conn_set_fini(struct conn_set *set)
{
	MUST(set->n == 0);
	free(set->conns);
	set->conns = NULL;
	set->capacity = 0;
}

int conn_set_add(struct conn_set *set, struct conn *conn)
{
	struct conn_set_entry *entry = conn_get_set_entry(conn);

	MUST(!entry->set);
	if (set->n == set->capacity) {
		uint32_t capacity = MAX(set->capacity * 2, (uint32_t)FIRST_CAPACITY);
		struct conn **conns = reallocarray(set->conns, capacity, sizeof(struct conn *));
		if (!conns)
			return err_new(-ENOMEM);
		set->conns = conns;
		set->capacity = capacity;
	}
	*entry = (struct conn_set_entry){ .set = set, .index = set->n };
	set->conns[set->n++] = conn;
	return 0;
}

void conn_set_remove(struct conn_set_entry *entry)
{
	struct conn_set *set = TAKE(entry->set);

	if (!set)
		return;
	struct conn *last = set->conns[--set->n];
	if (entry->index == set->n)
		return;
	set->conns[entry->index] = last;
	conn_get_set_entry(last)->index = entry->index;
}

int conn_track(struct conn *conn, struct conn_set *set, _Atomic uint32_t *count)
{
	int r = set ? conn_set_add(set, conn) : 0;

	if (r == 0)
		conn->count = count;
	return err_pass(r);
}

struct conn_set_entry *conn_get_set_entry(struct conn *conn)
{
	return &conn->set_entry;
}

static enum conn_evictability conn_evict(struct conn *conn, bool evict)
{
	MUST(conn->kind == CONN_KIND && conn->state != STATE_LINGERING);
	return conn->events->on_evict ? conn->events->on_evict(conn, conn->arg, evict) : CONN_BUSY;
}

static uint32_t conn_client_count(const struct conn *conn)
{
	return conn->count ? atomic_load_explicit(conn->count, memory_order_relaxed) : 1;
}

bool conn_set_can_evict(struct conn_set *set)
{
	for (int i = 0; set->n && i < MAX_SAMPLES; i++) {
		if (conn_evict(set->conns[rng_below(&set->rng, set->n)], false) != CONN_BUSY)
			return true;
	}
	return false;
}

bool conn_set_evict_one(struct conn_set *set, uint32_t min_client_conns)
{
	struct conn *best = NULL;
	uint64_t best_rank = 0;
	int n_found = 0;

	for (int i = 0; set->n && i < MAX_SAMPLES && n_found < MAX_FOUND; i++) {
		struct conn *conn = set->conns[rng_below(&set->rng, set->n)];
		enum conn_evictability evictability = conn_evict(conn, false);
		uint32_t n_client_conns = conn_client_count(conn);
		if (evictability == CONN_BUSY || n_client_conns < min_client_conns)
			continue;
		n_found++;
		uint64_t rank = (uint64_t)n_client_conns << 2 | evictability;
		if (rank > best_rank) {
			best = conn;
			best_rank = rank;
		}
	}
	if (best)
		conn_evict(best, true);
	return best != NULL;
}
