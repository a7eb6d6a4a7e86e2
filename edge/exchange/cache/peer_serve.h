/* SPDX-License-Identifier: Apache-2.0
 *
 * peer_serve: the owner's side of the shared cache. Another edge's fill (fill_peer.h) runs through
 * the ordinary lookup, and gets one whole object or slice as it is stored. The client's edge
 * applies all response filters and, without SHARE_RANGE, ranges and conditions. Except for the
 * digest and the inline functions, these need x->peer_serve.
 */
#pragma once

#include "edge/exchange/cache/lookup.h"

/* In the exchange's arena. */
struct peer_serve {
	struct share_request request;
	uint64_t asked_seq;      /* for coherence_stamp() */
	struct fill_slice slice; /* `bytes` is 0 while the whole response is looked up */
};

/* For share_request.digest. */
uint64_t peer_serve_digest(const struct exchange *x);
/* Reads the other edge's request, before routing. Returns false if it must be declined. */
bool peer_serve_begin(struct exchange *x);
/* Call it once the key is known. Returns false if the request must be declined. */
bool peer_serve_admit(struct exchange *x);
/* lookup_find() for the requested object or slice. Errors: -ENOBUFS. */
int peer_serve_find(struct exchange *x, struct cache_found *ret_found);
/* Returns false if the other edge needs a newer object than this one. */
bool peer_serve_accepts(const struct exchange *x, const struct cache_object *object);
/* Turns the head into a 304 if the other edge has this body. It keeps all its headers. */
void peer_serve_select(const struct exchange *x, struct http_head *head);
/* Replaces all output filters' head hooks. Errors: -ENOBUFS. */
int peer_serve_on_head(struct exchange *x, struct http_head *head, unsigned points);

static inline bool peer_serve_has(const struct exchange *x, unsigned flags)
{
	return x->peer_serve && (x->peer_serve->request.flags & flags);
}
/* Is it another edge's fill, to which the client's range and conditions do not apply? */
static inline bool peer_serve_is_whole(const struct exchange *x)
{
	return x->peer_serve && !peer_serve_has(x, SHARE_RANGE);
}
