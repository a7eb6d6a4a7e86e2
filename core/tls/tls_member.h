/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_member: mutual TLS 1.3 with HTTP/2 between cluster members, without an X.509 CA. Each side
 * has an Ed25519 key and a member certificate that names the key's owner. TLS proves possession of
 * the key, and a callback verifies the member certificate. Sessions are never resumed.
 * The admin API uses the same certificates for server authentication only, with HTTP/1.1.
 */
#pragma once

#include "core/base/crypto.h"
#include "core/tls/tls.h"

struct tls_member_peer {
	const uint8_t *ca_key; /* from tls_member_conf */
	uint8_t key[CRYPTO_KEY_BYTES];
	struct span member_cert;
	const char *expected; /* conn_target.server_name; NULL on the server side */
};
/* Runs on the connection's thread. Returns malloc()ed data for conn_info_member(); NULL rejects. */
typedef void *(*tls_member_verify_fn)(const struct tls_member_peer *peer);

struct tls_member_conf {
	bool is_server;
	const struct sign_key *key;
	struct span member_cert;
	const uint8_t *ca_key;       /* CRYPTO_KEY_BYTES, for `verify` */
	tls_member_verify_fn verify; /* NULL: an HTTP/1.1 server that accepts any client */
};
/* Makes new handshakes present this member certificate, which has the same key. It is cheap if the
 * certificate is unchanged. One thread at a time, while others use the context. Errors: -EIO. */
int tls_member_renew(struct tls_context *tls, struct span member_cert);

/* Nothing is borrowed. Errors: -ENOMEM, -EIO. */
int tls_member_new(const struct tls_member_conf *conf, struct tls_context **ret_tls);

/* Reads `key` and `member_cert` from the peer of an established connection, without verifying them.
 * The result borrows from `ssl`. False: the peer has no member certificate. */
struct ssl_st;
bool tls_member_peer_of(const struct ssl_st *ssl, struct tls_member_peer *ret_peer);
