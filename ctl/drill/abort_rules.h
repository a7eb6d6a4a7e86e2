/* SPDX-License-Identifier: Apache-2.0
 *
 * abort_rules: the conditions that abort a drill automatically. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

enum { ABORTS_SAMPLE_MS = 1000, ABORTS_N_CONDITIONS = 4 };

struct aborts {
	size_t first_entry; /* of the next sample */
	double max_p99_ms;
	unsigned held[ABORTS_N_CONDITIONS]; /* a bit per sample, the newest lowest */
};

struct aborts aborts_begin(const struct record *record); /* call when the baseline ends */
/* Call every ABORT_SAMPLE_MS. Returns true to abort, with `ret_reason` (RECORD_REASON_MAX). */
bool aborts_sample(struct aborts *aborts, const struct record *record, int64_t now_ms,
		   char *ret_reason);
