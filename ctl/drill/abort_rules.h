/* SPDX-License-Identifier: Apache-2.0
 *
 * abort_rules: when a drill has to be broken off. Pure.
 */
#pragma once

#include "ctl/drill/record.h"

enum { ABORTS_SAMPLE_MS = 1000, ABORTS_N_CONDITIONS = 4 };

struct aborts {
	size_t first_entry; /* of the next sample */
	double max_p99_ms;
	unsigned held[ABORTS_N_CONDITIONS]; /* a bit for each sample, the last one lowest */
};

struct aborts aborts_begin(const struct record *record); /* at the end of the baseline */
/* Every ABORTS_SAMPLE_MS. True: it is time, and `ret_reason` (RECORD_REASON_MAX) says why. */
bool aborts_sample(struct aborts *aborts, const struct record *record, int64_t now_ms,
		   char *ret_reason);
