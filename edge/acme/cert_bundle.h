/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_bundle: a private key and, behind it, its chain of certificates, in PEM: as it lies on disk
 * and as it travels. One piece, so that the two never part. Any thread.
 */
#pragma once

#include "core/base/buf.h"
#include "edge/acme/acme_conf.h"
#include "edge/tls/validity.h"

enum { BUNDLE_MAX_BYTES = 64 * 1024, BUNDLE_CERT_ID_TEXT = 256 };

/* A buffer that leaves no copy of what it held. */
void bundle_init(struct buf *bundle);
void bundle_fini(struct buf *bundle);

/* A new key on P-256. Errors: -EIO, -ENOMEM. */
int bundle_add_key(struct buf *bundle);
/* For EVP_PKEY_free(); NULL: it has none. */
struct evp_pkey_st *bundle_key(struct span bundle);
/* A request for a certificate with that key (RFC 2986), in DER. Errors: -EIO, -ENOMEM. */
int bundle_request(struct span bundle, const struct acme_certificate_conf *wanted, struct buf *out);

/* Both: NULL, or what is wrong with it, as static text. */
/* Is it for that key, for all these hosts, and for no others? */
const char *bundle_read(struct span bundle, const struct acme_certificate_conf *wanted,
			struct validity *ret_validity);
/* Would a client take it then, who trusts the authorities in that file (NULL: the system's)? */
const char *bundle_verify(struct span bundle, const char *roots, int64_t at_s);

/* The leaf's identifier for renewal information (RFC 9773 4.1). Empty if it has none: the leaf has
 * no authority key identifier. */
void bundle_cert_id(struct span bundle, char ret_id[BUNDLE_CERT_ID_TEXT]);

/* For the holder of an X25519 key alone, whoever carries it. Errors: -EIO, -ENOMEM. */
int bundle_seal(struct span bundle, const uint8_t *public_key, struct buf *out);
/* False: it is not for this key, or was changed. */
bool bundle_open(struct span sealed, const uint8_t *private_key, struct buf *bundle);
