/* SPDX-License-Identifier: Apache-2.0
 *
 * peer_problems: fetches the other members' own problems, on demand. Members with equal problems
 * gossip the same digest, so one request serves them all, and a healthy member gets none. Control
 * thread.
 */
#pragma once

#include "cluster/rpc/rpc_client.h"
#include "daemon/problems/problem_list.h"

/* Different lists, the most severe first. The members with further ones are only named. */
enum { PEER_PROBLEMS_MAX_LISTS = 128 };

struct peer_problems;

/* `on_fetched` runs when the last request has ended. NULL: out of memory. */
struct peer_problems *peer_problems_new(struct rpc *rpc, void (*on_fetched)(void *arg), void *arg);
void peer_problems_free(struct peer_problems *peers); /* NULL is fine */
/* Requests the lists that are missing. Returns true while a list's first request is in flight. */
bool peer_problems_fetch(struct peer_problems *peers, const struct view *view);
/* Adds what has been fetched, and names the members whose list is missing. */
void peer_problems_report(struct peer_problems *peers, const struct view *view,
			  struct problem_list *list);
