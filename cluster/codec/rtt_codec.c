/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/rtt_codec.h"

#include "proto/cluster.pb-c.h"

size_t feed_encode(const struct feed_message *message, uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	Meridian__Feed feed = MERIDIAN__FEED__INIT;

	feed.life = message->life;
	feed.known = message->mark.known;
	feed.reading = message->mark.reading;
	feed.slot = message->mark.slot;
	feed.has_rows = message->rows.len > 0;
	feed.rows = door_lend(message->rows);
	to.kind = message->kind;
	to.has_seq = true;
	to.seq = message->seq;
	to.feed = &feed;
	return door_pack(&to.base, at, max);
}

int feed_decode(struct door *door, struct span bytes, struct feed_message *ret_message)
{
	const Meridian__Message *from =
		(void *)door_unpack(door, &meridian__message__descriptor, bytes);

	if (!from)
		return WIRE_MALFORMED;
	if (from->kind != FEED_ASK && from->kind != FEED_ROWS)
		return WIRE_UNKNOWN;
	const Meridian__Feed *feed = from->feed;
	if (!feed || feed->rows.len > DIGEST_MAX_BYTES)
		return WIRE_MALFORMED;
	*ret_message = (struct feed_message){
		.kind = (enum feed_kind)from->kind,
		.seq = from->seq,
		.life = feed->life,
		.mark = { feed->known, feed->reading, feed->slot },
		.rows = door_bytes(&feed->rows),
	};
	return WIRE_OK;
}
