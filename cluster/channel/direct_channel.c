/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_channel: carries direct messages (RPC) between TCP connections and the control thread.
 */
#include <stdatomic.h>

#include "cluster/agent/channel.h"
#include "cluster/codec/rpc_codec.h"
#include "core/base/error.h"

enum { MAX_UNREAD_BYTES = 8 << 20 };

/* Process-wide, because a queued message may outlive its cluster. */
static atomic_size_t unread_bytes;

extern const struct cluster_channel direct_channel;
struct direct_channel {
	struct cluster_reader reader;
};

static void on_out(struct agent *agent, const void *args, struct span bytes)
{
	const struct letter *letter = args;

	agent_send_unfiltered(agent_enter(agent), &letter->peer, &letter->addr, SWIM_TCP,
			      letter_encode(bytes, agent->send_buf, SWIM_MAX_STREAM_BYTES));
}

int cluster_send_letter(struct cluster *cluster, const struct letter *letter)
{
	return err_pass(agent_post(cluster, on_out, AGENT_ARGS(*letter), letter->bytes));
}

struct letter_mail {
	struct mail mail;
	struct letter letter;
	struct cluster_reader reader;
	struct certificate from;
	uint8_t bytes[];
};

static void on_in(struct mail *mail, bool dropped)
{
	struct letter_mail *in = CONTAINER_OF(mail, struct letter_mail, mail);

	unread_bytes -= sizeof(*in) + in->letter.bytes.len;
	if (!dropped)
		in->reader.fn(&in->letter, &in->from, in->reader.arg);
	free(in);
}

static bool direct_channel_receive(struct agent *agent, const struct member_id *from,
				   const struct addr *addr, struct span plain)
{
	struct direct_channel *channel = CHANNEL_STATE(agent, direct_channel);
	const struct certificate *certificate = agent_tcp_certificate(agent, from);
	struct letter letter = { .peer = *from, .addr = *addr };

	if (!certificate || letter_decode(&agent->in, plain, &letter.bytes) != WIRE_OK)
		return false;
	metric_add(agent->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	struct letter_mail *in = channel->reader.fn && unread_bytes < MAX_UNREAD_BYTES
					 ? calloc(1, sizeof(*in) + letter.bytes.len)
					 : NULL;
	if (!in) {
		cluster_metrics_rejected(&agent->metrics, REJECT_BUSY);
		return true;
	}
	in->mail.fn = on_in;
	in->letter = letter;
	in->letter.bytes.at = memcpy(in->bytes, letter.bytes.at, letter.bytes.len);
	in->reader = channel->reader;
	in->from = *certificate;
	unread_bytes += sizeof(*in) + letter.bytes.len;
	mailbox_post(channel->reader.mailbox, &in->mail);
	return true;
}

static int direct_channel_start(struct agent *agent, const struct cluster_start *start)
{
	CHANNEL_STATE(agent, direct_channel)->reader = start->reader;
	return 0;
}

const struct cluster_channel direct_channel = {
	.state_size = sizeof(struct direct_channel),
	.start = direct_channel_start,
	.receive = direct_channel_receive,
	.ignores_partition = true, /* an RPC ends the drill */
};
