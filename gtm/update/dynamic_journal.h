/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_journal: the file that stores one zone's dynamic records: a snapshot, followed by one
 * frame for each batch (docs/internals/dns-updates.md). Two processes can share it during a binary
 * upgrade. Calls block on the disk. One thread at a time.
 *
 * Errors: -EBADMSG (damaged), -FORMAT_ENEWER, -errno. dynamic_journal_error() has the message.
 */
#pragma once

#include "gtm/update/dynamic_codec.h"
#include "gtm/update/dynamic_records.h"

enum { DYNAMIC_LOCK_TIMEOUT_MS = 5000 };

struct dynamic_journal;

/* Does not touch the disk. Errors: -ENOMEM, -ENAMETOOLONG. */
int dynamic_journal_new(const char *dir, struct span apex, struct dynamic_journal **ret_journal);
void dynamic_journal_free(struct dynamic_journal *journal); /* accepts NULL; unlocks */
const char *dynamic_journal_path(const struct dynamic_journal *journal);
/* The last error, with the file, the cause and the remedy. */
const char *dynamic_journal_error(const struct dynamic_journal *journal);
/* The size of the incomplete last frame that the last load or refresh dropped, or 0. */
size_t dynamic_journal_torn_bytes(const struct dynamic_journal *journal);

/* Needs no lock, and never creates or changes a file. A missing file yields sequence 0. */
int dynamic_journal_load(struct dynamic_journal *journal, struct dynamic_records **ret_records);

/* Creates the directory and the lock file if they are missing. -EWOULDBLOCK: another process held
 * the lock for DYNAMIC_LOCK_TIMEOUT_MS. */
int dynamic_journal_lock(struct dynamic_journal *journal);
void dynamic_journal_unlock(struct dynamic_journal *journal);

/* ---- with the lock held; refresh first ---- */

enum dynamic_refresh {
	DYNAMIC_UNCHANGED = 0,
	DYNAMIC_CHANGED = 1,  /* there are new versions: see dynamic_merge_edits() */
	DYNAMIC_REPLACED = 2, /* anything may have changed: use dynamic_merge_build() */
	DYNAMIC_RESTORED = 3, /* `records` is unchanged; a missing or older file was rewritten */
};
/* Reads what another process has written, outside a transaction. Returns enum dynamic_refresh.
 * After an error, `records` is unchanged. */
int dynamic_journal_refresh(struct dynamic_journal *journal, struct dynamic_records *records);
/* Writes the versions of the open transaction atomically, with one fdatasync, and compacts the file
 * when that is due. Commit after success. After an error, the file is still valid: roll back. */
int dynamic_journal_append(struct dynamic_journal *journal, const struct dynamic_records *records);
/* Replaces the file atomically with a snapshot of `records`. */
int dynamic_journal_rewrite(struct dynamic_journal *journal, const struct dynamic_records *records);

/* ---- the format: a header, a snapshot frame and frames of changes. No I/O; any thread ---- */

/* A position in a journal, after its last valid frame. */
struct dynamic_frames {
	uint64_t seed; /* of the checksums */
	size_t snapshot_end, end;
	uint64_t checksum;         /* the 8 bytes before `end` */
	uint64_t sequence, digest; /* of the version at `end` */
	const char *problem;       /* after -EBADMSG: static text about the bytes at `end` */
};

/* These append to `out` and advance the position. Errors: -ENOMEM. */
int dynamic_frames_write_file(struct dynamic_frames *ret_frames,
			      const struct dynamic_records *records, uint64_t salt,
			      struct buf *out);
/* Returns DYNAMIC_TOO_OLD if the undo log does not reach back to the position. */
int dynamic_frames_write_changes(struct dynamic_frames *frames,
				 const struct dynamic_records *records, struct buf *out);

/* These stop before a torn last frame. Errors: -EBADMSG, -ENOMEM. */
int dynamic_frames_read_file(struct dynamic_frames *ret_frames, struct span apex, struct span bytes,
			     struct dynamic_records **ret_records);
/* `bytes` starts at the position. After an error, `records` is unchanged. */
int dynamic_frames_read_changes(struct dynamic_frames *frames, struct span bytes,
				struct dynamic_records *records);

/* Completes a frame whose payload follows DYNAMIC_FRAME_HEAD reserved bytes at out->at + start. */
enum { DYNAMIC_FRAME_HEAD = 12, DYNAMIC_FRAME_TAIL = 8 };
void dynamic_frames_seal(struct dynamic_frames *frames, struct buf *out, size_t start);
