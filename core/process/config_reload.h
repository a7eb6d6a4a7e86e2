/* SPDX-License-Identifier: Apache-2.0
 *
 * config_reload: configuration reloads, for both daemons. It serializes requests from SIGHUP, the
 * file watch and the admin API, finds which keys changed and which need a restart, and reports to
 * the log, the metrics and the supervisor. A program supplies only the step that compiles and
 * applies a configuration. Control thread.
 */
#pragma once

#include "core/admin/admin.h"
#include "core/conf/conf.h"
#include "core/process/config_watch.h"

/* The suffix of a staged file, which is tried before it replaces the real one. */
#define RELOAD_STAGED ".next"

/* How long a client waits for a reload. Large zones may have to be signed. */
enum { RELOAD_TIMEOUT_MS = 10 * 60 * 1000 };

/* HTTP statuses: the configuration is invalid; it is valid, but could not be applied. */
enum { RELOAD_STATUS_INVALID = 422, RELOAD_STATUS_FAILED = 409 };

struct reload;

struct reload_program {
	const struct conf_section *section;
	/* The program's own keys that need a restart, as patterns for conf_diff_key_is_under().
	 * Ends with NULL. */
	const char *const *restart_keys;
	/* Returns one more such key, that no pattern covers, if the roots differ in it. May be
	 * NULL. */
	const char *(*restart_key)(const void *first, const void *next);
	/* Adds the other files that process.watch covers. May be NULL. */
	void (*watch_files)(struct file_settle *settle, void *arg);
	/* Takes ownership of `conf`, which may have errors, compiles it, and applies it unless
	 * `is_dry_run`. It must call reload_end(), now or later. */
	void (*begin)(struct conf *conf, bool is_dry_run, void *arg);
};

/* All arguments are borrowed until reload_free(). Errors: -ENOMEM. */
int reload_new(struct loop *loop, const struct reload_program *program, const char *path,
	       const struct conf *first, void *arg, struct reload **ret_reload);
void reload_free(struct reload *reload); /* before admin_close(); NULL is fine */
/* Registers /config, /config/check and /config/apply. */
int reload_add_routes(struct reload *reload, struct admin *admin);
/* Call it once the daemon is serving. Earlier requests stay queued until then. */
void reload_start(struct reload *reload);
/* Cancels the pending reloads, and refuses new ones. Call it before admin_close(). */
void reload_stop(struct reload *reload);

void reload_request(struct reload *reload); /* SIGHUP */
/* `r` is 0, positive for an invalid configuration, -EBUSY during a binary upgrade, or another
 * -errno. `messages` has the errors and warnings, one per line. */
void reload_end(struct reload *reload, int r, struct span messages);
