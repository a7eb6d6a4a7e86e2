/* SPDX-License-Identifier: Apache-2.0
 *
 * log: the process log: one line per event, as `ts level event key=value…` or JSON, to stderr, a
 * file or syslog.
 *
 *     LOG_WARN("origin.down", kv_str("pool", pool->name), kv_addr("origin", &o->addr));
 *
 * The event name is a fixed, searchable literal. Values are typed, so untrusted bytes are escaped
 * and JSON is always valid. Levels: error needs an operator, warn is a handled problem, info is the
 * life cycle, and debug is for diagnosis. Each call site is limited to ten lines a second, and its
 * next line reports suppressed=N. Logging never waits for a full pipe or an absent server. Never
 * log secrets, keys, cookies or bodies. The userinfo of URLs is redacted here. Any thread.
 */
#pragma once

#include <sys/types.h>

#include "core/base/span.h"
#include "core/log/log_level.h"
#include "core/log/syslog.h"

struct addr; /* core/base/addr.h */

enum log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON };
enum log_target { LOG_TARGET_STDERR, LOG_TARGET_FILE, LOG_TARGET_SYSLOG };

/* Sends lines to a syslog server without blocking the thread that logs. */
struct log_sink {
	/* Replaces an open connection. Main thread. Errors: -ENOMEM, -EMFILE, -EAGAIN. */
	int (*open)(const struct syslog_conf *conf, const char *program);
	/* Copies the line, which itself reports `n_reported` lost lines. Any thread. A line that
	 * cannot be sent is counted with log_lost(). */
	void (*post)(enum syslog_severity severity, const char *event, struct span line,
		     uint32_t n_reported);
	/* Returns when every line is sent, or the server has timed out. */
	void (*close)(void);
};

struct log_conf {
	enum log_level level;
	enum log_format format;
	enum log_target target;
	const char *file;            /* LOG_TARGET_FILE; borrowed for the call */
	struct syslog_conf syslog;   /* LOG_TARGET_SYSLOG */
	const struct log_sink *sink; /* LOG_TARGET_SYSLOG */
	const char *name;            /* of the program, for syslog; borrowed for the call */
	bool truncate_clients;       /* logs only addr_network() */
};

enum log_field_type {
	LOG_FIELD_END,
	LOG_FIELD_STR,
	LOG_FIELD_SPAN,
	LOG_FIELD_INT,
	LOG_FIELD_UINT,
	LOG_FIELD_BOOL,
	LOG_FIELD_ADDR,
	LOG_FIELD_CLIENT,
	LOG_FIELD_ERR,
};

struct log_field {
	const char *key;
	enum log_field_type type;
	union {
		const char *str;
		struct span span;
		int64_t i;
		uint64_t u;
		bool flag;
		const struct addr *addr;
	};
};

static inline struct log_field kv_str(const char *key, const char *value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_STR, .str = value };
}
static inline struct log_field kv_span(const char *key, struct span value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_SPAN, .span = value };
}
static inline struct log_field kv_int(const char *key, int64_t value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_INT, .i = value };
}
static inline struct log_field kv_uint(const char *key, uint64_t value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_UINT, .u = value };
}
static inline struct log_field kv_bool(const char *key, bool value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_BOOL, .flag = value };
}
static inline struct log_field kv_addr(const char *key, const struct addr *value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_ADDR, .addr = value };
}
/* A client's address, which is personal data: truncate_clients applies to it. */
static inline struct log_field kv_client(const char *key, const struct addr *value)
{
	return (struct log_field){ .key = key, .type = LOG_FIELD_CLIENT, .addr = value };
}
/* The field `error`, from -errno. */
static inline struct log_field kv_err(int r)
{
	return (struct log_field){ .key = "error", .type = LOG_FIELD_ERR, .i = r };
}

/* The rate limit state of a call site; initially zeroed. */
struct log_site {
	uint32_t max_per_s; /* 0: the default of 10 */
	uint64_t subject;   /* for the timeline; 0: the event and its string fields */
	_Atomic int64_t second;
	_Atomic uint32_t n;
	_Atomic uint32_t n_suppressed;
};

/* Until this call, lines go to stderr as text at level info. Main thread. Errors: -errno of the
 * file, which leave the log unchanged. */
int log_open(const struct log_conf *conf);
/* Gives the log file to the user that must reopen it after a rotation. Call it as root, before
 * dropping privileges. Errors: -EPERM. */
int log_chown_file(uid_t uid, gid_t gid);
void log_set_level(enum log_level level);
void log_reopen(void); /* after a rotation; any thread, but not a signal handler */
void log_close(void);
/* Counts lines that did not arrive. The next line reports lost=N. Any thread. */
void log_lost(uint32_t n_lines);
bool log_wants(enum log_level level);
void log_write(struct log_site *site, enum log_level level, const char *event,
	       const struct log_field *fields, size_t n_fields);

#define LOG_AT(level, event, ...)                                                                  \
	do {                                                                                       \
		if (log_wants(level)) {                                                            \
			static struct log_site log_site_;                                          \
			const struct log_field log_fields_[] = { __VA_ARGS__ };                    \
			log_write(&log_site_, level, event, log_fields_,                           \
				  sizeof(log_fields_) / sizeof(struct log_field));                 \
		}                                                                                  \
	} while (0)
#define LOG_ERROR(event, ...) LOG_AT(LOG_LEVEL_ERROR, event, __VA_ARGS__)
#define LOG_WARN(event, ...)  LOG_AT(LOG_LEVEL_WARN, event, __VA_ARGS__)
#define LOG_INFO(event, ...)  LOG_AT(LOG_LEVEL_INFO, event, __VA_ARGS__)
#define LOG_DEBUG(event, ...) LOG_AT(LOG_LEVEL_DEBUG, event, __VA_ARGS__)
