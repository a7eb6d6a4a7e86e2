/* SPDX-License-Identifier: Apache-2.0
 *
 * purge_codec: encodes and decodes event messages (cluster/events/purge_message.h). Each codec
 * reports the message kinds of the others as CODEC_UNKNOWN. One thread at a time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/events/purge_message.h"

/* Returns enum codec_outcome. The message and its spans are valid until the decoder's next use. */
int events_decode(struct pb_decoder *decoder, struct span bytes,
		  struct events_message *ret_message);
/* Returns the length, or 0 if over `max` or out of memory. Uses the decoder as scratch space. */
size_t events_encode(struct pb_decoder *decoder, const struct events_message *message, uint8_t *at,
		     size_t max);
