/* SPDX-License-Identifier: Apache-2.0
 *
 * member_auth_handshake: HELLO and WELCOME have the same format, and differ in what their
 * signatures cover.
 */
#include "cluster/transport/member_auth_handshake.h"

#include "cluster/identity/pb_decode.h"
#include "core/base/error.h"
#include "core/base/must.h"
#include "core/base/release.h"
#include "proto/cluster.pb-c.h"

enum {
	PLAIN_BYTES = HANDSHAKE_BYTES - ENVELOPE_OVERHEAD_BYTES,
	/* The content follows its 2-byte length, and is padded with zeros. */
	PAYLOAD_MAX_BYTES = PLAIN_BYTES - 2,
	TO_SIGN_MAX_BYTES = 32 + KEYRING_TAG_BYTES + MEMBER_ID_BYTES + ENVELOPE_SESSION_BYTES +
			    CRYPTO_KEY_BYTES + CRYPTO_HASH_BYTES,
	/* Set in the ephemeral key's last byte, where X25519 ignores it (RFC 7748 5). Release 0.4.0
	 * signs the transcript only for a peer that sets it. */
	SIGNS_TRANSCRIPT_BIT = 0x80,
	/* A greeting names this release and the previous one, which announces itself as 1. */
	GREETING_VERSION_MIN = 1,
};
_Static_assert(RELEASE_PREVIOUS == RELEASE(0, 4), "replace GREETING_VERSION_MIN with it");

/* No protobuf message starts with a zero byte. */
static const uint8_t signature_prefix[] = { 0, 's', 'i', 'g' };

const struct gcra_rate handshake_rate = { .interval_ns = 5000000, .burst = 200 };

/* For a WELCOME, `hello` is the HELLO that it answers. For a HELLO it is empty. */
static int handshake_signing_input(const struct envelope_header *header, struct span ephemeral,
				   struct span hello, uint8_t at[TO_SIGN_MAX_BYTES],
				   size_t *ret_len)
{
	struct span domain = header->kind == ENVELOPE_HELLO ? SPAN_LIT("meridian hello 1")
							    : SPAN_LIT("meridian welcome 1");
	uint8_t hash[CRYPTO_HASH_BYTES];
	size_t len = 0;
	int r = crypto_sha256(hello, hash);

	if (r < 0)
		return err_pass(r);
	const struct span parts[] = {
		domain,
		span_of(header->group_tag, KEYRING_TAG_BYTES),
		span_of(header->sender.bytes, MEMBER_ID_BYTES),
		span_of(header->session, ENVELOPE_SESSION_BYTES),
		ephemeral,
		span_of(hash, sizeof(hash)),
	};
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		MUST(len + parts[i].len <= TO_SIGN_MAX_BYTES);
		memcpy(at + len, parts[i].at, parts[i].len);
		len += parts[i].len;
	}
	*ret_len = len;
	return 0;
}

static struct span transcript_signing_input(const struct cluster_session *session,
					    uint8_t at[TO_SIGN_MAX_BYTES])
{
	const struct span domain = SPAN_LIT("meridian transcript 1");

	memcpy(at, domain.at, domain.len);
	memcpy(at + domain.len, session->transcript, CRYPTO_HASH_BYTES);
	return span_of(at, domain.len + CRYPTO_HASH_BYTES);
}

static int sign_transcript(const struct handshake_self *self, struct cluster_session *session)
{
	uint8_t to_sign[TO_SIGN_MAX_BYTES];

	memcpy(session->confirmation, signature_prefix, sizeof(signature_prefix));
	return err_pass(crypto_sign(self->identity->key, transcript_signing_input(session, to_sign),
				    session->confirmation + sizeof(signature_prefix)));
}

static int generate_ephemeral(uint8_t ret_private[CRYPTO_KEY_BYTES],
			      uint8_t ret_public[CRYPTO_KEY_BYTES])
{
	int r = x25519_generate(ret_private, ret_public);

	if (r < 0)
		return err_pass(r);
	ret_public[CRYPTO_KEY_BYTES - 1] |= SIGNS_TRANSCRIPT_BIT;
	return 0;
}

static int build_handshake_packet(const struct handshake_self *self,
				  const struct envelope_header *header,
				  const uint8_t ephemeral[CRYPTO_KEY_BYTES], struct span hello,
				  uint8_t ret_packet[HANDSHAKE_BYTES])
{
	Meridian__Greeting greeting = MERIDIAN__GREETING__INIT;
	uint8_t to_sign[TO_SIGN_MAX_BYTES], signature[CRYPTO_SIGNATURE_BYTES];
	uint8_t plain[PLAIN_BYTES] = { 0 };
	size_t len = 0;
	int r = handshake_signing_input(header, span_of(ephemeral, CRYPTO_KEY_BYTES), hello,
					to_sign, &len);

	if (r == 0)
		r = crypto_sign(self->identity->key, span_of(to_sign, len), signature);
	if (r < 0)
		return err_pass(r);
	greeting.certificate = pb_borrow(identity_certificate(self->identity));
	greeting.ephemeral = pb_borrow(span_of(ephemeral, CRYPTO_KEY_BYTES));
	greeting.signature = pb_borrow(span_of(signature, sizeof(signature)));
	greeting.version_min = GREETING_VERSION_MIN;
	greeting.version_max = RELEASE_CURRENT;
	len = pb_pack(&greeting.base, plain + 2, PAYLOAD_MAX_BYTES);
	MUST(len > 0); /* a certificate is at most CERTIFICATE_MAX_BYTES */
	plain[0] = (uint8_t)(len >> 8);
	plain[1] = (uint8_t)len;
	r = envelope_encrypt(self->keyring, header, span_of(plain, sizeof(plain)), ret_packet);
	return r < 0 ? err_pass(r) : 0;
}

static int handshake_outcome_of(int outcome)
{
	if (outcome == ENVELOPE_OTHER_GROUP)
		return HANDSHAKE_OTHER_GROUP;
	if (outcome == ENVELOPE_NO_SECRET || outcome == ENVELOPE_BROKEN)
		return HANDSHAKE_NO_SECRET;
	return HANDSHAKE_MALFORMED;
}

/* An untrusted packet and its parsed header. */
struct handshake_input {
	const struct envelope_header *header;
	struct span packet;
	struct span hello; /* the HELLO that a WELCOME answers */
	int64_t wall_s;
};

static int verify_handshake_peer(const struct handshake_self *self,
				 const struct handshake_input *in,
				 const Meridian__Greeting *greeting, struct verified_member *peer)
{
	struct span bytes = pb_span(&greeting->certificate);
	uint8_t to_sign[TO_SIGN_MAX_BYTES];
	struct verify_key *key = NULL;
	size_t len = 0;

	if (greeting->version_min > RELEASE_CURRENT || greeting->version_max < GREETING_VERSION_MIN)
		return HANDSHAKE_OTHER_VERSION;
	if (greeting->ephemeral.len != CRYPTO_KEY_BYTES || bytes.len > CERTIFICATE_MAX_BYTES)
		return HANDSHAKE_MALFORMED;
	if (!(greeting->ephemeral.data[CRYPTO_KEY_BYTES - 1] & SIGNS_TRANSCRIPT_BIT))
		return HANDSHAKE_OTHER_VERSION;
	int r = certificate_check(self->identity->ca, bytes, in->wall_s, &peer->certificate);
	certificate_warn_of_dates(r, &peer->certificate, in->wall_s);
	if (r != CERTIFICATE_OK)
		return r < 0 ? err_pass(r) : HANDSHAKE_CERTIFICATE;
	if (self->evictions && evictions_reject(self->evictions, &peer->certificate))
		return HANDSHAKE_EVICTED;
	if (!key_pins_allow(&self->pins, &peer->certificate))
		return HANDSHAKE_CERTIFICATE;
	memcpy(peer->certificate_bytes, bytes.at, bytes.len);
	peer->certificate_len = bytes.len;
	if (!member_id_equal(&peer->certificate.id, &in->header->sender))
		return HANDSHAKE_FORGED;
	r = handshake_signing_input(in->header, pb_span(&greeting->ephemeral), in->hello, to_sign,
				    &len);
	if (r == 0)
		r = verify_key_new(peer->certificate.public_key, &key);
	if (r < 0)
		return err_pass(r);
	bool genuine = crypto_verify(key, span_of(to_sign, len), pb_span(&greeting->signature));
	verify_key_free(key);
	return genuine ? HANDSHAKE_OK : HANDSHAKE_FORGED;
}

static int decrypt_handshake(const struct handshake_self *self, const struct handshake_input *in,
			     uint8_t ret_plain[PLAIN_BYTES])
{
	if (in->packet.len != HANDSHAKE_BYTES)
		return HANDSHAKE_MALFORMED;
	int r = envelope_decrypt(self->keyring, in->header, in->packet, ret_plain);
	return r < 0 ? err_pass(r) : r == ENVELOPE_OK ? HANDSHAKE_OK : handshake_outcome_of(r);
}

static int read_handshake_packet(const struct handshake_self *self,
				 const struct handshake_input *in,
				 uint8_t ret_ephemeral[CRYPTO_KEY_BYTES],
				 struct verified_member *ret_peer)
{
	uint8_t plain[PLAIN_BYTES];
	struct pb_decoder decoder;

	int r = decrypt_handshake(self, in, plain);
	if (r != HANDSHAKE_OK)
		return r;
	if (member_id_equal(&in->header->sender, &self->identity->certificate.id))
		return HANDSHAKE_SELF;
	size_t len = (size_t)plain[0] << 8 | plain[1];
	if (len > PAYLOAD_MAX_BYTES)
		return HANDSHAKE_MALFORMED;
	pb_decoder_init(&decoder, PAYLOAD_MAX_BYTES);
	const Meridian__Greeting *greeting = (void *)pb_unpack(
		&decoder, &meridian__greeting__descriptor, span_of(plain + 2, len));
	r = greeting ? verify_handshake_peer(self, in, greeting, ret_peer) : HANDSHAKE_MALFORMED;
	if (r == HANDSHAKE_OK)
		memcpy(ret_ephemeral, greeting->ephemeral.data, CRYPTO_KEY_BYTES);
	pb_decoder_fini(&decoder);
	return r;
}

struct key_agreement {
	const uint8_t *private_key, *public_key;
	struct span hello, welcome;
	struct member_id initiator, responder;
};

/* The keys depend on a hash of both packets, so tampering with either gives different keys. */
static int agree_session_keys(const struct handshake_self *self, const struct key_agreement *input,
			      struct cluster_session *session)
{
	const struct keyring_secret *secret = keyring_find(self->keyring, session->key_id);
	uint8_t both[2 * HANDSHAKE_BYTES];
	uint8_t keys[2 * CRYPTO_KEY_BYTES];
	struct session_secret agreed = { .initiator = input->initiator,
					 .responder = input->responder };

	MUST(secret && input->hello.len == HANDSHAKE_BYTES &&
	     input->welcome.len == HANDSHAKE_BYTES);
	memcpy(both, input->hello.at, HANDSHAKE_BYTES);
	memcpy(both + HANDSHAKE_BYTES, input->welcome.at, HANDSHAKE_BYTES);
	int r = crypto_sha256(span_of(both, sizeof(both)), session->transcript);
	if (r == 0 && session->is_initiator)
		r = sign_transcript(self, session);
	if (r == 0)
		r = x25519_derive(input->private_key, input->public_key, keys);
	memcpy(keys + CRYPTO_KEY_BYTES, secret->bytes, CRYPTO_KEY_BYTES);
	if (r == 0)
		r = crypto_hkdf_sha256(span_of(keys, sizeof(keys)),
				       span_of(session->transcript, CRYPTO_HASH_BYTES),
				       SPAN_LIT("meridian session 1"), agreed.bytes,
				       sizeof(agreed.bytes));
	crypto_wipe(keys, sizeof(keys));
	if (r == 0)
		r = cluster_session_init(session, &agreed, &self->identity->certificate.id);
	crypto_wipe(&agreed, sizeof(agreed));
	return r < 0 ? err_pass(r) : 0;
}

static struct cluster_session handshake_session(const struct handshake_self *self,
						const uint8_t id[ENVELOPE_SESSION_BYTES],
						uint8_t key_id)
{
	struct cluster_session session = { .key_id = key_id };

	memcpy(session.id, id, ENVELOPE_SESSION_BYTES);
	memcpy(session.group_tag, self->keyring->group_tag, KEYRING_TAG_BYTES);
	return session;
}

static struct envelope_header handshake_header(const struct handshake_self *self,
					       enum envelope_kind kind,
					       const uint8_t session[ENVELOPE_SESSION_BYTES],
					       uint8_t key_id)
{
	struct envelope_header header = { .kind = kind, .key_id = key_id };

	memcpy(header.group_tag, self->keyring->group_tag, KEYRING_TAG_BYTES);
	memcpy(header.session, session, ENVELOPE_SESSION_BYTES);
	header.sender = self->identity->certificate.id;
	return header;
}

void handshake_write_hint(const struct handshake_self *self, const struct envelope_header *hello,
			  enum envelope_hint hint, uint8_t ret_packet[ENVELOPE_HEADER_BYTES])
{
	struct envelope_header header =
		handshake_header(self, ENVELOPE_HINT, hello->session, (uint8_t)hint);

	envelope_write_header(&header, ret_packet);
}

int handshake_begin(const struct handshake_self *self, size_t nth, struct handshake *ret_handshake)
{
	const struct keyring_secret *secret = keyring_nth(self->keyring, nth);
	uint8_t public_key[CRYPTO_KEY_BYTES];

	if (!secret)
		secret = keyring_nth(self->keyring, 0);
	struct handshake handshake = { .key_id = secret->id };
	int r = crypto_random(handshake.session, sizeof(handshake.session));

	if (r == 0)
		r = generate_ephemeral(handshake.private_key, public_key);
	if (r < 0)
		return err_pass(r);
	struct envelope_header header =
		handshake_header(self, ENVELOPE_HELLO, handshake.session, handshake.key_id);
	r = build_handshake_packet(self, &header, public_key, SPAN_NONE, handshake.hello);
	if (r == 0)
		*ret_handshake = handshake;
	crypto_wipe(&handshake, sizeof(handshake));
	return r < 0 ? err_pass(r) : 0;
}

/* The WELCOME's counter (its nonce) is random, because the same HELLO may arrive again after the
 * first answer was forgotten. */
static int random_welcome_counter(uint64_t *ret_counter)
{
	uint64_t value;
	int r = crypto_random(&value, sizeof(value));

	if (r < 0)
		return err_pass(r);
	*ret_counter = value & ENVELOPE_MAX_COUNTER;
	return 0;
}

static int build_welcome(const struct handshake_self *self,
			 const struct envelope_header *hello_header, struct key_agreement *input,
			 uint8_t packet[HANDSHAKE_BYTES], struct cluster_session *session)
{
	uint8_t private_key[CRYPTO_KEY_BYTES], public_key[CRYPTO_KEY_BYTES];
	struct envelope_header header = handshake_header(
		self, ENVELOPE_WELCOME, hello_header->session, hello_header->key_id);
	int r = random_welcome_counter(&header.counter);

	if (r == 0)
		r = generate_ephemeral(private_key, public_key);
	if (r == 0)
		r = build_handshake_packet(self, &header, public_key, input->hello, packet);
	if (r < 0)
		return err_pass(r);
	input->private_key = private_key;
	input->welcome = span_of(packet, HANDSHAKE_BYTES);
	*session = handshake_session(self, hello_header->session, hello_header->key_id);
	r = agree_session_keys(self, input, session);
	input->private_key = NULL;
	crypto_wipe(private_key, sizeof(private_key));
	return r < 0 ? err_pass(r) : 0;
}

static size_t hello_cache_slot(const uint8_t session[ENVELOPE_SESSION_BYTES])
{
	return (size_t)(session[0] << 8 | session[1]) % HELLO_CACHE_SLOTS;
}

bool hello_cache_has(const struct hello_cache *cache, const uint8_t session[ENVELOPE_SESSION_BYTES])
{
	return memcmp(cache->sessions[hello_cache_slot(session)], session,
		      ENVELOPE_SESSION_BYTES) == 0;
}

void hello_cache_add(struct hello_cache *cache, const uint8_t session[ENVELOPE_SESSION_BYTES])
{
	memcpy(cache->sessions[hello_cache_slot(session)], session, ENVELOPE_SESSION_BYTES);
}

int handshake_precheck(const struct handshake_self *self, struct span hello)
{
	uint8_t plain[PLAIN_BYTES];
	struct envelope_header header;

	if (envelope_read_header(hello, &header) != ENVELOPE_OK || header.kind != ENVELOPE_HELLO)
		return HANDSHAKE_MALFORMED;
	const struct handshake_input in = { .header = &header, .packet = hello };
	return decrypt_handshake(self, &in, plain);
}

int handshake_answer(const struct handshake_self *self, struct span hello, int64_t wall_s,
		     uint8_t ret_welcome[HANDSHAKE_BYTES], struct cluster_session *ret_session,
		     struct verified_member *ret_peer)
{
	uint8_t ephemeral[CRYPTO_KEY_BYTES], packet[HANDSHAKE_BYTES];
	struct verified_member peer;
	struct envelope_header header;
	struct cluster_session session;

	if (envelope_read_header(hello, &header) != ENVELOPE_OK || header.kind != ENVELOPE_HELLO)
		return HANDSHAKE_MALFORMED;
	const struct handshake_input in = { .header = &header, .packet = hello, .wall_s = wall_s };
	int r = read_handshake_packet(self, &in, ephemeral, &peer);
	if (r != HANDSHAKE_OK)
		return r;
	struct key_agreement input = { .public_key = ephemeral,
				       .hello = hello,
				       .initiator = header.sender,
				       .responder = self->identity->certificate.id };
	r = build_welcome(self, &header, &input, packet, &session);
	if (r < 0)
		return err_pass(r);
	memcpy(ret_welcome, packet, sizeof(packet));
	*ret_session = session;
	*ret_peer = peer;
	return HANDSHAKE_OK;
}

int handshake_finish(const struct handshake_self *self, const struct handshake *handshake,
		     struct span welcome_packet, int64_t wall_s,
		     struct cluster_session *ret_session, struct verified_member *ret_peer)
{
	struct span hello = span_of(handshake->hello, HANDSHAKE_BYTES);
	uint8_t ephemeral[CRYPTO_KEY_BYTES];
	struct verified_member peer;
	struct envelope_header header;

	if (envelope_read_header(welcome_packet, &header) != ENVELOPE_OK ||
	    header.kind != ENVELOPE_WELCOME)
		return HANDSHAKE_MALFORMED;
	if (memcmp(header.session, handshake->session, ENVELOPE_SESSION_BYTES) != 0 ||
	    header.key_id != handshake->key_id)
		return HANDSHAKE_OTHER_SESSION;
	const struct handshake_input in = {
		.header = &header, .packet = welcome_packet, .hello = hello, .wall_s = wall_s
	};
	int r = read_handshake_packet(self, &in, ephemeral, &peer);
	if (r != HANDSHAKE_OK)
		return r;
	struct key_agreement input = { .private_key = handshake->private_key,
				       .public_key = ephemeral,
				       .hello = hello,
				       .welcome = welcome_packet,
				       .initiator = self->identity->certificate.id,
				       .responder = header.sender };
	struct cluster_session session = handshake_session(self, header.session, header.key_id);
	session.is_initiator = true;
	r = agree_session_keys(self, &input, &session);
	if (r < 0)
		return err_pass(r);
	*ret_session = session;
	*ret_peer = peer;
	return HANDSHAKE_OK;
}

struct span handshake_confirmation(const struct cluster_session *session)
{
	MUST(session->is_initiator);
	return span_of(session->confirmation, sizeof(session->confirmation));
}

bool handshake_is_signature(struct span plain)
{
	return span_starts(plain, span_of(signature_prefix, sizeof(signature_prefix)));
}

bool handshake_confirms(const struct handshake_self *self, const struct cluster_session *session,
			const struct certificate *peer, struct span plain)
{
	uint8_t to_sign[TO_SIGN_MAX_BYTES];
	struct verify_key *key = NULL;

	if (!key_pins_allow(&self->pins, peer)) /* the ID may have become known since the HELLO */
		return false;
	if (!handshake_is_signature(plain) || verify_key_new(peer->public_key, &key) < 0)
		return false;
	bool genuine = crypto_verify(key, transcript_signing_input(session, to_sign),
				     span_from(plain, sizeof(signature_prefix)));
	verify_key_free(key);
	return genuine;
}

void handshake_wipe(struct handshake *handshake)
{
	crypto_wipe(handshake, sizeof(*handshake));
}
