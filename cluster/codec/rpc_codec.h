/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_codec: encodes an RPC as a direct message, and a direct message as a cluster message. The
 * cluster thread only handles the outer layer.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "core/admin/admin.h"

enum {
	LETTER_MAX_BYTES = SWIM_MAX_STREAM_BYTES - 16,
	CALL_MAX_BODY_BYTES = 4 << 20, /* must fit a direct message once deflated */
	CALL_TARGET_MAX = 8 << 10,
};

/* These return the same as swim_encode() and swim_decode(). */
size_t letter_encode(struct span letter, uint8_t *at, size_t max);
int letter_decode(struct door *door, struct span bytes, struct span *ret_letter);

struct call_message {
	uint64_t number; /* chosen by the caller; the response repeats it */
	struct span body;

	enum admin_method method; /* 0: a response */
	const char *target;
	const char *onward; /* the member that a reporter forwards it to; empty: the receiver */
	const char *who;    /* the user on whose behalf it is sent; empty: the sender */
	bool may_change;    /* that user may make changes */
	struct addr sender; /* the address for calling back; len 0: unset */

	int status;
	bool is_json, is_routine;
};

/* A NULL string is encoded as empty. Errors: -EMSGSIZE, -ENOMEM. */
int call_encode(const struct call_message *message, struct buf *letter);
/* The result lives in the decoder (sized for DIRECT_MSG_MAX_BYTES). Strings are printable ASCII. */
bool call_decode(struct door *door, struct span letter, struct call_message *ret_message);
