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

static const char skipped_names[] =
	"@(.*|*~|*.@(key|ocsp|issuer|issuer.crt|sctl|csr|bak|old|orig|tmp)|@(ca|chain).@(crt|pem))";

static bool name_matches(const char *pattern, const char *name)
{
	return fnmatch(pattern, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static bool has_cert_extension(const char *path)
{
	return name_matches("*.@(pem|crt|cer)", path);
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

/* Finds NAME.crt.key, or else NAME.key. */
static bool key_file_find(const char *path, char ret_key[PATH_BYTES])
{
	const char *dot = strrchr(basename(path), '.');

	snprintf(ret_key, PATH_BYTES, "%s.key", path);
	if (may_exist(ret_key))
		return true;
	snprintf(ret_key, PATH_BYTES, "%.*s.key", dot ? (int)(dot - path) : 0, path);
	return dot && may_exist(ret_key);
}

static int visit_entry(const char *dir, const char *name, cert_directory_fn fn, void *arg)
{
	char path[PATH_MAX + NAME_MAX + 1], key[PATH_BYTES];
	struct stat st;

	if (strcmp(name, "lost+found") == 0)
		return 0;
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	bool exists = stat(path, &st) == 0;

	if (exists && S_ISDIR(st.st_mode))
		return name[0] == '.' ? 0 : err_pass(visit_subdirectory(path, fn, arg));
	if (name_matches(skipped_names, name) || (exists && !S_ISREG(st.st_mode)))
		return 0;
	/* certbot's cert.pem lacks the chain. */
	snprintf(key, sizeof(key), "%s/privkey.pem", dir);
	if (name_matches("@(cert|fullchain).pem", name) && may_exist(key)) {
		bool is_chain = strcmp(name, "fullchain.pem") == 0;

		return is_chain ? err_pass(fn(path, key, arg)) : 0;
	}
	return err_pass(fn(path, key_file_find(path, key) ? key : NULL, arg));
}

static int dirent_compare(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

int cert_directory_walk(const char *dir, cert_directory_fn fn, void *arg)
{
	struct dirent **entries;
	int n = scandir(dir, &entries, NULL, dirent_compare);
	int r = 0;

	if (n < 0)
		return err_new(-errno);
	for (int i = 0; i < n; i++) {
		if (r == 0)
			r = visit_entry(dir, entries[i]->d_name, fn, arg);
		free(entries[i]);
	}
	free(entries);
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
		return CERT_FILE_CHAIN;
	for (off_t at = 0; (n = pread(fd, piece, sizeof(piece), at)) > 0;
	     at += SCAN_BYTES - SCAN_OVERLAP_BYTES) {
		has_certificate |= piece_contains(piece, n, " CERTIFICATE-----");
		has_key |= piece_contains(piece, n, " PRIVATE KEY-----");
		has_pem |= piece_contains(piece, n, "-----END ");
	}
	crypto_wipe(piece, sizeof(piece));
	if (has_certificate)
		return has_key ? CERT_FILE_WITH_KEY : CERT_FILE_CHAIN;
	return !has_pem && has_cert_extension(path) ? CERT_FILE_CHAIN : CERT_FILE_OTHER;
}
