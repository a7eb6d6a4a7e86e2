/* SPDX-License-Identifier: Apache-2.0
 *
 * lookup: the cache stage of an exchange: the key, the stored object, request collapsing and the
 * reader. An exchange on a caching route has one lookup, in its arena.
 */
#pragma once

#include "edge/cache/body_stream.h"
#include "edge/cache/cacheability_rules.h"
#include "edge/cache/load_from_disk.h"
#include "edge/cache/memory_store.h"
#include "edge/exchange/cache/fill.h"
#include "edge/exchange/cache/inflight_wakeup.h"
#include "edge/exchange/state_machine/api.h"
#include "edge/share/share_header.h"

/* The result, for Cache-Status (RFC 9211), the log and the metrics. */
/* clang-format off */
#define LOOKUP_OUTCOMES(X) \
	X(NONE,        "-")           /* the cache was not queried */ \
	X(HIT,         "hit")         /* stored, and fresh */ \
	X(STALE,       "stale")       /* stored, stale, and allowed to serve */ \
	X(REVALIDATED, "revalidated") /* the origin confirmed the stored one */ \
	X(MISS,        "miss")        /* fetched, and shared */ \
	X(COLLAPSED,   "collapsed")   /* joined another request's fetch */ \
	X(PASS,        "pass")        /* fetched for this client only */ \
	X(BYPASS,      "bypass")      /* by configuration, or by request */ \
	X(PEER,        "peer")        /* from another edge's cache; only from lookup_result() */
/* clang-format on */
enum lookup_outcome {
#define X(ID, word) LOOKUP_##ID,
	LOOKUP_OUTCOMES(X)
#undef X
		LOOKUP_N_OUTCOMES
};

struct selected_parts;
struct slices;

struct cache_lookup {
	const struct cache_rules *rules;
	struct cache_key key;
	struct cache_control control;           /* the request's */
	const struct cache_control *directives; /* &control; NULL if the route ignores it */
	enum lookup_outcome outcome;
	bool bypass, no_store;
	bool hits_only;       /* a drain: anything but a fresh hit leaves the stage */
	bool skips_disk;      /* the disk has refused a read */
	bool solo;            /* it joins no fetch, because another client's was unusable */
	bool is_impatient;    /* it joins no fetch, because its `lock_timeout` is used up */
	bool asks_range;      /* its fill requests only the client's range, from the key's owner */
	enum cache_pass pass; /* as last found; none for a slice */
	mono_t waits_since;   /* for other requests' fetches; MONO_NEVER: it has not waited */
	struct loop_timer wait_timer;
	struct cache_object *stored;       /* a reference; too stale to serve */
	struct cache_inflight *inflight;   /* a reference */
	bool is_leader;                    /* this exchange started `inflight` */
	struct fill *fill;                 /* NULL: none, or it has ended */
	struct wakeup *wakeup;             /* owned; waits for `inflight` */
	struct cache_reader reader;        /* valid once an object is selected */
	struct body_stream *stream;        /* owned; NULL unless `reader` needs I/O */
	struct chain body;                 /* read, but not yet sent */
	struct http_head *private_headers; /* for this client only; in the arena, or NULL */
	struct selected_parts *parts;      /* in the arena; NULL: a single range */
	struct slices *slices;             /* in the arena; NULL: not sliced */
	bool served;                       /* the response comes from `reader` */
	bool lacks_stream;                 /* there was no memory to read the body from its file */
	bool is_reader;                    /* it is registered as a reader of `inflight` */
	bool trailers_sent;                /* also set if there are none */
	struct addr origin;                /* of the fill; len 0: none */
	uint32_t n_tries;
	unsigned n_rounds;
	enum { PEER_USE_UNKNOWN, PEER_USE_ALLOWED, PEER_USE_NEVER } peer_use;
	enum share_result peer_result; /* valid with `peer_name` */
	const char *peer_name;         /* the edge that answered this request's fill, or NULL */
	struct exchange_cleanup cleanup;
};

static inline int64_t lookup_now_s(const struct exchange *x)
{
	return loop_wall_s(x->ctx->loop);
}
/* Does the request bypass stored objects, by a rule or by no-cache? */
static inline bool lookup_is_bypass(const struct cache_lookup *lookup)
{
	return lookup->bypass ||
	       (lookup->directives && cache_control_has(lookup->directives, CACHE_NO_CACHE));
}
/* The outcome as it is reported, which includes the other edge's. */
static inline enum lookup_outcome lookup_result(const struct cache_lookup *lookup)
{
	if (!lookup->peer_name || lookup->peer_result > SHARE_COLLAPSED)
		return lookup->outcome;
	return lookup->peer_result == SHARE_STALE ? LOOKUP_STALE : LOOKUP_PEER;
}
/* The key's text without the slice and the variant. */
struct span lookup_base_key(const struct exchange *x);
/* May a cache answer this request? An unsafe one goes to the origin, and invalidates its URL. */
bool lookup_applies(const struct http_head *request);
bool lookup_is_hit(const struct exchange *x); /* needs x->lookup */
void lookup_count(const struct exchange *x);
void lookup_describe(const struct exchange *x, struct request_info *info);

enum exchange_step step_lookup(struct exchange *x);
/* cache_find() for `key`, without an object that this route must not serve. Errors: -ENOBUFS. */
int lookup_find(struct exchange *x, struct cache_key *key, struct arena *arena,
		struct cache_found *ret_found);
/* May this request use the object of another request's fetch? Only if the cache could have served
 * it that object (RFC 9111 4). */
bool lookup_may_reuse(const struct exchange *x, struct cache_object *object);
/* Is it this request's variant? It may be the first to show the URL's Vary, which extends `key`. */
bool lookup_is_own_variant(struct exchange *x, struct cache_key *key, struct arena *arena,
			   const struct cache_object *object);
/* Returns false if the request must go to the origin despite this object. */
bool lookup_can_serve(struct exchange *x, struct cache_object *object);
enum lookup_wait { LOOKUP_WAITS, LOOKUP_CHANGED };
/* Resumes the exchange when the in-flight fetch leaves (state, filled). Returns LOOKUP_CHANGED if
 * it already has. Errors: -ENOMEM. */
int lookup_wait(struct exchange *x, enum inflight_state state, uint64_t filled);
/* inflight_get_state(), within `lock_timeout` unless the fetch is the request's own. After
 * INFLIGHT_PENDING, an event resumes the exchange. */
enum inflight_state lookup_await(struct exchange *x, bool is_own, struct cache_object **ret_object,
				 enum close_reason *ret_reason);
/* Like lookup_pass() with LOOKUP_PASS, but first tries to get a range from the key's owner. */
enum exchange_step lookup_pass_range(struct exchange *x);
/* Leaves the cache stage, so that the exchange fetches for this client only. */
enum exchange_step lookup_pass(struct exchange *x, enum lookup_outcome outcome);
/* Starts the fill for `inflight`, and takes over that reference. `leader`: this exchange waits for
 * it. `stored`: the object to revalidate, or NULL. `slice`: NULL for the whole response. Errors:
 * -ENOMEM, -ENOBUFS; the in-flight fetch has then failed. */
int lookup_fill_start(struct exchange *x, struct cache_inflight *inflight, bool leader,
		      struct cache_object *stored, const struct fill_slice *slice);
/* Counts a miss, and returns true below `min_uses`. A key's owner counts for all edges. */
bool lookup_is_rare(struct exchange *x, uint64_t slice_index);
/* May the disk cache have the object that memory lacks? */
bool lookup_may_load(const struct cache_lookup *lookup);
/* Fills `inflight` from the disk cache, without a leader. On failure, its waiters look up again. */
void lookup_load_start(struct exchange *x, struct cache_inflight *inflight);
/* Ends the reader and its stream. */
void lookup_close_reader(struct cache_lookup *lookup);
/* Stops waiting for the in-flight fetch, and releases it. */
void lookup_leave(struct exchange *x);
/* Undoes a lookup that has served nothing. It is neither counted nor logged. */
void lookup_discard(struct exchange *x);

/* ---- poisoning_defense.c ---- */

/* Builds the origin request for a shared response. Its host is normalized as in the key. */
int build_shared_request(struct exchange *x, struct arena *arena, struct http_head *ret_upstream);
/* Would that request lack a range, a condition, a header or a parameter of the client's? */
bool shared_request_differs(struct exchange *x);

/* ---- calls from the fill to its leader ---- */

/* An origin has responded. */
void lookup_on_response(struct exchange *x, const struct fetch *fetch);
/* Keeps the headers of a shared response that only this client gets. Errors: -ENOBUFS. */
int lookup_keep_private(struct exchange *x, const struct http_head *headers);
/* The response is for this client only. The exchange takes over the fetch and its head. */
void lookup_hand_over(struct exchange *x, struct fetch *fetch, struct http_head *head, bool end);
void lookup_fill_ended(struct exchange *x);
/* After an origin failure, serves the stored object and stops waiting, if stale-if-error allows it
 * for this client (RFC 5861 4). */
bool lookup_try_stale(struct exchange *x);
/* The same after lookup_discard(). It searches only the memory cache. */
bool lookup_find_stale(struct exchange *x);

/* The head hook for uncached responses. A successful unsafe request invalidates its URL (RFC 9111
 * 4.4), and so does a HEAD that shows a different representation (4.3.5). */
int invalidate_on_response(struct exchange *x, const struct http_head *response);
