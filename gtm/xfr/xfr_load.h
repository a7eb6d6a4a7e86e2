/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_load: a zone that has come from a primary, on its way from text to what is served. It may be
 * large: an errand writes it to the zone's file and reads it, on another thread.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/conf/compiled.h"
#include "gtm/xfr/xfr_in.h"

struct arrival {
	struct errand errand; /* who sends it has set mail.fn, and gets it back */
	void *arg;            /* the sender's */
	/* Which zone: */
	struct gtm_plan *plan; /* a reference: the next two are borrowed from it */
	const struct transfer_rule *rule;
	const struct gtm_zone_conf *conf;
	const _Atomic bool *ending; /* the process: it gives up then */
	enum pull_outcome outcome;  /* what `text` is */
	struct buf text;
	/* What has come of it: */
	int r;             /* negative: the file is as it was, and `errors` may say why */
	struct zone *zone; /* owned; with r == 0 */
	struct buf errors;
};

/* Takes the text of `result`. Errors: -ENOMEM. */
int arrival_new(struct gtm_plan *plan, const struct transfer_rule *rule,
		const struct pull_result *result, struct arrival **ret_arrival);
void arrival_free(struct arrival *arrival);
