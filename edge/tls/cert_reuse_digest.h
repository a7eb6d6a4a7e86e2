/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_reuse_digest: digests of everything that a server's TLS context is built from. Equal digests
 * mean that the context can be reused. Files count by content, not by name or time. Any thread;
 * reads files.
 */
#pragma once

#include "core/base/crypto.h"
#include "edge/tls/sni_certs.h"

struct cert_digest {
	bool is_valid; /* false: a file could not be read */
	uint8_t bytes[CRYPTO_HASH_BYTES];
};

/* Either file may be NULL. */
struct cert_digest cert_digest_of_files(const char *certificate_file, const char *key_file);
struct cert_digest cert_digest_of_settings(const struct cert_set_conf *conf);
/* An invalid digest never compares equal. */
bool cert_digest_equal(const struct cert_digest *a, const struct cert_digest *b);
