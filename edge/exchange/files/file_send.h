/* SPDX-License-Identifier: Apache-2.0
 *
 * file_send: a file of a route's folder answers: it is looked for (file_find.c), then goes out
 * (file_send.c). One an exchange of such a route, in its arena.
 */
#pragma once

#include "edge/exchange/machine/api.h"
#include "edge/http/conditional_range.h"

struct file_errand;

struct file_send {
	struct span path;             /* the request's, as it names a file; empty: it names none */
	struct span name;             /* what is looked for: the same, or what `rewrite` made */
	struct file_errand *errand;   /* waits for a disk for us; NULL: none does */
	struct file *file;            /* a reference; NULL: none was found */
	struct file *body_of;         /* the same, or a compressed one of it */
	uint64_t at, end;             /* of the body: the run of bytes under way */
	uint64_t warm_end;            /* up to here it was read lately */
	struct selected_parts *parts; /* in the arena; NULL: it is one run */
	struct chain body;            /* read, and not taken by the responder */
	bool ended;                   /* the responder has all of it */
	struct loop_timer retry;      /* when there was no block to read into */
	struct exchange_cleanup cleanup;
};

/* The request's path names a file: then the route is chosen by that name, for %61 is an `a` there.
 * Errors: -ENOBUFS. */
int file_path_find(struct exchange *x, struct span *ret_path);
/* FILE. */
enum exchange_step step_file(struct exchange *x);
extern const struct response_source file_source;

/* ---- errands --------------------------------------------------------------------------------- */

/* Something that is done on another thread for an exchange, which may end before it is. */
struct file_errand {
	struct errand errand;
	struct exchange *x; /* NULL: it has ended */
	/* On the worker's thread, also when nobody waits any more (x is NULL): gives back what the
	 * errand has, and frees it. */
	void (*done)(struct file_errand *errand, struct exchange *x);
};

/* Moved; the exchange is run by `done`. Errors: -EAGAIN; then it stays the caller's. */
int file_errand_send(struct exchange *x, struct file_errand *errand);
