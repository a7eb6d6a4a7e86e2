/* SPDX-License-Identifier: Apache-2.0
 *
 * thread_pool: threads for blocking work such as disk I/O, so that an event loop never waits.
 * Threads start on demand. A job runs on one of them, and returns to the loop by mail. Each loop
 * that needs a pool has its own.
 */
#pragma once

#include "core/event/mailbox.h"

/* Embedded in the struct that holds the job's data. */
struct job {
	TAILQ_ENTRY(job) link;
	void (*run)(struct job *job); /* on a pool thread */
	/* For fair queueing: a hash of the client, and the cost in the submitter's unit. A light
	 * client does not wait for a heavy one's backlog. Jobs of cost 0 run in order. */
	uint64_t client, cost;
	uint64_t start_tag; /* private */
	struct mail mail;   /* its fn then runs on the loop's thread, and owns the job */
};

struct thread_pool;

/* `mailbox` belongs to the submitting loop. Errors: -ENOMEM. */
int thread_pool_new(struct mailbox *mailbox, struct thread_pool **ret_pool);
/* For CPU-bound work: one thread, at a lower priority. */
int thread_pool_new_cpu(struct mailbox *mailbox, struct thread_pool **ret_pool);
/* Waits for running jobs. Queued jobs do not run, and their mails arrive as dropped. Call it before
 * the mailbox is closed. NULL is fine. */
void thread_pool_free(struct thread_pool *pool);
/* Takes the job. Errors: -EAGAIN if no thread exists or can start; the caller keeps the job. */
int thread_pool_submit(struct thread_pool *pool, struct job *job);
