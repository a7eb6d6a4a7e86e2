/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_request: what an operator wants forgotten, in the words of the stores that may hold it. A
 * URL becomes the keys that routes make of it; a tag, or all, is for every store. The control
 * thread's.
 *
 * Whoever numbers his purges may send each as often as he likes (edge/cache/purge_sources.h). A
 * store remembers what it has heard as long as it remembers what it holds.
 */
#pragma once

#include "edge/conf/compiled.h"

enum { EDGE_PURGE_ERROR_MAX = 256 };

struct edge_purge {
	enum purge_kind kind;
	enum purge_how how;
	struct span text;   /* URL or prefix: "https://www.example.com/a?b", or "//…" for both
			       schemes; a tag */
	struct span source; /* who numbers it; empty: nobody does */
	uint64_t number;    /* from 1 */
	uint64_t after;     /* his one before it: mostly number - 1 */
};

enum edge_purge_outcome {
	EDGE_PURGE_DONE = 0,
	EDGE_PURGE_KNOWN = 1, /* it was done before */
	/* One before it is missing in a store, says `reterr`: nothing was done. To be sent again
	 * when that has come; or it is one of all, which stands for whatever is missing. */
	EDGE_PURGE_GAP = 2,
};

/* Corrects what an operator typed, before it is applied or sent to other edges: a trailing `*`
 * makes a prefix purge, and a fragment is dropped. Errors: -EINVAL with `reterr`, for a text that
 * would match nothing. */
int edge_purge_normalize(struct edge_purge *purge, char *reterr);
/* It holds when this returns. *ret_n: how many records were made; 0: no route stores anything that
 * it could mean. Errors: -EINVAL with `reterr` (EDGE_PURGE_ERROR_MAX), -ENOMEM, -EMSGSIZE;
 * -ENOBUFS: too many sources. */
int edge_purge(const struct edge_plan *plan, const struct edge_purge *purge, unsigned *ret_n,
	       char *reterr);
/* 0: it is well said, and its host is served here. Errors: -EINVAL with `reterr`, -ENOMEM. */
int edge_purge_check(const struct edge_plan *plan, const struct edge_purge *purge, char *reterr);
/* One with a number that can mean nothing here counts as done. Errors: as edge_purge(). */
int edge_purge_pass(const struct edge_plan *plan, const struct edge_purge *purge);
