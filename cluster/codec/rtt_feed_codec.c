/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/rtt_feed_codec.h"

#include "proto/cluster.pb-c.h"

size_t rtt_feed_encode(const struct rtt_feed_message *message, uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	Meridian__Feed feed = MERIDIAN__FEED__INIT;

	feed.life = message->epoch;
	feed.known = message->cursor.known;
	feed.reading = message->cursor.reading;
	feed.slot = message->cursor.slot;
	feed.has_rows = message->rows.len > 0;
	feed.rows = pb_borrow(message->rows);
	feed.has_paths = message->paths.len > 0;
	feed.paths = pb_borrow(message->paths);
	to.kind = message->kind;
	to.has_seq = true;
	to.seq = message->seq;
	to.feed = &feed;
	return pb_pack(&to.base, at, max);
}

int rtt_feed_decode(struct pb_decoder *decoder, struct span bytes,
		    struct rtt_feed_message *ret_message)
{
	const Meridian__Message *from =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);

	if (!from)
		return CODEC_MALFORMED;
	if (from->kind != RTT_FEED_REQUEST && from->kind != RTT_FEED_ROWS)
		return CODEC_UNKNOWN;
	const Meridian__Feed *feed = from->feed;
	if (!feed || feed->rows.len > DIGEST_MAX_BYTES)
		return CODEC_MALFORMED;
	*ret_message = (struct rtt_feed_message){
		.kind = (enum rtt_feed_kind)from->kind,
		.seq = from->seq,
		.epoch = feed->life,
		.cursor = { feed->known, feed->reading, feed->slot },
		.rows = pb_span(&feed->rows),
		.paths = pb_span(&feed->paths),
	};
	return CODEC_OK;
}
