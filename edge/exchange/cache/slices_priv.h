/* SPDX-License-Identifier: Apache-2.0
 *
 * slices_priv: the state that slices.c (the response) and slices_lookup.c (one slice) share.
 */
#pragma once

#include "edge/cache/partial.h"
#include "edge/exchange/cache/slices.h"

struct slices {
	uint64_t bytes; /* of each slice */
	struct cache_key whole;
	uint64_t current;       /* the origin's latest representation; 0: unknown */
	uint64_t of;            /* the representation being served; 0: no slice yet */
	uint64_t complete;      /* its length */
	uint64_t index;         /* the slice being looked up or read */
	uint64_t at, end;       /* the unread range of the representation */
	struct http_head *head; /* in the exchange's arena */
	bool looks;             /* the lookup of slice `index` is in progress */
	bool reads;             /* slice `index` is being read */
	bool retried;           /* it was truncated, and is being fetched again */
	bool was_ahead;         /* its fetch was a prefetch */
	bool ahead_is_own;      /* this exchange started `prefetch` */
	unsigned n_tries, n_rounds;
	enum lookup_outcome outcome; /* of the slice's lookup */
	enum close_reason reason;    /* why that failed */
	struct cache_flight *ahead;  /* a reference, or NULL */
	uint64_t ahead_index;
	struct arena arena;
};

/* The result of a slice lookup. */
enum slices_got {
	GOT_SLICE,   /* it is stored or in flight */
	GOT_WAIT,    /* an event will resume the exchange */
	GOT_AGAIN,   /* only inside slices_get() */
	GOT_WHOLE,   /* the origin sent a shared response that is not a slice */
	GOT_CHANGED, /* a slice of another representation */
	GOT_PASSED,  /* the response is not shared */
	GOT_FAILED,  /* see `reason` */
};

static inline struct cache *slices_store(const struct exchange *x)
{
	return cache_rules_store(x->lookup->rules);
}
/* Does the request bypass stored objects, by a rule or by no-cache? */
bool slices_are_alone(const struct lookup *lookup);
/* Is the object the slice `index`? */
bool slices_part(const struct slices *slices, uint64_t index, const struct cache_object *object,
		 struct cache_part *ret_part);
/* Selects the slice for slices_get(). */
void slices_look_for(struct slices *slices, uint64_t index);
/* Looks up the selected slice. SLICE_FOUND and SLICE_UNSLICED set *ret_object to a reference. */
enum slices_got slices_get(struct exchange *x, struct cache_object **ret_object);
/* Returns the first unread slice, except for the one just found, that needs an origin. If there is
 * none, it returns the next one to read. */
uint64_t slices_first_missing(struct exchange *x);
/* Starts to read the slice and to prefetch the next. Returns false if its start was discarded. */
bool slices_open(struct exchange *x, struct cache_object *object);
