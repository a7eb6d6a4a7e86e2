/* SPDX-License-Identifier: Apache-2.0
 *
 * lookup: what an exchange has to do with the cache: the key, what is stored, whom it waits for,
 * and what it reads. One an exchange of a route that caches, in the exchange's arena.
 */
#pragma once

#include "edge/cache/disk_load.h"
#include "edge/cache/rules.h"
#include "edge/cache/store.h"
#include "edge/exchange/cache/fill.h"
#include "edge/exchange/cache/inflight_wakeup.h"
#include "edge/exchange/machine/api.h"

/* How the cache was of use, for Cache-Status (RFC 9211), the log and the counters. */
/* clang-format off */
#define LOOKUP_OUTCOMES(X) \
	X(NONE,        "-")           /* no cache was asked */ \
	X(HIT,         "hit")         /* stored, and fresh */ \
	X(STALE,       "stale")       /* stored, stale, and allowed to serve */ \
	X(REVALIDATED, "revalidated") /* stored, and the origin said that it still holds */ \
	X(MISS,        "miss")        /* an origin was asked, and its response is shared */ \
	X(COLLAPSED,   "collapsed")   /* somebody else had asked already */ \
	X(PASS,        "pass")        /* an origin's response for this client alone */ \
	X(BYPASS,      "bypass")      /* by configuration, or at the client's wish */
/* clang-format on */
enum lookup_outcome {
#define X(ID, word) LOOKUP_##ID,
	LOOKUP_OUTCOMES(X)
#undef X
		LOOKUP_N_OUTCOMES
};

struct selected_parts;
struct slices;

struct lookup {
	const struct cache_rules *rules;
	struct cache_key key;
	struct cache_control control;    /* the request's */
	const struct cache_control *say; /* it; NULL: it has none */
	enum lookup_outcome outcome;
	bool bypass, no_store;
	bool solo;                    /* it joins no flight: another client's was of no use */
	struct cache_object *stored;  /* a reference: not fresh enough */
	struct cache_flight *flight;  /* a reference */
	bool leads;                   /* we have begun it */
	struct fill *fill;            /* ours; NULL: none, or it has ended */
	struct wake *wake;            /* owned; how it waits for the flight */
	struct cache_reader reader;   /* once it is known what is served */
	struct chain body;            /* read, and not taken by the responder */
	struct http_head *own;        /* fields for this client alone; in the arena; NULL: none */
	struct selected_parts *parts; /* in the arena; NULL: the body is one run of bytes */
	struct slices *slices;        /* in the arena; NULL: one object answers */
	bool served;                  /* from the reader */
	bool reads;                   /* the flight knows that we do */
	bool trailed;                 /* the responder was told the trailers, if there are any */
	struct addr origin;           /* that the fill asked; len 0: none */
	uint32_t n_tries;
	unsigned n_rounds;
	struct exchange_cleanup cleanup;
};

/* Is this request one that a cache may answer? What changes something goes to the origin, and makes
 * what is stored of it untrue. */
bool lookup_applies(const struct http_head *request);
bool lookup_is_hit(const struct exchange *x); /* needs x->lookup */
void lookup_count(const struct exchange *x);
void lookup_describe(const struct exchange *x, struct facts *facts);

enum exchange_step step_lookup(struct exchange *x);
/* cache_find() for `key`, without an object that this route must not serve. Errors: -ENOBUFS. */
int lookup_find(struct exchange *x, struct cache_key *key, struct arena *arena,
		struct cache_found *ret_found);
/* May this request take the object of a flight that did not send its request? Only if the cache
 * could have served it the object (RFC 9111 4). */
bool lookup_may_reuse(const struct exchange *x, const struct cache_object *object);
/* A look at the flight: serve, go on alone, or wait. */
enum exchange_step lookup_watch(struct exchange *x);
enum lookup_wait { LOOKUP_WAITS, LOOKUP_CHANGED };
/* The exchange is run when the flight is not (state, filled) any more. LOOKUP_CHANGED: it is not
 * by now. Errors: -ENOMEM. */
int lookup_wait(struct exchange *x, enum flight_state state, uint64_t filled);
/* For this client alone. */
enum exchange_step lookup_ask_alone(struct exchange *x, enum lookup_outcome outcome);
/* This object, which may be the flight's. */
enum exchange_step lookup_serve(struct exchange *x, struct cache_object *object,
				enum lookup_outcome outcome);
/* Begins to fetch what the flight brings; its reference moves. `leader`: we wait for it. `stored`:
 * to be asked about; NULL: nothing is. `slice`: NULL: the whole. Errors: -ENOMEM, -ENOBUFS: the
 * flight has failed. */
int lookup_fill_start(struct exchange *x, struct cache_flight *flight, bool leader,
		      struct cache_object *stored, const struct fill_slice *slice);
/* The same from our own disk; then the flight is nobody's here. False: it is not there. */
bool lookup_load_start(struct exchange *x, struct cache_flight *flight);
/* It waits for nobody any more. */
void lookup_leave(struct exchange *x);

/* ---- what its fill says ---------------------------------------------------------------------- */

/* An origin has answered. */
void lookup_asked(struct exchange *x, const struct fetch *fetch);
/* Of a response that is shared these fields are for us alone. Errors: -ENOBUFS. */
int lookup_own_fields(struct exchange *x, const struct http_head *own);
/* The response is for us alone, and so is the fetch; its head has come. */
void lookup_hand_over(struct exchange *x, struct fetch *fetch, struct http_head *head, bool end);
void lookup_fill_ended(struct exchange *x);
/* The origin has failed: may what is stored serve this client after all (RFC 5861 4)? Then it does,
 * and waits for the flight no more. */
bool lookup_outlives(struct exchange *x);

/* An origin has answered this client alone. An unsafe request that has succeeded makes what is
 * stored of its URL untrue (RFC 9111 4.4), as does a HEAD that speaks of something else (4.3.5). */
int lookup_heard(struct exchange *x, const struct http_head *response);
