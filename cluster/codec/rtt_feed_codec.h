/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_feed_codec: encodes and decodes the messages of cluster/latency/rtt_feed.h. One thread at a
 * time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/latency/rtt_feed.h"

/* Returns enum codec_outcome. The rows live in the decoder and are not validated. */
int rtt_feed_decode(struct pb_decoder *decoder, struct span bytes,
		    struct rtt_feed_message *ret_message);
/* Returns the length, or 0 if it exceeds `max`. */
size_t rtt_feed_encode(const struct rtt_feed_message *message, uint8_t *at, size_t max);
