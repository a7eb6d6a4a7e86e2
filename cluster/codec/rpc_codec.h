/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_codec: encodes an RPC as a direct message, and a direct message as a cluster message. The
 * cluster thread only handles the outer layer.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "core/admin/admin.h"

enum {
	DIRECT_MSG_MAX_BYTES = SWIM_MAX_STREAM_BYTES - 16,
	RPC_MAX_BODY_BYTES = 4 << 20, /* must fit a direct message once deflated */
	RPC_TARGET_MAX = 8 << 10,
};

/* These return the same as swim_encode() and swim_decode(). */
size_t direct_msg_encode(struct span payload, uint8_t *at, size_t max);
int direct_msg_decode(struct pb_decoder *decoder, struct span bytes, struct span *ret_payload);

struct rpc_message {
	uint64_t number; /* chosen by the caller; the response repeats it */
	struct span body;

	enum admin_method method; /* 0: a response */
	const char *target;
	const char *forward_to; /* the member that a reporter forwards it to; empty: the receiver */
	const char *actor;      /* the user on whose behalf it is sent; empty: the sender */
	bool may_change;        /* that user may make changes */
	struct addr sender;     /* the address for calling back; len 0: unset */
	struct signature_headers signature; /* the operator's; it is verified by the receiver */

	int status;
	bool is_json, is_routine;
};

/* A NULL string is encoded as empty. Errors: -EMSGSIZE, -ENOMEM. */
int rpc_encode(const struct rpc_message *message, struct buf *payload);
/* The result lives in the decoder (sized for DIRECT_MSG_MAX_BYTES). Strings are printable ASCII. */
bool rpc_decode(struct pb_decoder *decoder, struct span payload, struct rpc_message *ret_message);
