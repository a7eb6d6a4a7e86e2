/* SPDX-License-Identifier: Apache-2.0
 *
 * keyring_format: the file that every member shares. It holds the CA's public key, which verifies
 * certificates, and the group secrets, which reject outsiders before any signature is checked.
 * Plain values; any thread. The file has one entry per line, and `#` begins a comment:
 *
 *     cluster 0123…ef        the CA's public key, 64 hexadecimal digits
 *     secret 1 89ab…cd       a group secret and its number, 1 to 255
 *     use 1                  the secret to encrypt with; all of them can decrypt
 *     revision 3             incremented by each change (default 0); the higher one wins
 */
#pragma once

#include "core/base/buf.h"
#include "core/base/crypto.h"

enum {
	KEYRING_MAX_SECRETS = 8,
	KEYRING_MAX_BYTES = 8192,
	KEYRING_TAG_BYTES = 4,
	KEYRING_ERROR_MAX = 256,
};

struct keyring_secret {
	uint8_t id; /* 1 to 255 */
	uint8_t bytes[CRYPTO_KEY_BYTES];
};

struct keyring {
	uint8_t cluster_public[CRYPTO_KEY_BYTES];
	uint8_t group_tag[KEYRING_TAG_BYTES]; /* derived; identifies the cluster on the wire */
	struct keyring_secret secrets[KEYRING_MAX_SECRETS];
	size_t n_secrets;
	size_t in_use; /* index */
	uint64_t revision;
};

/* Ignores unknown keywords. Errors: -EINVAL, with "line 3: …" in `reterr` (KEYRING_ERROR_MAX). */
int keyring_parse(struct span text, struct keyring *ret_keyring, char *reterr);
/* Parses a file, which only its owner may be able to read. Errors: also -ENOENT, -EPERM, … */
int keyring_load(const char *path, struct keyring *ret_keyring, char *reterr);
extern const struct state_file keyring_state_file; /* core/state/state_file.h */
void keyring_print(const struct keyring *keyring, struct buf *out);
/* Fills in group_tag from cluster_public. Errors: -EIO. */
int keyring_derive(struct keyring *keyring);
/* Returns NULL if no secret has that ID. */
const struct keyring_secret *keyring_find(const struct keyring *keyring, uint8_t id);
/* The secret in use is number 0, and the others follow. Returns NULL past the last. */
const struct keyring_secret *keyring_nth(const struct keyring *keyring, size_t n);

/* Orders two keyrings of a cluster, the same way on every member. <0: `b` wins; 0: equal. */
int keyring_compare(const struct keyring *a, const struct keyring *b);

/* Each of these changes increments the revision. Install adds a random secret, not yet in use.
 * Errors: -EINVAL (ID 0), -EEXIST, -ENOSPC (KEYRING_MAX_SECRETS reached), -EIO. */
int keyring_install(struct keyring *keyring, uint8_t id);
int keyring_use(struct keyring *keyring, uint8_t id);    /* -ENOENT */
int keyring_remove(struct keyring *keyring, uint8_t id); /* -ENOENT; -EBUSY: it is in use */
