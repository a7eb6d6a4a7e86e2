/* SPDX-License-Identifier: Apache-2.0
 *
 * abort_rules: the conditions that abort a drill automatically. Pure.
 */
#pragma once

#include "ctl/drill/measurements.h"

enum { ABORT_SAMPLE_MS = 1000, ABORT_N_CONDITIONS = 4 };

struct abort_rules {
	size_t first_entry; /* of the next sample */
	double max_p99_ms;
	unsigned history[ABORT_N_CONDITIONS]; /* a bit per sample, the newest lowest */
};

struct abort_rules abort_rules_init(const struct record *record); /* call when the baseline ends */
/* Call every ABORT_SAMPLE_MS. Returns true to abort, with `ret_reason` (RECORD_REASON_MAX). */
bool abort_rules_check(struct abort_rules *rules, const struct record *record, int64_t now_ms,
		       char *ret_reason);
