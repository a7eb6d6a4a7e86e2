/* SPDX-License-Identifier: Apache-2.0
 *
 * follow: decides whether a request's connection should close because DNS has moved its client.
 *
 * The control thread sends the workers a snapshot of the recent moves. For each client network that
 * a move may affect, a worker leaves a question in a shared table, and the control thread fills in
 * the GTMs' answer. Workers take no lock and allocate nothing.
 */
#pragma once

#include <stdatomic.h>

#include "cluster/model/dns_move.h"
#include "core/base/addr.h"
#include "core/base/json.h"
#include "core/event/snapshot.h"

enum { FOLLOW_SLOTS = 8192 };

/* One client network (/24 or /56) of one service. A race can give a worker the answer for another
 * network, which at worst closes one connection early or late. */
struct follow_slot {
	_Atomic uint64_t key; /* claims the slot; 0: free */
	_Atomic uint64_t service, net;
	_Atomic int64_t since_ns; /* the question, or the last change of `place` */
	_Atomic uint32_t used_s;  /* 0: the question is not complete */
	_Atomic uint8_t place;    /* enum dns_place; 0: not answered */
	/* Control thread only: */
	bool is_identified; /* a GTM has steered the network by its own address */
	uint64_t asked_in;  /* the GTMs' state when it was asked */
};

struct follow_move {
	uint64_t service; /* dns_move_service_key() */
	struct dns_move move;
	mono_t out_since, out_until; /* the first and the last report of move.is_out */
};

struct follow_moves {
	struct snapshot snapshot;
	struct follow_slot *slots; /* borrowed; FOLLOW_SLOTS */
	mono_t drained_since;      /* the edge itself drains; MONO_NEVER: it does not */
	size_t n;
	struct follow_move all[]; /* sorted by service */
};

/* Adds the list "moves" of a GTM's response to `old`; either may be NULL. The caller sets `slots`
 * and `drained_since`. A report of is_out from before `outs_from` has lapsed. NULL: out of memory.
 */
struct follow_moves *follow_merge(const struct follow_moves *old, const json_t *list,
				  mono_t outs_from, mono_t now);
/* NULL: none. `moves` may be NULL. */
const struct follow_move *follow_find(const struct follow_moves *moves, uint64_t service);
struct addr follow_slot_addr(const struct follow_slot *slot);

/* What the GTMs have answered to one slot's question. */
struct follow_answer { /* zero-initialized */
	bool is_here, is_unknown, is_elsewhere;
	bool is_identified, is_resolver, depends_on_client;
};
/* Takes the two letters of one GTM's response. */
void follow_answer_add(struct follow_answer *answer, uint8_t place, uint8_t asker);
/* Control thread. `its` is the move of the slot's service. */
void follow_answer_apply(const struct follow_answer *answer, const struct follow_move *its,
			 struct follow_slot *slot);

/* Any worker. */
bool follow_should_close(const struct follow_moves *moves, const char *service,
			 const struct addr *client, mono_t opened, mono_t now);
