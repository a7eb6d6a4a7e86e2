/* SPDX-License-Identifier: Apache-2.0
 *
 * keygen: writes key files, the private one first: a key exists once its .key file does.
 */
#include "gtm/dnssec/keygen.h"

#include <fcntl.h>
#include <ldns/ldns.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { MAX_BYTES = 16384, SECRET_MODE = 0640, PUBLIC_MODE = 0644, HEAD = 4 };
/* An RSA key is generated only as the ZSK for an imported KSK that cannot be replaced yet. */
enum { CURVE_BITS = 256, RSA_BITS = 2048 };

int dnskey_generate(uint8_t algorithm, uint16_t flags, struct span zone, struct dnskey *ret_key)
{
	struct dnskey key = { .algorithm = algorithm, .flags = flags, .change = DNSKEY_NEW };

	key.secret =
		ldns_key_new_frm_algorithm((ldns_signing_algorithm)algorithm,
					   algorithm == DNSKEY_RSA_SHA256 ? RSA_BITS : CURVE_BITS);
	if (!key.secret)
		return err_new(-EIO);
	ldns_key_set_flags(key.secret, flags);
	ldns_key_set_pubkey_owner(key.secret,
				  ldns_rdf_new_frm_data(LDNS_RDF_TYPE_DNAME, zone.len, zone.at));
	ldns_rr *rr = ldns_key2rr(key.secret);
	const ldns_rdf *bytes = rr ? ldns_rr_rdf(rr, 3) : NULL;
	if (!bytes || ldns_rdf_size(bytes) > DNSKEY_MAX_RDATA - HEAD) {
		ldns_rr_free(rr);
		ldns_key_deep_free(key.secret);
		return err_new(-EIO);
	}
	wire_put_u16(key.rdata, flags);
	key.rdata[2] = LDNS_DNSSEC_KEYPROTO;
	key.rdata[3] = algorithm;
	memcpy(key.rdata + HEAD, ldns_rdf_data(bytes), ldns_rdf_size(bytes));
	key.rdata_len = (uint16_t)(HEAD + ldns_rdf_size(bytes));
	key.tag = dnskey_tag(span_of(key.rdata, key.rdata_len));
	ldns_rr_free(rr);
	*ret_key = key;
	return 0;
}

static const char *const suffixes[] = { ".key", ".private" };

#define KEY_FILE(m)                                                                                \
	(&(struct state_file){                                                                     \
		.format = &dnskey_format, .mode = (m), .no_retry = true, .is_early = true })

struct key_dir {
	const char *path;
	struct span zone;
	char prefix[DNSKEY_PREFIX_MAX];
};

static int key_file_path(const struct key_dir *dir, const struct dnskey *key, const char *suffix,
			 char path[SMALL_FILE_PATH_MAX])
{
	char name[1100];

	snprintf(name, sizeof(name), "%s%03u+%05u%s", dir->prefix, key->algorithm, key->tag,
		 suffix);
	return err_pass(small_file_path(dir->path, name, path));
}

/* Gives a root-owned file to the directory's owner. That user may have replaced it with a link,
 * whose target must not change owner. In the sandbox, the file stays root's. */
static int chown_to_dir_owner(const char *dir, const char *path)
{
	struct stat owner, file;

	if (stat(dir, &owner) < 0 || lstat(path, &file) < 0)
		return err_new(-errno);
	if (geteuid() != 0 || file.st_uid != 0 || file.st_nlink > 1 ||
	    (owner.st_uid == 0 && owner.st_gid == file.st_gid))
		return 0;
	return lchown(path, owner.st_uid, owner.st_gid) < 0 && errno != EPERM ? err_new(-errno) : 0;
}

static void wipe_key_text(struct buf *text)
{
	if (text->at)
		explicit_bzero(text->at, text->cap);
	buf_fini(text);
}

void dnskey_print_public(const struct dnskey *key, struct span zone, struct buf *out)
{
	char name[4 * ZONE_MAX_NAME], bytes[CRYPTO_BASE64_BYTES(DNSKEY_MAX_RDATA)];

	crypto_base64(span_of(key->rdata + HEAD, key->rdata_len - HEAD), bytes);
	buf_printf(out, "%s\t3600\tIN\tDNSKEY\t%u %u %u %s\n",
		   zone_name_to_text(zone, name, sizeof(name)), key->flags, key->rdata[2],
		   key->algorithm, bytes);
}

void dnskey_print_private(const struct dnskey *key, struct buf *out)
{
	char text[4096] = "";
	FILE *file = fmemopen(text, sizeof(text), "w");

	if (file) {
		ldns_key_print(file, key->secret);
		fclose(file);
	}
	key_times_write(span_str(text), &key->times, out);
	explicit_bzero(text, sizeof(text));
	out->failed |= out->len == 0;
}

static int save_private_key(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf text;
	int r = key_file_path(dir, key, ".private", path);

	if (r < 0)
		return err_pass(r);
	buf_init(&text, MAX_BYTES);
	uint8_t *space = buf_reserve(&text, MAX_BYTES); /* never reallocated, so no copy remains */
	dnskey_print_private(key, &text);
	r = space && !text.failed ? state_file_create(KEY_FILE(SECRET_MODE), path, buf_span(&text))
				  : err_new(-ENOMEM);
	wipe_key_text(&text);
	return r < 0 ? err_pass(r) : err_pass(chown_to_dir_owner(dir->path, path));
}

static int save_public_key(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = key_file_path(dir, key, ".key", path);

	if (r < 0)
		return err_pass(r);
	CLEANUP(buf_fini) struct buf line;
	buf_init(&line, MAX_BYTES);
	dnskey_print_public(key, dir->zone, &line);
	if (line.failed)
		return err_new(-ENOMEM);
	r = state_file_create(KEY_FILE(PUBLIC_MODE), path, buf_span(&line));
	return r < 0 ? err_pass(r) : err_pass(chown_to_dir_owner(dir->path, path));
}

static int save_key_times(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf old, updated;
	struct stat file;
	int r = key_file_path(dir, key, ".private", path);

	if (r < 0)
		return err_pass(r);
	if (stat(path, &file) < 0)
		return err_new(-errno);
	buf_init(&old, MAX_BYTES);
	buf_init(&updated, MAX_BYTES);
	if (!buf_reserve(&old, MAX_BYTES) || !buf_reserve(&updated, MAX_BYTES))
		r = err_new(-ENOMEM);
	if (r == 0)
		r = state_file_load(KEY_FILE(SECRET_MODE), path, &old);
	key_times_write(buf_span(&old), &key->times, &updated);
	if (r == 0)
		r = updated.failed ? err_new(-EFBIG)
				   : state_file_save(KEY_FILE(file.st_mode & SECRET_MODE), path,
						     buf_span(&updated));
	wipe_key_text(&old);
	wipe_key_text(&updated);
	return r < 0 ? err_pass(r) : err_pass(chown_to_dir_owner(dir->path, path));
}

/* Removes the .key file first, because readers ignore a .private file on its own. */
static int remove_key_files(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
		int r = key_file_path(dir, key, suffixes[i], path);
		if (r == 0)
			r = state_file_remove(KEY_FILE(SECRET_MODE), path);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

/* Servers may share the directory, so a later release may have rewritten the key meanwhile. */
static int check_key_formats(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = 0;

	for (size_t i = 0; r == 0 && i < ARRAY_LEN(suffixes); i++) {
		r = key_file_path(dir, key, suffixes[i], path);
		if (r == 0)
			r = format_check(&dnskey_format, path);
	}
	return err_pass(r);
}

static int save_key(const struct key_dir *dir, const struct dnskey *key)
{
	int r = key->change == DNSKEY_SAVED ? 0 : check_key_formats(dir, key);

	if (r < 0)
		return err_pass(r);
	switch (key->change) {
	case DNSKEY_SAVED:
		return 0;
	case DNSKEY_NEW:
		r = key->secret ? save_private_key(dir, key) : 0;
		return r < 0 ? err_pass(r) : err_pass(save_public_key(dir, key));
	case DNSKEY_RETIMED:
		return err_pass(save_key_times(dir, key));
	case DNSKEY_REMOVED:
		return err_pass(remove_key_files(dir, key));
	}
	UNREACHABLE();
}

int key_files_save(const char *dir_path, struct span zone, struct dnskeys *keys)
{
	struct key_dir dir = { .path = dir_path, .zone = zone };
	size_t n_left = 0;
	int first = 0;

	dnskey_file_prefix(zone, dir.prefix);
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		int r = save_key(&dir, key);
		if (r < 0 && first == 0)
			first = r;
		if (r == 0 && key->change == DNSKEY_REMOVED) {
			dnskey_drop(key);
			continue;
		}
		if (r == 0)
			key->change = DNSKEY_SAVED;
		keys->keys[n_left++] = *key;
	}
	keys->n = n_left;
	return err_pass(first);
}

int key_files_set_aside(const char *dir_path, struct span zone, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX], aside[SMALL_FILE_PATH_MAX + 16];
	struct key_dir dir = { .path = dir_path };

	dnskey_file_prefix(zone, dir.prefix);
	for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
		int r = key_file_path(&dir, key, suffixes[i], path);
		if (r < 0)
			return err_pass(r);
		snprintf(aside, sizeof(aside), "%s.replaced", path);
		if (rename(path, aside) < 0 && errno != ENOENT)
			return err_new(-errno);
	}
	return 0;
}

int key_files_lock(const char *dir, int *ret_lock)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(dir, ".lock", path);

	if (r < 0)
		return err_pass(r);
	int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, SECRET_MODE);
	if (fd < 0)
		return err_new(-errno);
	r = flock(fd, LOCK_EX | LOCK_NB) < 0 ? -errno : chown_to_dir_owner(dir, path);
	if (r < 0) {
		close(fd);
		return err_new(r);
	}
	*ret_lock = fd;
	return 0;
}

void key_files_unlock(int lock)
{
	close(lock);
}

static void chown_key(const struct key_dir *dir, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
		if (key_file_path(dir, key, suffixes[i], path) == 0)
			(void)chown_to_dir_owner(dir->path,
						 path); /* a reload reports unreadable keys */
	}
}

void key_files_chown(const char *dir, struct span zone, const struct dnskeys *keys)
{
	struct key_dir key_dir = { .path = dir };
	int lock = -1;

	if (geteuid() != 0 || key_files_lock(dir, &lock) < 0)
		return;
	dnskey_file_prefix(zone, key_dir.prefix);
	for (size_t i = 0; i < keys->n; i++)
		chown_key(&key_dir, &keys->keys[i]);
	key_files_unlock(lock);
}
