/* SPDX-License-Identifier: Apache-2.0
 *
 * fill_priv: the state that fill.c, fill_head.c and fill_body.c share.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/obj.h"
#include "core/event/loop.h"
#include "edge/cache/body.h"
#include "edge/exchange/cache/fill.h"
#include "edge/exchange/cache/inflight_wakeup.h"
#include "edge/exchange/state_machine/api.h"

#define FILL_KIND OBJ_KIND('f', 'i', 'l', 'l')

struct fill {
	uint32_t kind;
	LIST_ENTRY(fill) link; /* ctx->fills */
	struct worker_context *ctx;
	struct worker_config *config; /* a reference */
	const struct cache_rules *rules;
	struct cache_inflight *inflight; /* a reference; NULL: it has ended */
	struct cache_key key;
	struct cache_object *stored; /* a reference */
	struct fill_slice slice;
	struct http_head cache_req, request;
	struct addr from, to;
	struct exchange *leader; /* NULL: none, or detached */
	struct fetch *fetch;     /* NULL: the leader took it over */
	struct cache_writer writer;
	bool filling;
	/* the object is only for the client that requested it, and is not stored */
	bool is_private;
	bool is_oversized;   /* too large to store; only the current readers get the rest */
	uint64_t window_end; /* the offset at which to wait for those readers */
	uint64_t length;     /* of a slice whose memory could not be reserved, or 0 */
	uint64_t reserved;
	struct wakeup *wakeup; /* owned; signals that the readers caught up */
	int64_t requested_s;
	struct loop_task task; /* starts the body, or frees the fill */
	struct arena arena;
};

static inline int64_t fill_now_s(const struct fill *fill)
{
	return loop_wall_s(fill->ctx->loop);
}

static inline bool fill_is_slice(const struct fill *fill, const struct http_head *head)
{
	return fill->slice.bytes && head->status == 206;
}

/* Releases the in-flight fetch, and schedules the end of the fill. */
void fill_release(struct fill *fill);

/* Handles the response head: revalidates the stored object, serves it stale after an error, passes
 * the response to the leader, or starts a new object. */
void fill_on_head(void *arg, struct http_head *head, bool end);
/* Handles a fetch that failed before its head. The stored object may be served stale. */
void fill_on_failure(struct fill *fill, enum close_reason reason);

/* Returns false if the object is too large to store, and otherwise reserves its memory. An unknown
 * length is checked as the body arrives. It may mark the head's length as unknown. */
bool fill_reserve_size(struct fill *fill, struct http_head *head);
/* Ends the body. The object is stored, or marked as broken if it is truncated. */
void fill_body_end(struct fill *fill);
/* Marks the object as broken. */
void fill_body_fail(struct fill *fill);
void fill_on_body(void *arg, struct chain *body, bool end);
void fill_on_trailers(void *arg, const struct http_head *trailers);
