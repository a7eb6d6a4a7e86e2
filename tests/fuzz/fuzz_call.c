/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz: a letter of another member: what is understood can be said again, and is the same then.
 */
#include "cluster/codec/rpc_codec.h"
#include "core/base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct rpc_message call, same;
	struct pb_decoder doors[3];
	struct span letter;
	struct buf again;

	for (size_t i = 0; i < ARRAY_LEN(doors); i++)
		pb_decoder_init(&doors[i], DIRECT_MSG_MAX_BYTES);
	buf_init(&again, DIRECT_MSG_MAX_BYTES);
	if (direct_msg_decode(&doors[0], span_of(data, size), &letter) == CODEC_OK &&
	    rpc_decode(&doors[1], letter, &call) && rpc_encode(&call, &again) == 0) {
		MUST(rpc_decode(&doors[2], buf_span(&again), &same));
		MUST(span_eq(same.body, call.body) && strcmp(same.target, call.target) == 0);
		MUST(same.may_change == call.may_change && strcmp(same.actor, call.actor) == 0);
	}
	buf_fini(&again);
	for (size_t i = 0; i < ARRAY_LEN(doors); i++)
		pb_decoder_fini(&doors[i]);
	return 0;
}
