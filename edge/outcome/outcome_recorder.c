/* SPDX-License-Identifier: Apache-2.0
 *
 * outcome_recorder: sampling follows the previous second's request count, so that samples spread
 * evenly.
 */
#include "edge/outcome/outcome_recorder.h"

#include <string.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

enum { MIN_SAMPLES_PER_S = 8 };

struct batch_mail {
	struct mail mail;
	struct outcome_windows *windows;
	size_t n;
	struct outcome_sample samples[];
};

static void on_outcome_batch(struct mail *mail, bool dropped)
{
	struct batch_mail *batch = CONTAINER_OF(mail, struct batch_mail, mail);

	if (!dropped)
		outcome_windows_add(batch->windows, batch->samples, batch->n);
	free(batch);
}

static void on_outcome_flush(void *arg)
{
	struct outcome_recorder *recorder = arg;
	size_t n = recorder->n, n_bytes = n * sizeof(struct outcome_sample);
	struct batch_mail *batch = malloc(sizeof(*batch) + n_bytes);

	recorder->n = 0;
	if (!batch)
		return;
	*batch = (struct batch_mail){ .mail.fn = on_outcome_batch,
				      .windows = &recorder->shared->windows,
				      .n = n };
	memcpy(batch->samples, recorder->batch, n_bytes);
	mailbox_post(recorder->control, &batch->mail);
}

void outcome_recorder_init(struct outcome_recorder *recorder, struct outcomes *shared,
			   struct loop *loop, struct mailbox *control)
{
	recorder->shared = shared;
	recorder->control = control;
	recorder->n = 0;
	loop_timer_init(&recorder->flush, loop, on_outcome_flush, recorder);
}

void outcome_recorder_fini(struct outcome_recorder *recorder)
{
	if (recorder->flush.loop)
		loop_timer_stop(&recorder->flush);
}

uint32_t outcome_rate_add(struct outcome_rate *rate, uint32_t second)
{
	uint32_t n_past = 0;

	if (second != rate->second) {
		n_past = rate->n;
		rate->n_before = second == rate->second + 1 ? rate->n : 0;
		rate->n = 0;
		rate->second = second;
	}
	rate->n++;
	return n_past;
}

float outcome_recorder_selects(const struct outcome_recorder *recorder,
			       const struct outcome_rate *rate, struct rng *rng)
{
	/* Each worker takes its part of the samples, but at least the minimum. */
	uint64_t n_parts =
		MIN(recorder->shared->n_workers, (size_t)ERROR_SAMPLES_PER_S / MIN_SAMPLES_PER_S);
	uint64_t n = MAX(rate->n, rate->n_before) * n_parts;
	return rng_below(rng, n) < ERROR_SAMPLES_PER_S ? MAX((float)n / ERROR_SAMPLES_PER_S, 1.0F)
						       : 0;
}

void outcome_recorder_add(struct outcome_recorder *recorder, const struct outcome_sample *sample)
{
	if (recorder->n == 0)
		loop_timer_set(&recorder->flush,
			       mono_add_ms(loop_now(recorder->flush.loop), OUTCOME_FLUSH_MS));
	if (recorder->n < OUTCOME_BATCH)
		recorder->batch[recorder->n++] = *sample;
}

struct death_mail {
	struct mail mail;
	struct outcomes *shared;
	struct dropped_request request;
};

static void on_origin_death(struct mail *mail, bool dropped)
{
	struct death_mail *death = CONTAINER_OF(mail, struct death_mail, mail);

	if (!dropped)
		poison_suspects_add(&death->shared->suspects, &death->shared->known,
				    &death->request);
	free(death);
}

void outcome_recorder_add_death(struct outcome_recorder *recorder, struct request_marks marks,
				mono_t sent_at)
{
	struct known_requests *known = &recorder->shared->known;
	struct death_mail *death = malloc(sizeof(*death));
	const mono_t now = loop_now(recorder->flush.loop);

	known_requests_add_harm(known, marks, sent_at, now);
	if (!death)
		return;
	*death = (struct death_mail){
		.mail.fn = on_origin_death,
		.shared = recorder->shared,
		.request = { marks, sent_at, now, known_requests_charge(known, marks, now) },
	};
	mailbox_post(recorder->control, &death->mail);
}
