/* SPDX-License-Identifier: Apache-2.0
 *
 * secrets_codec: a ring of secrets (cluster/secrets/shared_secrets.h) to bytes and back, for a
 * session that its two members alone can read. One thread at a time.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "cluster/secrets/shared_secrets.h"

enum { SECRETS_MESSAGE = 40 /* its kind */ };

/* `role`: whose they are. enum wire_outcome. */
int secrets_decode(struct door *door, struct span bytes, enum member_role *ret_role,
		   struct secrets_ring *ret_ring);
/* The length, or 0 when it does not fit. */
size_t secrets_encode(enum member_role role, const struct secrets_ring *ring, uint8_t *at,
		      size_t max);
