/* SPDX-License-Identifier: Apache-2.0
 *
 * update_intent: what the updates of one name mean for zone files other than the one that they were
 * applied to, as a list of marks (docs/internals/dns-updates.md). The marks are stored as the
 * deleted records of an entry of DYNAMIC_INTENT_TYPE. One thread at a time.
 */
#pragma once

#include "gtm/update/dynamic_records.h"
#include "gtm/zone/zone.h"

enum {
	/* Limits of the marks that hide nothing in the current zone file. Deletions of dynamic
	 * records count separately, so that ACME challenges do not displace the others. */
	INTENT_MAX_DELETED = 256, /* per name */
	INTENT_MAX_CANCELLED = 16,
	INTENT_MAX_DELETED_NAMES = 10000, /* per zone */
	INTENT_MAX_CANCELLED_NAMES = 1000,
};

enum intent_kind { /* stored */
		   INTENT_ADDED =
			   1, /* the type's added records displace those that conflict with them */
		   INTENT_CLEARED = 2,   /* the RRset was deleted, or with DNS_TYPE_ANY the name */
		   INTENT_DELETED = 3,   /* a record was deleted that did not exist */
		   INTENT_CANCELLED = 4, /* a record was deleted that an update had added */
};

struct intent_mark {
	enum intent_kind kind;
	uint16_t type;
	uint32_t stamp; /* INTENT_ADDED: the zone file's serial; otherwise the sequence */
	struct span rdata;
};

struct update_intent {
	struct intent_mark *marks;
	size_t n_marks;
	uint64_t digest;   /* of the name's other entries, when the marks were written */
	uint32_t sequence; /* of that version */
	bool had_records;  /* an update has added records to the name */
};

/* Borrows from `entry`, which may be NULL. Skips what is not a mark. Errors: -ENOMEM. */
int update_intent_read(const struct dynamic_entry *entry, struct arena *arena,
		       struct update_intent *ret_intent);
/* Stores the marks, after all changes to the name's other entries. Errors: -ENOMEM. */
int update_intent_write(const struct update_intent *intent, struct span name, struct arena *arena,
			struct dynamic_records *records);

/* Returns the mark of the same kind, type and data, or NULL. */
struct intent_mark *update_intent_find(const struct update_intent *intent,
				       const struct intent_mark *like);
/* Whether an update has deleted the whole RRset or name. */
bool update_intent_clears(const struct update_intent *intent, uint16_t type);
/* Whether an update has deleted this record individually. */
bool update_intent_deletes(const struct update_intent *intent, uint16_t type, struct span rdata);

/* Makes space for `n` calls of update_intent_add(). Errors: -ENOMEM. */
int update_intent_reserve(struct update_intent *intent, size_t n, struct arena *arena);
/* A repeated deletion changes nothing, so that it makes no new version. */
void update_intent_add(struct update_intent *intent, struct intent_mark mark);
/* Moves the last mark into its place. */
void update_intent_remove(struct update_intent *intent, struct intent_mark *mark);

/* Removes the oldest names beyond the limits that have only marks, and that `file` lacks. Scans all
 * entries. Errors: -ENOMEM. */
int update_intent_prune(struct dynamic_records *records, const struct zone *file,
			struct arena *arena);
