/* SPDX-License-Identifier: Apache-2.0
 *
 * htpasswd: libxcrypt computes the hashes.
 */
#include "edge/guard/htpasswd.h"

#include <crypt.h>
#include <ctype.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/guard/apr1.h"
#include "edge/guard/secrets_file.h"

/* crypt(3) needs a terminated string, and accepts none that is longer than this. */
static void htpasswd_copy_hash(const struct secret_entry *user, char hash[CRYPT_OUTPUT_SIZE])
{
	snprintf(hash, CRYPT_OUTPUT_SIZE, "%.*s", SPAN_FMT(user->secret));
}

/* Rejects formats that are easy to crack: plain text, {SHA} and DES. */
static const char *user_error(const struct secret_entry *user)
{
	char hash[CRYPT_OUTPUT_SIZE];

	htpasswd_copy_hash(user, hash);
	if (apr1_is_hash(hash))
		return NULL;
	return hash[0] == '$' && crypt_checksalt(hash) == CRYPT_SALT_OK
		       ? NULL
		       : "expected a bcrypt, yescrypt, SHA-512 or apr1 hash; create one with "
			 "`htpasswd -B`";
}

/* Checks the form only: hashing once for every user would take minutes. */
static bool hash_is_complete(const char *hash)
{
	static const char alphabet[] =
		"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	static const struct {
		const char *prefix;
		size_t n_dollars; /* at least */
		size_t last_len;  /* of the field after the last one */
	} methods[] = {
		{ "$apr1$", 3, 22 }, { "$2", 3, 53 },  { "$5$", 3, 43 },  { "$6$", 3, 86 },
		{ "$7$", 3, 43 },    { "$y$", 4, 43 }, { "$gy$", 4, 43 },
	};
	const char *last = hash;
	size_t n_dollars = 0;

	for (const char *at = hash; (at = strchr(at, '$')); n_dollars++)
		last = ++at;
	for (size_t i = 0; i < ARRAY_LEN(methods); i++) {
		if (span_starts(span_str(hash), span_str(methods[i].prefix)))
			return n_dollars >= methods[i].n_dollars &&
			       strlen(last) == methods[i].last_len &&
			       strspn(last, alphabet) == methods[i].last_len;
	}
	return true;
}

static const char *user_warning(const struct secret_entry *user)
{
	char hash[CRYPT_OUTPUT_SIZE];

	for (size_t i = 0; i < user->name.len; i++) {
		if (iscntrl(user->name.at[i]))
			return "the name contains a control character, so it can never match; "
			       "remove it";
	}
	if (user->name.len >= HTPASSWD_MAX_PASSWORD)
		return "the name is too long to match: name and password may have 512 bytes "
		       "together";
	htpasswd_copy_hash(user, hash);
	return hash_is_complete(hash) ? NULL
				      : "the hash is truncated or followed by other text, so no "
					"password can match; create it again with `htpasswd -B`";
}

int htpasswd_read(struct span text, int arg, struct cred_data **ret_data, char *reterr)
{
	static const struct secret_checks checks = { user_error, user_warning };

	(void)arg;
	int r = secrets_file_read(text, &checks, ret_data, reterr);
	if (r == 0)
		(*ret_data)->slow = true;
	return err_pass(r);
}

uint64_t htpasswd_version(struct cred_data *users, struct span name)
{
	const struct secret_entry *user = secrets_file_find(users, name);

	return user ? hash_keyed(user->secret) : 0;
}

static int apr1_check(const char *hash, const char *password)
{
	char computed[APR1_BYTES];
	int r = apr1_hash(span_str(password), hash, computed);

	if (r < 0)
		return err_pass(r);
	return crypto_equal(span_str(computed), span_str(hash)) ? HTPASSWD_MATCH
								: HTPASSWD_MISMATCH;
}

static int htpasswd_check_hash(const char *hash, const char *password)
{
	struct crypt_data *data = apr1_is_hash(hash) ? NULL : calloc(1, sizeof(*data));

	if (apr1_is_hash(hash))
		return apr1_check(hash, password);
	if (!data)
		return err_new(-ENOMEM);
	const char *computed = crypt_r(password, hash, data);
	bool equal =
		computed && computed[0] != '*' && crypto_equal(span_str(computed), span_str(hash));
	crypto_wipe(data, sizeof(*data));
	free(data);
	return equal ? HTPASSWD_MATCH : HTPASSWD_MISMATCH;
}

/* To hide which users exist, an unknown name is always hashed against the same existing entry. */
int htpasswd_check(struct cred_data *users, struct span name, struct span password)
{
	const struct secret_entry *user = secrets_file_find(users, name);
	const struct secret_entry *compared = user ? user : secrets_file_any(users, name);
	char text[HTPASSWD_MAX_PASSWORD], hash[CRYPT_OUTPUT_SIZE];

	if (!compared || password.len >= sizeof(text) || span_find(password, '\0') < password.len)
		return HTPASSWD_MISMATCH;
	if (password.len)
		memcpy(text, password.at, password.len);
	text[password.len] = '\0';
	htpasswd_copy_hash(compared, hash);
	int r = htpasswd_check_hash(hash, text);
	crypto_wipe(text, sizeof(text));
	return r < 0 || user ? r : HTPASSWD_MISMATCH;
}
