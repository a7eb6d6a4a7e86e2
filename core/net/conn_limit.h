/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_limit: connections that strangers hold open, so that there is room for the next one.
 *
 * How many a client has is counted for all threads together, in a table of fixed size: a client's
 * place is a keyed hash of its address, and two that meet in one place are counted together. Among
 * 50,000 clients one in twenty shares its place, mostly with a client that has a connection or two.
 *
 * The crowd itself is a thread's own: when a place is wanted, some of its conns are taken by
 * chance, and of these the one closes that loses nothing by it and whose client has the most.
 * Conns that work are not touched, and none pays for being in a crowd while there is room.
 */
#pragma once

#include <stdatomic.h>

#include "core/base/addr.h"
#include "core/base/rng.h"

struct conn;

/* ---- how many a client has: any thread ---- */

struct crowd_counts;

/* 4 MiB, of which only those pages are used that clients fall into. Errors: -ENOMEM. */
int crowd_counts_new(struct crowd_counts **ret_counts);
void crowd_counts_free(struct crowd_counts *counts); /* NULL is fine */
/* Where the clients of this prefix are counted; NULL: it is none (a unix socket's). */
_Atomic uint32_t *crowd_count_of(struct crowd_counts *counts, const struct prefix *client);

/* ---- who is there: the thread's own ---- */

/* What a conn's part in a crowd is; lies in the conn. */
struct crowd_member {
	struct crowd *crowd; /* NULL: in none */
	uint32_t at;
	/* Of whoever times the crowd's round trips. */
	uint32_t time_at_s : 31; /* 0: never */
	uint32_t is_nudged : 1;
};

struct crowd {
	struct conn **conns; /* in no order; owned */
	uint32_t n, room;
	struct rng rng;
};

void crowd_init(struct crowd *crowd);
void crowd_fini(struct crowd *crowd); /* all have left */
/* Errors: -ENOMEM. */
int crowd_join(struct crowd *crowd, struct conn *conn);
void crowd_leave(struct crowd_member *member); /* in none: nothing happens */
/* Closes one for a client that has so many itself: never one of a client that has fewer. False:
 * nobody was found who would lose nothing. */
bool crowd_make_room(struct crowd *crowd, uint32_t n_own);
