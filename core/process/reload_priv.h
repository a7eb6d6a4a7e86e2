/* SPDX-License-Identifier: Apache-2.0
 *
 * reload_priv: what reload.c and reload_admin.c share.
 */
#pragma once

#include "core/conf/conf_json.h"
#include "core/event/thread_pool.h"
#include "core/process/reload.h"

/* One configuration, from the wish to the verdict. */
struct attempt {
	STAILQ_ENTRY(attempt) link;
	char file[PATH_MAX];
	struct buf text;      /* what was sent; empty: `file` is read */
	struct conf *conf;    /* owned until the program gets it */
	struct errand errand; /* reads, parses and compares it */
	struct reload *reload;
	bool is_reading; /* the errand has it */
	int read_r;
	bool is_trial;
	bool is_from_afar;         /* a trial of a text whose sender has no right to our files */
	struct admin_later *later; /* NULL: nobody waits */
	/* Owned; NULL while it is not read, or wrong: */
	json_t *tree, *changes;
	json_t *restart; /* keys that wait for one, if this is taken */
	/* As reload_end() got them: */
	int r;
	struct span said;
};

struct reload {
	struct loop *loop;
	const struct reload_program *program;
	void *arg;
	char path[PATH_MAX - sizeof(RELOAD_STAGED)]; /* absolute */
	uint64_t program_stamp;                      /* of our executable */
	uint8_t salt[SIPHASH_KEY_BYTES];
	const struct conf *first, *running;  /* borrowed from their plans */
	json_t *first_tree, *tree, *restart; /* owned */
	enum { RELOAD_EARLY, RELOAD_OPEN, RELOAD_STOPPED } phase;
	struct attempt *begun; /* owned; NULL: none is */
	STAILQ_HEAD(, attempt) waiting;
	size_t n_waiting;
	struct loop_timer next, look;
	struct quiet quiet;
	struct mailbox mailbox;
	struct errands *reader;
	struct metric_block *metrics;
};

/* Of our file, with `suffix` behind its name. It begins in a later turn. NULL: no memory. */
struct attempt *reload_enqueue(struct reload *reload, const char *suffix);
/* Why an attempt has ended with r != 0. */
const char *reload_reason(int r);
/* To who waits for it, if anybody does. */
void reload_answer(struct attempt *attempt);
