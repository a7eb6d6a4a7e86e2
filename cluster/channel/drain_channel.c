/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_channel: publishes the drain state, and detects a stalled control thread by sending
 * it a heartbeat every second. Both go into the drain fact, which is gossiped urgently and reaches
 * the summaries of large regions.
 */
#include "cluster/agent/channel.h"
#include "cluster/codec/fact_codec.h"
#include "cluster/model/stale_member.h"
#include "core/base/error.h"
#include "core/log/log.h"

/* Reference-counted, because the control thread may read it after the cluster has stopped. */
struct heartbeat {
	struct snapshot snapshot;
	atomic_bool is_pending;
};

extern const struct cluster_channel drain_channel;
struct drain_channel {
	bool is_draining;
	struct mailbox *control; /* the control thread's; NULL: it is not watched */
	struct stale_watch watch;
	struct heartbeat *heartbeat; /* a reference; NULL: none was sent yet */
	bool has_stale_members;      /* in agent->view */
};

static void publish_drain_fact(struct agent *agent)
{
	struct drain_channel *channel = CHANNEL_STATE(agent, drain_channel);
	uint8_t bytes[FACT_MAX_BYTES];
	size_t len = fact_pack_drain(channel->is_draining, channel->watch.staleness, bytes);

	if (!agent->leaving)
		agent_publish(agent, FACT_DRAIN, span_of(bytes, len));
}

/* ---- drains ---- */

static void on_drain_change(struct agent *agent, const void *args, struct span bytes)
{
	(void)bytes;
	CHANNEL_STATE(agent, drain_channel)->is_draining = *(const bool *)args;
	publish_drain_fact(agent);
}

int cluster_report_drain(struct cluster *cluster, bool draining)
{
	return err_pass(agent_post(cluster, on_drain_change, AGENT_ARGS(draining), SPAN_NONE));
}

/* ---- heartbeats ---- */

static void heartbeat_free(struct snapshot *snapshot)
{
	free(CONTAINER_OF(snapshot, struct heartbeat, snapshot));
}

static void on_heartbeat(struct snapshot *snapshot, void *arg)
{
	(void)arg;
	atomic_store(&CONTAINER_OF(snapshot, struct heartbeat, snapshot)->is_pending, false);
	snapshot_unref(snapshot);
}

/* Returns false if the previous heartbeat is still unanswered. */
static bool heartbeat_send(struct drain_channel *channel)
{
	if (!channel->heartbeat) {
		channel->heartbeat = calloc(1, sizeof(*channel->heartbeat));
		if (!channel->heartbeat)
			return true;
		snapshot_init(&channel->heartbeat->snapshot, heartbeat_free);
	}
	struct heartbeat *heartbeat = channel->heartbeat;
	if (atomic_exchange(&heartbeat->is_pending, true))
		return false;
	if (snapshot_post(channel->control, snapshot_ref(&heartbeat->snapshot), on_heartbeat,
			  NULL) < 0)
		atomic_store(&heartbeat->is_pending, false);
	return true;
}

static void drain_channel_every_second(struct agent *agent)
{
	struct drain_channel *channel = CHANNEL_STATE(agent, drain_channel);
	enum staleness before = channel->watch.staleness;

	if (!channel->control)
		return;
	stale_watch_step(&channel->watch, heartbeat_send(channel));
	if (before < REPORT_STALE && channel->watch.staleness >= REPORT_STALE)
		metric_add(agent->metrics.block, CLUSTER_METRIC_STALLS, 1);
	if (channel->watch.staleness != before)
		publish_drain_fact(agent);
}

static int drain_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct drain_channel *channel = CHANNEL_STATE(agent, drain_channel);

	channel->is_draining = start->is_draining;
	channel->control = start->direct_handler.fn ? start->direct_handler.mailbox : NULL;
	publish_drain_fact(agent);
	return 0;
}

static void drain_channel_stop(struct agent *agent)
{
	struct drain_channel *channel = CHANNEL_STATE(agent, drain_channel);

	if (channel->heartbeat)
		snapshot_unref(&TAKE(channel->heartbeat)->snapshot);
}

/* ---- views ---- */

static void log_staleness_change(const struct view_member *member, const struct view_member *before)
{
	bool was_stale = before && member_is_stale(before);

	if (member_is_stale(member) && !was_stale)
		LOG_WARN(
			"cluster.report_stale", kv_str("member", member->name),
			kv_str("region", member->region),
			kv_str("msg",
			       "the member's control thread has stalled, so its health reports are "
			       "stale; check that host for a hung disk or CPU starvation"));
	else if (was_stale && !member_is_stale(member) && member_is_known_live(member))
		LOG_INFO("cluster.report_fresh", kv_str("member", member->name),
			 kv_str("region", member->region));
}

static void drain_channel_fill_view(struct agent *agent, struct view *view)
{
	struct drain_channel *channel = CHANNEL_STATE(agent, drain_channel);
	int64_t n_stale = 0;
	bool is_any_stale = stale_apply(view);

	for (size_t i = 0; is_any_stale && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		n_stale += member_is_stale(member);
		if (agent->view && member_is_stale(member))
			log_staleness_change(member, view_member_by_id(agent->view, &member->id));
	}
	for (size_t i = 0; agent->view && channel->has_stale_members && i < agent->view->n_members;
	     i++) {
		const struct view_member *before = &agent->view->members[i];
		const struct view_member *member =
			member_is_stale(before) ? view_member_by_id(view, &before->id) : NULL;

		if (member)
			log_staleness_change(member, before);
	}
	channel->has_stale_members = n_stale > 0;
	metric_set(agent->metrics.block, CLUSTER_METRIC_MEMBERS_STALE, n_stale);
}

const struct cluster_channel drain_channel = {
	.state_size = sizeof(struct drain_channel),
	.start = drain_channel_start,
	.stop = drain_channel_stop,
	.every_second = drain_channel_every_second,
	.fill_view = drain_channel_fill_view,
};
