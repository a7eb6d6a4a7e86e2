/* SPDX-License-Identifier: Apache-2.0
 *
 * record: all that is seen during one drill. Times are milliseconds since its clients were started,
 * by the conductor's clock. Pure.
 */
#pragma once

#include "ctl/drill/plan.h"
#include "daemon/drill/synthetic_request.h"

enum stamp {
#define STAMP(name, word, side, text) STAMP_##name,
#include "ctl/drill/milestones.def"
#undef STAMP
	N_STAMPS
};
#define NEVER_MS INT64_MAX

/* Regions are numbered as in the plan. An address that no region has is elsewhere. */
enum { REGION_ELSEWHERE = UINT8_MAX, RECORD_REASON_MAX = 640 };

/* A visit, in few bytes. */
struct entry {
	int32_t at_ms;
	uint32_t took_us;
	uint8_t observer, client, region, fate;
	bool is_at_target;
};

struct record {
	const struct drill *drill;
	json_t *plan;
	const json_t *addresses; /* {ip: {"region", "member"}} */
	struct entry *entries;   /* as they were heard of */
	uint32_t *scratch;       /* as long, to sort in */
	size_t n_entries, max_entries;
	int64_t heard_ms[DRILL_MAX_OBSERVERS];
	json_t *errors; /* {text: how often}, the first few kinds */

	/* Written by gtm_status.c. */
	json_t *sights, *sights_before; /* {GTM: its last sight}; … before the fault */
	json_t *decided;                /* {GTM: when} */
	json_t *events;                 /* [{"at_ms", "gtm", "subject", "text", "why"}] */
	json_t *loads;                  /* for each second: [requests a second, by region] */
	int64_t sight_ms;               /* when the conductor's GTM was last heard */

	int64_t stamps_ms[N_STAMPS]; /* or NEVER_MS */
	int64_t end_ms;
	char aborted[RECORD_REASON_MAX];      /* why; "": it was not */
	char inconclusive[RECORD_REASON_MAX]; /* likewise */
};

/* All three are borrowed for as long. */
void record_init(struct record *record, const struct drill *drill, json_t *plan,
		 const json_t *addresses);
void record_fini(struct record *record);
size_t record_n_regions(const struct record *record);
const char *record_region_name(const struct record *record, size_t region);

/* `visit->at` counts from the drill's beginning. Without memory the observer is not heard. */
void record_visit(struct record *record, size_t observer, const struct visit *visit,
		  int64_t now_ms);
void record_stamp(struct record *record, enum stamp stamp, int64_t at_ms); /* the earliest stays */

struct window {
	int64_t from_ms, until_ms;             /* visits that were due then */
	size_t first_entry;                    /* and were not heard of before this one */
	const struct drill_observer *observer; /* NULL: all */
};
struct window record_baseline(const struct record *record);
struct window record_fault(const struct record *record);

struct tally {
	uint32_t n_visits, n_failed, n_at_target;
	uint32_t by_fate[N_FATES];
	uint32_t by_region[REGION_ELSEWHERE + 1]; /* of those served, as are the times */
	double p50_ms, p99_ms;
};
struct tally record_tally(const struct record *record, struct window window);
double tally_pct(const struct tally *tally, uint32_t n); /* of its visits; 0 without any */

/* By nearest rank, among n > 0 that are sorted. */
static inline size_t percentile_index(size_t n, size_t pct)
{
	return (n * pct - 1) / 100;
}
