/* SPDX-License-Identifier: Apache-2.0
 *
 * direct_channel: between the lines and the thread that reads and writes letters.
 */
#include <stdatomic.h>

#include "cluster/agent/cluster_priv.h"
#include "cluster/codec/rpc_codec.h"
#include "core/base/error.h"

enum { MAX_UNREAD_BYTES = 8 << 20 };

/* The process's, for a letter may outlive its cluster. */
static atomic_size_t unread_bytes;

struct letter_mail {
	struct mail mail;
	struct letter letter;
	struct cluster *cluster;      /* on its way out */
	struct cluster_reader reader; /* on its way in, with: */
	struct certificate from;
	uint8_t bytes[];
};

static struct letter_mail *copy_of(const struct letter *letter)
{
	struct letter_mail *copy = calloc(1, sizeof(*copy) + letter->bytes.len);

	if (!copy)
		return NULL;
	copy->letter = *letter;
	copy->letter.bytes.at = memcpy(copy->bytes, letter->bytes.at, letter->bytes.len);
	return copy;
}

static void on_out(struct mail *mail, bool dropped)
{
	CLEANUP(free_drop) struct letter_mail *out = CONTAINER_OF(mail, struct letter_mail, mail);

	if (dropped)
		return;
	struct cluster *cluster = drive_enter(out->cluster);
	drive_send_anyway(cluster, &out->letter.peer, &out->letter.addr, SWIM_TCP,
			  letter_encode(out->letter.bytes, cluster->bytes, SWIM_MAX_STREAM_BYTES));
}

int cluster_send_letter(struct cluster *cluster, const struct letter *letter)
{
	struct letter_mail *out = copy_of(letter);

	if (!out)
		return err_new(-ENOMEM);
	out->mail.fn = on_out;
	out->cluster = cluster;
	mailbox_post(&cluster->thread.mailbox, &out->mail);
	return 0;
}

static void on_in(struct mail *mail, bool dropped)
{
	struct letter_mail *in = CONTAINER_OF(mail, struct letter_mail, mail);

	unread_bytes -= sizeof(*in) + in->letter.bytes.len;
	if (!dropped)
		in->reader.fn(&in->letter, &in->from, in->reader.arg);
	free(in);
}

bool drive_letters_hear(struct cluster *cluster, const struct member_id *from,
			const struct addr *addr, struct span plain)
{
	const struct certificate *certificate = tcp_certificate(cluster->tcp, from);
	struct letter letter = { .peer = *from, .addr = *addr };

	if (!certificate || letter_decode(&cluster->in, plain, &letter.bytes) != WIRE_OK)
		return false;
	metric_add(cluster->metrics.block, CLUSTER_METRIC_MESSAGES_IN, 1);
	struct letter_mail *in =
		cluster->reader.fn && unread_bytes < MAX_UNREAD_BYTES ? copy_of(&letter) : NULL;
	if (!in) {
		cluster_metrics_rejected(&cluster->metrics, REJECT_BUSY);
		return true;
	}
	in->mail.fn = on_in;
	in->reader = cluster->reader;
	in->from = *certificate;
	unread_bytes += sizeof(*in) + letter.bytes.len;
	mailbox_post(cluster->reader.mailbox, &in->mail);
	return true;
}
