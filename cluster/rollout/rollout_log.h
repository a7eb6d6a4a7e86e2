/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_log: the recent revisions, each with the latest status of its rollout. Merging is
 * commutative, so members that have seen the same entries agree on the cluster's revision (the
 * head), without any consensus protocol. Pure; one thread at a time.
 */
#pragma once

#include "cluster/rollout/revision_signature.h"
#include "core/base/clock.h"

enum {
	ROLLOUT_LOG_REVISIONS = 64, /* the log also keeps the head and the latest plan */
	ROLLOUT_LOG_MAX_ENTRIES = ROLLOUT_LOG_REVISIONS + 2,
	ROLLOUT_LOG_MAX_BYTES = ROLLOUT_LOG_MAX_ENTRIES * (2 * REVISION_MAX_BYTES + 32),
	ROLLOUT_LOG_MARK_BYTES = 12,
	/* Without a new status for this long, a rollout is abandoned, and members leave its trial.
	 */
	ROLLOUT_LEASE_MS = 30000,
	ROLLOUT_HEARTBEAT_MS = 10000, /* between the coordinator's statuses, at most */
};

struct rollout_entry {
	struct revision revision;
	struct rollout_status status;
	mono_t lease_ends_at;
	struct buf signed_revision, signed_status;
};
bool rollout_entry_is_complete(const struct rollout_entry *entry); /* false for a plan */

struct rollout_log {
	uint8_t ca_public[CRYPTO_KEY_BYTES];
	/* Newest first: by number, then ID. Pointers to entries are valid until the next change. */
	struct rollout_entry *entries[ROLLOUT_LOG_MAX_ENTRIES + 1];
	size_t n_entries;
	/* A complete revision that was refused, although no eviction list rules it out. 0: none. */
	uint64_t unproven_id;
	uint32_t unproven_number;
};

void rollout_log_init(struct rollout_log *log, const uint8_t ca_public[CRYPTO_KEY_BYTES]);
void rollout_log_fini(struct rollout_log *log);

struct rollout_context {
	mono_t now;
	int64_t wall_s;
	struct span evicted; /* packed IDs; these operators' unknown revisions are refused */
	struct retirement retirement; /* names the exceptions */
};

enum rollout_merge_outcome {
	ROLLOUT_MERGE_KNOWN = 0,
	ROLLOUT_MERGE_CHANGED = 1,
	ROLLOUT_MERGE_INVALID = 2, /* `reterr` has the reason */
};
/* Adds a revision, or a later status of a known one. A final status is never replaced. `lease_ms`
 * is capped at ROLLOUT_LEASE_MS. Returns a rollout_merge_outcome. Errors: -ENOMEM. */
int rollout_log_add(struct rollout_log *log, const struct rollout_context *context,
		    struct span revision, struct span status, uint32_t lease_ms, char *reterr);
/* Adds the entries from rollout_log_pack(), and stops at the first invalid one. Returns the number
 * of changes. `reterr` is empty unless something was invalid. */
size_t rollout_log_merge(struct rollout_log *log, const struct rollout_context *context,
			 struct span packed, char *reterr);

/* Ends the rollouts of retired coordinators. Removes the revisions that completed after
 * their author was retired, and returns how many. */
size_t rollout_log_revoke(struct rollout_log *log, const struct rollout_context *context);

/* Appends ROLLOUT_LOG_MARK_BYTES for each entry: which status of which revision this log has. */
void rollout_log_marks(const struct rollout_log *log, struct buf *out);
/* Appends the entries that a log with these marks lacks. With `now` MONO_NEVER, as for a file, the
 * entries get no lease. Errors: -ENOMEM. */
int rollout_log_pack(const struct rollout_log *log, struct span marks, mono_t now, struct buf *out);
/* Equal for logs with the same marks. */
uint64_t rollout_log_digest(const struct rollout_log *log);

/* These return NULL if there is no such entry. */
const struct rollout_entry *rollout_log_find(const struct rollout_log *log, uint64_t id);
/* The cluster's revision: the complete one with the highest number, and then the highest ID. A
 * complete revision without a parent supersedes all that were signed before it. */
const struct rollout_entry *rollout_log_head(const struct rollout_log *log);
/* The unfinished child of the head whose lease runs. A plan yields to any other rollout. */
const struct rollout_entry *rollout_log_active(const struct rollout_log *log, mono_t now);
const struct rollout_entry *rollout_log_plan(const struct rollout_log *log);

uint32_t rollout_log_next_number(const struct rollout_log *log);
/* Whether the entry completed on the other side of a partition and lost to the head, and no later
 * revision has resolved it. */
bool rollout_log_is_conflict(const struct rollout_log *log, const struct rollout_entry *entry);
/* The phase's name, or "abandoned" for an unfinished rollout that is not the active one. */
const char *rollout_log_state(const struct rollout_log *log, const struct rollout_entry *entry,
			      mono_t now);
