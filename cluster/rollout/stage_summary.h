/* SPDX-License-Identifier: Apache-2.0
 *
 * stage_summary: what each passed stage of a rollout has tested. The signed status carries the
 * list, so every member can show it. Any thread.
 */
#pragma once

#include "cluster/rollout/revision_signature.h"
#include "core/base/json.h"

enum { STAGE_SUMMARY_TEXT = 192 };

struct stage_summary {
	uint64_t n_requests;          /* from clients, if the stage was judged by them */
	uint64_t n_checks, n_skipped; /* summed over the members */
};

static inline bool stage_summary_is_tested(const struct stage_summary *summary)
{
	return summary->n_requests || summary->n_checks;
}
/* The current stage's member or region, or "all edges". */
const char *stage_summary_members(const struct rollout_status *status);
/* Such as "tested 120 client requests and 3 checks". Returns `text`. */
const char *stage_summary_text(const struct stage_summary *summary, enum rollout_phase phase,
			       const struct revision *revision, char text[STAGE_SUMMARY_TEXT]);
/* Records the current stage, if the status has space for it. */
void stage_summary_add(struct rollout_status *status, const struct stage_summary *summary);
/* [{stage, members, requests, checks, skipped_checks, tested, summary}]. Owned by the caller. */
json_t *stage_summary_json(const struct rollout_status *status, const struct revision *revision);
