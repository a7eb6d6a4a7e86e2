/* SPDX-License-Identifier: Apache-2.0
 *
 * rpc_codec: bodies are deflated, because JSON responses can exceed a TCP frame.
 */
#include "cluster/codec/rpc_codec.h"

#include <zlib.h>

#include "core/base/error.h"
#include "proto/cluster.pb-c.h"

enum { KIND_LETTER = 56 };

size_t letter_encode(struct span letter, uint8_t *at, size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;

	to.kind = KIND_LETTER;
	to.has_letter = true;
	to.letter = door_lend(letter);
	return door_pack(&to.base, at, max);
}

int letter_decode(struct door *door, struct span bytes, struct span *ret_letter)
{
	const Meridian__Message *from =
		(void *)door_unpack(door, &meridian__message__descriptor, bytes);

	if (from && from->kind != KIND_LETTER)
		return WIRE_UNKNOWN;
	if (!from || from->letter.len == 0)
		return WIRE_MALFORMED;
	*ret_letter = door_bytes(&from->letter);
	return WIRE_OK;
}

int call_encode(const struct call_message *message, struct buf *letter)
{
	uLongf n_deflated = MIN(compressBound(message->body.len), (uLong)LETTER_MAX_BYTES);
	CLEANUP(free_drop) uint8_t *deflated = malloc(n_deflated);
	Meridian__Call to = MERIDIAN__CALL__INIT;
	uint8_t sender[DOOR_ADDR_BYTES];

	if (!deflated)
		return err_new(-ENOMEM);
	if (message->body.len > CALL_MAX_BODY_BYTES ||
	    compress2(deflated, &n_deflated, message->body.at, message->body.len, Z_BEST_SPEED) !=
		    Z_OK)
		return err_new(-EMSGSIZE);
	to.number = message->number;
	to.method = message->method;
	to.target = door_lend(span_str(message->target));
	to.onward = door_lend(span_str(message->onward));
	to.who = door_lend(span_str(message->who));
	to.may_change = message->may_change;
	to.has_sender = message->sender.len > 0;
	if (to.has_sender)
		to.sender = door_lend_addr(&message->sender, sender);
	to.status = (uint32_t)message->status;
	to.is_json = message->is_json;
	to.is_routine = message->is_routine;
	to.body_bytes = (uint32_t)message->body.len;
	to.body = door_lend(span_of(deflated, n_deflated));

	size_t len = meridian__call__get_packed_size(&to);
	uint8_t *at = buf_room(letter, len);
	if (!at)
		return err_new(-EMSGSIZE);
	buf_grew(letter, door_pack(&to.base, at, len));
	return 0;
}

static const char *text_read(struct door *door, ProtobufCBinaryData from, size_t size)
{
	char *text = door_take(door, size, 1);

	return text && door_read_text(from, text, size) ? text : NULL;
}

static bool kind_ok(const Meridian__Call *call)
{
	if (call->method == 0)
		return call->status >= 200 && call->status <= 599;
	return call->status == 0 && call->method <= ADMIN_DELETE &&
	       (call->method & (call->method - 1)) == 0;
}

bool call_decode(struct door *door, struct span letter, struct call_message *ret_message)
{
	const Meridian__Call *from = (void *)door_unpack(door, &meridian__call__descriptor, letter);

	if (!from || !kind_ok(from) || from->body_bytes > CALL_MAX_BODY_BYTES)
		return false;
	uLongf len = from->body_bytes + 1;
	uint8_t *body = door_take(door, len, 1);
	if (!body || uncompress(body, &len, from->body.data, from->body.len) != Z_OK ||
	    len != from->body_bytes)
		return false;
	*ret_message = (struct call_message){
		.number = from->number,
		.body = span_of(body, len),
		.method = (enum admin_method)from->method,
		.target = text_read(door, from->target, CALL_TARGET_MAX),
		.onward = text_read(door, from->onward, VIEW_NAME_MAX),
		.who = text_read(door, from->who, ADMIN_WHO_MAX),
		.may_change = from->may_change,
		.status = (int)from->status,
		.is_json = from->is_json,
		.is_routine = from->is_routine,
	};
	if (from->has_sender && !door_read_addr(from->sender, &ret_message->sender))
		return false;
	return ret_message->target && ret_message->onward && ret_message->who;
}
