/* SPDX-License-Identifier: Apache-2.0
 *
 * latency_channel: replicates client round-trip times from edges to GTMs. It owns an edge's RTT
 * table, and connects the pure feed (cluster/latency) to TCP and the clock.
 */
#include "cluster/agent/channel.h"
#include "cluster/codec/rtt_feed_codec.h"
#include "cluster/latency/rtt_feed.h"
#include "core/base/error.h"

extern const struct cluster_channel latency_channel;
struct latency_channel {
	struct rtt_table *rtts;           /* only on an edge */
	struct rtt_subscriber subscriber; /* fn NULL: there is none */
	struct rtt_feed *feed;            /* NULL with neither a table nor a subscriber */
	struct loop_timer timer;
	struct loop_timer silence_timer; /* while the table has steady networks */
};

static void on_rtt_feed_timer(void *arg)
{
	struct agent *agent = agent_enter(arg);
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);

	loop_timer_set(&channel->timer, rtt_feed_run(channel->feed, loop_now(agent->loop)));
}

/* ---- into the table ---- */

static void collect_rtt_changes(struct agent *agent, struct rtt_table *rtts)
{
	struct digest_row row;

	while (rtt_table_next_change(rtts, loop_now(agent->loop), &row))
		metric_add(agent->metrics.block, CLUSTER_METRIC_RTT_CHANGES, 1);
	metric_set(agent->metrics.block, CLUSTER_METRIC_LATENCY_NETS,
		   (int64_t)rtt_table_n_nets(rtts));
}

static void on_rtt_silence_timer(void *arg)
{
	struct agent *agent = agent_enter(arg);
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);

	if (rtt_table_find_stopped(channel->rtts, loop_now(agent->loop)))
		loop_timer_set(&channel->silence_timer,
			       mono_add_ms(loop_now(agent->loop), MS_PER_S));
}

static void on_rtt_samples(struct agent *agent, const void *args, struct span bytes)
{
	struct latency_channel *channel = CHANNEL_STATE(agent_enter(agent), latency_channel);
	mono_t now = loop_now(agent->loop);
	const struct rtt_sample *samples = (const void *)bytes.at;

	(void)args;
	for (size_t i = 0; i < bytes.len / sizeof(*samples); i++) {
		if (samples[i].rtt_us)
			rtt_table_add(channel->rtts, samples[i].net, samples[i].rtt_us, now);
		if (samples[i].loss != LOSS_IDLE)
			rtt_table_add_arrival(channel->rtts, samples[i].net, samples[i].loss, now);
	}
	collect_rtt_changes(agent, channel->rtts);
	loop_timer_set(&channel->silence_timer,
		       mono_min(channel->silence_timer.at, mono_add_ms(now, MS_PER_S)));
}

int cluster_report_rtts(struct cluster *cluster, const struct rtt_sample *samples, size_t n)
{
	MUST(cluster_agent(cluster)->role == ROLE_EDGE);
	return err_pass(agent_post(cluster, on_rtt_samples, SPAN_NONE,
				   span_of(samples, n * sizeof(*samples))));
}

/* ---- to the subscriber ---- */

struct rows_mail {
	struct mail mail;
	struct rtt_subscriber to; /* a copy: the cluster may have ended meanwhile */
	char region[CERTIFICATE_NAME_MAX];
	struct member_id from;
	size_t n;
	struct digest_row rows[];
};

static void on_rtt_rows_mail(struct mail *mail, bool dropped)
{
	struct rows_mail *batch = CONTAINER_OF(mail, struct rows_mail, mail);

	if (!dropped)
		batch->to.fn(batch->region, &batch->from, batch->rows, batch->n, batch->to.arg);
	free(batch);
}

static void deliver_rtt_rows(struct agent *agent, const struct member_id *from,
			     const struct digest_row *rows, size_t n)
{
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);
	const struct certificate *certificate = agent_certificate(agent, from);
	struct rows_mail *batch = certificate ? malloc(sizeof(*batch) + n * sizeof(*rows)) : NULL;

	if (!batch)
		return; /* a network that still has clients is reported again within the hour */
	*batch = (struct rows_mail){
		.mail.fn = on_rtt_rows_mail, .to = channel->subscriber, .from = *from, .n = n
	};
	memcpy(batch->region, certificate->region, sizeof(batch->region));
	memcpy(batch->rows, rows, n * sizeof(*rows));
	mailbox_post(channel->subscriber.mailbox, &batch->mail);
}

/* ---- the feed's callbacks, and hooks ---- */

static void on_rtt_feed_rows(void *arg, const struct member_id *from, const struct digest_row *rows,
			     size_t n)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);

	metric_add(agent->metrics.block, CLUSTER_METRIC_LATENCY_ROWS_IN, n);
	if (!channel->rtts) {
		deliver_rtt_rows(agent, from, rows, n);
		return;
	}
	for (size_t i = 0; i < n; i++)
		rtt_table_merge(channel->rtts, &rows[i], loop_now(agent->loop));
	collect_rtt_changes(agent, channel->rtts);
}

static void on_rtt_feed_send(void *arg, const struct member_id *to,
			     const struct rtt_feed_message *message)
{
	struct agent *agent = OBJ_CAST(struct agent, arg, AGENT_KIND);
	const struct member *member = groups_member(agent->groups, to);

	if (!member || !member_is_live(member->state))
		return;
	metric_add(agent->metrics.block, CLUSTER_METRIC_LATENCY_BYTES_OUT,
		   message->rows.len + message->paths.len);
	agent_send(agent, to, &member->alive.addr, SWIM_TCP,
		   rtt_feed_encode(message, agent->send_buf, SWIM_MAX_STREAM_BYTES));
}

static bool latency_channel_receive(struct agent *agent, const struct member_id *from,
				    const struct addr *addr, struct span plain)
{
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);
	struct rtt_feed_message message;

	(void)addr;
	if (rtt_feed_decode(&agent->in, plain, &message) != CODEC_OK)
		return false;
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	if (!channel->feed)
		return true;
	loop_timer_set(&channel->timer, loop_now(agent->loop));
	return rtt_feed_receive(channel->feed, from, &message, loop_now(agent->loop));
}

static void latency_channel_members_changed(struct agent *agent)
{
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);

	if (!channel->feed)
		return;
	rtt_feed_set_view(channel->feed, agent->view);
	loop_timer_set(&channel->timer, loop_now(agent->loop));
}

static int latency_channel_start(struct agent *agent, const struct cluster_start *start)
{
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);
	struct rtt_feed_conf conf = { .bytes_per_s = agent->conf->latency_bytes_per_s,
				      .send = on_rtt_feed_send,
				      .on_rows = on_rtt_feed_rows,
				      .arg = agent };
	uint64_t seed;

	if (start->rtt_subscriber)
		channel->subscriber = *start->rtt_subscriber;
	if (agent->role != ROLE_EDGE && !channel->subscriber.fn)
		return 0;
	loop_timer_init(&channel->timer, agent->loop, on_rtt_feed_timer, agent);
	loop_timer_init(&channel->silence_timer, agent->loop, on_rtt_silence_timer, agent);
	int r = crypto_random(&seed, sizeof(seed));
	if (r == 0)
		r = crypto_random(&conf.epoch, sizeof(conf.epoch));
	if (r == 0 && agent->role == ROLE_EDGE)
		r = rtt_table_new(RTT_TABLE_EDGE_BYTES, seed, &channel->rtts);
	conf.table = channel->rtts;
	return r < 0 ? err_pass(r) : err_pass(rtt_feed_new(&conf, &channel->feed));
}

static void latency_channel_stop(struct agent *agent)
{
	struct latency_channel *channel = CHANNEL_STATE(agent, latency_channel);

	loop_timer_stop(&channel->timer);
	loop_timer_stop(&channel->silence_timer);
	rtt_feed_free(TAKE(channel->feed));
	rtt_table_free(TAKE(channel->rtts));
}

const struct cluster_channel latency_channel = {
	.state_size = sizeof(struct latency_channel),
	.start = latency_channel_start,
	.stop = latency_channel_stop,
	.receive = latency_channel_receive,
	.members_changed = latency_channel_members_changed,
};
