/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_channel: connects cluster/limits to the view, the keyring and the clock. Reports travel
 * over TCP, so they use neither the gossip queue nor the socket buffer of the failure detector.
 */
#include "cluster/channel/limit_channel.h"

#include <stdatomic.h>

#include "cluster/agent/channel.h"
#include "cluster/codec/limit_codec.h"
#include "cluster/limits/limit_relay.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum { LASTING_SILENCE_TICKS = 10000 / LIMIT_TICK_MS };

struct limit_list {
	struct mail mail;
	struct agent *agent;
	size_t n;
	struct cluster_limit at[];
};

extern const struct cluster_channel limit_channel;
struct limit_channel {
	struct limit_relay *relay; /* NULL until this edge or a neighbour has limits */
	struct limit_list *limits; /* owned; NULL: none */
	bool is_current;           /* the relay knows the latest view */
	struct loop_timer timer;
	mono_t tick_at; /* MONO_NEVER: idle */
	struct member_id silent_peer;
	uint64_t n_silent_ticks;              /* in a row, of that neighbour */
	_Atomic uint64_t lasting_silent_peer; /* member_id_number(); 0: none */
};

static void send_limit_report(const struct member_id *to, const struct addr *addr,
			      const struct limit_report *report, void *arg)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	size_t len =
		limit_codec_encode(&agent->out, report, agent->send_buf, SWIM_MAX_STREAM_BYTES);

	metric_add(agent->metrics.block, CLUSTER_METRIC_LIMIT_BYTES_OUT, len);
	agent_send(agent, to, addr, SWIM_TCP, len);
}

static bool limit_channel_read_view(const struct agent *agent, struct limit_relay *relay)
{
	const struct view *view = agent->view;
	CLEANUP(free_drop)
	const struct view_member **peers = calloc(view->n_members + 1, sizeof(void *));
	struct limit_cluster cluster = { .peers = peers };

	for (size_t i = 0; peers && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		view_prefetch(view, i);
		if (!(member->roles & ROLE_EDGE) || !member_is_known_live(member))
			continue;
		cluster.n_edges++;
		if (member->is_indirect)
			continue;
		peers[cluster.n_peers++] = member;
		if (member_id_equal(&member->id, &view->self))
			cluster.self = member;
	}
	if (!cluster.self ||
	    crypto_hkdf_sha256(span_of(keyring_nth(&agent->keyring, 0)->bytes, CRYPTO_KEY_BYTES),
			       SPAN_NONE, SPAN_LIT("meridian rate limit 1"), cluster.secret,
			       sizeof(cluster.secret)) < 0)
		return false;
	limit_relay_set_cluster(relay, &cluster);
	crypto_wipe(cluster.secret, sizeof(cluster.secret));
	return true;
}

/* Brings the relay up to date, and schedules a tick. False: out of memory. */
static bool limit_channel_wake(struct agent *agent, struct limit_channel *channel)
{
	if (!channel->relay && limit_relay_new(send_limit_report, agent, &channel->relay) < 0)
		return false;
	if (!channel->is_current && agent->view)
		channel->is_current = limit_channel_read_view(agent, channel->relay);
	if (channel->tick_at.ns == MONO_NEVER.ns) {
		channel->tick_at = mono_add_ms(loop_now(agent->loop), LIMIT_TICK_MS);
		loop_timer_set(&channel->timer, channel->tick_at);
	}
	return true;
}

/* A new neighbour is silent until its first report, so only a lasting silence counts. */
static void track_silent_peer(struct agent *agent, struct limit_channel *channel,
			      const struct limit_stats *stats)
{
	bool is_same =
		stats->n_silent && member_id_equal(&stats->first_silent, &channel->silent_peer);

	channel->n_silent_ticks = is_same ? channel->n_silent_ticks + 1 : 0;
	channel->silent_peer = stats->first_silent;
	atomic_store(&channel->lasting_silent_peer, channel->n_silent_ticks >= LASTING_SILENCE_TICKS
							    ? member_id_number(&stats->first_silent)
							    : 0);
	if (channel->n_silent_ticks != LASTING_SILENCE_TICKS)
		return;
	const struct view_member *peer = view_member_by_id(agent->view, &stats->first_silent);

	LOG_WARN("cluster.limit_peer_silent", kv_str("peer", peer ? peer->name : ""),
		 kv_uint("peers", stats->n_silent));
}

static void on_limit_tick(void *arg)
{
	struct agent *agent = agent_enter(arg);
	struct limit_channel *channel = CHANNEL_STATE(agent, limit_channel);
	struct metric_block *metrics = agent->metrics.block;
	bool has_limits = channel->limits && channel->limits->n > 0;
	mono_t due = channel->tick_at;

	channel->tick_at = MONO_NEVER;
	if (has_limits)
		(void)limit_channel_wake(agent, channel);
	struct limit_stats stats = limit_relay_tick(channel->relay, due, loop_now(agent->loop));
	if (!has_limits)
		stats.n_links = stats.n_silent = 0;
	track_silent_peer(agent, channel, &stats);
	metric_add(metrics, CLUSTER_METRIC_LIMIT_DROPPED, stats.n_dropped);
	metric_set(metrics, CLUSTER_METRIC_LIMIT_PEERS, (int64_t)stats.n_links);
	metric_set(metrics, CLUSTER_METRIC_LIMIT_SILENT, (int64_t)stats.n_silent);
}

static bool limit_channel_receive(struct agent *agent, const struct member_id *from,
				  const struct addr *addr, struct span plain)
{
	struct limit_channel *channel = CHANNEL_STATE(agent, limit_channel);
	struct limit_report report;

	(void)addr;
	if (limit_codec_decode(&agent->in, plain, &report) != CODEC_OK)
		return false;
	bool is_taken = limit_channel_wake(agent, channel) &&
			limit_relay_receive(channel->relay, from, &report, loop_now(agent->loop));
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	metric_add(agent->metrics.block,
		   is_taken ? CLUSTER_METRIC_LIMIT_ROWS_IN : CLUSTER_METRIC_LIMIT_IGNORED,
		   report.n_rows);
	return true;
}

static void limit_list_free(struct limit_list *list)
{
	for (size_t i = 0; list && i < list->n; i++)
		limit_buckets_unref(list->at[i].buckets);
	free(list);
}

static void on_limit_list_mail(struct mail *mail, bool dropped)
{
	struct limit_list *list = CONTAINER_OF(mail, struct limit_list, mail);
	struct limit_channel *channel =
		dropped ? NULL : CHANNEL_STATE(agent_enter(list->agent), limit_channel);

	if (!channel || (list->n == 0 && !channel->relay) ||
	    !limit_channel_wake(list->agent, channel)) {
		limit_list_free(list);
		return;
	}
	limit_relay_set_limits(channel->relay, list->at, list->n);
	limit_list_free(channel->limits);
	channel->limits = list;
}

int limit_channel_set_limits(struct cluster *cluster, const struct cluster_limit *limits, size_t n)
{
	struct limit_list *list = calloc(1, sizeof(*list) + n * sizeof(*limits));

	if (!list)
		return err_new(-ENOMEM);
	list->mail.fn = on_limit_list_mail;
	list->agent = cluster_agent(cluster);
	list->n = n;
	for (size_t i = 0; i < n; i++) {
		list->at[i] = limits[i];
		limit_buckets_ref(limits[i].buckets);
	}
	mailbox_post(list->agent->mailbox, &list->mail);
	return 0;
}

const struct view_member *limit_channel_silent_peer(struct cluster *cluster,
						    const struct view *view)
{
	struct limit_channel *channel = CHANNEL_STATE(cluster_agent(cluster), limit_channel);
	uint64_t peer = atomic_load(&channel->lasting_silent_peer);

	for (size_t i = 0; peer && i < view->n_members; i++) {
		if (member_id_number(&view->members[i].id) == peer)
			return &view->members[i];
	}
	return NULL;
}

static void limit_channel_members_changed(struct agent *agent)
{
	CHANNEL_STATE(agent, limit_channel)->is_current = false;
}

static int limit_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct limit_channel *channel = CHANNEL_STATE(agent, limit_channel);

	(void)start;
	loop_timer_init(&channel->timer, agent->loop, on_limit_tick, agent);
	channel->tick_at = MONO_NEVER;
	return 0;
}

static void limit_channel_stop(struct agent *agent)
{
	struct limit_channel *channel = CHANNEL_STATE(agent, limit_channel);

	loop_timer_stop(&channel->timer);
	limit_relay_free(TAKE(channel->relay));
	limit_list_free(TAKE(channel->limits));
}

const struct cluster_channel limit_channel = {
	.state_size = sizeof(struct limit_channel),
	.start = limit_channel_start,
	.stop = limit_channel_stop,
	.receive = limit_channel_receive,
	.members_changed = limit_channel_members_changed,
};
