/* SPDX-License-Identifier: Apache-2.0
 *
 * identity: this member's Ed25519 key, certificate and incarnation. The incarnation only grows, and
 * is stored so that members can recognise a restart. The identity directory holds:
 *
 *     member.key     the private key: 64 hexadecimal digits; mode 0600
 *     member.crt     the certificate, signed by the CA key or an issuer key
 *     issuer.key     on a GTM that enrols members and renews certificates; mode 0600
 *     incarnation    a number; created at the first start
 *     cluster.keys   the cluster's current keyring; created at the first start; mode 0600
 *     evictions      the eviction list, if there is one
 *
 * `meridianctl cluster admit` creates it. One thread at a time; any thread may use the signing key.
 */
#pragma once

#include "cluster/identity/certificate.h"
#include "cluster/identity/keyring_format.h"

enum {
	IDENTITY_ERROR_MAX = 512,
	/* The stored number is this far ahead, so that only one increment in 1,024 writes it. */
	IDENTITY_INCARNATIONS_AHEAD = 1024,
};

#define IDENTITY_KEY_FILE         "member.key"
#define IDENTITY_CERTIFICATE_FILE "member.crt"
#define IDENTITY_INCARNATION_FILE "incarnation"
#define IDENTITY_KEYRING_FILE     "cluster.keys"
#define IDENTITY_EVICTIONS_FILE   "evictions"

/* The format of the file of that name, in a member's or the CA's directory. */
const struct state_file *identity_file_kind(const char *name);

struct identity {
	uint32_t kind;
	struct sign_key *key;  /* owned */
	struct verify_key *ca; /* owned: the CA's public key */
	struct certificate certificate;
	uint8_t certificate_bytes[CERTIFICATE_MAX_BYTES];
	size_t certificate_len;
	uint64_t incarnation;
	uint64_t saved_incarnation; /* on disk; above `incarnation` */
	char *incarnation_path;     /* owned */
};

/* Loads the directory, verifies it against the keyring, and starts a new incarnation. `reterr`
 * (IDENTITY_ERROR_MAX) names the file and the remedy. Errors: -EINVAL, -ENOENT, -EPERM, … */
int identity_open(const char *dir, const struct keyring *keyring, int64_t wall_s,
		  struct identity **ret_identity, char *reterr);
/* Makes the checks of identity_open(), but writes nothing. */
int identity_check(const char *dir, const struct keyring *keyring, int64_t wall_s,
		   struct certificate *ret_certificate, char *reterr);
void identity_close(struct identity *identity); /* NULL is fine */

/* Raises the incarnation; a lower value is ignored. It is on disk when this returns, unless the
 * disk is full, read-only or failing, which is logged. */
int identity_raise_incarnation(struct identity *identity, uint64_t incarnation);

static inline struct span identity_certificate(const struct identity *identity)
{
	return span_of(identity->certificate_bytes, identity->certificate_len);
}
