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
	uint64_t asked_in;        /* control thread only: the GTMs' state when it was asked */
};

struct follow_move {
	uint64_t service; /* follow_service_key() */
	struct dns_move move;
	mono_t out_since;
};

struct follow_moves {
	struct snapshot snapshot;
	struct follow_slot *slots; /* borrowed; FOLLOW_SLOTS */
	mono_t drained_since;      /* the edge itself drains; MONO_NEVER: it does not */
	size_t n;
	struct follow_move all[]; /* sorted by follow_move_compare() */
};

uint64_t follow_service_key(const char *name);
int follow_move_compare(const void *a, const void *b);
/* NULL: none. `moves` may be NULL. */
const struct follow_move *follow_find(const struct follow_moves *moves, uint64_t service);
struct addr follow_slot_addr(const struct follow_slot *slot);

/* Any worker. */
bool follow_should_close(const struct follow_moves *moves, const char *service,
			 const struct addr *client, mono_t opened, mono_t now);
