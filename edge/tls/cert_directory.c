/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_directory: a file is skipped only if it is clearly no server certificate. One that is being
 * written must fail to load, or its host would get the default certificate meanwhile.
 */
#include "edge/tls/cert_directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "core/base/crypto.h"
#include "core/base/error.h"
#include "core/base/obj.h"

enum { SCAN_BYTES = 8192, SCAN_OVERLAP_BYTES = 32, PATH_BYTES = PATH_MAX + 2 * NAME_MAX };

/* The patterns of fnmatch() would take longer than the rest of a walk. */
static bool name_is_skipped(const char *text)
{
	static const char *const suffixes[] = { "~",           ".key",  ".ocsp", ".issuer",
						".issuer.crt", ".sctl", ".csr",  ".bak",
						".old",        ".orig", ".tmp" };
	static const char *const names[] = { "ca.crt", "ca.pem", "chain.crt", "chain.pem" };
	const size_t len = strlen(text);
	bool is_skipped = text[0] == '.';

	for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
		is_skipped |= !strcasecmp(text + len - MIN(len, strlen(suffixes[i])), suffixes[i]);
	for (size_t i = 0; i < ARRAY_LEN(names); i++)
		is_skipped |= !strcasecmp(text, names[i]);
	return is_skipped;
}

static bool has_cert_extension(const char *path)
{
	return fnmatch("*.@(pem|crt|cer)", path, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* A file that cannot be examined, or a broken link, counts as present. */
static bool may_exist(const char *path)
{
	struct stat st;

	return lstat(path, &st) == 0 || errno == EACCES;
}

enum { NO_PAIR = 1 };

/* Visits a certificate and key with fixed names. Returns NO_PAIR if the certificate is absent. */
static int visit_pair(const char *dir, const char *certificate_name, const char *key_name,
		      cert_directory_fn fn, void *arg)
{
	char certificate[PATH_BYTES], key[PATH_BYTES];

	snprintf(certificate, sizeof(certificate), "%s/%s", dir, certificate_name);
	snprintf(key, sizeof(key), "%s/%s", dir, key_name);
	return may_exist(certificate) ? fn(certificate, key, arg) : NO_PAIR;
}

static int visit_subdirectory(const char *dir, cert_directory_fn fn, void *arg)
{
	int r = visit_pair(dir, "fullchain.pem", "privkey.pem", fn, arg);

	if (r == NO_PAIR)
		r = visit_pair(dir, "tls.crt", "tls.key", fn, arg);
	return r == NO_PAIR ? 0 : err_pass(r);
}

struct listing {
	const char *dir;
	struct dirent **entries; /* sorted */
	int n;
};

static int dirent_compare(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

static int dirent_compare_name(const void *name, const void *entry)
{
	return strcmp(name, (*(struct dirent *const *)entry)->d_name);
}

/* Whether the listing has the file whose name is the stem and the suffix. */
static bool listing_find(const struct listing *list, struct span stem, const char *suffix,
			 char ret_path[PATH_BYTES])
{
	char name[PATH_MAX + NAME_MAX]; /* some file systems exceed NAME_MAX */

	MUST(stem.len + strlen(suffix) < sizeof(name));
	memcpy(mempcpy(name, stem.at, stem.len), suffix, strlen(suffix) + 1);
	if (!bsearch(name, list->entries, (size_t)list->n, sizeof(struct dirent *),
		     dirent_compare_name))
		return false;
	return snprintf(ret_path, PATH_BYTES, "%s/%s", list->dir, name) < PATH_BYTES;
}

static int visit_entry(const struct listing *list, const struct dirent *entry, cert_directory_fn fn,
		       void *arg)
{
	char path[PATH_MAX + NAME_MAX + 1], key[PATH_BYTES];
	const char *name = entry->d_name, *dot = strrchr(name, '.');
	struct stat st;

	if (strcmp(name, "lost+found") == 0)
		return 0;
	snprintf(path, sizeof(path), "%s/%s", list->dir, name);
	bool is_special = entry->d_type != DT_REG && stat(path, &st) == 0 && !S_ISREG(st.st_mode);

	if (is_special && S_ISDIR(st.st_mode))
		return name[0] == '.' ? 0 : err_pass(visit_subdirectory(path, fn, arg));
	if (is_special || name_is_skipped(name))
		return 0;
	/* certbot's cert.pem lacks the chain. */
	if ((!strcasecmp(name, "cert.pem") || !strcasecmp(name, "fullchain.pem")) &&
	    listing_find(list, SPAN_LIT("privkey"), ".pem", key))
		return strcmp(name, "fullchain.pem") == 0 ? err_pass(fn(path, key, arg)) : 0;
	/* NAME.crt.key, or else NAME.key */
	bool has_key =
		listing_find(list, span_str(name), ".key", key) ||
		(dot && listing_find(list, span_of(name, (size_t)(dot - name)), ".key", key));
	return err_pass(fn(path, has_key ? key : NULL, arg));
}

int cert_directory_walk(const char *dir, cert_directory_fn fn, void *arg)
{
	struct listing list = { .dir = dir };
	int r = 0;

	list.n = scandir(dir, &list.entries, NULL, dirent_compare);
	if (list.n < 0)
		return err_new(-errno);
	for (int i = 0; r == 0 && i < list.n; i++)
		r = visit_entry(&list, list.entries[i], fn, arg);
	for (int i = 0; i < list.n; i++)
		free(list.entries[i]);
	free(list.entries);
	return err_pass(r);
}

static bool piece_contains(const uint8_t *piece, ssize_t len, const char *text)
{
	return memmem(piece, (size_t)len, text, strlen(text)) != NULL;
}

enum cert_file_kind cert_file_classify(const char *path)
{
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	bool has_certificate = false, has_key = false, has_pem = false;
	uint8_t piece[SCAN_BYTES];
	ssize_t n;

	if (fd < 0)
		return CERT_FILE_DAMAGED;
	for (off_t at = 0; (n = pread(fd, piece, sizeof(piece), at)) > 0;
	     at += SCAN_BYTES - SCAN_OVERLAP_BYTES) {
		has_certificate |= piece_contains(piece, n, " CERTIFICATE-----");
		has_key |= piece_contains(piece, n, " PRIVATE KEY-----");
		has_pem |= piece_contains(piece, n, "-----END ");
	}
	crypto_wipe(piece, sizeof(piece));
	if (has_certificate)
		return has_key ? CERT_FILE_WITH_KEY : CERT_FILE_CHAIN;
	return !has_pem && has_cert_extension(path) ? CERT_FILE_DAMAGED : CERT_FILE_OTHER;
}
