/* SPDX-License-Identifier: Apache-2.0
 *
 * audit_log: who changed what. A file that is only appended to, with a line of JSON for each
 * change. Each line has the SHA-256 of the one before, so none can be altered or taken out
 * unnoticed; its own goes to the log, which vouches for the file's end. Two processes may share a
 * file. One thread.
 */
#pragma once

#include "core/base/json.h"

enum { AUDIT_HASH_TEXT = 65 };

struct audit;
extern const struct format audit_format; /* core/state/format_version.h */

/* `path` is borrowed; NULL: changes go to the log alone. Errors: those of open(), -ENOMEM. */
int audit_open(const char *path, struct audit **ret_audit);
void audit_close(struct audit *audit); /* NULL is fine */

struct audit_entry {
	int64_t at_s;
	const char *who, *method, *target;
	int status;
};
/* What cannot be written is logged and counted: a full disk must not keep anybody from draining. */
void audit_add(struct audit *audit, const struct audit_entry *entry);
/* The entries in the file's last 128 KiB, the oldest first. The caller's; NULL: it cannot be read.
 */
json_t *audit_latest(const struct audit *audit);

struct audit_proof {
	bool is_whole;
	size_t n_lines;             /* that follow each other, from the first */
	uint64_t version;           /* of the last entry examined; a newer one ends the proof */
	size_t n_torn;              /* between or behind them, that cannot be read */
	char last[AUDIT_HASH_TEXT]; /* of the last of them */
};
struct audit_proof audit_verify(struct span text);
