/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_metrics: one metric block without labels, and one for each rejection reason. Also counts
 * the members and times the loop iterations.
 */
#include "cluster/agent/cluster_metrics.h"

#include <stdio.h>

#include "cluster/agent/cluster_priv.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum {
	LATE_US = 5000, /* a longer iteration is counted as late */
};

/* clang-format off */
static const struct metric_def defs[CLUSTER_METRIC_N] = {
#define X(ID, kind_, name_, help_) { .name = (name_), .kind = METRIC_##kind_, .help = (help_) },
#include "cluster/agent/cluster_metrics.def"
#undef X
#define X(ID, word, help_) { .name = "meridian_cluster_" word "_total", .kind = METRIC_COUNTER, .help = (help_) },
#include "cluster/swim/counters.def"
#undef X
};
/* clang-format on */

static const struct metric_def reject_def = {
	.name = "meridian_cluster_rejected_total",
	.kind = METRIC_COUNTER,
	.help = "Counts cluster packets, TCP streams and signed records that this member rejected, "
		"by reason.",
};

int cluster_metrics_init(struct cluster_metrics *metrics)
{
	*metrics = (struct cluster_metrics){ .block = NULL };
	int r = metric_block_new(defs, CLUSTER_METRIC_N, NULL, &metrics->block);

	for (int i = 0; r == 0 && i < N_REJECTS; i++) {
		char labels[64];

		snprintf(labels, sizeof(labels), "reason=\"%s\"", reject_name((enum reject)i));
		r = metric_block_new(&reject_def, 1, labels, &metrics->rejects[i]);
	}
	if (r < 0)
		cluster_metrics_fini(metrics);
	return r < 0 ? err_pass(r) : 0;
}

void cluster_metrics_fini(struct cluster_metrics *metrics)
{
	metric_block_free(metrics->block);
	for (int i = 0; i < N_REJECTS; i++)
		metric_block_free(metrics->rejects[i]);
	*metrics = (struct cluster_metrics){ .block = NULL };
}

void cluster_metrics_rejected(struct cluster_metrics *metrics, enum reject reason)
{
	metric_add(metrics->rejects[reason], 0, 1);
}

/* Once per process; the counters show whether it continues. */
static void warn_of_first_drop(enum swim_counter counter)
{
	if (counter == SWIM_N_FACTS_FULL)
		LOG_WARN("cluster.state_full",
			 kv_str("msg",
				"reports of other members are dropped, so their health may be "
				"stale; raise `max_state` in cluster.timing"));
	if (counter == SWIM_N_MEMBERS_FULL)
		LOG_WARN("cluster.members_full",
			 kv_str("msg",
				"the member table is full and new members are ignored; lower "
				"`tombstone` in cluster.timing to forget dead members sooner"),
			 kv_uint("limit", SWIM_MAX_MEMBERS));
}

void cluster_metrics_add_swim(struct cluster_metrics *metrics, const struct groups *groups)
{
	for (int i = 0; i < SWIM_N_COUNTERS; i++) {
		uint64_t now = groups_counter(groups, (enum swim_counter)i);

		metric_add(metrics->block, (size_t)CLUSTER_METRIC_SWIM + (size_t)i,
			   now - metrics->swim_seen[i]);
		if (now > 0 && metrics->swim_seen[i] == 0)
			warn_of_first_drop((enum swim_counter)i);
		metrics->swim_seen[i] = now;
	}
}

void update_member_gauges(struct cluster *cluster)
{
	int64_t n[MEMBER_LEFT + 1] = { 0 };
	const struct view *view = cluster->agent.view;

	for (size_t i = 0; view && i < view->n_members; i++) {
		view_prefetch(view, i);
		n[view->members[i].state] += !view->members[i].is_cached;
	}
	for (int state = MEMBER_ALIVE; state <= MEMBER_LEFT; state++)
		metric_set(cluster->agent.metrics.block,
			   (size_t)CLUSTER_METRIC_MEMBERS_ALIVE + (size_t)state, n[state]);
}

void on_agent_iteration_end(void *arg)
{
	struct cluster *cluster = OBJ_CAST(struct cluster, arg, CLUSTER_KIND);
	int64_t took_us = mono_diff_us(mono_read(), loop_now(cluster->thread.loop));

	cluster->is_timing = false;
	metric_observe_us(cluster->agent.metrics.block, CLUSTER_METRIC_ITERATION_TIME,
			  (uint64_t)MAX(took_us, INT64_C(0)));
	if (took_us > LATE_US)
		agent_count(cluster, CLUSTER_METRIC_SLOW_ITERATIONS, 1);
}
