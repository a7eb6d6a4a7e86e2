/* SPDX-License-Identifier: Apache-2.0
 *
 * splice: kernel pipes for zero-copy transfer between two conns without TLS, using conn_splice_in()
 * and then conn_splice_out().
 *
 * A pool belongs to one worker thread and has at most `max_pipes` pipes. That bounds the kernel
 * memory: a full pipe pins up to SPLICE_PIPE_BYTES, an empty one almost none. A caller that gets no
 * pipe copies the data instead.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>

#include <bsd/sys/queue.h>

enum {
	SPLICE_PIPE_BYTES = 1 << 20,
	/* The smallest size that is accepted from the kernel; a smaller pipe gains nothing. */
	SPLICE_MIN_BYTES = 256 << 10,
};

struct splice_pool;

struct splice_pipe {
	SLIST_ENTRY(splice_pipe) spare;
	struct splice_pool *pool;
	int in, out;      /* owned: the write end and the read end */
	size_t bytes;     /* currently in the pipe */
	size_t max_bytes; /* capacity; small packets fill it earlier */
};

/* Errors: -ENOMEM. */
int splice_pool_new(size_t max_pipes, struct splice_pool **ret_pool);
void splice_pool_free(struct splice_pool *pool); /* NULL is fine; no pipe may be in use */
/* 0 disables splicing. Pipes in use stay open until they are released. */
void splice_pool_set_max(struct splice_pool *pool, size_t max_pipes);
size_t splice_pool_n_in_use(const struct splice_pool *pool);

/* Returns an empty pipe, or NULL at the limit or if the kernel grants no large pipe. */
struct splice_pipe *splice_acquire(struct splice_pool *pool);
/* A pipe that still holds data is closed, and the data is lost. NULL is fine. */
void splice_release(struct splice_pipe *pipe);
