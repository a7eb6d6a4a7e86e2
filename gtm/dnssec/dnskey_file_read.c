/* SPDX-License-Identifier: Apache-2.0
 *
 * dnskey_file_read: reads DNSSEC key files, using ldns.
 */
#include "gtm/dnssec/dnskey_file_read.h"

#include <dirent.h>
#include <ldns/ldns.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/format_version.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { FLAG_ZONE = 256, HEAD = 4, MAX_FILE_BYTES = 16384, CURVE_SIGNATURE = 64 };

struct key_reader {
	const char *dir;
	struct span zone;
	struct buf *errors;
	struct dnskeys *keys;
};

__attribute__((format(printf, 3, 4))) static int
key_file_error(struct key_reader *reader, const char *file, const char *fmt, ...)
{
	char text[256];
	va_list args;

	va_start(args, fmt);
	// NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it was started the line before
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	if (reader->dir)
		buf_printf(reader->errors, "%s/", reader->dir);
	buf_printf(reader->errors, "%s: %s\n", file, text);
	return err_new(-EINVAL);
}

/* Skips leading comments and empty lines. */
static ldns_rr *read_dnskey_rr(FILE *file)
{
	ldns_status status = LDNS_STATUS_SYNTAX_EMPTY;
	ldns_rr *rr = NULL;
	uint8_t start[3];

	if (span_skip_bom(span_of(start, fread(start, 1, sizeof(start), file))).len)
		(void)fseek(file, 0, SEEK_SET);
	while (status == LDNS_STATUS_SYNTAX_EMPTY && !feof(file))
		status = ldns_rr_new_frm_fp(&rr, file, NULL, NULL, NULL);
	return status == LDNS_STATUS_OK ? rr : NULL;
}

/* RFC 3110 2: the exponent's length, the exponent and the modulus, without leading zeros. */
static int check_rsa_key(struct key_reader *reader, const char *name, struct span bytes)
{
	size_t exponent_len = bytes.len ? bytes.at[0] : 0;
	struct span modulus = span_from(bytes, 1 + exponent_len);

	if (!exponent_len || exponent_len > DNSKEY_RSA_MAX_EXPONENT || !modulus.len ||
	    !modulus.at[0])
		return key_file_error(reader, name,
				      "expected an RSA public key with an exponent of at most %d "
				      "bytes: copy the file again",
				      DNSKEY_RSA_MAX_EXPONENT);
	size_t bits = modulus.len * 8;
	for (unsigned bit = 0x80; !(modulus.at[0] & bit); bit >>= 1)
		bits--;
	if (bits < DNSKEY_RSA_MIN_BITS || bits > DNSKEY_RSA_MAX_BITS)
		return key_file_error(reader, name,
				      "expected an RSA key of %d to %d bits, found %zu: roll to a "
				      "new key at the current signer first",
				      DNSKEY_RSA_MIN_BITS, DNSKEY_RSA_MAX_BITS, bits);
	return 0;
}

static int check_public_key(struct key_reader *reader, const char *name, uint8_t algorithm,
			    struct span bytes)
{
	size_t len = algorithm == DNSKEY_ED25519 ? 32 : 64;

	if (algorithm == DNSKEY_RSA_SHA256)
		return err_pass(check_rsa_key(reader, name, bytes));
	if (algorithm != DNSKEY_ECDSA_P256 && algorithm != DNSKEY_ED25519)
		return key_file_error(
			reader, name,
			"expected RSASHA256 (8), ECDSAP256SHA256 (13) or ED25519 (15), found "
			"algorithm %u: roll to one of them at the current signer first",
			algorithm);
	if (bytes.len != len)
		return key_file_error(reader, name,
				      "expected a public key of %zu bytes for algorithm %u, found "
				      "%zu: copy the file again",
				      len, algorithm, bytes.len);
	return 0;
}

static int parse_public_key(struct key_reader *reader, const char *name, const ldns_rr *rr,
			    struct dnskey *key)
{
	const ldns_rdf *owner = ldns_rr_owner(rr);

	if (ldns_rr_get_type(rr) != LDNS_RR_TYPE_DNSKEY ||
	    !span_ieq(span_of(ldns_rdf_data(owner), ldns_rdf_size(owner)), reader->zone))
		return key_file_error(reader, name, "expected a DNSKEY of the zone");
	if (ldns_rr_rd_count(rr) != 4)
		return key_file_error(reader, name, "expected a DNSKEY with a public key");
	const ldns_rdf *bytes = ldns_rr_rdf(rr, 3);
	key->algorithm = *ldns_rdf_data(ldns_rr_rdf(rr, 2));
	int r = check_public_key(reader, name, key->algorithm,
				 span_of(ldns_rdf_data(bytes), ldns_rdf_size(bytes)));
	if (r < 0)
		return err_pass(r);
	for (size_t i = 0; i < ldns_rr_rd_count(rr); i++) {
		const ldns_rdf *rdf = ldns_rr_rdf(rr, i);
		memcpy(key->rdata + key->rdata_len, ldns_rdf_data(rdf), ldns_rdf_size(rdf));
		key->rdata_len = (uint16_t)(key->rdata_len + ldns_rdf_size(rdf));
	}
	key->flags = wire_get_u16(key->rdata);
	key->tag = dnskey_tag(span_of(key->rdata, key->rdata_len));
	if (!(key->flags & FLAG_ZONE))
		return key_file_error(
			reader, name,
			"the DNSKEY does not have the zone key flag; its flags should be 256 "
			"or 257");
	return 0;
}

/* BIND's own field, v1.3 today: only the major number makes a format incompatible. */
static uint64_t key_file_version(struct span start)
{
	return format_number_in_line(start, "Private-key-format: v");
}

const struct format dnskey_format = { key_file_version, FORMAT_PEEK_BYTES };

static int read_public_key(struct key_reader *reader, const char *name, const char *path,
			   struct dnskey *key)
{
	struct stat written;
	int r = format_check(&dnskey_format, path);

	if (r < 0)
		return key_file_error(reader, name, "cannot be read: %s", err_text(r));
	FILE *file = fopen(path, "re");
	if (!file)
		return key_file_error(reader, name, "cannot be read: %s", err_text(-errno));
	ldns_rr *rr = read_dnskey_rr(file);
	if (fstat(fileno(file), &written) == 0)
		key->published_s = written.st_mtime;
	fclose(file);
	if (!rr)
		return key_file_error(reader, name, "expected a DNSKEY");
	r = parse_public_key(reader, name, rr, key);
	ldns_rr_free(rr);
	return err_pass(r);
}

static bool is_key_pair(const struct dnskey *key, ldns_key *secret)
{
	bool same = false;

	if ((unsigned)ldns_key_algorithm(secret) != key->algorithm)
		return false;
	ldns_key_set_flags(secret, key->flags);
	ldns_rr *rr = ldns_key2rr(secret);
	if (rr) {
		const ldns_rdf *bytes = ldns_rr_rdf(rr, 3);
		same = bytes && span_eq(span_of(ldns_rdf_data(bytes), ldns_rdf_size(bytes)),
					span_of(key->rdata + HEAD, key->rdata_len - HEAD));
	}
	ldns_rr_free(rr);
	return same;
}

/* ldns accepts neither a byte order mark nor CRLF. */
static void normalize_key_text(struct buf *text)
{
	struct span rest = span_skip_bom(buf_span(text));
	size_t len = 0;

	for (size_t i = 0; i < rest.len; i++) {
		if (rest.at[i] != '\r')
			text->at[len++] = rest.at[i];
	}
	if (len < text->len)
		explicit_bzero(text->at + len, text->len - len);
	text->len = len;
}

static int parse_private_key(struct key_reader *reader, const char *name, struct buf *text,
			     struct dnskey *key)
{
	normalize_key_text(text);
	FILE *file = text->len ? fmemopen(text->at, text->len, "r") : NULL;
	ldns_status status = file ? ldns_key_new_frm_fp(&key->secret, file) : LDNS_STATUS_ERR;

	if (file)
		fclose(file);
	if (status != LDNS_STATUS_OK)
		return key_file_error(reader, name, "%s", ldns_get_errorstr_by_id(status));
	if (!is_key_pair(key, key->secret))
		return key_file_error(
			reader, name,
			"the private key does not match the .key file of the same name");
	if (key_times_read(buf_span(text), &key->times) < 0)
		return key_file_error(reader, name, "expected times like 20270131120000");
	return 0;
}

static int read_private_key(struct key_reader *reader, const char *name, const char *path,
			    struct dnskey *key)
{
	struct buf text;

	buf_init(&text, MAX_FILE_BYTES);
	int r = format_read(&dnskey_format, path, &text);
	if (r == -ENOENT)
		r = 0;
	else if (r < 0)
		r = key_file_error(reader, name, "cannot be read: %s", err_text(r));
	else if (small_file_check_private(path) < 0)
		r = key_file_error(reader, name, SMALL_FILE_NOT_PRIVATE);
	else
		r = parse_private_key(reader, name, &text, key);
	if (text.at)
		explicit_bzero(text.at, text.len);
	buf_fini(&text);
	return err_pass(r);
}

static int read_key_pair(struct key_reader *reader, const char *name, struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX], private_name[512];

	snprintf(private_name, sizeof(private_name), "%.*s.private", (int)(strlen(name) - 4), name);
	if (small_file_path(reader->dir, name, path) < 0)
		return key_file_error(reader, name, "the path is too long");
	int r = read_public_key(reader, name, path, key);
	if (r < 0)
		return err_pass(r);
	if (small_file_path(reader->dir, private_name, path) < 0)
		return key_file_error(reader, name, "the path is too long");
	r = read_private_key(reader, private_name, path, key);
	if (key->times.publish_s)
		key->published_s = key->times.publish_s;
	return err_pass(r);
}

const char *dnskey_file_prefix(struct span zone, char text[DNSKEY_PREFIX_MAX])
{
	char name[ZONE_MAX_NAME + 1], *end = stpcpy(text, "K");

	for (const char *at = zone_name_to_text(zone, name, sizeof(name)); *at; at++)
		end = *at == '/' ? stpcpy(end, "%2F") : mempcpy(end, at, 1);
	memcpy(end, "+", 2);
	return text;
}

/* A signature is renewed in place, by the first key with its algorithm and tag. */
static int check_key_tag(struct key_reader *reader, const char *name, const struct dnskey *key)
{
	for (const struct dnskey *other = reader->keys->keys; key->secret && other < key; other++) {
		if (other->secret && other->algorithm == key->algorithm && other->tag == key->tag &&
		    dnskey_signature_len(other) != dnskey_signature_len(key))
			return key_file_error(
				reader, name,
				"a key of another size has the same key tag, %u: remove one",
				key->tag);
	}
	return 0;
}

/* Continues after an error, to report all invalid keys. */
static int read_key_dir(struct key_reader *reader, DIR *dir)
{
	char prefix[DNSKEY_PREFIX_MAX];
	struct dnskeys *keys = reader->keys;
	int r = 0;

	dnskey_file_prefix(reader->zone, prefix);
	for (struct dirent *entry = readdir(dir); entry; entry = readdir(dir)) {
		struct span name = span_str(entry->d_name);
		if (!span_ieq(span_first(name, strlen(prefix)), span_str(prefix)) ||
		    !span_ends(name, SPAN_LIT(".key")))
			continue;
		if (keys->n == DNSKEYS_MAX)
			return key_file_error(reader, entry->d_name, "there are more than %d keys",
					      DNSKEYS_MAX);
		struct dnskey *key = &keys->keys[keys->n++];
		int one = read_key_pair(reader, entry->d_name, key);
		if (one == 0)
			one = check_key_tag(reader, entry->d_name, key);
		r = one < 0 ? one : r;
	}
	return err_pass(r);
}

static int compare_key_tags(const void *left, const void *right)
{
	const struct dnskey *a = left, *b = right;

	return (a->tag > b->tag) - (a->tag < b->tag);
}

int dnskeys_read(const char *dir_path, struct span zone, struct buf *errors,
		 struct dnskeys *ret_keys)
{
	struct key_reader reader = { dir_path, zone, errors, ret_keys };
	DIR *dir = opendir(dir_path);

	*ret_keys = (struct dnskeys){ 0 };
	if (!dir) {
		buf_printf(errors, "%s: cannot be read: %s\n", dir_path, err_text(-errno));
		return err_new(-EINVAL);
	}
	ret_keys->keys = calloc(DNSKEYS_MAX, sizeof(*ret_keys->keys));
	if (!ret_keys->keys) {
		closedir(dir);
		return err_new(-ENOMEM);
	}
	int r = read_key_dir(&reader, dir);
	closedir(dir);
	if (r == 0)
		qsort(ret_keys->keys, ret_keys->n, sizeof(*ret_keys->keys), compare_key_tags);
	if (r < 0)
		dnskeys_free(ret_keys);
	return err_pass(r);
}

static int parse_key_texts(struct key_reader *reader, const struct dnskey_texts *texts,
			   struct dnskey *key)
{
	const struct span record = texts->record, secret = texts->secret;
	uint8_t bytes[MAX_FILE_BYTES];
	struct buf text = { .at = bytes, .len = secret.len };

	if (!record.len || MAX(record.len, secret.len) > sizeof(bytes))
		return key_file_error(reader, texts->record_file, "expected 1 to %d bytes",
				      MAX_FILE_BYTES);
	FILE *file = fmemopen(memcpy(bytes, record.at, record.len), record.len, "r");
	if (!file)
		return err_new(-ENOMEM);
	ldns_rr *rr = read_dnskey_rr(file);
	fclose(file);
	int r = rr ? parse_public_key(reader, texts->record_file, rr, key)
		   : key_file_error(reader, texts->record_file, "expected a DNSKEY");
	ldns_rr_free(rr);
	if (r < 0 || !secret.len)
		return err_pass(r);
	memcpy(bytes, secret.at, secret.len);
	r = parse_private_key(reader, texts->secret_file, &text, key);
	explicit_bzero(bytes, secret.len);
	return err_pass(r);
}

int dnskeys_parse(struct span zone, const struct dnskey_texts *texts, struct buf *errors,
		  struct dnskeys *keys)
{
	struct key_reader reader = { NULL, zone, errors, keys };
	struct dnskey key = { 0 };

	if (keys->n == DNSKEYS_MAX)
		return key_file_error(&reader, texts->record_file, "there are more than %d keys",
				      DNSKEYS_MAX);
	int r = parse_key_texts(&reader, texts, &key);
	for (size_t i = 0; r == 0 && i < keys->n; i++) {
		if (keys->keys[i].tag == key.tag && keys->keys[i].algorithm == key.algorithm)
			r = key_file_error(&reader, texts->record_file, "key tag %u appears twice",
					   key.tag);
	}
	if (r < 0)
		dnskey_drop(&key);
	else
		keys->keys[keys->n++] = key;
	return err_pass(r);
}

bool dnskeys_have_secret(const struct dnskeys *keys, uint16_t flags)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].secret && (keys->keys[i].flags & flags) == flags)
			return true;
	}
	return false;
}

bool dnskeys_have_csk(const struct dnskeys *keys)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (keys->keys[i].signs_data && keys->keys[i].flags & DNSKEY_SEP)
			return true;
	}
	return false;
}

void dnskey_drop(struct dnskey *key)
{
	if (key->secret)
		ldns_key_deep_free(TAKE(key->secret));
}

void dnskeys_free(struct dnskeys *keys)
{
	for (size_t i = 0; keys->keys && i < keys->n; i++)
		dnskey_drop(&keys->keys[i]);
	free(keys->keys);
	*keys = (struct dnskeys){ 0 };
}

const struct dnskey *dnskeys_find_rdata(const struct dnskeys *keys, struct span rdata)
{
	for (size_t i = 0; i < keys->n; i++) {
		if (span_eq(span_of(keys->keys[i].rdata, keys->keys[i].rdata_len), rdata))
			return &keys->keys[i];
	}
	return NULL;
}

const struct dnskey *dnskeys_find(const struct dnskeys *keys, const struct dnskey *key)
{
	return dnskeys_find_rdata(keys, span_of(key->rdata, key->rdata_len));
}

const char *dnskey_algorithm_text(const struct dnskey *key)
{
	if (key->algorithm == DNSKEY_RSA_SHA256)
		return "RSASHA256";
	return key->algorithm == DNSKEY_ED25519 ? "ED25519" : "ECDSAP256SHA256";
}

const char *dnskey_role_text(const struct dnskey *key)
{
	if (key->signs_keys && key->signs_data)
		return "keys and data";
	return key->signs_keys ? "keys" : key->signs_data ? "data" : "nothing";
}

uint16_t dnskey_tag(struct span rdata)
{
	return ldns_calc_keytag_raw(rdata.at, rdata.len);
}

/* An RSA signature is as long as the modulus (RFC 5702 3). */
size_t dnskey_signature_len(const struct dnskey *key)
{
	if (key->algorithm != DNSKEY_RSA_SHA256)
		return CURVE_SIGNATURE;
	return (size_t)key->rdata_len - HEAD - 1 - key->rdata[HEAD];
}
