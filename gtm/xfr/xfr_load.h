/* SPDX-License-Identifier: Apache-2.0
 *
 * xfr_load: writes a transferred zone to its file and loads it. A zone may be large, so this is a
 * thread pool job.
 */
#pragma once

#include "core/event/thread_pool.h"
#include "gtm/conf/compiled.h"
#include "gtm/xfr/xfr_in.h"

struct xfr_load {
	struct job job;            /* the submitter sets mail.fn, and gets the job back */
	void *arg;                 /* the submitter's */
	struct gtm_config *config; /* a reference: the next two are borrowed from it */
	const struct xfr_rule *rule;
	const struct gtm_zone_conf *conf;
	const _Atomic bool *ending;  /* the process is stopping: cancels the job */
	enum xfr_in_outcome outcome; /* what `text` is */
	struct buf text;
	int64_t expires_s; /* the submitter's */
	/* The result: */
	int r;             /* negative: the file is unchanged, and `errors` may say why */
	struct zone *zone; /* owned; with r == 0 */
	struct buf errors;
};

/* Moves the text out of `result`. Errors: -ENOMEM. */
int xfr_load_new(struct gtm_config *config, const struct xfr_rule *rule,
		 const struct xfr_in_result *result, struct xfr_load **ret_load);
void xfr_load_free(struct xfr_load *load);
