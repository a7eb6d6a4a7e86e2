/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_list_format: the list is encoded and signed in the same way as a certificate.
 */
#include "cluster/identity/eviction_list_format.h"

#include "cluster/identity/pb_decode.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

static const char evictions_domain[] = "meridian evictions 1";
enum { SIGNED_MAX_BYTES = sizeof(evictions_domain) - 1 + EVICTIONS_MAX_BYTES };

bool evictions_has(const struct evictions *evictions, const struct member_id *id)
{
	return member_ids_contain(evictions_ids(evictions), id);
}

bool certificate_is_evicted(const struct certificate *certificate, struct span evicted)
{
	return member_ids_contain(evicted, &certificate->id) ||
	       (certificate->has_issuer && member_ids_contain(evicted, &certificate->issuer));
}

static struct span evictions_signing_input(struct span body, uint8_t at[SIGNED_MAX_BYTES])
{
	size_t n = sizeof(evictions_domain) - 1;

	MUST(body.len <= EVICTIONS_MAX_BYTES);
	memcpy(at, evictions_domain, n);
	memcpy(at + n, body.at, body.len);
	return span_of(at, n + body.len);
}

static int sign_evictions(struct evictions *evictions, const struct sign_key *ca)
{
	Meridian__EvictionsBody body = MERIDIAN__EVICTIONS_BODY__INIT;
	Meridian__Evictions outer = MERIDIAN__EVICTIONS__INIT;
	uint8_t packed[EVICTIONS_MAX_BYTES], to_sign[SIGNED_MAX_BYTES];
	uint8_t signature[CRYPTO_SIGNATURE_BYTES];

	body.number = evictions->number;
	body.members = pb_borrow(evictions_ids(evictions));
	struct span bytes = span_of(packed, pb_pack(&body.base, packed, sizeof(packed)));
	int r = crypto_sign(ca, evictions_signing_input(bytes, to_sign), signature);
	if (r < 0)
		return err_pass(r);
	outer.body = pb_borrow(bytes);
	outer.signature = pb_borrow(span_of(signature, sizeof(signature)));
	evictions->len = pb_pack(&outer.base, evictions->bytes, sizeof(evictions->bytes));
	MUST(evictions->len > 0);
	return 0;
}

bool evictions_has_all(const struct evictions *evictions, struct span ids)
{
	struct member_id id;

	MUST(ids.len % MEMBER_ID_BYTES == 0);
	for (size_t i = 0; i < ids.len; i += MEMBER_ID_BYTES) {
		memcpy(id.bytes, ids.at + i, MEMBER_ID_BYTES);
		if (!evictions_has(evictions, &id))
			return false;
	}
	return true;
}

int evictions_add(struct evictions *evictions, const struct sign_key *ca,
		  const struct member_id *id)
{
	if (evictions_has(evictions, id))
		return err_new(-EEXIST);
	if (evictions->n == EVICTIONS_MAX)
		return err_new(-ENOSPC);
	evictions->ids[evictions->n++] = *id;
	evictions->number++;
	return err_pass(sign_evictions(evictions, ca));
}

static bool decode_evictions_body(struct pb_decoder *decoder, struct span bytes,
				  struct evictions *evictions)
{
	const Meridian__EvictionsBody *body =
		(void *)pb_unpack(decoder, &meridian__evictions_body__descriptor, bytes);

	if (!body || body->members.len % MEMBER_ID_BYTES != 0 ||
	    body->members.len > sizeof(evictions->ids))
		return false;
	evictions->number = body->number;
	evictions->n = body->members.len / MEMBER_ID_BYTES;
	if (evictions->n > 0)
		memcpy(evictions->ids, body->members.data, body->members.len);
	return true;
}

/* Checks the number first, because old lists arrive often and signature checks are expensive. */
static bool verify_evictions(struct pb_decoder *decoder, const struct verify_key *ca,
			     uint64_t known, struct evictions *evictions)
{
	uint8_t packed[EVICTIONS_MAX_BYTES], to_sign[SIGNED_MAX_BYTES];
	uint8_t signature[CRYPTO_SIGNATURE_BYTES];
	const Meridian__Evictions *outer = (void *)pb_unpack(
		decoder, &meridian__evictions__descriptor, evictions_bytes(evictions));

	if (!outer || outer->body.len == 0 || outer->body.len > sizeof(packed) ||
	    outer->signature.len != sizeof(signature))
		return false;
	struct span body = span_of(packed, outer->body.len);
	memcpy(packed, outer->body.data, outer->body.len);
	memcpy(signature, outer->signature.data, sizeof(signature));
	return decode_evictions_body(decoder, body, evictions) && evictions->number > known &&
	       crypto_verify(ca, evictions_signing_input(body, to_sign),
			     span_of(signature, sizeof(signature)));
}

bool evictions_read(const struct verify_key *ca, struct span bytes, uint64_t known,
		    struct evictions *ret_evictions)
{
	struct evictions evictions = { .len = bytes.len };
	struct pb_decoder decoder;

	if (bytes.len == 0 || bytes.len > EVICTIONS_MAX_BYTES)
		return false;
	memcpy(evictions.bytes, bytes.at, bytes.len);
	pb_decoder_init(&decoder, EVICTIONS_MAX_BYTES);
	bool good = verify_evictions(&decoder, ca, known, &evictions);
	pb_decoder_fini(&decoder);
	if (good)
		*ret_evictions = evictions;
	return good;
}
