/* SPDX-License-Identifier: Apache-2.0
 *
 * reload_priv: declarations shared by reload.c and reload_admin.c.
 */
#pragma once

#include "core/conf/conf_json.h"
#include "core/event/thread_pool.h"
#include "core/process/reload.h"

/* One reload or dry run, from the request to the result. */
struct attempt {
	STAILQ_ENTRY(attempt) link;
	char file[PATH_MAX];
	struct buf text;      /* the request body; empty: `file` is read */
	struct conf *conf;    /* owned until the program gets it */
	struct errand errand; /* reads, parses and compares it */
	struct reload *reload;
	bool is_reading; /* the job owns it */
	int read_r;
	bool is_trial;
	bool is_from_afar;         /* a dry run for a client without access to local files */
	struct admin_later *later; /* NULL: no client waits */
	/* Owned; NULL until it is read, or if it is invalid: */
	json_t *tree, *changes;
	json_t *restart; /* the keys that would need a restart */
	/* From reload_end(): */
	int r;
	struct span said;
};

struct reload {
	struct loop *loop;
	const struct reload_program *program;
	void *arg;
	char path[PATH_MAX - sizeof(RELOAD_STAGED)]; /* absolute */
	uint64_t program_stamp;                      /* of the running executable */
	uint8_t salt[SIPHASH_KEY_BYTES];
	const struct conf *first, *running;  /* borrowed from the compiled configurations */
	json_t *first_tree, *tree, *restart; /* owned */
	enum { RELOAD_EARLY, RELOAD_OPEN, RELOAD_STOPPED } phase;
	struct attempt *begun; /* owned; NULL: none */
	STAILQ_HEAD(, attempt) waiting;
	size_t n_waiting;
	struct loop_timer next, look;
	struct quiet quiet;
	struct mailbox mailbox;
	struct errands *reader;
	struct metric_block *metrics;
};

/* Queues a reload of the file's path plus `suffix`, for a later iteration. NULL: out of memory. */
struct attempt *reload_enqueue(struct reload *reload, const char *suffix);
/* Describes a result r != 0. */
const char *reload_reason(int r);
/* Responds to the waiting admin client, if there is one. */
void reload_answer(struct attempt *attempt);
