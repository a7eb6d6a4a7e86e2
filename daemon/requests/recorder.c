/* SPDX-License-Identifier: Apache-2.0
 *
 * recorder: the size of the rings also bounds the control thread's work for one admin request.
 */
#include "daemon/requests/recorder.h"

#include "core/base/error.h"

enum { CLASS_BYTES = 8 << 20, MIN_RING_BYTES = 256 << 10, MAX_RING_BYTES = 2 << 20 };

_Static_assert(sizeof(struct request_record) + (size_t)15 * (2 + UINT8_MAX) <
		       RECORD_RING_MAX_RECORD_BYTES,
	       "the largest record fits");

static struct recorder *recorders;

int recorder_new(size_t n_workers, struct recorder **ret_recorder)
{
	struct recorder *recorder = calloc(1, sizeof(*recorder));
	size_t bytes = MAX(CLASS_BYTES / MAX(n_workers, (size_t)CLASS_BYTES / MAX_RING_BYTES),
			   (size_t)MIN_RING_BYTES);
	int r = 0;

	if (!recorder)
		return err_new(-ENOMEM);
	recorder->started_at_ns = mono_read().ns;
	recorder->next = recorders;
	recorders = recorder;
	for (size_t i = 0; r == 0 && i < N_REQUEST_CLASSES; i++)
		r = record_ring_init(&recorder->rings[i], bytes);
	if (r < 0) {
		recorder_free(recorder);
		return err_pass(r);
	}
	*ret_recorder = recorder;
	return 0;
}

void recorder_free(struct recorder *recorder)
{
	struct recorder **link = &recorders;

	if (!recorder)
		return;
	while (*link != recorder)
		link = &(*link)->next;
	*link = recorder->next;
	for (size_t i = 0; i < N_REQUEST_CLASSES; i++)
		record_ring_fini(&recorder->rings[i]);
	free(recorder);
}

struct recorder *recorder_first(void)
{
	return recorders;
}

void recorder_clear(struct recorder *recorder, mono_t now)
{
	for (size_t i = 0; i < N_REQUEST_CLASSES; i++)
		record_ring_clear(&recorder->rings[i]);
	recorder->started_at_ns = now.ns;
}

bool recorder_admits(struct recorder *recorder, mono_t now)
{
	int64_t until_ns = recorder->watched_until_ns, second = now.ns / (MS_PER_S * NS_PER_MS);

	if (now.ns > until_ns) {
		atomic_compare_exchange_strong(&recorder->watched_until_ns, &until_ns, 0);
		return false;
	}
	recorder->n_in_second = second == recorder->second ? recorder->n_in_second + 1 : 0;
	recorder->second = second;
	if (recorder->n_in_second < RECORDER_QUERIES_PER_S)
		return true;
	recorder->n_skipped++;
	return false;
}
