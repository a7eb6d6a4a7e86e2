/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_codec: a call in a letter, and a letter in a message. The cluster's thread looks at the
 * latter alone.
 */
#pragma once

#include "cluster/codec/swim_codec.h"
#include "core/admin/admin.h"

enum {
	LETTER_MAX_BYTES = SWIM_MAX_STREAM_BYTES - 16,
	CALL_MAX_BODY_BYTES = 4 << 20, /* if it fits a letter when it is deflated */
	CALL_TARGET_MAX = 8 << 10,
};

/* As wire_encode() and wire_decode(). */
size_t letter_encode(struct span letter, uint8_t *at, size_t max);
int letter_decode(struct door *door, struct span bytes, struct span *ret_letter);

struct call_message {
	uint64_t number; /* the caller's choice; the answer has the same */
	struct span body;

	enum admin_method method; /* 0: it is an answer */
	const char *target;
	const char *onward; /* a ward's, to his speaker: whom to ask. Empty: you */
	const char *who;    /* on whose behalf. Empty: our own */
	bool may_change;    /* he */
	struct addr sender; /* where we can be called back; len 0: not said */

	int status;
	bool is_json, is_routine;
};

/* A text that is NULL is empty. Errors: -EMSGSIZE, -ENOMEM. */
int call_encode(const struct call_message *message, struct buf *letter);
/* All of it is the door's, which is one for LETTER_MAX_BYTES. Texts are printable ASCII. */
bool call_decode(struct door *door, struct span letter, struct call_message *ret_message);
