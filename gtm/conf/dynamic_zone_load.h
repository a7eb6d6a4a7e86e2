/* SPDX-License-Identifier: Apache-2.0
 *
 * dynamic_zone_load: a configured zone that accepts dynamic updates: its zone file, its dynamic
 * records, and the building of the served zone from both. Once the GTM serves, only the background
 * thread uses `store` and `merge`. All calls block.
 */
#pragma once

#include "gtm/conf/gtm_conf.h"
#include "gtm/dnssec/zone_sign.h"
#include "gtm/update/dynamic_journal.h"
#include "gtm/update/dynamic_merge_edits.h"
#include "gtm/update/update_evaluate.h"
#include "gtm/zone/zone_file_parse.h"

/* Passed on from one configuration to the next, so that a reload does not depend on the disk. */
struct dynamic_store {
	struct snapshot snapshot;
	struct dynamic_records *records; /* owned */
	struct dynamic_journal *journal; /* owned */
	struct dynamic_base agreed;      /* the base that every GTM has; zero: none */
};

struct dynamic_zone {
	struct dynamic_store *store; /* a reference */
	struct zone *file;           /* owned; unsigned; its serial is base.serial */
	struct dynamic_merge *merge; /* owned */
	struct update_zone rules;    /* see dynamic_zone_rules(); in the configuration's memory */
	/* The version of the records that the served zone has, unless it must be rebuilt. */
	uint64_t served_sequence;
	bool needs_build;
	bool is_replicated;
	struct dynamic_base base;
	bool is_rebased; /* it is from another GTM, and the served zone lacks it */
};

struct dynamic_zone_source {
	struct conf *conf; /* gets problems of the journal, and conflicts as warnings */
	const struct gtm_conf *gtm;
	const struct gtm_zone_conf *zone;
	const struct zone_source *file;    /* with the signer, if there is one */
	const struct dynamic_zone *before; /* the same zone before a reload; may be NULL */
};
/* Like zone_load(), with the dynamic records merged in. */
int dynamic_zone_load(const struct dynamic_zone_source *source, struct buf *errors,
		      struct dynamic_zone **ret_dynamic, struct zone **ret_zone);
void dynamic_zone_free(struct dynamic_zone *dynamic); /* accepts NULL */

void dynamic_zone_set_base(struct dynamic_zone *dynamic, struct dynamic_base base);
/* Adopts another GTM's base if it is higher and for the same source. */
void dynamic_zone_follow_base(struct dynamic_zone *dynamic, struct dynamic_base theirs);
bool dynamic_base_eq(struct dynamic_base a, struct dynamic_base b);
/* False if another GTM may have used the served serial for other records, so that the next version
 * must have no IXFR history. True for NULL. */
bool dynamic_zone_keeps_history(const struct dynamic_zone *dynamic);

/* Returns the input of update_evaluate(). `zones` are the served ones. */
struct update_zone dynamic_zone_rules(const struct dynamic_zone *dynamic,
				      const struct zone_set *zones);

/* Builds the whole zone. `signer` may be NULL. Errors: -EINVAL (one line each in `errors`), and
 * those of zone_sign(). */
int dynamic_zone_build(const struct dynamic_zone *dynamic, const struct zone_signer *signer,
		       struct buf *errors, struct zone **ret_zone);

/* For a zone without `update`: warns if it has a journal, whose records are then not served. */
void dynamic_zone_check_unused(struct conf *conf, const struct gtm_conf *gtm,
			       const struct gtm_zone_conf *zone);
/* The sequence in such a journal; 0 if there is none. */
uint64_t dynamic_zone_unused_sequence(const struct gtm_conf *gtm, struct span apex);

enum { DYNAMIC_NOTE_TEXT = 1536 };
/* Describes a difference between the zone file and the served zone, with its remedy. */
const char *dynamic_note_text(const struct dynamic_note *note, char text[DYNAMIC_NOTE_TEXT]);
