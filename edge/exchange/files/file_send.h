/* SPDX-License-Identifier: Apache-2.0
 *
 * file_send: serves a static file from a route's directory. file_stage.c finds it and file_send.c
 * sends it. An exchange on such a route has one struct file_send, in its arena.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"
#include "edge/http/range.h"

struct file_job;

struct file_send {
	struct span path;             /* the request's, normalized; empty: names no file */
	struct span name;             /* the file to find: `path`, or the result of `rewrite` */
	struct file_job *job;         /* a pending disk access, or NULL */
	struct file *file;            /* a reference; NULL: none was found */
	struct file *body_file;       /* `file`, or its precompressed copy */
	uint64_t at, end;             /* the unsent part of the current range */
	uint64_t readahead_end;       /* the end of the last read-ahead */
	struct selected_parts *parts; /* in the arena; NULL: a single range */
	struct chain body;            /* read, but not yet sent */
	bool ended;                   /* the responder has all of it */
	bool is_rerouted;             /* by `fallback` or `reroute_index`; this happens once */
	struct loop_timer retry;      /* runs when no block was available */
	struct loop *loop;
	struct loop_task first_chunk; /* of a large file */
	struct exchange_cleanup cleanup;
};

/* `path` is the file_path of route_select(). Errors: -ENOBUFS. */
int file_stage_begin(struct exchange *x, struct span path);
enum exchange_step step_file(struct exchange *x);
extern const struct response_source file_response_source;

/* Work in the thread pool for an exchange, which may end first. */
struct file_job {
	struct job job;
	struct exchange *x; /* NULL: it has ended */
	/* Frees the job on the worker's thread. `x` is NULL if the result is no longer needed. */
	void (*done)(struct file_job *job, struct exchange *x);
};

/* Takes ownership; `done` resumes the exchange. Errors: -EAGAIN, and the caller keeps the job. */
int file_job_submit(struct exchange *x, struct file_job *job);
