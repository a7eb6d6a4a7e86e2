/* SPDX-License-Identifier: Apache-2.0
 *
 * ca_commands: a member's private key is generated with its certificate, so that one command does
 * both. If the key must never travel, run admit on the member with a temporary copy of the CA.
 */
#include "cluster/identity/ca_commands.h"

#include <stdio.h>
#include <sys/stat.h>

#include "cluster/identity/bootstrap_token_format.h"
#include "cluster/identity/issued_keys.h"
#include "cluster/identity/operator_key.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"

enum {
	SECONDS_PER_DAY = 86400,
	BACKDATE_S = 3600, /* for slow clocks */
};

static int ca_file_error(char *reterr, const char *dir, const char *name, int r)
{
	snprintf(reterr, IDENTITY_ERROR_MAX, "%s/%s: %s", dir, name,
		 r == -EINVAL ? "the file is damaged or belongs to another cluster; restore it "
				"from a backup"
			      : err_text(r));
	return r;
}

/* Also creates the parent directories. */
static int ca_mkdir(const char *dir, char *reterr)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(dir, "", path);

	if (r == 0)
		r = dir[0] ? make_parent_dirs(path, 0, 0700) : err_new(-ENOENT);
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "%.400s: %s", path, err_text(r));
	return err_pass(r);
}

static int write_ca_file(const char *dir, const char *name, struct span bytes, mode_t mode,
			 char *reterr)
{
	char path[SMALL_FILE_PATH_MAX];
	const struct state_file file = { .format = identity_file_kind(name)->format, .mode = mode };
	int r = small_file_path(dir, name, path);

	if (r == 0)
		r = state_file_save(&file, path, bytes);
	return r < 0 ? ca_file_error(reterr, dir, name, err_pass(r)) : 0;
}

/* A private key is never overwritten: -EEXIST. */
static int create_key_file(const char *dir, const char *name, uint8_t ret_seed[CRYPTO_KEY_BYTES],
			   char *reterr)
{
	char path[SMALL_FILE_PATH_MAX], text[2 * CRYPTO_KEY_BYTES + 2];
	int r = sign_key_generate(ret_seed);

	if (r < 0)
		return err_pass(r);
	hex_write(span_of(ret_seed, CRYPTO_KEY_BYTES), text);
	text[sizeof(text) - 2] = '\n';
	r = small_file_path(dir, name, path);
	if (r == 0)
		r = state_file_create(&state_plain, path, span_of(text, sizeof(text) - 1));
	crypto_wipe(text, sizeof(text));
	return r < 0 ? ca_file_error(reterr, dir, name, err_pass(r)) : 0;
}

static int read_key_file(const char *dir, const char *name, uint8_t ret_seed[CRYPTO_KEY_BYTES],
			 char *reterr)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf buf;

	buf_init(&buf, 2 * CRYPTO_KEY_BYTES + 1);
	int r = small_file_path(dir, name, path);
	if (r == 0)
		r = state_file_load(&state_plain, path, &buf);
	struct span text = buf_span(&buf);
	if (r == 0 &&
	    !hex_read(span_first(text, 2UL * CRYPTO_KEY_BYTES), ret_seed, CRYPTO_KEY_BYTES))
		r = err_new(-EINVAL);
	secret_buf_fini(&buf);
	return r < 0 ? ca_file_error(reterr, dir, name, err_pass(r)) : 0;
}

static int create_keyring_file(const char *dir, const uint8_t seed[CRYPTO_KEY_BYTES], char *reterr)
{
	struct keyring keyring = { .n_secrets = 1 };
	struct sign_key *key = NULL;
	struct buf text;
	int r = sign_key_new(seed, &key);

	if (r < 0)
		return err_pass(r);
	sign_key_public(key, keyring.cluster_public);
	sign_key_free(key);
	keyring.secrets[0].id = 1;
	r = crypto_random(keyring.secrets[0].bytes, CRYPTO_KEY_BYTES);
	if (r < 0)
		return err_pass(r);
	buf_init(&text, KEYRING_MAX_BYTES);
	keyring_print(&keyring, &text);
	r = text.failed ? err_new(-ENOMEM)
			: write_ca_file(dir, CA_KEYRING_FILE, buf_span(&text), 0600, reterr);
	secret_buf_fini(&text);
	crypto_wipe(&keyring, sizeof(keyring));
	return r < 0 ? err_pass(r) : 0;
}

int ca_init(const char *dir, char *reterr)
{
	uint8_t seed[CRYPTO_KEY_BYTES] = { 0 };
	int r = ca_mkdir(dir, reterr);

	if (r == 0)
		r = create_key_file(dir, CA_KEY_FILE, seed, reterr);
	if (r == 0)
		r = create_keyring_file(dir, seed, reterr);
	if (r == 0)
		issued_keys_start(dir);
	crypto_wipe(seed, sizeof(seed));
	return r < 0 ? err_pass(r) : 0;
}

static int next_serial(const char *dir, uint64_t *ret_serial, char *reterr)
{
	char path[SMALL_FILE_PATH_MAX], text[32];
	uint64_t serial = 0;
	struct buf buf;

	int r = small_file_path(dir, CA_SERIAL_FILE, path);
	if (r < 0)
		return ca_file_error(reterr, dir, CA_SERIAL_FILE, err_pass(r));
	buf_init(&buf, 32);
	r = state_file_load(&state_plain, path, &buf);
	struct span number = span_first(buf_span(&buf), buf.len > 0 ? buf.len - 1 : 0);
	if (r == -ENOENT)
		r = 0;
	else if (r == 0 && !span_to_u64(number, UINT64_MAX / 2, &serial))
		r = err_new(-EINVAL);
	buf_fini(&buf);
	if (r < 0)
		return ca_file_error(reterr, dir, CA_SERIAL_FILE, err_pass(r));
	*ret_serial = ++serial;
	int n = snprintf(text, sizeof(text), "%llu\n", (unsigned long long)serial);
	return write_ca_file(dir, CA_SERIAL_FILE, span_of(text, (size_t)n), 0600, reterr);
}

static int check_cert_request(const struct cert_request *request, char *reterr)
{
	const char *text = NULL;

	if (!certificate_name_ok(span_str(request->name)))
		text = "a name is 1 to 63 of a-z, 0-9, '-', '_' and '.'";
	else if (!certificate_name_ok(span_str(request->region)))
		text = "a region is 1 to 63 of a-z, 0-9, '-', '_' and '.'";
	else if (request->days < 1 || request->days > CA_MAX_DAYS)
		text = "a certificate must be valid for 1 to 36500 days";
	if (!text)
		return 0;
	snprintf(reterr, IDENTITY_ERROR_MAX, "%s", text);
	return err_new(-EINVAL);
}

int member_key_ensure(const char *dir, uint8_t ret_public[CRYPTO_KEY_BYTES], char *reterr)
{
	uint8_t seed[CRYPTO_KEY_BYTES] = { 0 };
	struct sign_key *key = NULL;
	int r = ca_mkdir(dir, reterr);

	if (r == 0)
		r = create_key_file(dir, IDENTITY_KEY_FILE, seed, reterr);
	if (r == -EEXIST)
		r = read_key_file(dir, IDENTITY_KEY_FILE, seed, reterr);
	if (r == 0)
		r = sign_key_new(seed, &key);
	crypto_wipe(seed, sizeof(seed));
	if (r < 0)
		return err_pass(r);
	sign_key_public(key, ret_public);
	sign_key_free(key);
	return 0;
}

static int load_ca_key(const char *dir, struct sign_key **ret_key, char *reterr)
{
	uint8_t seed[CRYPTO_KEY_BYTES] = { 0 };
	int r = read_key_file(dir, CA_KEY_FILE, seed, reterr);

	if (r == 0)
		r = sign_key_new(seed, ret_key);
	crypto_wipe(seed, sizeof(seed));
	return r < 0 ? err_pass(r) : 0;
}

static int issue_member_cert(const char *dir, const char *member_dir,
			     const struct certificate *certificate, char *reterr)
{
	uint8_t bytes[CERTIFICATE_MAX_BYTES];
	struct sign_key *ca = NULL;
	size_t len = 0;
	int r = load_ca_key(dir, &ca, reterr);

	if (r == 0)
		r = certificate_issue(ca, certificate, bytes, &len);
	sign_key_free(ca);
	if (r < 0)
		return err_pass(r);
	return write_ca_file(member_dir, IDENTITY_CERTIFICATE_FILE, span_of(bytes, len), 0644,
			     reterr);
}

int ca_admit(const char *dir, const char *member_dir, const struct cert_request *request,
	     struct member_id *ret_id, char *reterr)
{
	struct certificate certificate = {
		.roles = request->roles,
		.not_before_s = request->not_before_s - BACKDATE_S,
		.not_after_s = request->not_before_s + request->days * SECONDS_PER_DAY,
	};
	int r = check_cert_request(request, reterr);

	if (r < 0)
		return err_pass(r);
	snprintf(reterr, IDENTITY_ERROR_MAX, "%s: the member cannot be admitted", member_dir);
	snprintf(certificate.name, sizeof(certificate.name), "%s", request->name);
	snprintf(certificate.region, sizeof(certificate.region), "%s", request->region);
	r = next_serial(dir, &certificate.serial, reterr);
	if (r == 0)
		r = member_key_ensure(member_dir, certificate.public_key, reterr);
	if (r == 0)
		r = issue_member_cert(dir, member_dir, &certificate, reterr);
	if (r == 0)
		r = member_id_of(certificate.public_key, ret_id);
	if (r == 0)
		issued_keys_add(dir, ret_id, request->roles & ROLE_GTM ? "gtm" : "edge",
				request->name, NULL);
	return err_pass(r);
}

/* ---- operator and issuer keys ---- */

static int save_operator_key(const char *path, struct span text, struct member_id *ret_id,
			     char *reterr)
{
	struct operator_key key;
	int r = operator_key_parse(text, 0, &key, reterr);

	*ret_id = key.cert.id;
	operator_key_fini(&key);
	if (r == 0)
		r = state_file_create(&state_plain, path, text);
	if (r < 0)
		snprintf(reterr, IDENTITY_ERROR_MAX, "cannot create %.300s: %s", path,
			 r == -EEXIST ? "the file exists, and a key is never overwritten"
				      : err_text(r));
	return err_pass(r);
}

int ca_create_operator(const char *dir, const struct operator_request *request, const char *path,
		       struct member_id *ret_id, char *reterr)
{
	CLEANUP(secret_buf_fini) struct buf text;
	struct sign_key *ca = NULL;

	buf_init(&text, KEY_FILE_MAX_BYTES);
	int r = load_ca_key(dir, &ca, reterr);
	if (r < 0)
		return err_pass(r);
	r = operator_key_generate(ca, request->name, request->scopes, request->not_after_s, &text);
	sign_key_free(ca);
	if (r == 0) {
		r = save_operator_key(path, buf_span(&text), ret_id, reterr);
		if (r == 0)
			issued_keys_add(dir, ret_id, "operator", request->name, request->scopes);
		return err_pass(r);
	}
	snprintf(reterr, IDENTITY_ERROR_MAX, "cannot create the operator key: %s",
		 r == -EINVAL ? "a name is 1 to 63 of a-z, 0-9, '-', '_' and '.'" : err_text(r));
	return err_pass(r);
}

/* Keeps the key under another name, because its ID may still have to be evicted. */
static int retire_issuer_file(const char *dir, const char *path, bool may_replace,
			      struct ca_issuer_result *result, char *reterr)
{
	char id[2 * MEMBER_ID_BYTES + 1], retired[SMALL_FILE_PATH_MAX + sizeof(id) + 1];
	CLEANUP(issuer_key_wipe) struct issuer_key old;
	CLEANUP(secret_buf_fini) struct buf text;

	buf_init(&text, KEY_FILE_MAX_BYTES);
	int r = issuer_key_load(dir, &old, reterr);

	if (r == -EINVAL)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "%.300s is not a valid issuer key; move it away, and repeat the command",
			 path);
	if (r < 0)
		return r == -ENOENT ? 0 : err_pass(r);
	hex_write(span_of(old.id.bytes, MEMBER_ID_BYTES), id);
	if (!may_replace) {
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "%.300s already holds the issuer %s; add --replace to create another",
			 path, id);
		return err_new(-EEXIST);
	}
	snprintf(retired, sizeof(retired), "%s.%s", path, id);
	issuer_key_print(&old, &text);
	r = text.failed ? err_new(-ENOMEM)
			: state_file_save(&state_plain, retired, buf_span(&text));
	if (r == 0)
		r = state_file_remove(&state_plain, path);
	if (r < 0)
		return ca_file_error(reterr, dir, ISSUER_KEY_FILE, err_pass(r));
	result->has_replaced = true;
	result->replaced = old.id;
	return 0;
}

static int make_bootstrap_token(const char *dir, const struct issuer_key *issuer, struct buf *token,
				char *reterr)
{
	char path[SMALL_FILE_PATH_MAX], cause[KEYRING_ERROR_MAX] = "the path is too long";
	struct keyring keyring;
	int r = small_file_path(dir, CA_KEYRING_FILE, path);

	if (r == 0)
		r = keyring_load(path, &keyring, cause);
	if (r < 0) {
		snprintf(reterr, IDENTITY_ERROR_MAX, "%.200s/" CA_KEYRING_FILE ": %s", dir, cause);
		return err_pass(r);
	}
	if (memcmp(keyring.cluster_public, issuer->file.ca_public, CRYPTO_KEY_BYTES) != 0)
		r = ca_file_error(reterr, dir, CA_KEYRING_FILE, err_new(-EINVAL));
	bootstrap_token_print(&keyring, issuer, token);
	buf_add_byte(token, '\n');
	crypto_wipe(&keyring, sizeof(keyring));
	return err_pass(r);
}

static int save_issuer_key(const char *dir, const struct issuer_key *issuer, bool may_replace,
			   struct ca_issuer_result *result, char *reterr)
{
	CLEANUP(secret_buf_fini) struct buf text;
	char path[SMALL_FILE_PATH_MAX];

	buf_init(&text, KEY_FILE_MAX_BYTES);
	issuer_key_print(issuer, &text);
	int r = text.failed ? err_new(-ENOMEM) : small_file_path(dir, ISSUER_KEY_FILE, path);
	if (r < 0)
		return ca_file_error(reterr, dir, ISSUER_KEY_FILE, err_pass(r));
	r = retire_issuer_file(dir, path, may_replace, result, reterr);
	if (r < 0)
		return err_pass(r);
	r = state_file_create(&state_plain, path, buf_span(&text));
	return r < 0 ? ca_file_error(reterr, dir, ISSUER_KEY_FILE, err_pass(r)) : 0;
}

int ca_create_issuer(const char *dir, int64_t not_after_s, bool may_replace,
		     struct ca_issuer_result *ret_result, char *reterr)
{
	CLEANUP(issuer_key_wipe) struct issuer_key issuer = { .not_after_s = 0 };
	CLEANUP(secret_buf_fini) struct buf token;
	struct sign_key *ca = NULL;

	buf_init(&token, BOOTSTRAP_TOKEN_MAX_BYTES);
	snprintf(reterr, IDENTITY_ERROR_MAX, "cannot create the issuer key: out of memory");
	int r = load_ca_key(dir, &ca, reterr);
	if (r == 0)
		r = issuer_key_generate(ca, not_after_s, &issuer);
	sign_key_free(ca);
	*ret_result = (struct ca_issuer_result){ .id = issuer.id };
	if (r == 0)
		r = make_bootstrap_token(dir, &issuer, &token, reterr);
	if (r == 0 && token.failed)
		r = err_new(-ENOMEM);
	if (r == 0)
		r = save_issuer_key(dir, &issuer, may_replace, ret_result, reterr);
	if (r == 0)
		r = write_ca_file(dir, CA_BOOTSTRAP_FILE, buf_span(&token), 0600, reterr);
	return err_pass(r);
}

/* ---- evictions ---- */

int ca_load_evictions(const char *dir, uint8_t ret_ca_public[CRYPTO_KEY_BYTES],
		      struct evictions *evictions, char *reterr)
{
	struct sign_key *key = NULL;
	int r = load_ca_key(dir, &key, reterr);

	if (r < 0)
		return err_pass(r);
	sign_key_public(key, ret_ca_public);
	sign_key_free(key);
	r = evictions_load(evictions, ret_ca_public, dir);
	return r < 0 ? ca_file_error(reterr, dir, CA_EVICTIONS_FILE, err_pass(r)) : 0;
}

int ca_evict(const char *dir, const struct evictions *draft, struct evictions *evictions,
	     char *reterr)
{
	struct sign_key *key = NULL;
	int r = load_ca_key(dir, &key, reterr);

	if (r < 0)
		return err_pass(r);
	r = evictions_sign(evictions, draft, key);
	sign_key_free(key);
	if (r == 0)
		return err_pass(write_ca_file(dir, CA_EVICTIONS_FILE, evictions_bytes(evictions),
					      0600, reterr));
	if (r != -ENOSPC)
		return ca_file_error(reterr, dir, CA_EVICTIONS_FILE, err_pass(r));
	snprintf(reterr, IDENTITY_ERROR_MAX,
		 "%.300s/" CA_EVICTIONS_FILE
		 ": the list holds its maximum of %d members; create a new cluster key",
		 dir, EVICTIONS_MAX);
	return err_new(-E2BIG);
}
