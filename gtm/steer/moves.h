/* SPDX-License-Identifier: Apache-2.0
 *
 * moves: records when DNS stopped sending some of a service's clients to a region's edges, so that
 * those edges can close the clients' connections (edge/follow/follow.h). It compares consecutive
 * steer tables, and so needs no knowledge of the cause. Control thread only.
 */
#pragma once

#include "cluster/model/dns_move.h"
#include "gtm/steer/steer.h"

struct moves;

struct moves *moves_new(mono_t now);  /* NULL: out of memory */
void moves_free(struct moves *moves); /* NULL is fine */

/* Call for each new table, with the previous one or NULL. Returns 1 if edges should ask again.
 * Errors: -ENOMEM; all moves are then forgotten. */
int moves_update(struct moves *moves, const struct steer_table *before,
		 const struct steer_table *table, mono_t now);

/* The functions below take the last table. */
struct moves_edge {
	const char *name;
	size_t region;
};
/* False: the edge has lost no client of the service lately. */
bool moves_get(const struct moves *moves, const struct steer_table *table, size_t service,
	       const struct moves_edge *edge, mono_t now, struct dns_move *ret_move);
/* Whether DNS sends the client to the edge, if the client is steered by its own address. Sets
 * *ret_is_universal if every client gets that result. */
enum dns_place moves_place(const struct moves *moves, const struct steer_table *table,
			   size_t service, const struct moves_edge *edge, const struct addr *client,
			   bool *ret_is_universal);
