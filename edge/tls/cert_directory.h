/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_directory: finds the certificates in a directory, and the key of each. It knows the layouts
 * of HAProxy, certbot and Kubernetes secrets. Any thread; calls block on the disk.
 */
#pragma once

#include <stdbool.h>

/* The paths are borrowed for the call. `key_file` is NULL if there is no separate key. An error
 * ends the walk. */
typedef int (*cert_directory_fn)(const char *certificate_file, const char *key_file, void *arg);

/* Calls `fn` for each file that may be a certificate, in the byte order of the names. It opens no
 * file. Errors: those of `fn`, and -errno if the directory cannot be listed. */
int cert_directory_walk(const char *dir, cert_directory_fn fn, void *arg);

enum cert_file_kind {
	CERT_FILE_OTHER,   /* such as a README, a key or DH parameters */
	CERT_FILE_DAMAGED, /* or unreadable; loading reports why */
	CERT_FILE_CHAIN,
	CERT_FILE_WITH_KEY,
};
enum cert_file_kind cert_file_classify(const char *path);
