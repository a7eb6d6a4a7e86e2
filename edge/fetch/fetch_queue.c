/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_queue: while every origin has as much in hand as it may, the fetch waits in the pool's
 * queue.
 */
#include "edge/fetch/fetch_priv.h"
#include "edge/http/edge_metrics.h"

void fetch_wait_end(struct fetch *fetch)
{
	struct metric_block *metrics = fetch->env->metrics;
	int64_t waited_us = mono_diff_us(loop_now(fetch->env->loop), fetch->place.since);

	queue_leave(&fetch->place);
	metric_move(metrics, EDGE_METRIC_QUEUE_WAITING, -1);
	metric_observe_us(metrics, EDGE_METRIC_QUEUE_TIME, (uint64_t)waited_us);
}

static bool on_seat(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);
	struct fetch_try *try = fetch_free_try(fetch);
	enum pool_outcome outcome = fetch_pick(try);

	if (outcome == POOL_ALL_BUSY)
		return false;
	fetch_wait_end(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_go_on(try, outcome);
	return true;
}

static void on_late(void *arg)
{
	struct fetch *fetch = OBJ_CAST(struct fetch, arg, FETCH_KIND);

	fetch_wait_end(fetch);
	fetch_goto(fetch, FETCH_IDLE);
	fetch_fail_later(fetch, REASON_QUEUE_TIMEOUT);
}

bool fetch_is_choosy(const struct fetch *fetch)
{
	return fetch->choice.sticky || fetch->choice.pinned || fetch->tried.n;
}

void fetch_wait(struct fetch *fetch)
{
	struct queue *queue = fetch->pool->queue;

	fetch->place = (struct queue_place){ .choosy = fetch_is_choosy(fetch),
					     .on_seat = on_seat,
					     .on_late = on_late,
					     .arg = fetch };
	if (!queue || queue_enter(queue, &fetch->place) == QUEUE_FULL) {
		fetch_fail_later(fetch, REASON_ORIGINS_BUSY);
		return;
	}
	metric_move(fetch->env->metrics, EDGE_METRIC_QUEUE_WAITING, 1);
	fetch_goto(fetch, FETCH_QUEUE);
}
