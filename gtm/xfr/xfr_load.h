/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_load: a thread pool job that writes a transferred zone to its file and loads it.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/conf/compiled.h"
#include "gtm/xfr/xfr_in.h"

struct arrival {
	struct errand errand;  /* the submitter sets mail.fn, and gets the job back */
	void *arg;             /* the submitter's */
	struct gtm_plan *plan; /* a reference: the next two are borrowed from it */
	const struct transfer_rule *rule;
	const struct gtm_zone_conf *conf;
	const _Atomic bool *ending; /* the process is stopping: cancels the job */
	enum pull_outcome outcome;  /* what `text` is */
	struct buf text;
	/* The result: */
	int r;             /* negative: the file is unchanged, and `errors` may say why */
	struct zone *zone; /* owned; with r == 0 */
	struct buf errors;
};

/* Moves the text out of `result`. Errors: -ENOMEM. */
int arrival_new(struct gtm_plan *plan, const struct transfer_rule *rule,
		const struct pull_result *result, struct arrival **ret_arrival);
void arrival_free(struct arrival *arrival);
