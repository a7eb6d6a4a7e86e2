/* SPDX-License-Identifier: Apache-2.0
 *
 * audit_log: an append-only, hash-chained file with one JSON line per admin API change. Each line
 * holds the SHA-256 of the previous one, so an edit or a removal is detectable. Its own hash goes
 * to the process log, which protects the file's end. Two processes may share a file. One thread.
 */
#pragma once

#include "core/base/json.h"

enum { AUDIT_HASH_TEXT = 65 };

struct admin_request;
struct audit;
extern const struct format audit_format; /* core/state/format_version.h */

/* `path` is borrowed; NULL: only the process log is written. Errors: those of open(), -ENOMEM. */
int audit_open(const char *path, struct audit **ret_audit);
void audit_close(struct audit *audit); /* NULL is fine */

/* Whether a request that has been handled gets an entry. */
bool audit_covers(const struct admin_request *request);

struct audit_entry {
	int64_t at_s;
	const char *actor, *method, *target;
	int status;
};
/* A failed write is only logged and counted, because a full disk must not prevent a drain. */
void audit_add(struct audit *audit, const struct audit_entry *entry);
/* The entries in the file's last 128 KiB, oldest first. The caller owns it. NULL: unreadable. */
json_t *audit_latest(struct audit *audit);

struct audit_result {
	bool is_intact;
	size_t n_lines;             /* correctly chained, from the first */
	uint64_t version;           /* of the last entry examined; a newer one ends verification */
	size_t n_torn;              /* unparsable lines between or after them */
	char last[AUDIT_HASH_TEXT]; /* the hash of the last chained line */
};
struct audit_result audit_verify(struct span text);
