/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_codec: encodes and decodes a ring of shared secrets
 * (cluster/secrets/secrets.h), for sending over a pairwise encrypted session. One
 * thread at a time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/secrets/secrets.h"

enum { SECRETS_MESSAGE = 40 /* the message kind */ };

/* Returns enum codec_outcome. *ret_role is the role that shares the secrets. */
int secrets_decode(struct pb_decoder *decoder, struct span bytes, enum member_role *ret_role,
		   struct secrets_ring *ret_ring);
/* Returns the length, or 0 if it exceeds `max`. */
size_t secrets_encode(enum member_role role, const struct secrets_ring *ring, uint8_t *at,
		      size_t max);
