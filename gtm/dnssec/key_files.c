/* SPDX-License-Identifier: Apache-2.0
 *
 * key_files: writes key files, the private one first: a key exists once its .key file does.
 */
#include "gtm/dnssec/key_files.h"

#include <fcntl.h>
#include <ldns/ldns.h>
#include <sys/file.h>
#include <sys/stat.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/state/state_file.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone.h"

enum { MAX_BYTES = 16384, SECRET_MODE = 0640, PUBLIC_MODE = 0644, KEY_BITS = 256, HEAD = 4 };

int dnskey_make(uint8_t algorithm, uint16_t flags, struct span zone, struct dnskey *ret_key)
{
	struct dnskey key = { .algorithm = algorithm, .flags = flags, .change = DNSKEY_NEW };

	key.secret = ldns_key_new_frm_algorithm((ldns_signing_algorithm)algorithm, KEY_BITS);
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
	key.rdata_len = (uint8_t)(HEAD + ldns_rdf_size(bytes));
	key.tag = dnskey_tag(span_of(key.rdata, key.rdata_len));
	ldns_rr_free(rr);
	*ret_key = key;
	return 0;
}

static const char *const endings[] = { ".key", ".private" };

#define KEY_FILE(m)                                                                                \
	(&(struct state_file){ .format = &dnskey_format, .mode = (m), .no_retry = true })

struct place {
	const char *folder;
	char prefix[DNSKEY_PREFIX_MAX];
};

static int path_of(const struct place *place, const struct dnskey *key, const char *ending,
		   char path[SMALL_FILE_PATH_MAX])
{
	char name[1100];

	snprintf(name, sizeof(name), "%s%03u+%05u%s", place->prefix, key->algorithm, key->tag,
		 ending);
	return err_pass(small_file_path(place->folder, name, path));
}

/* Gives a root-owned file to the directory's owner. That user may have replaced it with a link,
 * whose target must not change owner. In the sandbox, the file stays root's. */
static int give_away(const char *folder, const char *path)
{
	struct stat owner, file;

	if (stat(folder, &owner) < 0 || lstat(path, &file) < 0)
		return err_new(-errno);
	if (geteuid() != 0 || file.st_uid != 0 || file.st_nlink > 1 ||
	    (owner.st_uid == 0 && owner.st_gid == file.st_gid))
		return 0;
	return lchown(path, owner.st_uid, owner.st_gid) < 0 && errno != EPERM ? err_new(-errno) : 0;
}

static void wipe(struct buf *text)
{
	if (text->at)
		explicit_bzero(text->at, text->cap);
	buf_fini(text);
}

static void print_secret(const struct dnskey *key, struct buf *out)
{
	char text[1024] = "";
	FILE *file = fmemopen(text, sizeof(text), "w");

	if (file) {
		ldns_key_print(file, key->secret);
		fclose(file);
	}
	key_times_write(span_str(text), &key->times, out);
	explicit_bzero(text, sizeof(text));
	out->failed |= out->len == 0;
}

static int save_secret(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf text;
	int r = path_of(place, key, ".private", path);

	if (r < 0)
		return err_pass(r);
	buf_init(&text, MAX_BYTES);
	uint8_t *room = buf_room(&text, MAX_BYTES); /* never reallocated, so no copy remains */
	print_secret(key, &text);
	r = room && !text.failed ? state_file_create(KEY_FILE(SECRET_MODE), path, buf_span(&text))
				 : err_new(-ENOMEM);
	wipe(&text);
	return r < 0 ? err_pass(r) : err_pass(give_away(place->folder, path));
}

static int save_public(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = path_of(place, key, ".key", path);

	if (r < 0)
		return err_pass(r);
	ldns_rr *rr = ldns_key2rr(key->secret);
	CLEANUP(free_drop) char *line = rr ? ldns_rr2str(rr) : NULL;
	ldns_rr_free(rr);
	if (!line)
		return err_new(-ENOMEM);
	r = state_file_create(KEY_FILE(PUBLIC_MODE), path, span_str(line));
	return r < 0 ? err_pass(r) : err_pass(give_away(place->folder, path));
}

static int save_times(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	struct buf old, fresh;
	struct stat file;
	int r = path_of(place, key, ".private", path);

	if (r < 0)
		return err_pass(r);
	if (stat(path, &file) < 0)
		return err_new(-errno);
	buf_init(&old, MAX_BYTES);
	buf_init(&fresh, MAX_BYTES);
	if (!buf_room(&old, MAX_BYTES) || !buf_room(&fresh, MAX_BYTES))
		r = err_new(-ENOMEM);
	if (r == 0)
		r = state_file_load(KEY_FILE(SECRET_MODE), path, &old);
	key_times_write(buf_span(&old), &key->times, &fresh);
	if (r == 0)
		r = fresh.failed ? err_new(-EFBIG)
				 : state_file_save(KEY_FILE(file.st_mode & SECRET_MODE), path,
						   buf_span(&fresh));
	wipe(&old);
	wipe(&fresh);
	return r < 0 ? err_pass(r) : err_pass(give_away(place->folder, path));
}

/* Removes the .key file first, because readers ignore a .private file on its own. */
static int remove_files(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
		int r = path_of(place, key, endings[i], path);
		if (r == 0)
			r = state_file_remove(KEY_FILE(SECRET_MODE), path);
		if (r < 0)
			return err_pass(r);
	}
	return 0;
}

/* Servers may share the directory, so a later release may have rewritten the key meanwhile. */
static int check_formats(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = 0;

	for (size_t i = 0; r == 0 && i < ARRAY_LEN(endings); i++) {
		r = path_of(place, key, endings[i], path);
		if (r == 0)
			r = format_check(&dnskey_format, path);
	}
	return err_pass(r);
}

static int save_one(const struct place *place, const struct dnskey *key)
{
	int r = key->change == DNSKEY_SAVED ? 0 : check_formats(place, key);

	if (r < 0)
		return err_pass(r);
	switch (key->change) {
	case DNSKEY_SAVED:
		return 0;
	case DNSKEY_NEW:
		r = save_secret(place, key);
		return r < 0 ? err_pass(r) : err_pass(save_public(place, key));
	case DNSKEY_RETIMED:
		return err_pass(save_times(place, key));
	case DNSKEY_REMOVED:
		return err_pass(remove_files(place, key));
	}
	UNREACHABLE();
}

int key_files_save(const char *folder, struct span zone, struct dnskeys *keys)
{
	struct place place = { .folder = folder };
	size_t kept = 0;
	int first = 0;

	dnskey_file_prefix(zone, place.prefix);
	for (size_t i = 0; i < keys->n; i++) {
		struct dnskey *key = &keys->keys[i];
		int r = save_one(&place, key);
		if (r < 0 && first == 0)
			first = r;
		if (r == 0 && key->change == DNSKEY_REMOVED) {
			dnskey_drop(key);
			continue;
		}
		if (r == 0)
			key->change = DNSKEY_SAVED;
		keys->keys[kept++] = *key;
	}
	keys->n = kept;
	return err_pass(first);
}

int key_files_lock(const char *folder, int *ret_lock)
{
	char path[SMALL_FILE_PATH_MAX];
	int r = small_file_path(folder, ".lock", path);

	if (r < 0)
		return err_pass(r);
	int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, SECRET_MODE);
	if (fd < 0)
		return err_new(-errno);
	r = flock(fd, LOCK_EX | LOCK_NB) < 0 ? -errno : give_away(folder, path);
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

static void leave_one(const struct place *place, const struct dnskey *key)
{
	char path[SMALL_FILE_PATH_MAX];

	for (size_t i = 0; i < ARRAY_LEN(endings); i++) {
		if (path_of(place, key, endings[i], path) == 0)
			(void)give_away(place->folder, path); /* a reload reports unreadable keys */
	}
}

void key_files_leave(const char *folder, struct span zone, const struct dnskeys *keys)
{
	struct place place = { .folder = folder };
	int lock = -1;

	if (geteuid() != 0 || key_files_lock(folder, &lock) < 0)
		return;
	dnskey_file_prefix(zone, place.prefix);
	for (size_t i = 0; i < keys->n; i++)
		leave_one(&place, &keys->keys[i]);
	key_files_unlock(lock);
}
