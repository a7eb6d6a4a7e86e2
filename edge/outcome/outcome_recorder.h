/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_recorder: selects the requests whose outcome is reported, and sends the samples to the
 * control thread in batches. One per worker; the worker's thread.
 */
#pragma once

#include "core/base/rng.h"
#include "core/event/mailbox.h"
#include "edge/outcome/outcome_windows.h"
#include "edge/outcome/path_times.h"
#include "edge/outcome/poison_sharing.h"

enum { OUTCOME_BATCH = 1024, OUTCOME_FLUSH_MS = 200 };

/* Shared by all workers. */
struct outcomes {                        /* starts zeroed */
	struct outcome_windows windows;  /* control thread only */
	struct poison_suspects suspects; /* likewise */
	struct path_times times;
	struct known_requests known;
	struct orders orders;
	size_t n_workers;
};

struct outcome_recorder {
	struct outcomes *shared; /* borrowed; NULL: requests are not sampled */
	struct mailbox *control; /* borrowed */
	struct loop_timer flush;
	size_t n;
	struct outcome_sample batch[OUTCOME_BATCH];
};

/* One worker's request counts for one service and class. */
struct outcome_rate { /* starts zeroed */
	uint32_t second, n, n_before;
};

/* Counts a request. The first of a second returns the count that it ends; others return 0. */
uint32_t outcome_rate_add(struct outcome_rate *rate, uint32_t second);

void outcome_recorder_init(struct outcome_recorder *recorder, struct outcomes *shared,
			   struct loop *loop, struct mailbox *control);
void outcome_recorder_fini(struct outcome_recorder *recorder);
/* Returns 0 unless the request just counted is sampled, and else how many it stands for. */
float outcome_recorder_selects(const struct outcome_recorder *recorder,
			       const struct outcome_rate *rate, struct rng *rng);
/* A full batch drops the sample. */
void outcome_recorder_add(struct outcome_recorder *recorder, const struct outcome_sample *sample);
/* An origin that got the request at `sent_at` has died. */
void outcome_recorder_add_death(struct outcome_recorder *recorder, struct request_marks marks,
				mono_t sent_at);
