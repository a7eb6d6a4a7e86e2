/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_codec: bodies are deflated, because JSON responses can exceed a TCP frame.
 */
#include "cluster/codec/rpc_codec.h"

#include <zlib.h>

#include "core/base/error.h"
#include "proto/cluster.pb-c.h"

enum { KIND_DIRECT_MSG = 56 };

size_t direct_msg_encode(struct span payload, uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;

	to.kind = KIND_DIRECT_MSG;
	to.has_letter = true;
	to.letter = pb_borrow(payload);
	return pb_pack(&to.base, at, max);
}

int direct_msg_decode(struct pb_decoder *decoder, struct span bytes, struct span *ret_payload)
{
	const Meridian__Message *from =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);

	if (from && from->kind != KIND_DIRECT_MSG)
		return CODEC_UNKNOWN;
	if (!from || from->letter.len == 0)
		return CODEC_MALFORMED;
	*ret_payload = pb_span(&from->letter);
	return CODEC_OK;
}

static void encode_rpc_signature(const struct rpc_message *message, Meridian__Call *to)
{
	if (!message->signature.input)
		return;
	to->has_signature_input = to->has_signature = to->has_recipient = true;
	to->signature_input = pb_borrow(span_str(message->signature.input));
	to->signature = pb_borrow(span_str(message->signature.signature));
	to->recipient = pb_borrow(span_str(message->signature.recipient));
}

int rpc_encode(const struct rpc_message *message, struct buf *payload)
{
	uLongf n_deflated = MIN(compressBound(message->body.len), (uLong)DIRECT_MSG_MAX_BYTES);
	CLEANUP(free_drop) uint8_t *deflated = malloc(n_deflated);
	Meridian__Call to = MERIDIAN__CALL__INIT;
	uint8_t sender[PB_ADDR_BYTES];

	if (!deflated)
		return err_new(-ENOMEM);
	if (message->body.len > RPC_MAX_BODY_BYTES ||
	    compress2(deflated, &n_deflated, message->body.at, message->body.len, Z_BEST_SPEED) !=
		    Z_OK)
		return err_new(-EMSGSIZE);
	to.number = message->number;
	to.method = message->method;
	to.target = pb_borrow(span_str(message->target));
	to.onward = pb_borrow(span_str(message->forward_to));
	to.who = pb_borrow(span_str(message->actor));
	to.may_change = message->may_change;
	to.has_sender = message->sender.len > 0;
	if (to.has_sender)
		to.sender = pb_borrow_addr(&message->sender, sender);
	to.status = (uint32_t)message->status;
	to.is_json = message->is_json;
	to.is_routine = message->is_routine;
	to.body_bytes = (uint32_t)message->body.len;
	to.body = pb_borrow(span_of(deflated, n_deflated));
	encode_rpc_signature(message, &to);

	size_t len = meridian__call__get_packed_size(&to);
	uint8_t *at = buf_reserve(payload, len);
	if (!at)
		return err_new(-EMSGSIZE);
	buf_grew(payload, pb_pack(&to.base, at, len));
	return 0;
}

static const char *decode_rpc_text(struct pb_decoder *decoder, ProtobufCBinaryData from,
				   size_t size)
{
	char *text = pb_alloc(decoder, size, 1);

	return text && pb_read_text(from, text, size) ? text : NULL;
}

static bool decode_rpc_signature(struct pb_decoder *decoder, const Meridian__Call *from,
				 struct signature_headers *headers)
{
	headers->input = decode_rpc_text(decoder, from->signature_input, SIGNATURE_HEADER_MAX);
	headers->signature = decode_rpc_text(decoder, from->signature, SIGNATURE_HEADER_MAX);
	headers->recipient = decode_rpc_text(decoder, from->recipient, SIGNATURE_RECIPIENT_MAX);
	return headers->input && headers->signature && headers->recipient;
}

static bool rpc_kind_ok(const Meridian__Call *call)
{
	if (call->method == 0)
		return call->status >= 200 && call->status <= 599;
	return call->status == 0 && call->method <= ADMIN_DELETE &&
	       (call->method & (call->method - 1)) == 0;
}

bool rpc_decode(struct pb_decoder *decoder, struct span payload, struct rpc_message *ret_message)
{
	const Meridian__Call *from =
		(void *)pb_unpack(decoder, &meridian__call__descriptor, payload);

	if (!from || !rpc_kind_ok(from) || from->body_bytes > RPC_MAX_BODY_BYTES)
		return false;
	uLongf len = from->body_bytes + 1;
	uint8_t *body = pb_alloc(decoder, len, 1);
	if (!body || uncompress(body, &len, from->body.data, from->body.len) != Z_OK ||
	    len != from->body_bytes)
		return false;
	*ret_message = (struct rpc_message){
		.number = from->number,
		.body = span_of(body, len),
		.method = (enum admin_method)from->method,
		.target = decode_rpc_text(decoder, from->target, RPC_TARGET_MAX),
		.forward_to = decode_rpc_text(
			decoder, from->has_change_onward ? from->change_onward : from->onward,
			VIEW_NAME_MAX),
		.actor = decode_rpc_text(decoder, from->who, ADMIN_ACTOR_MAX),
		.may_change = from->may_change,
		.status = (int)from->status,
		.is_json = from->is_json,
		.is_routine = from->is_routine,
	};
	if (from->has_signature_input &&
	    !decode_rpc_signature(decoder, from, &ret_message->signature))
		return false;
	if (from->has_sender && !pb_read_addr(from->sender, &ret_message->sender))
		return false;
	return ret_message->target && ret_message->forward_to && ret_message->actor;
}
