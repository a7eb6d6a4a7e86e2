/* SPDX-License-Identifier: Apache-2.0
 *
 * fetch_hedge: hedged requests. If a response takes longer than a percentile of the pool's latency,
 * a second origin is tried in parallel, and the first response wins. Only retryable requests
 * without a body are hedged, within the retry budget, which limits the load added to a slow pool.
 *
 * The cancelled try's elapsed time is recorded too. Otherwise hedging would make the pool look
 * faster, and a slow origin would never look slow.
 */
#include "edge/fetch/fetch_hedge.h"

#include "core/base/obj.h"
#include "edge/fetch/fetch_priv.h"
#include "edge/http/edge_metrics_list.h"

/* ---- the latency histogram ---- */

/* A bucket index is the value's octave and the two bits after its leading one. */

enum { STEP_BITS = 2, STEPS = 1 << STEP_BITS };

static unsigned latency_bucket(int64_t latency_us)
{
	uint64_t value = (uint64_t)MAX(latency_us, 0) + STEPS;
	unsigned octave = 63 - (unsigned)__builtin_clzll(value) - STEP_BITS;
	unsigned bucket = octave * STEPS + (unsigned)(value >> octave & (STEPS - 1));

	return MIN(bucket, (unsigned)LATENCY_HIST_BUCKETS - 1);
}

/* Returns the first value of the next bucket. */
static int64_t latency_bucket_end(unsigned bucket)
{
	unsigned octave = bucket / STEPS;

	return ((int64_t)(STEPS + bucket % STEPS + 1) << octave) - STEPS;
}

void latency_hist_add(struct latency_hist *hist, int64_t latency_us)
{
	hist->counts[latency_bucket(latency_us)]++;
	if (++hist->n < LATENCY_HIST_MAX)
		return;
	hist->n = 0;
	for (unsigned i = 0; i < LATENCY_HIST_BUCKETS; i++)
		hist->n += hist->counts[i] /= 2;
}

int64_t latency_hist_percentile_us(const struct latency_hist *hist, uint32_t pct)
{
	uint64_t n_above = ((uint64_t)hist->n * (100 - pct)) / 100; /* allowed above */
	unsigned i = LATENCY_HIST_BUCKETS - 1;

	if (hist->n < LATENCY_HIST_MIN)
		return 0;
	/* Scanning from the top reaches a high percentile sooner. */
	for (uint64_t n = 0; i > 0; i--) {
		n += hist->counts[i];
		if (n > n_above)
			break;
	}
	return latency_bucket_end(i);
}

/* ---- hedging ---- */

struct fetch_try *fetch_other_try(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;
	struct fetch_try *other = &fetch->tries[try == &fetch->tries[0]];

	return other->state == FETCH_TRY_NONE ? NULL : other;
}

int64_t fetch_hedge_delay_us(const struct fetch *fetch)
{
	const struct worker_pool *pool = fetch->pool;
	const struct pool_hedge_conf *conf = &pool->conf->hedge;
	const struct http_head *request = fetch->request;

	if (fetch->n_tries != 1 || request->body != HTTP_BODY_NONE || request->upgrade.len ||
	    fetch->is_write || !(pool->retry.methods & 1u << request->method))
		return 0;
	if (fetch_is_private(fetch))
		return 0; /* the second origin's quick 401 would win, and end the login */
	int64_t percentile_us = latency_hist_percentile_us(pool->latencies, conf->percentile);
	return percentile_us ? MAX(percentile_us, conf->min_delay_ms * (NS_PER_MS / NS_PER_US)) : 0;
}

void fetch_hedge(struct fetch *fetch)
{
	struct fetch_try *next = fetch_unused_try(fetch);

	if (fetch->sent_interim)
		return;
	pool_tried_add(&fetch->tried, origin_get_id(fetch->try->origin));
	if (fetch_pick(next) != POOL_PICKED)
		return;
	if (!fetch_admit_retry(next, RETRY_BUDGETED)) {
		fetch_try_end(next, POOL_CANCELLED);
		return;
	}
	metric_add(fetch->ctx->metrics, EDGE_METRIC_HEDGES, !fetch->is_probe);
	fetch->n_tries++;
	fetch->reason = fetch_try_begin(next);
	if (fetch->reason != REASON_DONE)
		fetch_try_end_failed(next);
}

bool fetch_hedge_discard(struct fetch_try *try, unsigned status)
{
	struct fetch *fetch = try->fetch;

	if (!status_set_has(&fetch->pool->retry.statuses, status))
		return false;
	fetch->try = fetch_other_try(try);
	fetch_try_cancel(try, POOL_CANCELLED);
	return true;
}

static int64_t hedge_record_latency(const struct fetch_try *try)
{
	int64_t took_us = mono_diff_us(loop_now(try->fetch->ctx->loop), try->sent_at);

	latency_hist_add(try->fetch->pool->latencies, took_us);
	return took_us;
}

void fetch_hedge_resolve(struct fetch_try *try)
{
	struct fetch *fetch = try->fetch;
	struct fetch_try *other = fetch_other_try(try);
	mono_t now = loop_now(fetch->ctx->loop);

	(void)hedge_record_latency(try);
	if (!other)
		return;
	if (try == &fetch->tries[1])
		metric_add(fetch->ctx->metrics, EDGE_METRIC_HEDGES_WON, !fetch->is_probe);
	int64_t took_us = hedge_record_latency(other);
	if (took_us > origin_stats_latency_us(other->pick.stats, now))
		origin_stats_latency(other->pick.stats, (uint32_t)MIN(took_us, INT32_MAX), now);
	fetch->try = try;
	fetch_try_cancel(other, POOL_CANCELLED);
}
