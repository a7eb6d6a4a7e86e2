/* SPDX-License-Identifier: Apache-2.0
 *
 * identity: the stored incarnation is ahead of the one in use, so a refutation costs no fsync on
 * the cluster thread. A restart continues above it; only the order matters, not the gap. It also
 * starts no lower than the wall clock in ms, so the number grows even if the file is unwritable.
 */
#include "cluster/identity/identity.h"

#include <stdio.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/state/state_file.h"

#define IDENTITY_KIND OBJ_KIND('i', 'd', 'n', 't')

static int identity_file_error(char *reterr, const char *dir, const char *name, const char *text)
{
	snprintf(reterr, IDENTITY_ERROR_MAX, "%s/%s: %s", dir, name, text);
	return err_new(-EINVAL);
}

const struct state_file *identity_file_kind(const char *name)
{
	return strcmp(name, IDENTITY_KEYRING_FILE) == 0 ? &keyring_state_file : &state_plain;
}

static int read_identity_file(const char *dir, const char *name, struct buf *buf, char *reterr)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(dir, name, path);

	if (r == 0)
		r = state_file_load(&state_plain, path, buf);
	if (r < 0) {
		(void)identity_file_error(
			reterr, dir, name,
			r == -ENOENT ? "the file is missing; check cluster.identity, or create "
				       "the identity with meridianctl cluster admit"
				     : err_text(r));
		return err_pass(r);
	}
	return 0;
}

static int load_member_key(struct identity *identity, const char *dir, char *reterr)
{
	uint8_t seed[CRYPTO_KEY_BYTES];
	char path[SMALL_FILE_PATH_MAX];
	struct buf buf;

	buf_init(&buf, 2 * CRYPTO_KEY_BYTES + 1);
	int r = read_identity_file(dir, IDENTITY_KEY_FILE, &buf, reterr);
	if (r == 0)
		r = small_file_path(dir, IDENTITY_KEY_FILE, path);
	if (r == 0 && small_file_check_private(path) < 0)
		r = identity_file_error(reterr, dir, IDENTITY_KEY_FILE, SMALL_FILE_NOT_PRIVATE);
	struct span text = buf_span(&buf);
	if (text.len > 0 && text.at[text.len - 1] == '\n')
		text.len--;
	if (r == 0 && !hex_read(text, seed, sizeof(seed)))
		r = identity_file_error(
			reterr, dir, IDENTITY_KEY_FILE,
			"expected 64 hexadecimal digits; restore the file, or remove it and run "
			"meridianctl cluster admit");
	if (r == 0)
		r = sign_key_new(seed, &identity->key);
	crypto_wipe(seed, sizeof(seed));
	if (buf.len > 0)
		crypto_wipe(buf.at, buf.len);
	buf_fini(&buf);
	return r < 0 ? err_pass(r) : 0;
}

static int check_member_cert(struct identity *identity, const char *dir, int64_t wall_s,
			     char *reterr)
{
	char text[CERTIFICATE_PROBLEM_BYTES];
	uint8_t public_key[CRYPTO_KEY_BYTES];
	int r = certificate_check(identity->ca, identity_certificate(identity), wall_s,
				  &identity->certificate);

	if (r < 0)
		return err_pass(r);
	if (r != CERTIFICATE_OK)
		return identity_file_error(reterr, dir, IDENTITY_CERTIFICATE_FILE,
					   certificate_problem((enum certificate_outcome)r,
							       &identity->certificate, wall_s,
							       text));
	sign_key_public(identity->key, public_key);
	if (memcmp(public_key, identity->certificate.public_key, sizeof(public_key)) != 0)
		return identity_file_error(reterr, dir, IDENTITY_CERTIFICATE_FILE,
					   "it is for another key than " IDENTITY_KEY_FILE
					   "; run meridianctl cluster admit again");
	return 0;
}

static int load_member_cert(struct identity *identity, const char *dir, int64_t wall_s,
			    char *reterr)
{
	struct buf buf;

	buf_init(&buf, CERTIFICATE_MAX_BYTES);
	int r = read_identity_file(dir, IDENTITY_CERTIFICATE_FILE, &buf, reterr);
	if (r == 0) {
		identity->certificate_len = buf.len;
		if (buf.len > 0)
			memcpy(identity->certificate_bytes, buf.at, buf.len);
		r = check_member_cert(identity, dir, wall_s, reterr);
	}
	buf_fini(&buf);
	return r < 0 ? err_pass(r) : 0;
}

/* A missing file means a first start. An invalid file is an error. */
static int load_incarnation(struct identity *identity, const char *dir, char *reterr)
{
	struct buf buf;
	uint64_t saved = 0;

	buf_init(&buf, 32);
	int r = state_file_load(&state_plain, identity->incarnation_path, &buf);
	struct span text = buf_span(&buf);
	if (text.len > 0 && text.at[text.len - 1] == '\n')
		text.len--;
	if (r == -ENOENT)
		r = 0;
	else if (r < 0)
		(void)identity_file_error(reterr, dir, IDENTITY_INCARNATION_FILE, err_text(r));
	else if (!span_to_u64(text, UINT64_MAX / 2, &saved))
		r = identity_file_error(reterr, dir, IDENTITY_INCARNATION_FILE,
					"expected a number; remove the file");
	buf_fini(&buf);
	if (r < 0)
		return err_pass(r);
	r = identity_raise_incarnation(identity, MAX(saved + 1, (uint64_t)wall_read_us() / 1000));
	if (r < 0)
		(void)identity_file_error(reterr, dir, IDENTITY_INCARNATION_FILE, err_text(r));
	return r;
}

static int load_key_and_cert(struct identity *identity, const char *dir,
			     const struct keyring *keyring, int64_t wall_s, char *reterr)
{
	int r = verify_key_new(keyring->cluster_public, &identity->ca);

	snprintf(reterr, IDENTITY_ERROR_MAX, "%s: cannot be used", dir);
	if (r == 0)
		r = load_member_key(identity, dir, reterr);
	if (r == 0)
		r = load_member_cert(identity, dir, wall_s, reterr);
	return err_pass(r);
}

int identity_check(const char *dir, const struct keyring *keyring, int64_t wall_s,
		   struct certificate *ret_certificate, char *reterr)
{
	struct identity *identity = OBJ_NEW(struct identity, IDENTITY_KIND);

	if (!identity)
		return err_new(-ENOMEM);
	int r = load_key_and_cert(identity, dir, keyring, wall_s, reterr);

	if (r == 0)
		*ret_certificate = identity->certificate;
	identity_close(identity);
	return err_pass(r);
}

static int load_identity(struct identity *identity, const char *dir, const struct keyring *keyring,
			 int64_t wall_s, char *reterr)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = load_key_and_cert(identity, dir, keyring, wall_s, reterr);

	if (r == 0)
		r = small_file_path(dir, IDENTITY_INCARNATION_FILE, path);
	if (r < 0)
		return err_pass(r);
	identity->incarnation_path = strdup(path);
	if (!identity->incarnation_path)
		return err_new(-ENOMEM);
	return load_incarnation(identity, dir, reterr);
}

int identity_open(const char *dir, const struct keyring *keyring, int64_t wall_s,
		  struct identity **ret_identity, char *reterr)
{
	struct identity *identity = OBJ_NEW(struct identity, IDENTITY_KIND);

	if (!identity)
		return err_new(-ENOMEM);
	int r = load_identity(identity, dir, keyring, wall_s, reterr);
	if (r < 0) {
		identity_close(identity);
		return err_pass(r);
	}
	*ret_identity = identity;
	return 0;
}

void identity_close(struct identity *identity)
{
	if (!identity)
		return;
	MUST(identity->kind == IDENTITY_KIND);
	sign_key_free(identity->key);
	verify_key_free(identity->ca);
	free(identity->incarnation_path);
	OBJ_FREE(identity);
}

int identity_raise_incarnation(struct identity *identity, uint64_t incarnation)
{
	static const struct state_file file = { &format_plain, .mode = 0600, .is_early = true };
	char text[32];

	if (incarnation <= identity->incarnation)
		return 0;
	if (incarnation >= identity->saved_incarnation) {
		uint64_t ahead = incarnation + IDENTITY_INCARNATIONS_AHEAD;
		int n = snprintf(text, sizeof(text), "%llu\n", (unsigned long long)ahead);
		int r = state_file_save(&file, identity->incarnation_path,
					span_of(text, (size_t)n));

		/* Wrong permissions need an operator; a full or failing disk is an outage to
		 * survive. */
		if (r == -EACCES || r == -EPERM || r == -FORMAT_ENEWER)
			return err_pass(r);
		if (r < 0)
			LOG_WARN("cluster.incarnation_unsaved",
				 kv_str("file", identity->incarnation_path), kv_err(r));
		identity->saved_incarnation = ahead;
	}
	identity->incarnation = incarnation;
	return 0;
}
