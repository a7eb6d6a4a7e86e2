/* SPDX-License-Identifier: Apache-2.0
 *
 * access_log: selects the requests to log, and formats, buffers and writes their lines.
 *
 * A worker collects each log's lines in a chunk, and passes it to the log's writer thread when it
 * is full or 500 ms old. If the writer holds all of the worker's chunks, lines are dropped and
 * counted, so that serving never blocks.
 */
#pragma once

#include "core/conf/status_set.h"
#include "core/conf/variable_template.h"
#include "core/event/mailbox.h"
#include "core/log/syslog.h"
#include "core/metrics/metrics.h"
#include "edge/log/request_info.h"

/* ---- the writer thread ---- */

/* Writes access log chunks to a file or a syslog server. Each target has its own thread, so that a
 * slow one blocks no other. Lines that cannot be written are counted as dropped.
 *
 * Compiled configurations hold references to a writer. The control thread creates and stops it. */

struct access_log_writer;

/* A file, a syslog server or, if neither is set, standard error. */
struct access_log_target {
	const char *file;
	bool to_syslog;
	struct syslog_conf syslog;
};

/* Copies the target and starts the thread. The caller owns one reference. Errors: -errno from
 * opening the file, -ENOMEM, -EAGAIN. */
int access_log_writer_new(const struct access_log_target *target,
			  struct access_log_writer **ret_writer);
bool access_log_writer_is_for(const struct access_log_writer *writer,
			      const struct access_log_target *target);
struct access_log_writer *access_log_writer_ref(struct access_log_writer *writer);
/* Any thread. Accepts NULL. access_log_writer_stop() must precede the last unref. */
void access_log_writer_unref(struct access_log_writer *writer);
/* Returns true if the caller holds the only reference. */
bool access_log_writer_is_unused(const struct access_log_writer *writer);
/* A failing syslog server is a problem only while the current configuration has it. */
void access_log_writer_set_configured(struct access_log_writer *writer, bool is_configured);
/* Reopens the file after log rotation. On failure it logs an error and keeps the old file. Any
 * thread. Errors: -ENOMEM. */
int access_log_writer_reopen(struct access_log_writer *writer);
/* Writes all submitted chunks and closes the target. Control thread, after the workers' last use.
 */
void access_log_writer_stop(struct access_log_writer *writer);

enum { ACCESS_LOG_CHUNK_BYTES = 64 * 1024 };

/* ---- formats and sampling ---- */

enum access_log_format { ACCESS_LOG_TEXT, ACCESS_LOG_COMBINED, ACCESS_LOG_JSON };

struct access_log_conf {
	struct access_log_target target;
	int format;           /* enum access_log_format */
	const char *template; /* NULL: the format's default line */
	const char **services;
	size_t n_services; /* 0: all */
	struct access_log_sample_conf {
		uint32_t one_in; /* 1: all; 0: none */
		const char **always;
		size_t n_always;
		bool always_set;        /* not set: "5xx" */
		int64_t slower_than_ms; /* 0: disabled */
	} sample;
	const char **secrets;
	size_t n_secrets;
	struct redact_conf redact; /* `names` is derived, and so is an unset `truncate_addresses` */
};

/* One log's compiled format, service filter, sampling and redaction. Immutable; any thread. */
struct access_log_rules {
	const struct access_log_conf *conf; /* borrowed */
	struct var_template *template;      /* owned; compiled with edge_vars */
	enum value_escape escape;
	struct status_set always;
	struct redact redact;
	struct access_log_writer *writer; /* a reference; NULL until the log is opened */
};

/* `reterr` holds 160 bytes. Errors: -EINVAL (invalid template), -ENOMEM. */
int access_log_rules_init(struct access_log_rules *rules, const struct access_log_conf *conf,
			  char *reterr);
void access_log_rules_fini(struct access_log_rules *rules); /* accepts a zeroed struct */
/* Returns true if the log is sampled, but its template has no $log_weight. */
bool access_log_rules_lack_weight(const struct access_log_rules *rules);

/* Returns how many requests this request's line represents, or 0 if it is not logged. `draw` is a
 * random number; logs that get the same one sample the same requests. */
uint32_t access_log_weight(const struct access_log_rules *rules, const struct request_info *info,
			   uint64_t draw);

/* ---- worker thread only ---- */

struct access_logs; /* the logs of one configuration in one worker */

/* The rules are borrowed, and must have writers. The buffers of `before` (may be NULL) are shared
 * where the writer is the same. Errors: -ENOMEM. */
int access_logs_new(const struct access_log_rules *rules, size_t n_rules,
		    const struct access_logs *before, struct loop *loop,
		    struct metric_block *metrics, struct access_logs **ret_logs);
/* Flushes the remaining lines. Accepts NULL. */
void access_logs_free(struct access_logs *logs);
/* Adds a line to each log that selects the request. Sets `escape`, `redact` and `log_weight`. */
void access_logs_add(struct access_logs *logs, struct request_info *info);
