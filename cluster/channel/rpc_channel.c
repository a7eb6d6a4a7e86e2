/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_channel: carries direct messages (RPC) between TCP connections and the control thread.
 */
#include <stdatomic.h>

#include "cluster/agent/channel.h"
#include "cluster/codec/rpc_codec.h"
#include "core/base/error.h"

enum { MAX_UNREAD_BYTES = 8 << 20 };

/* Process-wide, because a queued message may outlive its cluster. */
static atomic_size_t unread_bytes;

extern const struct cluster_channel rpc_channel;
struct rpc_channel {
	struct direct_msg_handler handler;
};

static void on_direct_send(struct agent *agent, const void *args, struct span bytes)
{
	const struct direct_msg *msg = args;

	agent_send_unfiltered(agent_enter(agent), &msg->peer, &msg->addr, SWIM_TCP,
			      direct_msg_encode(bytes, agent->send_buf, SWIM_MAX_STREAM_BYTES));
}

int cluster_send_direct(struct cluster *cluster, const struct direct_msg *msg)
{
	return err_pass(agent_post(cluster, on_direct_send, AGENT_ARGS(*msg), msg->bytes));
}

struct direct_msg_mail {
	struct mail mail;
	struct direct_msg msg;
	struct direct_msg_handler handler;
	struct certificate from;
	uint8_t bytes[];
};

static void on_direct_mail(struct mail *mail, bool dropped)
{
	struct direct_msg_mail *in = CONTAINER_OF(mail, struct direct_msg_mail, mail);

	unread_bytes -= sizeof(*in) + in->msg.bytes.len;
	if (!dropped)
		in->handler.fn(&in->msg, &in->from, in->handler.arg);
	free(in);
}

static bool rpc_channel_receive(struct agent *agent, const struct member_id *from,
				const struct addr *addr, struct span plain)
{
	struct rpc_channel *channel = CHANNEL_STATE(agent, rpc_channel);
	const struct certificate *certificate = agent_tcp_certificate(agent, from);
	struct direct_msg msg = { .peer = *from, .addr = *addr };

	if (!certificate || direct_msg_decode(&agent->in, plain, &msg.bytes) != CODEC_OK)
		return false;
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	struct direct_msg_mail *in = channel->handler.fn && unread_bytes < MAX_UNREAD_BYTES
					     ? calloc(1, sizeof(*in) + msg.bytes.len)
					     : NULL;
	if (!in) {
		cluster_metrics_rejected(&agent->metrics, REJECT_BUSY);
		return true;
	}
	in->mail.fn = on_direct_mail;
	in->msg = msg;
	in->msg.bytes.at = memcpy(in->bytes, msg.bytes.at, msg.bytes.len);
	in->handler = channel->handler;
	in->from = *certificate;
	unread_bytes += sizeof(*in) + msg.bytes.len;
	mailbox_post(channel->handler.mailbox, &in->mail);
	return true;
}

static int rpc_channel_start(struct agent *agent, const struct cluster_start *start)
{
	CHANNEL_STATE(agent, rpc_channel)->handler = start->direct_handler;
	return 0;
}

const struct cluster_channel rpc_channel = {
	.state_size = sizeof(struct rpc_channel),
	.start = rpc_channel_start,
	.receive = rpc_channel_receive,
	.ignores_partition = true, /* an RPC ends the drill */
};
