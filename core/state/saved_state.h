/* SPDX-License-Identifier: Apache-2.0
 *
 * saved_state: the life cycle of a daemon's state files. A feature describes its file in a static
 * struct, and this module builds the path, loads the file, detects changes, saves, and logs errors:
 *
 *     static struct saved_state hosts_file = {
 *             .name = "hosts.json", .file = &state_json_cache, .max_bytes = 1 << 20,
 *             .to_json = hosts_to_json, .from_json = hosts_from_json,
 *     };
 *     (void)saved_state_open(&hosts_file, hosts);
 *     saved_state_changed(&hosts_file);
 *     saved_state_close(&hosts_file);
 *
 * Only the process that owns the directory saves (state_file.h). A new process saves its changes
 * once it is the owner. Each file needs a row in tests/e2e/test_saved_state.py. Control thread.
 */
#pragma once

#include <bsd/sys/queue.h>

#include "core/event/loop.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

enum saved_place {
	SAVED_IN_STATE_OR_IDENTITY, /* state_directory, or else cluster.identity */
	SAVED_ANYWHERE,             /* the same, or else SAVED_BESIDE_SOCKET */
	SAVED_IN_STATE,
	SAVED_IN_IDENTITY,
	SAVED_BESIDE_SOCKET, /* process.upgrade_socket + "." + the name */
	SAVED_N_PLACES
};

/* Logged with the fields `file` and `error`. Without an event, nothing is logged. */
struct saved_event {
	enum log_level level;
	const char *event, *msg;
};

struct saved_state {
	const char *name;
	enum saved_place place;
	const struct state_file *file;
	size_t max_bytes;
	/* If set, the state is also saved at this interval, at shutdown and before a binary
	 * upgrade. If first_period_ms is set, the interval starts there and doubles. */
	int64_t period_ms, first_period_ms;
	/* The decoder merges into existing state. It then runs again when a binary upgrade ends,
	 * for what the old process has saved meanwhile. */
	bool merges;

	/* One of the two pairs. An encoder returns false or NULL to leave the file as it is.
	 * to_json() returns a reference; from_json() borrows one. A decoder returns 0, -EBADMSG or
	 * -ENOMEM, and does not run if the file is missing, unreadable or not JSON. */
	bool (*encode)(void *arg, struct buf *out);
	int (*decode)(void *arg, struct span bytes);
	json_t *(*to_json)(void *arg);
	int (*from_json)(void *arg, json_t *root);
	struct saved_event unread, unsaved;

	/* Private. */
	TAILQ_ENTRY(saved_state) link;
	void *arg;
	char path[SMALL_FILE_PATH_MAX]; /* "": closed, or its place is not configured */
	struct loop_timer timer;
	int64_t next_period_ms;
	uint64_t hash;     /* of what was last loaded or submitted; 0: unknown */
	bool is_deferred;  /* it has changed while the old process owned the directory */
	_Atomic int error; /* of the last save */
};

/* Registers the file and decodes it. In daemon_ops.init, that precedes the saves that an old
 * process makes before it passes on the sockets. Errors: -ENOENT
 * (no file or no directory), -FORMAT_ENEWER; others are logged as `unread`. The file is registered
 * in any case. */
int saved_state_open(struct saved_state *state, void *arg);
/* Saves nothing. It is safe on a state that is not open, as are the next three. */
void saved_state_close(struct saved_state *state);
/* Encodes now, and saves in the background if the content is new or its save has failed. */
void saved_state_changed(struct saved_state *state);
/* The same, but waits for the disk, up to the thread's limit. 0: the file has the present state.
 * Errors: -ENOENT (no directory), -STATE_ENOT_OWNER; others are logged as `unsaved`. */
int saved_state_commit(struct saved_state *state);
/* Whether the last save is still running, or has failed. */
bool saved_state_is_unsaved(const struct saved_state *state);

/* ---- for the daemon's life cycle ---- */

/* Each string is borrowed, and may be NULL. Before this call, no file has a directory. */
void saved_states_start(struct loop *loop, const char *state_dir, const char *identity_dir,
			const char *upgrade_socket);
/* For a file that is not registered. Errors: -ENOENT (not configured), -ENAMETOOLONG. */
int saved_path(enum saved_place place, const char *name, char *ret_path);
/* Makes this process the owner, merges what the old one has saved, and saves what has waited. */
void saved_states_acquire(void);
/* Saves the files that have a period, and waits for all writes, up to the thread's limit. */
void saved_states_flush(void);
