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
	FIRST_ROOM = 64,
	/* Sampling stops after MAX_SAMPLES conns, or MAX_FOUND evictable ones. If a quarter of the
	 * conns are idle, it finds none once in 100 million times. */
	MAX_ASKED = 64,
	MAX_FOUND = 16,
};

struct crowd_counts {
	_Atomic uint32_t of[N_COUNTS];
};

int crowd_counts_new(struct crowd_counts **ret_counts)
{
	*ret_counts = calloc(1, sizeof(**ret_counts));
	return *ret_counts ? 0 : err_new(-ENOMEM);
}

void crowd_counts_free(struct crowd_counts *counts)
{
	free(counts);
}

_Atomic uint32_t *crowd_count_of(struct crowd_counts *counts, const struct prefix *client)
{
	if (client->len == 0)
		return NULL;
	return &counts->of[hash_keyed(span_of(client->ip, client->len)) % N_COUNTS];
}

void crowd_init(struct crowd *crowd)
{
	*crowd = (struct crowd){ 0 };
	rng_seed_os(&crowd->rng);
}

void crowd_fini(struct crowd *crowd)
{
	MUST(crowd->n == 0);
	free(crowd->conns);
	crowd->conns = NULL;
	crowd->room = 0;
}

int crowd_join(struct crowd *crowd, struct conn *conn)
{
	struct crowd_member *member = conn_crowd_member(conn);

	MUST(!member->crowd);
	if (crowd->n == crowd->room) {
		uint32_t room = MAX(crowd->room * 2, (uint32_t)FIRST_ROOM);
		struct conn **conns = reallocarray(crowd->conns, room, sizeof(struct conn *));
		if (!conns)
			return err_new(-ENOMEM);
		crowd->conns = conns;
		crowd->room = room;
	}
	*member = (struct crowd_member){ .crowd = crowd, .at = crowd->n };
	crowd->conns[crowd->n++] = conn;
	return 0;
}

void crowd_leave(struct crowd_member *member)
{
	struct crowd *crowd = TAKE(member->crowd);

	if (!crowd)
		return;
	struct conn *last = crowd->conns[--crowd->n];
	if (member->at == crowd->n)
		return;
	crowd->conns[member->at] = last;
	conn_crowd_member(last)->at = member->at;
}

int conn_join(struct conn *conn, struct crowd *crowd, _Atomic uint32_t *count)
{
	int r = crowd ? crowd_join(crowd, conn) : 0;

	if (r == 0)
		conn->count = count;
	return err_pass(r);
}

struct crowd_member *conn_crowd_member(struct conn *conn)
{
	return &conn->member;
}

static enum conn_ease conn_ask_to_leave(struct conn *conn, bool leave)
{
	MUST(conn->kind == CONN_KIND && conn->state != STATE_LINGERING);
	return conn->events->on_crowded ? conn->events->on_crowded(conn, conn->arg, leave)
					: CONN_STAYS;
}

static uint32_t conn_n_alike(const struct conn *conn)
{
	return conn->count ? atomic_load_explicit(conn->count, memory_order_relaxed) : 1;
}

bool crowd_make_room(struct crowd *crowd, uint32_t n_own)
{
	struct conn *best = NULL;
	uint64_t best_rank = 0;
	int n_found = 0;

	for (int i = 0; crowd->n && i < MAX_ASKED && n_found < MAX_FOUND; i++) {
		struct conn *conn = crowd->conns[rng_below(&crowd->rng, crowd->n)];
		enum conn_ease ease = conn_ask_to_leave(conn, false);
		uint32_t n_alike = conn_n_alike(conn);
		if (ease == CONN_STAYS || n_alike < n_own)
			continue;
		n_found++;
		uint64_t rank = (uint64_t)n_alike << 2 | ease;
		if (rank > best_rank) {
			best = conn;
			best_rank = rank;
		}
	}
	if (best)
		conn_ask_to_leave(best, true);
	return best != NULL;
}
