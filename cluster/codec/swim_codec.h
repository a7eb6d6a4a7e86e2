/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_codec: encodes and decodes membership messages (cluster/swim/message.h) as protobuf. A
 * decoded message is within all the limits that message.h states. One thread at a time.
 */
#pragma once

#include "cluster/identity/pb_decode.h"
#include "cluster/swim/message.h"

enum codec_outcome {
	CODEC_OK = 0,
	CODEC_MALFORMED = 1, /* invalid encoding, or a field out of range */
	CODEC_UNKNOWN = 2,   /* a message or claim kind that a later version may define */
};

/* The message and its spans are valid until the decoder's next use. */
int swim_decode(struct pb_decoder *decoder, struct span bytes, struct swim_message *ret_message);
/* Returns the length, or 0 if over `max` or out of memory. Uses the decoder as scratch space. */
size_t swim_encode(struct pb_decoder *decoder, const struct swim_message *message, uint8_t *at,
		   size_t max);
