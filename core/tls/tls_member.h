/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_member: TLS 1.3 with HTTP/2 between two who have no authority of X.509, but an Ed25519 key
 * each and a voucher: bytes by which somebody says whose key that is. TLS proves that the other
 * side has its key; what its voucher is worth, a function of the caller's says. No session is
 * resumed.
 */
#pragma once

#include "core/base/crypto.h"
#include "core/tls/tls.h"

struct tls_shown {
	const uint8_t *authority; /* of tls_vouch_conf */
	uint8_t key[CRYPTO_KEY_BYTES];
	struct span voucher;
	const char *expected; /* conn_target.server_name; NULL: we are the server */
};
/* On the connection's thread. What conn_vouched() is to say, from malloc(); NULL: refused. */
typedef void *(*tls_vouch_fn)(const struct tls_shown *shown);

struct tls_vouch_conf {
	bool is_server;
	const struct sign_key *key;
	struct span voucher;
	const uint8_t *authority; /* CRYPTO_KEY_BYTES, for `judge` */
	tls_vouch_fn judge;
};
/* Nothing is borrowed. Errors: -ENOMEM, -EIO. */
int tls_vouch_new(const struct tls_vouch_conf *conf, struct tls_context **ret_tls);
