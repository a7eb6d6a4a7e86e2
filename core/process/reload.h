/* SPDX-License-Identifier: Apache-2.0
 *
 * reload: from one configuration to the next, for both daemons: who asks (SIGHUP, the watch on the
 * files, the operator's pages), one after the other; what has changed, and what of that waits for a
 * restart; what the log, the metrics and the supervisor hear. A program says only how a
 * configuration is made into a plan and taken. The control thread's.
 */
#pragma once

#include "core/admin/admin.h"
#include "core/conf/conf.h"
#include "core/event/file_settle.h"

/* Behind the file's name: one that is tried before it takes that file's place. */
#define RELOAD_STAGED ".next"

/* Of who waits for one: large zones may have to be signed. */
enum { RELOAD_PATIENCE_MS = 10 * 60 * 1000 };

/* Of the pages: the configuration is wrong; it is right, and could not be taken. */
enum { RELOAD_STATUS_WRONG = 422, RELOAD_STATUS_FAILED = 409 };

struct reload;

struct reload_program {
	const struct conf_section *section;
	/* Keys that are read at the start alone, beside those that all programs have; for
	 * diff_key_is_under(). Ends with NULL. */
	const char *const *fixed_keys;
	/* One more, that no pattern finds, if it differs in these two roots. NULL is fine. */
	const char *(*fixed_key)(const void *first, const void *next);
	/* quiet_see() for the files that process.watch means besides. NULL is fine. */
	void (*see_files)(struct quiet *quiet, void *arg);
	/* Makes a plan of `conf`, which is moved and may have errors, and serves from it unless it
	 * `is_trial`. Then, or later, reload_end(). */
	void (*begin)(struct conf *conf, bool is_trial, void *arg);
};

/* All is borrowed until the end. Errors: -ENOMEM. */
int reload_new(struct loop *loop, const struct reload_program *program, const char *path,
	       const struct conf *first, void *arg, struct reload **ret_reload);
void reload_free(struct reload *reload); /* before admin_close(); NULL is fine */
/* /config, /config/check and /config/apply. */
int reload_pages(struct reload *reload, struct admin *admin);
/* We serve: who has asked meanwhile has waited for this. */
void reload_start(struct reload *reload);
/* We end: who waits, or asks from now on, is told so. Before admin_close(). */
void reload_stop(struct reload *reload);

void reload_ask(struct reload *reload); /* SIGHUP */
/* `r`: 0; above: the configuration is wrong; -EBUSY: a successor is taking over; other -errno.
 * `said`: errors and warnings, a line each. */
void reload_end(struct reload *reload, int r, struct span said);
