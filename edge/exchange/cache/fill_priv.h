/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_priv: what fill.c (its life), fill_head.c (what the head decides) and fill_body.c (what the
 * object grows by) share.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/obj.h"
#include "core/event/loop.h"
#include "edge/cache/body.h"
#include "edge/exchange/cache/fill.h"
#include "edge/exchange/cache/inflight_wakeup.h"
#include "edge/exchange/machine/api.h"

#define FILL_KIND OBJ_KIND('f', 'i', 'l', 'l')

struct fill {
	uint32_t kind;
	LIST_ENTRY(fill) link; /* env->fills */
	struct exchange_env *env;
	struct exchange_world *world; /* a reference */
	const struct cache_rules *rules;
	struct cache_flight *flight; /* a reference; NULL: it has ended */
	struct cache_key key;
	struct cache_object *stored; /* a reference */
	struct fill_slice slice;
	struct http_head asked, request;
	struct addr from, to;
	struct exchange *leader; /* NULL: none, or it has left */
	struct fetch *fetch;     /* NULL: handed over */
	struct cache_writer writer;
	bool filling;
	bool is_private;     /* the object is for the client whose request was sent: not stored */
	bool outgrown;       /* what comes is for those alone who read it now */
	uint64_t window_end; /* where to wait for them */
	uint64_t length;     /* of a slice that comes without room for all of it; 0: of none */
	uint64_t reserved;
	struct wake *wake; /* owned; how it waits for them */
	int64_t asked_at_s;
	struct loop_task task; /* the beginning of the body, or the end */
	struct arena arena;
};

static inline int64_t fill_now_s(const struct fill *fill)
{
	return loop_wall_s(fill->env->loop);
}

static inline bool fill_is_slice(const struct fill *fill, const struct http_head *head)
{
	return fill->slice.bytes && head->status == 206;
}

/* The flight is over, in whatever way: nobody hears of us any more. */
void fill_drop_flight(struct fill *fill);

/* ---- fill_head.c ----------------------------------------------------------------------------- */

/* What the fetch's events call. The head decides all: what is stored is as good as new, or a
 * failure is hidden, or it is passed on, or an object begins. */
void fill_on_head(void *arg, struct http_head *head, bool end);
/* There is no response; what is stored may serve. */
void fill_failed(struct fill *fill, enum close_reason reason);

/* ---- fill_body.c ----------------------------------------------------------------------------- */

/* Is the object's size one that we keep? One that is not known is found out. The memory of those on
 * their way is reserved. May say of the head that nobody knows its length. */
bool fill_size_fits(struct fill *fill, struct http_head *head);
/* All of it has come: it is kept, or it is not whole and broken. */
void fill_body_end(struct fill *fill);
/* Nothing more comes, and it is not whole. */
void fill_body_fail(struct fill *fill);
void fill_on_body(void *arg, struct chain *body, bool end);
void fill_on_trailers(void *arg, const struct http_head *trailers);
