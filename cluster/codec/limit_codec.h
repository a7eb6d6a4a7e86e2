/* SPDX-License-Identifier: Apache-2.0
 *
 * limit_codec: the wire format of the reports of `scope: cluster` limits. Any thread.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/limits/limit_usage.h"

/* Returns the length, or 0 if it exceeds `max` or there is no memory. */
size_t limit_codec_encode(struct pb_decoder *scratch, const struct limit_report *report,
			  uint8_t *at, size_t max);
/* Returns CODEC_OK, CODEC_UNKNOWN for another kind of message, or CODEC_MALFORMED. The decoder owns
 * the rows. */
int limit_codec_decode(struct pb_decoder *decoder, struct span bytes,
		       struct limit_report *ret_report);
