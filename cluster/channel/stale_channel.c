/* SPDX-License-Identifier: Apache-2.0
 *
 * agent_stale: once per second the cluster thread sends the control thread a heartbeat, and
 * publishes in the drain fact whether heartbeats are answered. The drain fact is gossiped urgently
 * and reaches the summaries of large regions.
 */
#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/fact_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/log/log.h"

/* Counted, because the control thread may read it after the cluster has stopped. */
struct heartbeat {
	struct snapshot snapshot;
	atomic_bool is_pending;
};

static void publish(struct cluster *cluster)
{
	uint8_t bytes[CONTENT_MAX_BYTES];
	enum staleness staleness = cluster->stale.staleness;

	if (staleness == REPORT_WITHDRAWN && cluster->is_draining)
		staleness = REPORT_STALE;
	size_t len = content_pack_drain(cluster->is_draining || staleness == REPORT_WITHDRAWN,
					staleness, bytes);
	if (!cluster->leaving)
		drive_publish(cluster, CONTENT_DRAIN, span_of(bytes, len));
}

/* ---- drains ---- */

struct drain_mail {
	struct mail mail;
	struct cluster *cluster;
	bool is_draining;
};

static void on_drain_mail(struct mail *mail, bool dropped)
{
	struct drain_mail *drain = CONTAINER_OF(mail, struct drain_mail, mail);

	if (!dropped) {
		drain->cluster->is_draining = drain->is_draining;
		publish(drain->cluster);
	}
	free(drain);
}

int cluster_report_drain(struct cluster *cluster, bool draining)
{
	struct drain_mail *drain = malloc(sizeof(*drain));

	if (!drain)
		return err_new(-ENOMEM);
	*drain = (struct drain_mail){ { .fn = on_drain_mail }, cluster, draining };
	mailbox_post(&cluster->thread.mailbox, &drain->mail);
	return 0;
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

/* False: the previous one is still unanswered. */
static bool heartbeat_send(struct cluster *cluster)
{
	if (!cluster->heartbeat) {
		cluster->heartbeat = calloc(1, sizeof(*cluster->heartbeat));
		if (!cluster->heartbeat)
			return true;
		snapshot_init(&cluster->heartbeat->snapshot, heartbeat_free);
	}
	struct heartbeat *heartbeat = cluster->heartbeat;
	if (atomic_exchange(&heartbeat->is_pending, true))
		return false;
	if (snapshot_post(cluster->reader.mailbox, snapshot_ref(&heartbeat->snapshot), on_heartbeat,
			  NULL) < 0)
		atomic_store(&heartbeat->is_pending, false);
	return true;
}

void drive_stale_second(struct cluster *cluster)
{
	const struct view *view = cluster->view;
	enum staleness before = cluster->stale.staleness;

	if (!cluster->reader.fn)
		return;
	stale_watch_step(&cluster->stale, heartbeat_send(cluster),
			 view ? view_member_by_id(view, &view->self) : NULL);
	if (before < REPORT_STALE && cluster->stale.staleness >= REPORT_STALE)
		metric_add(cluster->metrics.block, CLUSTER_METRIC_STALLS, 1);
	if (cluster->stale.staleness != before)
		publish(cluster);
}

void drive_stale_stop(struct cluster *cluster)
{
	if (cluster->heartbeat)
		snapshot_unref(&TAKE(cluster->heartbeat)->snapshot);
}

/* ---- views ---- */

static void log_change(const struct view_member *member, const struct view_member *before)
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

void drive_stale_view(struct cluster *cluster, struct view *view)
{
	int64_t n_stale = 0;

	stale_apply(view);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		n_stale += member_is_stale(member);
		if (cluster->view && (member_is_stale(member) || cluster->has_stale_members))
			log_change(member, view_member_by_id(cluster->view, &member->id));
	}
	cluster->has_stale_members = n_stale > 0;
	metric_set(cluster->metrics.block, CLUSTER_METRIC_MEMBERS_STALE, n_stale);
}
