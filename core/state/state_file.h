/* SPDX-License-Identifier: Apache-2.0
 *
 * state_file: loads, saves and removes the files in which a daemon keeps state across restarts
 * (docs/reference/formats.md). Append-only logs and cache segments are not state files.
 *
 * A save replaces the whole file atomically. A file of a newer format is never loaded, replaced or
 * removed: the call logs `format.newer` and returns -FORMAT_ENEWER. A save that fails on a full,
 * read-only, failing or hung disk returns its error, and is then retried every second until it
 * succeeds, or until the file is saved again or removed.
 *
 * Any thread, unless stated otherwise. Calls wait for the disk up to the thread's limit
 * (disk_call.h); see also state_file_submit().
 */
#pragma once

#include "core/base/disk_call.h"
#include "core/base/hash_table.h"
#include "core/base/json.h"
#include "core/state/format_version.h"

struct conf;
struct conf_section;

/* One process at a time owns the state files. In a binary upgrade, it is the old one until that
 * closes the upgrade connection, having seen the new one ready. If the upgrade fails, it remains
 * the owner. Every save and removal obeys this rule. Before a process is the owner, it holds them
 * back in memory; once it is replaced, it discards them. Both return 0, or -STATE_ENOT_OWNER for a
 * file with no_retry. Creating a file harms no other process, and is refused only when replaced. */
enum state_dir_phase {
	STATE_DIR_OWNED,    /* also in programs without binary upgrades */
	STATE_DIR_OFFERED,  /* owned, but a new process is starting, and may have read the files */
	STATE_DIR_AWAITED,  /* another process may own them */
	STATE_DIR_RELEASED, /* a new process owns them, for good */
};
enum { STATE_ENOT_OWNER = ECANCELED };
void state_dir_set(enum state_dir_phase next); /* control thread */
enum state_dir_phase state_dir_phase(void);
bool state_dir_is_owned(void); /* OWNED or OFFERED */

/* How one kind of file is stored. */
struct state_file {
	const struct format *format;
	mode_t mode;   /* exact, whatever the umask; only the owner may write */
	bool no_sync;  /* for state that can be rebuilt: a power cut may leave the file empty */
	bool no_retry; /* for a caller that treats a failed save as not having happened */
	bool is_early; /* a starting process writes it at once, because it cannot serve without */
	/* Either process of a binary upgrade may write it: its name determines its content, it has
	 * a lock of its own, or it is a message between the two. */
	bool is_shared;
};
/* The usual kinds, with mode 0600. A cache has no_sync. */
extern const struct state_file state_plain, state_plain_cache, state_json, state_json_cache;
/* JSON that an old process leaves for the new one, which removes it. */
extern const struct state_file state_json_message;

/* Appends the content to `buf`. Errors: -ENOENT, -EFBIG (over the limit of `buf`), -errno. */
int state_file_load(const struct state_file *file, const char *path, struct buf *buf);
int state_file_save(const struct state_file *file, const char *path, struct span bytes);
/* For a key, which must never be overwritten: -EEXIST. Always syncs, and never retries. */
int state_file_create(const struct state_file *file, const char *path, struct span bytes);
/* A missing file is not an error. */
int state_file_remove(const struct state_file *file, const char *path);
/* Copies `bytes` and leaves the save to the retry thread, which always syncs. */
void state_file_retry(const struct state_file *file, const char *path, struct span bytes);

/* Parses a JSON object with a configuration table, and skips unknown keys. *ret_conf is NULL if the
 * file is missing, damaged (logged as `saved.wrong`) or of a newer format. Errors: -ENOMEM. */
int state_file_load_json(const char *path, const struct conf_section *section,
			 struct conf **ret_conf, void **ret_root);
/* The same for content that is loaded already. `path` is for the log. */
int state_json_parse(struct span text, const char *path, const struct conf_section *section,
		     struct conf **ret_conf, void **ret_root);
int state_file_save_json(const struct state_file *file, const char *path, const json_t *root);

/* A background save, embedded in a struct that owns the content. */
struct state_write {
	UT_hash_handle hh;
	char path[SMALL_FILE_PATH_MAX];
	bool must_sync; /* for run(); also set if the write that this one replaced had it */
	void (*run)(struct state_write *write);  /* encodes, saves and logs errors */
	void (*free)(struct state_write *write); /* on either thread; it must not use this module */
};
/* Takes `write` and runs it on a writer thread, after earlier writes to its directory. It replaces
 * a queued write of the same path. Without a thread or memory, it runs before this returns. */
void state_file_submit(struct state_write *write);
/* The same, but on this thread, so that the write of another file cannot delay it. It waits up to
 * the thread's limit. */
void state_file_run(struct state_write *write);
/* Waits until all submitted writes have finished, up to the thread's limit. Not from run() or
 * free(). */
void state_files_flush(void);
/* Whether the file has this content. A retry may have saved it after a save timed out. */
bool state_file_has(const char *path, struct span bytes);
/* STATE_FILE_PENDING while a submitted write or a retry of this file has yet to finish. Then 0, or
 * the error that ended the retries, until the file is saved again or removed. */
enum { STATE_FILE_PENDING = 1 };
int state_file_status(const char *path);
/* Calls `fn`, which must not use the disk, for each file that is retried, and has failed. */
void state_files_each_unsaved(void (*fn)(struct span dir, int r, void *arg), void *arg);

/* Control thread. Before the start and after the stop, nothing is retried and submitted writes run
 * at once. The stop finishes the submitted writes and discards the retries and
 * the held changes. */
void state_files_start(void);
void state_files_stop(void);
