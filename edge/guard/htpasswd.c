/* SPDX-License-Identifier: Apache-2.0
 *
 * htpasswd: parses the file, and checks passwords. libxcrypt computes all hashes except $apr1$.
 */
#include "edge/guard/htpasswd.h"

#include <crypt.h>
#include <ctype.h>
#include <stdio.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/hash_table.h"
#include "core/base/obj.h"
#include "edge/guard/lines.h"

struct secret_item {
	UT_hash_handle hh;
	struct secret_entry entry;
	size_t line;
	bool is_trimmed; /* the name had blanks or a byte order mark */
};

struct secrets_file {
	struct cred_data data;
	char *text; /* owned; the items point into it */
	struct secret_item *items;
	size_t n;
	struct secret_item *table;
};

static struct secrets_file *secrets_file_of(struct cred_data *data)
{
	return CONTAINER_OF(data, struct secrets_file, data);
}

static void secrets_file_free(struct snapshot *snapshot)
{
	struct secrets_file *list = CONTAINER_OF(snapshot, struct secrets_file, data.snapshot);
	struct secret_item *item, *next;

	TABLE_FOREACH (list->table, item, next)
		TABLE_DELETE(list->table, item);
	free(list->items);
	free(list->text);
	free(list);
}

const struct secret_entry *secrets_file_find(struct cred_data *data, struct span name)
{
	struct secret_item *item;

	TABLE_FIND(secrets_file_of(data)->table, name, item);
	return item ? &item->entry : NULL;
}

static bool secrets_file_add(struct secrets_file *list, struct secret_item *item)
{
	list->n++;
	return TABLE_ADD(list->table, item->entry.name, item);
}

/* `htpasswd` does not find a name behind a byte order mark or blanks, and appends a second line for
 * it. That line has the current password. */
static const char *duplicate_resolve(struct secrets_file *list, struct secret_item *first,
				     const struct secret_item *item)
{
	if (!first->is_trimmed && !item->is_trimmed)
		return "duplicate name; remove one of the lines";
	size_t ignored = item->is_trimmed ? item->line : first->line;

	if (!item->is_trimmed) {
		first->entry.secret = item->entry.secret;
		first->entry.verbatim = item->entry.verbatim;
		first->line = item->line;
		first->is_trimmed = false;
	}
	guard_warn(&list->data.warnings, NULL,
		   "line %zu is ignored, because line %zu has the same name; remove one of them",
		   ignored, first->line);
	return NULL;
}

static const char *secrets_file_parse_line(struct secrets_file *list, struct span line,
					   size_t number, const struct secret_checks *checks)
{
	struct secret_item *item = &list->items[list->n], *first;
	struct span content = span_trim(span_skip_bom(line)), name, secret;

	if (content.len == 0 || content.at[0] == '#')
		return NULL;
	if (!span_cut(&line, ':', &name) || !span_cut(&line, ':', &secret))
		return "expected NAME:SECRET";
	*item = (struct secret_item){ .line = number,
				      .entry = { .name = span_trim(span_skip_bom(name)),
						 .secret = span_trim(secret),
						 .verbatim = secret,
						 .has_remark = line.at != NULL } };
	item->is_trimmed = item->entry.name.len != name.len;
	if (name.len == 0)
		return "expected NAME:SECRET";
	if (item->entry.name.len == 0)
		return "the name is blank; add a name, or remove the line";
	const char *error = checks->error(&item->entry);
	if (error)
		return error;
	const char *warning = checks->warning(&item->entry);
	if (warning)
		guard_warn(&list->data.warnings, NULL, "line %zu: %s", number, warning);
	TABLE_FIND(list->table, item->entry.name, first);
	if (first)
		return duplicate_resolve(list, first, item);
	return secrets_file_add(list, item) ? NULL : "out of memory";
}

static const char *secrets_file_parse(struct secrets_file *list, size_t len,
				      const struct secret_checks *checks, size_t *ret_line)
{
	struct span rest = span_str(list->text), line;
	bool has_nul = rest.len < len;
	const char *error = NULL;

	for (*ret_line = 0; !error && lines_cut(&rest, &line);)
		error = secrets_file_parse_line(list, line, ++*ret_line, checks);
	if (has_nul)
		guard_warn(
			&list->data.warnings, NULL,
			"everything after the NUL byte at offset %zu is ignored; save the file as "
			"UTF-8 text",
			strlen(list->text));
	if (list->n == 0)
		guard_warn(&list->data.warnings, NULL,
			   "the file has no entries, so every request is refused; add NAME:SECRET "
			   "lines");
	return error;
}

int secrets_file_read(struct span text, const struct secret_checks *checks,
		      struct cred_data **ret_data, char *reterr)
{
	size_t n_lines = 1, line;

	if (lines_are_utf16(text)) {
		snprintf(reterr, CRED_ERROR_BYTES, LINES_UTF16);
		return err_new(-EINVAL);
	}
	struct secrets_file *list = calloc(1, sizeof(*list));
	if (!list)
		return err_new(-ENOMEM);
	snapshot_init(&list->data.snapshot, secrets_file_free);
	for (struct span rest = text, skipped; lines_cut(&rest, &skipped);)
		n_lines++;
	list->text = strndup(text.len ? (const char *)text.at : "", text.len);
	list->items = calloc(n_lines, sizeof(*list->items));
	if (!list->text || !list->items) {
		snapshot_unref(&list->data.snapshot);
		return err_new(-ENOMEM);
	}
	const char *error = secrets_file_parse(list, text.len, checks, &line);
	if (error) {
		snprintf(reterr, CRED_ERROR_BYTES, "line %zu: %s", line, error);
		snapshot_unref(&list->data.snapshot);
		return err_new(-EINVAL);
	}
	*ret_data = &list->data;
	return 0;
}

/* Picks an arbitrary entry, always the same for one name. Returns NULL if the file has none. */
static const struct secret_entry *secrets_file_any(struct cred_data *data, struct span name)
{
	const struct secrets_file *list = secrets_file_of(data);

	return list->n ? &list->items[hash_keyed(name) % list->n].entry : NULL;
}

/* ---- passwords ---- */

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
	/* libxcrypt counts SHA-256 as legacy, but it is stronger than apr1. */
	if (apr1_is_hash(hash) || span_starts(user->secret, SPAN_LIT("$5$")))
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

/* ---- $apr1$: the $1$ algorithm of crypt(5), with a different magic string ---- */

enum { MAX_SALT = 8, ROUNDS = 1000 };

static const char prefix[] = "$apr1$";

bool apr1_is_hash(const char *hash)
{
	return strncmp(hash, prefix, sizeof(prefix) - 1) == 0;
}

/* Hashes a digest repeated to the password's length, then one byte per bit of that length. */
static bool apr1_first_digest(struct span password, struct span salt, uint8_t *digest)
{
	const struct span twice[] = { password, salt, password };
	struct span parts[3 + 512 / CRYPTO_MD5_BYTES + 1 + 16] = { password, SPAN_LIT("$apr1$"),
								   salt };
	uint8_t mixed[CRYPTO_MD5_BYTES];
	size_t n = 3;

	if (password.len > 512 || crypto_md5(twice, 3, mixed) < 0)
		return false;
	for (size_t left = password.len; left;) {
		size_t len = left < CRYPTO_MD5_BYTES ? left : CRYPTO_MD5_BYTES;
		parts[n++] = span_of(mixed, len);
		left -= len;
	}
	for (size_t bits = password.len; bits; bits >>= 1)
		parts[n++] = bits & 1 ? span_of("", 1) : span_first(password, 1);
	return crypto_md5(parts, n, digest) == 0;
}

static bool apr1_rounds(struct span password, struct span salt, uint8_t *digest)
{
	for (unsigned i = 0; i < ROUNDS; i++) {
		struct span last = span_of(digest, CRYPTO_MD5_BYTES), parts[4];
		size_t n = 0;
		parts[n++] = i & 1 ? password : last;
		if (i % 3)
			parts[n++] = salt;
		if (i % 7)
			parts[n++] = password;
		parts[n++] = i & 1 ? last : password;
		uint8_t next[CRYPTO_MD5_BYTES];
		if (crypto_md5(parts, n, next) < 0)
			return false;
		memcpy(digest, next, sizeof(next));
	}
	return true;
}

/* The format has its own byte order and base64 alphabet. */
static void apr1_encode(const uint8_t *digest, char *text)
{
	static const char alphabet[] =
		"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
	static const uint8_t order[6][3] = { { 0, 6, 12 }, { 1, 7, 13 }, { 2, 8, 14 },
					     { 3, 9, 15 }, { 4, 10, 5 }, { 11, 11, 11 } };

	for (size_t i = 0; i < 6; i++) {
		uint32_t bits = digest[order[i][2]];
		if (i < 5)
			bits |= (uint32_t)digest[order[i][0]] << 16 | (uint32_t)digest[order[i][1]]
									      << 8;
		for (size_t k = 0; k < (i < 5 ? 4 : 2); k++, bits >>= 6)
			*text++ = alphabet[bits & 63];
	}
	*text = '\0';
}

int apr1_hash(struct span password, const char *setting, char ret_hash[APR1_BYTES])
{
	const char *from = setting + sizeof(prefix) - 1;
	struct span salt = span_of(from, strcspn(from, "$"));
	uint8_t digest[CRYPTO_MD5_BYTES];
	char text[32];

	salt = span_first(salt, MAX_SALT);
	if (!apr1_first_digest(password, salt, digest) || !apr1_rounds(password, salt, digest))
		return err_new(-EIO);
	apr1_encode(digest, text);
	snprintf(ret_hash, APR1_BYTES, "%s%.*s$%s", prefix, SPAN_FMT(salt), text);
	crypto_wipe(digest, sizeof(digest));
	return 0;
}
