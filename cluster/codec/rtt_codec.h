/* SPDX-License-Identifier: Apache-2.0
 *
 * rtt_codec: questions and answers of cluster/latency/rtt_feed.h to bytes and back. One thread at a
 * time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/latency/rtt_feed.h"

/* enum wire_outcome. The rows are the door's, and have not been looked at. */
int feed_decode(struct door *door, struct span bytes, struct feed_message *ret_message);
/* The length, or 0 when it does not fit. */
size_t feed_encode(const struct feed_message *message, uint8_t *at, size_t max);
