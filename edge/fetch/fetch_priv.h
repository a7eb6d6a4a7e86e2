/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_priv: what the parts of a fetch share: fetch.c (its life, its door, and what comes back),
 * fetch_next_origin.c (who is asked, and who after him), fetch_queue.c (until there is room),
 * fetch_body.c (the request's body, perhaps more than once) and fetch_connect.c (one origin is
 * asked).
 */
#pragma once

#include "core/base/obj.h"
#include "edge/balance/circuit_breaker.h"
#include "edge/balance/wait_queue.h"
#include "edge/fetch/fetch.h"

#define FETCH_KIND     OBJ_KIND('f', 'e', 't', 'c')
#define FETCH_TRY_KIND OBJ_KIND('f', 't', 'r', 'y')

/* clang-format off */
#define FETCH_TRY_STATES(X) \
	X(NONE)    /* nothing is under way                                           */ \
	X(CONNECT) /* a connection is being made, by us or by another fetch          */ \
	X(HEAD)    /* the request is on its way, the response's head has not come    */ \
	X(BODY)    /* the response's head has come                                   */
/* clang-format on */

enum fetch_try_state {
#define X(NAME) FETCH_TRY_##NAME,
	FETCH_TRY_STATES(X)
#undef X
};
enum { FETCH_TRY_N_STATES = FETCH_TRY_BODY + 1 };
const char *fetch_try_state_name(enum fetch_try_state state);
extern const unsigned fetch_try_may_follow[FETCH_TRY_N_STATES];

/* One origin is asked. */
struct fetch_try {
	uint32_t kind;
	enum fetch_try_state state;
	struct fetch *fetch;         /* that it is part of */
	struct pool_pick pick;       /* out while it is under way */
	struct origin *origin;       /* a reference; kept for those who ask who it was */
	struct conn *conn;           /* CONNECT: owned; NULL: we wait for another's */
	struct origin_wait wait;     /* CONNECT: for another's */
	struct requester *requester; /* HEAD, BODY: until it has failed or is done */
	mono_t sent_at;              /* the request */
	mono_t reusable_until;       /* BODY: the connection, by the origin's Keep-Alive header */
	bool on_kept;                /* on a connection that has served before */
	bool leads;                  /* others wait for the connection that we make */
	bool connecting, retrying;   /* counted as such, for the pool's breaker */
};

/* The request's body. */
struct fetch_body {
	struct body_buffer
		*held; /* what was taken of it, to be sent again; NULL: it passes through */
	bool own;      /* `held` is in our arena, else the subscriber's */
	bool whole;    /* its end is in `held` */
	bool sent;     /* that end, to the origin that is asked now */
	bool lost;     /* some has passed through: it cannot be sent again */
	const struct http_head *trailers; /* borrowed; NULL: none */
};

enum { FETCH_MAX_TRIES = 2 };

struct fetch {
	uint32_t kind;
	uint32_t n_refs; /* the subscriber's, and our own until we have ended */
	enum fetch_state state;
	enum close_reason reason; /* of the last try that failed */
	SLIST_ENTRY(fetch) stocked;
	LIST_ENTRY(fetch) link; /* while alone */
	struct exchange_env *env;
	struct exchange_world *world; /* a reference */
	struct exchange_pool *pool;
	const struct http_head *request;
	const struct fetch_events *events;
	void *subscriber; /* NULL: it has left */
	const struct addr *from, *to;
	struct pin_client client;
	struct pool_request choice;
	struct fetch_try tries[FETCH_MAX_TRIES];
	struct fetch_try *try; /* begun last, or the one whose response it is */
	struct fetch_body body;
	struct queue_place place; /* QUEUE */
	struct loop_task task;
	struct loop_timer timer; /* TRY: when another origin is to be asked, if none has answered */
	bool hedges;             /* that one is asked beside the first, and not instead */
	struct pool_tried tried;
	uint32_t n_tries, n_tries_before; /* in this pool, and in others */
	bool touched; /* by the last try that failed: its origin may have acted */
	bool spoken;  /* an interim response was handed on: no other origin may take over */
	bool logs_in; /* the request has NTLM, Negotiate or Kerberos credentials */
	bool tunnel, body_ended, response_ended;
	bool alone; /* the subscriber has left, and we end by ourselves */
	struct arena arena;
};

/* Must it stay off the connections that clients share? */
static inline bool fetch_is_private(const struct fetch *fetch)
{
	return fetch->logs_in || fetch->choice.pinned;
}

/* ---- fetch_connect.c
 * -------------------------------------------------------------------------------
 */

/* Asks the origin of try->pick. REASON_DONE: it is under way, and fetch_try_failed() or a response
 * follows. Else it could not begin; the pick is still out. */
enum close_reason fetch_try_begin(struct fetch_try *try);
/* Replaces try->origin by the client's private copy of it. False: out of memory. */
bool fetch_try_pin(struct fetch_try *try);
/* The same origin once more, by a connection that is new. */
enum close_reason fetch_try_repeat(struct fetch_try *try);
/* Not wanted any more. It may be in any state. `result` counts if no head has come. */
void fetch_try_drop(struct fetch_try *try, enum pool_result result);
/* It is over, and the origin has one less in hand. */
void fetch_try_end(struct fetch_try *try, enum pool_result result);
/* What a try that ended so says of its origin. */
enum pool_result fetch_try_result(enum close_reason reason);
/* May it be asked, by what its pool's breaker says? */
bool fetch_try_has_room(const struct fetch_try *try, bool is_retry);
void fetch_try_goto(struct fetch_try *try, enum fetch_try_state next);

/* ---- fetch_next_origin.c
 * ------------------------------------------------------------------------------
 */

/* IDLE: the first try begins, or waits in the queue, or the subscriber will hear why there is none.
 */
void fetch_next(struct fetch *fetch);
/* No head has come, and none will. `untouched`: as response_events.on_failed. */
void fetch_try_failed(struct fetch_try *try, enum close_reason reason, bool untouched);
/* A head with this status has come. True: another origin is asked instead, or is being asked, and
 * nobody is to hear of this one. */
bool fetch_passes_on(struct fetch_try *try, unsigned status);
/* Its origin is an edge, and has said that it will not serve this. */
void fetch_try_declined(struct fetch_try *try);
/* IDLE: as fetch_next(), in another pool. */
void fetch_turn(struct fetch *fetch, const struct fetch_detour *detour);
void fetch_on_timer(void *arg); /* of fetch->timer */
/* IDLE: the subscriber hears at the end of the turn that there is no response. */
void fetch_fail_later(struct fetch *fetch, enum close_reason reason);
/* One that is not under way; at most one is when this is asked. */
struct fetch_try *fetch_free_try(struct fetch *fetch);
/* Picks an origin for it. */
enum pool_outcome fetch_pick(struct fetch_try *try);
/* IDLE: that was the outcome: the try begins, or what else is to be done. */
void fetch_go_on(struct fetch_try *try, enum pool_outcome outcome);

/* It has ended for fetch->reason: its origin is not asked again. */
void fetch_try_over(struct fetch_try *try);
/* Its origin was picked for a retry. False: that would be one too many. */
bool fetch_affords(const struct fetch_try *try, enum retry_verdict verdict);

/* ---- fetch_hedge.c: of pools with latencies ----------------------------------------------------
 */

struct fetch_try *fetch_other_try(struct fetch_try *try); /* that is under way; NULL: none is */
/* So long after the first try a second begins; 0: none does. */
int64_t fetch_hedge_delay_us(const struct fetch *fetch);
void fetch_hedge(struct fetch *fetch);
/* As fetch_passes_on(), with two under way. */
bool fetch_hedge_passes_on(struct fetch_try *try, unsigned status);
/* This one's answer is the response. */
void fetch_hedge_settle(struct fetch_try *try);

/* ---- fetch_queue.c ------------------------------------------------------------------------------
 */

/* IDLE: it joins the queue, or fails. */
void fetch_wait(struct fetch *fetch);
void fetch_wait_end(struct fetch *fetch); /* QUEUE: it has left, or is to leave */
/* Who must have, or must not have, certain origins waits for them alone. */
bool fetch_is_choosy(const struct fetch *fetch);

/* ---- fetch_body.c ------------------------------------------------------------------------------
 */

void fetch_body_begin(struct fetch *fetch, const struct fetch_setup *setup);
/* What comes from now on is held, as far as the pool allows, if nothing has passed yet. */
void fetch_body_hold(struct fetch *fetch);
/* The same, unless its Content-Length already exceeds the limit. */
void fetch_body_hold_if_small(struct fetch *fetch);
/* Is there a body that may be too large to send a second time? */
bool fetch_body_may_be_lost(const struct fetch *fetch);
void fetch_body_end(struct fetch *fetch);
/* Another origin is to get it from the start. */
void fetch_body_again(struct fetch *fetch);
/* The response has begun: it will not be sent again. */
void fetch_body_settle(struct fetch *fetch);
/* The origin takes (more) of it: from what is held, then from the subscriber. */
void fetch_body_pump(struct fetch *fetch);
/* As fetch_send_body(). */
int fetch_body_send(struct fetch *fetch, struct chain *chain, bool end);

/* ---- fetch.c -----------------------------------------------------------------------------------
 */

void fetch_goto(struct fetch *fetch, enum fetch_state next);
/* It ends, and the subscriber hears why; from inside a callback alone. */
void fetch_fail(struct fetch *fetch, enum close_reason reason);
extern const struct response_events fetch_response_events; /* of a struct fetch_try */
