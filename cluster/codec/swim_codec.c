/* SPDX-License-Identifier: Apache-2.0
 *
 * swim_codec: protobuf-c checks the encoding, this file checks lengths and enums, and
 * swim_message_ok() checks the rules that span fields.
 */
#include "cluster/codec/swim_codec.h"

#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

/* ---- encoding ---- */

static bool is_self_signed_claim(enum swim_claim_kind kind)
{
	return kind == SWIM_ALIVE || kind == SWIM_LEFT;
}

static void encode_claim(const struct swim_claim *claim, Meridian__Claim *to, uint8_t *addr_at)
{
	meridian__claim__init(to);
	to->kind = claim->kind;
	to->subject = pb_borrow_id(&claim->subject);
	to->incarnation = claim->incarnation;
	to->signature = pb_borrow(span_of(claim->signature, SWIM_SIGNATURE_BYTES));
	if (!is_self_signed_claim(claim->kind)) {
		to->has_signer = true;
		to->signer = pb_borrow_id(&claim->signer);
	}
	to->has_refused = claim->kind == SWIM_SUSPECT && claim->refused;
	to->refused = to->has_refused;
	to->has_age_s = claim->age_s != 0 && claim->kind != SWIM_ALIVE;
	to->age_s = claim->age_s;
	if (claim->kind != SWIM_ALIVE)
		return;
	to->has_addr = to->has_certificate = true;
	to->addr = pb_borrow_addr(&claim->addr, addr_at);
	to->certificate = pb_borrow(claim->certificate);
	to->has_protocol_min = to->has_protocol_max = true;
	to->protocol_min = claim->protocol_min;
	to->protocol_max = claim->protocol_max;
}

static void encode_fact(const struct swim_fact *fact, Meridian__Fact *to)
{
	meridian__fact__init(to);
	to->owner = pb_borrow_id(&fact->owner);
	to->key = fact->key;
	to->generation = fact->generation;
	to->version = fact->version;
	to->bytes = pb_borrow(fact->bytes);
	to->signature = pb_borrow(span_of(fact->signature, SWIM_SIGNATURE_BYTES));
}

static bool encode_piggyback(struct pb_decoder *decoder, const struct swim_message *message,
			     Meridian__Message *to)
{
	size_t n_claims = message->n_claims, n_facts = message->n_facts;
	Meridian__Claim *claims = pb_alloc(decoder, n_claims, sizeof(*claims));
	Meridian__Fact *facts = pb_alloc(decoder, n_facts, sizeof(*facts));
	uint8_t *addrs = pb_alloc(decoder, n_claims, PB_ADDR_BYTES);

	to->claims = pb_alloc(decoder, n_claims, sizeof(Meridian__Claim *));
	to->facts = pb_alloc(decoder, n_facts, sizeof(Meridian__Fact *));
	if (!claims || !facts || !addrs || !to->claims || !to->facts)
		return false;
	for (size_t i = 0; i < n_claims; i++) {
		encode_claim(&message->claims[i], &claims[i], addrs + i * PB_ADDR_BYTES);
		to->claims[i] = &claims[i];
	}
	for (size_t i = 0; i < n_facts; i++) {
		encode_fact(&message->facts[i], &facts[i]);
		to->facts[i] = &facts[i];
	}
	to->n_claims = n_claims;
	to->n_facts = n_facts;
	return true;
}

static void encode_swim_body(const struct swim_message *message, Meridian__Message *to)
{
	enum swim_kind kind = message->kind;

	to->kind = kind;
	to->has_seq = kind <= SWIM_NACK;
	to->seq = message->seq;
	to->has_target = kind == SWIM_PING || kind == SWIM_PING_REQ;
	to->target = pb_borrow_id(&message->target);
	to->has_buckets = to->has_reply_wanted = kind == SWIM_SYNC_DATA;
	to->buckets = pb_borrow(span_of(message->buckets, sizeof(message->buckets)));
	to->reply_wanted = message->reply_wanted;
	to->has_group = message->group != SWIM_WAN;
	to->group = message->group;
	to->has_is_newcomer = to->is_newcomer = message->is_newcomer;
	to->has_load = kind >= SWIM_LOAD;
	to->load = pb_borrow(message->load);
	to->n_hashes = kind == SWIM_SYNC_OPEN ? SWIM_BUCKETS : 0;
	/* NOLINTNEXTLINE(performance-no-int-to-ptr): it only drops the const */
	to->hashes = (uint64_t *)(uintptr_t)message->hashes;
}

size_t swim_encode(struct pb_decoder *decoder, const struct swim_message *message, uint8_t *at,
		   size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	uint8_t addr[PB_ADDR_BYTES];

	pb_reset(decoder);
	to.has_addr = message->addr.len != 0;
	if (to.has_addr)
		to.addr = pb_borrow_addr(&message->addr, addr);
	encode_swim_body(message, &to);
	return encode_piggyback(decoder, message, &to) ? pb_pack(&to.base, at, max) : 0;
}

/* ---- decoding ---- */

static int decode_alive_claim(const Meridian__Claim *from, struct swim_claim *claim)
{
	if (!from->has_addr || !pb_read_addr(from->addr, &claim->addr) || !from->has_certificate ||
	    !from->has_protocol_min || !from->has_protocol_max || from->protocol_min > UINT8_MAX ||
	    from->protocol_max > UINT8_MAX)
		return CODEC_MALFORMED;
	claim->certificate = pb_span(&from->certificate);
	claim->protocol_min = (uint8_t)from->protocol_min;
	claim->protocol_max = (uint8_t)from->protocol_max;
	return CODEC_OK;
}

static int decode_claim(const Meridian__Claim *from, struct swim_claim *claim)
{
	if (from->kind > SWIM_LEFT)
		return CODEC_UNKNOWN;
	claim->kind = (enum swim_claim_kind)from->kind;
	claim->incarnation = from->incarnation;
	if (!pb_read_id(from->subject, &claim->subject) ||
	    !pb_read_fixed(from->signature, claim->signature, SWIM_SIGNATURE_BYTES))
		return CODEC_MALFORMED;
	claim->signer = claim->subject;
	if (!is_self_signed_claim(claim->kind) &&
	    (!from->has_signer || !pb_read_id(from->signer, &claim->signer)))
		return CODEC_MALFORMED;
	claim->refused = claim->kind == SWIM_SUSPECT && from->has_refused && from->refused;
	if (claim->kind == SWIM_ALIVE)
		return decode_alive_claim(from, claim);
	if (from->has_age_s)
		claim->age_s = from->age_s;
	return CODEC_OK;
}

static int decode_fact(const Meridian__Fact *from, struct swim_fact *fact)
{
	fact->key = from->key;
	fact->generation = from->generation;
	fact->version = from->version;
	fact->bytes = pb_span(&from->bytes);
	return pb_read_id(from->owner, &fact->owner) &&
			       pb_read_fixed(from->signature, fact->signature, SWIM_SIGNATURE_BYTES)
		       ? CODEC_OK
		       : CODEC_MALFORMED;
}

static int decode_piggyback(struct pb_decoder *decoder, const Meridian__Message *from,
			    struct swim_message *message)
{
	if (from->n_claims > SWIM_MAX_PIGGYBACK || from->n_facts > SWIM_MAX_PIGGYBACK)
		return CODEC_MALFORMED;
	struct swim_claim *claims = pb_alloc(decoder, from->n_claims, sizeof(*claims));
	struct swim_fact *facts = pb_alloc(decoder, from->n_facts, sizeof(*facts));
	int r = claims && facts ? CODEC_OK : CODEC_MALFORMED;

	for (size_t i = 0; r == CODEC_OK && i < from->n_claims; i++)
		r = decode_claim(from->claims[i], &claims[i]);
	for (size_t i = 0; r == CODEC_OK && i < from->n_facts; i++)
		r = decode_fact(from->facts[i], &facts[i]);
	message->claims = claims;
	message->n_claims = from->n_claims;
	message->facts = facts;
	message->n_facts = from->n_facts;
	return r;
}

static bool decode_sync(const Meridian__Message *from, struct swim_message *message)
{
	if (message->kind == SWIM_SYNC_OPEN) {
		message->hashes = from->hashes;
		message->is_newcomer = from->is_newcomer;
		return from->n_hashes == SWIM_BUCKETS;
	}
	message->reply_wanted = from->has_reply_wanted && from->reply_wanted;
	return pb_read_fixed(from->buckets, message->buckets, sizeof(message->buckets));
}

static int decode_swim_body(const Meridian__Message *from, struct swim_message *message)
{
	bool ok = true;

	if (from->kind < SWIM_PING || from->kind > SWIM_TOTAL)
		return CODEC_UNKNOWN;
	message->kind = (enum swim_kind)from->kind;
	message->group = from->group;
	if (message->kind <= SWIM_NACK) {
		ok = from->has_seq;
		message->seq = from->seq;
	}
	if (message->kind == SWIM_PING || message->kind == SWIM_PING_REQ)
		ok = ok && from->has_target && pb_read_id(from->target, &message->target);
	if (message->kind == SWIM_SYNC_OPEN || message->kind == SWIM_SYNC_DATA)
		ok = decode_sync(from, message);
	if (message->kind >= SWIM_REDIRECT && from->has_addr)
		ok = pb_read_addr(from->addr, &message->addr);
	if (message->kind >= SWIM_LOAD)
		message->load = pb_span(&from->load);
	return ok ? CODEC_OK : CODEC_MALFORMED;
}

int swim_decode(struct pb_decoder *decoder, struct span bytes, struct swim_message *ret_message)
{
	struct swim_message message = { .seq = 0 };

	if (bytes.len == 0 || bytes.len > SWIM_MAX_STREAM_BYTES)
		return CODEC_MALFORMED;
	const Meridian__Message *from =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);
	if (!from)
		return CODEC_MALFORMED;
	int r = decode_swim_body(from, &message);
	if (r == CODEC_OK)
		r = decode_piggyback(decoder, from, &message);
	if (r == CODEC_OK && !swim_message_ok(&message))
		r = CODEC_MALFORMED;
	if (r == CODEC_OK)
		*ret_message = message;
	return r;
}
