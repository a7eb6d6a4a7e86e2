/* SPDX-License-Identifier: Apache-2.0
 *
 * event_codec: messages about events (cluster/events/event.h) to bytes and back, as swim_codec.h
 * does it for those of membership. A kind of one of them is unknown to the other. One thread at a
 * time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/events/event.h"

/* enum wire_outcome. The message is the door's, until it is used again; byte strings point into it.
 */
int events_decode(struct door *door, struct span bytes, struct events_message *ret_message);
/* The length, or 0 when it does not fit or memory is short. Uses the door for scratch. */
size_t events_encode(struct door *door, const struct events_message *message, uint8_t *at,
		     size_t max);
