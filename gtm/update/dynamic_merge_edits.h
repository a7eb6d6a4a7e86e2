/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_merge_edits: computes the served zone, (zone file - deleted records) + added records.
 * Where they cannot coexist, a later file and the configuration win, and the entry stays stored as
 * a conflict (docs/internals/dns-updates.md). One thread at a time.
 *
 * Results are allocated in the caller's arena, and do not point into the entries. Every function
 * that returns int can fail with -ENOMEM.
 */
#pragma once

#include "gtm/update/dynamic_records.h"
#include "gtm/update/update_evaluate.h"

struct dynamic_steered {
	struct span name;
	struct zone_steered steered;
};
struct dynamic_merge_source {
	const struct zone *file;               /* unsigned; borrowed for the merge's lifetime */
	const struct dynamic_steered *steered; /* the zone's steered names; copied */
	size_t n_steered;
	bool is_signed; /* by this GTM */
	bool has_nsec3;
	uint32_t max_ttl_s; /* 0: no limit */
};

struct dynamic_merge;
int dynamic_merge_new(const struct dynamic_merge_source *source, struct dynamic_merge **ret_merge);
void dynamic_merge_free(struct dynamic_merge *merge); /* accepts NULL */

enum dynamic_conflict {
	DYNAMIC_NO_CONFLICT = 0,
	DYNAMIC_CONFLICT_CNAME,     /* a CNAME beside other data */
	DYNAMIC_CONFLICT_SINGLETON, /* a second CNAME, DNAME, ALIAS or SOA */
	DYNAMIC_CONFLICT_ALIAS,     /* an ALIAS beside A or AAAA */
	DYNAMIC_CONFLICT_STEERED,
	DYNAMIC_CONFLICT_ABOVE_STEERED,
	DYNAMIC_CONFLICT_TOO_LARGE,
	DYNAMIC_CONFLICT_MALFORMED,
	DYNAMIC_CONFLICT_APEX_NS,
	DYNAMIC_CONFLICT_DNSSEC,
	DYNAMIC_CONFLICT_NSEC3,    /* a DNAME at the apex */
	DYNAMIC_CONFLICT_OCCLUDED, /* only in reports */
};
/* The reason, for messages. */
const char *dynamic_conflict_text(enum dynamic_conflict conflict);

/* The served RRsets of one name, in order of type, without RRSIGs and steered addresses. */
int dynamic_merge_name(struct dynamic_merge *merge, const struct dynamic_records *records,
		       struct span name, struct arena *arena, struct rrset_edit **ret_rrsets,
		       size_t *ret_n);

struct dynamic_edits {
	struct rrset_edit *at;
	size_t n;
};
/* The served RRsets that differ from those of version `since`, including the SOA; one name's edits
 * are adjacent. DYNAMIC_TOO_OLD: use dynamic_merge_build() instead. */
int dynamic_merge_edits(struct dynamic_merge *merge, const struct dynamic_records *records,
			uint64_t since, struct arena *arena, struct dynamic_edits *ret_edits);

/* Adds the whole served zone to an empty builder, and marks the steered names. */
int dynamic_merge_build(struct dynamic_merge *merge, const struct dynamic_records *records,
			struct zone_builder *builder);

/* ---- the inverse, in a transaction: dynamic_merge_apply.c ---- */

/* Sets the entries so that the merge yields exactly the edits of one UPDATE, and so that its steps
 * also hold with another zone file. Ends a version if any entry has changed since the last one. The
 * serial of an SOA edit is ignored. A positive result is the enum dynamic_conflict that would arise
 * at *ret_name. -E2BIG: over DYNAMIC_MAX_BYTES. Unless the result is 0, the changes since the last
 * version are discarded. */
int dynamic_merge_apply(struct dynamic_merge *merge, struct dynamic_records *records,
			const struct update_result *update, struct span *ret_name);
/* Deletes added records that a conflict keeps from being served, which an UPDATE's evaluation does
 * not see. Call it for each deletion in the UPDATE, then dynamic_merge_apply(), even without edits.
 * `type` may be DNS_TYPE_ANY. A NULL `rdata` matches all records. */
int dynamic_merge_delete_conflicting(struct dynamic_merge *merge, struct dynamic_records *records,
				     struct span name, uint16_t type, const struct span *rdata);

/* ---- differences between the zone file and the served zone ---- */

enum dynamic_note_kind {
	DYNAMIC_NOTE_CONFLICT, /* the entry's added records and TTL are not served */
	DYNAMIC_NOTE_HIDDEN,   /* `rdata` is in the file, but an update deleted or replaced it */
	DYNAMIC_NOTE_TTL,      /* the entry's TTL overrides `file_ttl_s` */
	DYNAMIC_NOTE_KEPT,     /* `rdata` has left the file, but an update added it too */
};
struct dynamic_note {
	enum dynamic_note_kind kind;
	const struct dynamic_entry *entry;
	enum dynamic_conflict conflict;
	struct span rdata;
	uint32_t file_ttl_s;
};
/* `note` is valid during the call. */
typedef void (*dynamic_note_fn)(const struct dynamic_note *note, void *arg);
/* Reports on one name, or on all names if `name` is empty. */
int dynamic_merge_report(struct dynamic_merge *merge, const struct dynamic_records *records,
			 struct span name, dynamic_note_fn fn, void *arg);
/* Reports DYNAMIC_NOTE_KEPT, for a reload that replaces `before`. */
int dynamic_merge_report_kept(struct dynamic_merge *merge, struct dynamic_merge *before,
			      const struct dynamic_records *records, dynamic_note_fn fn, void *arg);
