/* SPDX-License-Identifier: Apache-2.0
 *
 * slices_priv: the state that slices.c (the response) and slices_lookup.c (one slice) share.
 */
#pragma once

#include "edge/cache/slice_validators.h"
#include "edge/exchange/cache/pinned_slices.h"
#include "edge/exchange/cache/slices.h"

struct slices {
	uint64_t bytes; /* of each slice */
	struct cache_key url_key;
	uint64_t latest_version; /* the origin's latest representation; 0: unknown */
	uint64_t version;        /* the representation being served; 0: no slice yet */
	uint64_t total_bytes;    /* its length */
	uint64_t index;          /* the slice being looked up or read */
	uint64_t at, end;        /* the unread range of the representation */
	struct http_head *head;  /* in the exchange's arena */
	bool in_lookup;          /* the lookup of slice `index` is in progress */
	bool is_reading;         /* slice `index` is being read */
	bool was_prefetched;     /* its fetch was a prefetch */
	bool started_prefetch;   /* this exchange started `prefetch` */
	unsigned n_tries, n_rounds;
	unsigned n_retries;              /* after slice `index` turned out broken */
	enum lookup_outcome outcome;     /* of the slice's lookup */
	enum close_reason reason;        /* why that failed */
	struct cache_inflight *prefetch; /* a reference, or NULL */
	uint64_t prefetch_index;
	struct pinned_slices pins;
	struct arena arena;
};

/* The result of a slice lookup. */
enum slice_result {
	SLICE_FOUND,    /* it is stored or in flight */
	SLICE_WAIT,     /* an event will resume the exchange */
	SLICE_AGAIN,    /* only inside slices_get() */
	SLICE_UNSLICED, /* the origin sent a shared response that is not a slice */
	SLICE_CHANGED,  /* a slice of another representation */
	SLICE_PASSED,   /* the response is not shared */
	SLICE_FAILED,   /* see `reason` */
};

static inline struct cache *slices_store(const struct exchange *x)
{
	return cache_rules_store(x->lookup->rules);
}
/* Is the whole response stored, or is the origin known not to serve ranges of it? */
bool slices_are_off(struct exchange *x, const struct cache_key *key,
		    const struct cache_found *found);
/* Is the object the slice `index`? */
bool slices_part(uint64_t slice_bytes, uint64_t index, const struct cache_object *object,
		 struct cache_part *ret_part);
/* Selects the slice for slices_get(). */
void slices_select(struct slices *slices, uint64_t index);
/* Looks up the selected slice. SLICE_FOUND and SLICE_UNSLICED set *ret_object to a reference. */
enum slice_result slices_get(struct exchange *x, struct cache_object **ret_object);
/* Returns the first unread slice, except for the one just found, that needs an origin. If there is
 * none, it returns the next one to read. */
uint64_t slices_first_missing(struct exchange *x);
/* Starts to read the slice and to prefetch the next. Returns false if its start was discarded. */
bool slices_open(struct exchange *x, struct cache_object *object);
