/* SPDX-License-Identifier: Apache-2.0
 *
 * evictions: the list is encoded and signed in the same way as a certificate.
 */
#include "cluster/identity/evictions.h"

#include "cluster/identity/pb_decode.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "proto/cluster.pb-c.h"

static const char evictions_domain[] = "meridian evictions 1";
enum { SIGNED_MAX_BYTES = sizeof(evictions_domain) - 1 + EVICTIONS_MAX_BYTES };

bool evictions_has(const struct evictions *evictions, const struct member_id *id)
{
	return member_ids_have(span_of(evictions->ids, evictions->n * MEMBER_ID_BYTES), id);
}

static struct span signed_bytes(struct span body, uint8_t at[SIGNED_MAX_BYTES])
{
	size_t n = sizeof(evictions_domain) - 1;

	MUST(body.len <= EVICTIONS_MAX_BYTES);
	memcpy(at, evictions_domain, n);
	memcpy(at + n, body.at, body.len);
	return span_of(at, n + body.len);
}

static int seal(struct evictions *evictions, const struct sign_key *authority)
{
	Meridian__EvictionsBody body = MERIDIAN__EVICTIONS_BODY__INIT;
	Meridian__Evictions outer = MERIDIAN__EVICTIONS__INIT;
	uint8_t packed[EVICTIONS_MAX_BYTES], to_sign[SIGNED_MAX_BYTES];
	uint8_t signature[CRYPTO_SIGNATURE_BYTES];

	body.number = evictions->number;
	body.members = door_lend(span_of(evictions->ids, evictions->n * MEMBER_ID_BYTES));
	struct span bytes = span_of(packed, door_pack(&body.base, packed, sizeof(packed)));
	int r = sign_make(authority, signed_bytes(bytes, to_sign), signature);
	if (r < 0)
		return err_pass(r);
	outer.body = door_lend(bytes);
	outer.signature = door_lend(span_of(signature, sizeof(signature)));
	evictions->len = door_pack(&outer.base, evictions->bytes, sizeof(evictions->bytes));
	MUST(evictions->len > 0);
	return 0;
}

int evictions_add(struct evictions *evictions, const struct sign_key *authority,
		  const struct member_id *id)
{
	if (evictions_has(evictions, id))
		return err_new(-EEXIST);
	if (evictions->n == EVICTIONS_MAX)
		return err_new(-ENOSPC);
	evictions->ids[evictions->n++] = *id;
	evictions->number++;
	return err_pass(seal(evictions, authority));
}

static bool read_body(struct door *door, struct span bytes, struct evictions *evictions)
{
	const Meridian__EvictionsBody *body =
		(void *)door_unpack(door, &meridian__evictions_body__descriptor, bytes);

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
static bool read_with(struct door *door, const struct verify_key *authority, uint64_t known,
		      struct evictions *evictions)
{
	uint8_t packed[EVICTIONS_MAX_BYTES], to_sign[SIGNED_MAX_BYTES];
	uint8_t signature[CRYPTO_SIGNATURE_BYTES];
	const Meridian__Evictions *outer = (void *)door_unpack(
		door, &meridian__evictions__descriptor, evictions_bytes(evictions));

	if (!outer || outer->body.len == 0 || outer->body.len > sizeof(packed) ||
	    outer->signature.len != sizeof(signature))
		return false;
	struct span body = span_of(packed, outer->body.len);
	memcpy(packed, outer->body.data, outer->body.len);
	memcpy(signature, outer->signature.data, sizeof(signature));
	return read_body(door, body, evictions) && evictions->number > known &&
	       verify_check(authority, signed_bytes(body, to_sign),
			    span_of(signature, sizeof(signature)));
}

bool evictions_read(const struct verify_key *authority, struct span bytes, uint64_t known,
		    struct evictions *ret_evictions)
{
	struct evictions evictions = { .len = bytes.len };
	struct door door;

	if (bytes.len == 0 || bytes.len > EVICTIONS_MAX_BYTES)
		return false;
	memcpy(evictions.bytes, bytes.at, bytes.len);
	door_init(&door, EVICTIONS_MAX_BYTES);
	bool good = read_with(&door, authority, known, &evictions);
	door_fini(&door);
	if (good)
		*ret_evictions = evictions;
	return good;
}
