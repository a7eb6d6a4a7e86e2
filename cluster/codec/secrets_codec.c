/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/codec/secrets_codec.h"

#include "proto/cluster.pb-c.h"

size_t secrets_encode(enum member_role role, const struct secrets_ring *ring, uint8_t *at,
		      size_t max)
{
	Meridian__Message to = MERIDIAN__MESSAGE__INIT;
	Meridian__Secrets secrets = MERIDIAN__SECRETS__INIT;

	secrets.role = role;
	secrets.version = ring->version;
	secrets.maker = pb_borrow_id(&ring->generator);
	secrets.keys = pb_borrow(span_of(ring->keys, sizeof(ring->keys)));
	to.kind = SECRETS_MESSAGE;
	to.secrets = &secrets;
	return pb_pack(&to.base, at, max);
}

int secrets_decode(struct pb_decoder *decoder, struct span bytes, enum member_role *ret_role,
		   struct secrets_ring *ret_ring)
{
	const Meridian__Message *from =
		(void *)pb_unpack(decoder, &meridian__message__descriptor, bytes);

	if (!from)
		return CODEC_MALFORMED;
	if (from->kind != SECRETS_MESSAGE)
		return CODEC_UNKNOWN;
	const Meridian__Secrets *secrets = from->secrets;
	if (!secrets || (secrets->role != ROLE_EDGE && secrets->role != ROLE_GTM) ||
	    secrets->version > INT64_MAX || secrets->keys.len != sizeof(ret_ring->keys) ||
	    !pb_read_id(secrets->maker, &ret_ring->generator))
		return CODEC_MALFORMED;
	*ret_role = (enum member_role)secrets->role;
	ret_ring->version = secrets->version;
	memcpy(ret_ring->keys, secrets->keys.data, sizeof(ret_ring->keys));
	return CODEC_OK;
}
