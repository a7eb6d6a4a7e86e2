/* SPDX-License-Identifier: Apache-2.0
 *
 * slices_priv: what slices.c (the response as a whole) and slices_lookup.c (one slice of it) share.
 */
#pragma once

#include "edge/cache/partial.h"
#include "edge/exchange/cache/slices.h"

struct slices {
	uint64_t bytes;         /* of each */
	struct cache_key whole; /* the URL's */
	uint64_t current;       /* the representation whose slices are current; 0: unknown */
	uint64_t of;            /* the representation that is served; 0: no slice was found */
	uint64_t complete;      /* its length */
	uint64_t index;         /* the slice that is looked for, or read */
	uint64_t at, end; /* what is yet to be read of the representation; at: of this slice too */
	struct http_head *head; /* in the exchange's arena */
	bool looks;             /* for the slice `index` */
	bool reads;             /* it */
	bool retried;           /* it broke off, and is asked for once more */
	bool was_ahead;         /* its flight was begun before it was needed */
	bool ahead_is_own;      /* the flight `ahead` was begun by this exchange */
	unsigned n_tries, n_rounds;
	enum lookup_outcome outcome; /* of the look */
	enum close_reason reason;    /* why it has failed */
	struct cache_flight *ahead;  /* a reference: brings the slice `ahead_index`; NULL: none */
	uint64_t ahead_index;
	struct arena arena;
};

/* What a look for a slice comes to. */
enum slices_got {
	GOT_SLICE,   /* it is there, or on its way */
	GOT_WAIT,    /* the exchange is run when there is news */
	GOT_AGAIN,   /* not to outside */
	GOT_WHOLE,   /* the origin has sent something that is no slice, for all who ask */
	GOT_CHANGED, /* a slice of another representation */
	GOT_PASSED,  /* nothing that is shared */
	GOT_FAILED,  /* `reason` */
};

/* ---- slices_lookup.c ------------------------------------------------------------------------- */

static inline struct cache *slices_store(const struct exchange *x)
{
	return cache_rules_store(x->lookup->rules);
}
/* The client wants what the origin says now. */
bool slices_are_alone(const struct lookup *lookup);
/* Is it this slice? */
bool slices_part(const struct slices *slices, uint64_t index, const struct cache_object *object,
		 struct cache_part *ret_part);
/* From now on slices_get() is about this one. */
void slices_look_for(struct slices *slices, uint64_t index);
/* The slice that is looked for; *ret_object is a reference, with GOT_SLICE and GOT_WHOLE alone. */
enum slices_got slices_get(struct exchange *x, struct cache_object **ret_object);
/* Of those that are yet to be read, but for the one that was found: the first that only an origin
 * has. If there is none, the one that is read next. */
uint64_t slices_first_missing(struct exchange *x);
/* Begins to read it, and to fetch the one behind it. False: its beginning has gone. */
bool slices_open(struct exchange *x, struct cache_object *object);
