/* SPDX-License-Identifier: Apache-2.0
 *
 * issuer_key: an intermediate CA, with which GTMs enrol members and renew their certificates while
 * the CA key stays offline. It can sign nothing but member certificates. Its file, issuer.key
 * (key_file_format.h), is in the CA's directory and in the identity directory of GTMs.
 *
 * `reterr` (IDENTITY_ERROR_MAX) has the cause and the remedy. Any thread.
 */
#pragma once

#include "cluster/identity/certificate.h"
#include "cluster/identity/identity.h"
#include "cluster/identity/key_file_format.h"

#define ISSUER_KEY_FILE "issuer.key"

enum {
	/* The name and the region together: what CERTIFICATE_MAX_BYTES leaves beside the chain. */
	ISSUER_MAX_NAMES_BYTES = 88,
	ISSUER_DEFAULT_LIFETIME_S = 30 * 86400,
	ISSUER_MAX_LIFETIME_S = 3650 * 86400,
};

/* A plain value, and a secret: call issuer_key_wipe() after use. */
struct issuer_key {
	struct key_file file;
	struct member_id id; /* what `cluster evict` takes */
	int64_t not_after_s;
};
void issuer_key_wipe(struct issuer_key *issuer);

/* Errors: -ENOMEM, -EIO. */
int issuer_key_generate(const struct sign_key *ca, int64_t not_after_s,
			struct issuer_key *ret_issuer);
void issuer_key_print(const struct issuer_key *issuer, struct buf *text);

/* These check that the key matches its certificate, and the certificate the file's CA. Errors:
 * -EINVAL; for the directory's issuer.key also -ENOENT, -EPERM (others can read it), … */
int issuer_key_open(const struct key_file *file, struct issuer_key *ret_issuer, char *reterr);
int issuer_key_parse(struct span text, struct issuer_key *ret_issuer, char *reterr);
int issuer_key_load(const char *dir, struct issuer_key *ret_issuer, char *reterr);

/* Checks that it is this cluster's issuer, and not in `evicted` (packed IDs). Errors: -EINVAL. */
int issuer_key_check(const struct issuer_key *issuer, const uint8_t ca_public[CRYPTO_KEY_BYTES],
		     struct span evicted, char *reterr);

/* Issues a certificate that is valid from `wall_s`, until the issuer expires at the latest. Of
 * `request` it reads public_key, name, region, roles, forget_after_s and lifetime_s (0: the
 * default). Errors: -EINVAL (the request), -EKEYEXPIRED (the issuer), -ENOMEM, -EIO. */
int issuer_key_issue(const struct issuer_key *issuer, const struct certificate *request,
		     int64_t wall_s, uint8_t ret_bytes[CERTIFICATE_MAX_BYTES], size_t *ret_len,
		     char *reterr);
