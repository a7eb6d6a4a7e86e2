/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log_writer: the end of an access log that waits: for the disk, or for a syslog server. A
 * thread for each target, so that none waits for another's. Workers hand it whole chunks of lines;
 * what cannot be written is lost, and counted.
 *
 * Whoever refers to it (plans do) keeps its memory; the control thread, which has made it, ends it.
 */
#pragma once

#include <stdatomic.h>

#include "core/event/mailbox.h"
#include "core/log/syslog.h"

struct access_log_writer;

/* Where to: a file, a syslog server, or, with neither, standard error. */
struct access_log_target {
	const char *file;
	bool to_syslog;
	struct syslog_conf syslog;
};

/* The target is copied. Starts the thread. One reference is the caller's. Errors: -errno of the
 * file, -ENOMEM, -EAGAIN. */
int access_log_writer_new(const struct access_log_target *target,
			  struct access_log_writer **ret_writer);
bool access_log_writer_is_for(const struct access_log_writer *writer,
			      const struct access_log_target *target);
struct access_log_writer *access_log_writer_ref(struct access_log_writer *writer);
/* Any thread. NULL is fine. The last one frees what access_log_writer_end() has ended. */
void access_log_writer_unref(struct access_log_writer *writer);
/* Nobody but the caller refers to it. */
bool access_log_writer_is_alone(const struct access_log_writer *writer);
/* After a rotation. If the file cannot be opened the old one stays, and the log says so. Any
 * thread. Errors: -ENOMEM. */
int access_log_writer_reopen(struct access_log_writer *writer);
/* Writes all that was handed over before, and closes. Who made it; no worker may use it then. */
void access_log_writer_end(struct access_log_writer *writer);

/* ---- chunks ------------------------------------------------------------------------------------
 */

enum { ACCESS_LOG_CHUNK_BYTES = 64 * 1024 };

/* Whole lines, each with its newline. A worker's, but while the writer has it. */
struct access_log_chunk {
	uint32_t kind;
	struct mail mail;
	struct access_log_writer *writer; /* borrowed: whose it was last */
	_Atomic int state;
	size_t len;
	uint8_t bytes[ACCESS_LOG_CHUNK_BYTES];
};

struct access_log_chunk *access_log_chunk_new(void); /* NULL: no memory */
bool access_log_chunk_is_free(const struct access_log_chunk *chunk);
/* It is free again when it is written. */
void access_log_chunk_write(struct access_log_chunk *chunk, struct access_log_writer *writer);
/* The writer may have it still. */
void access_log_chunk_drop(struct access_log_chunk *chunk);
