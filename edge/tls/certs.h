/* SPDX-License-Identifier: Apache-2.0
 *
 * certs: the certificates of one listener, and which of them a client gets by SNI.
 *
 * A set is built once, from files, while a configuration is read; then it is immutable and counted,
 * shared by all workers. A reload builds another, which shares the unchanged certificates.
 */
#pragma once

#include "core/tls/tls.h"

enum { CERT_ERROR_TEXT = 256 };

struct cert_set;

/* All strings are borrowed until the set is complete. Those of `server` about a certificate are
 * left out. */
struct cert_set_conf {
	struct tls_server_conf server; /* versions of 0: TLS 1.2 and 1.3 */
	bool strict_sni; /* refuse a name that no certificate has, and a client without SNI */
	bool staples;    /* the caller gives its contexts OCSP responses, which stay when shared */
};

/* One reference, the caller's. `conf` is copied. Errors: -ENOMEM. */
int cert_set_new(const struct cert_set_conf *conf, struct cert_set **ret_set);
/* Adds a certificate: PEM files; key_file NULL: the key stands beside it. It serves the names that
 * it holds (exact, and `*.` for one label) unless one that was added before has them; the first
 * serves also who asks for no name or an unknown one. One with the same names and another type of
 * key joins the one before: clients get what they can verify. Before the set is used, one thread.
 * Without files, as the only one: all handshakes fail.
 * `reterr` (CERT_ERROR_TEXT) says what was wrong with which file. Errors: -EINVAL, -ENOENT,
 * -EACCES, -ENOMEM: the set is as it was. */
int cert_set_add(struct cert_set *set, const char *certificate_file, const char *key_file,
		 char *reterr);
/* Before the first cert_set_add(): if `before` has the same settings, certificates whose files have
 * the same content are shared with it instead of loaded. The first certificate is always loaded.
 * `before` and the names of files are borrowed until cert_set_finish(). */
void cert_set_reuse(struct cert_set *set, const struct cert_set *before);
/* After the last cert_set_add(); needed for reuse, in either role. Errors: as cert_set_add(), but
 * the set must not be used then. */
int cert_set_finish(struct cert_set *set, char *reterr);
size_t cert_set_n_loaded(const struct cert_set *set); /* certificates that were not shared */

/* Any thread. */
struct cert_set *cert_set_ref(struct cert_set *set);
void cert_set_unref(struct cert_set *set); /* NULL is fine */
size_t cert_set_count(const struct cert_set *set);
struct tls_context *cert_set_at(const struct cert_set *set, size_t i); /* borrowed from the set */

/* What conn_accept() needs. Borrowed; the set must live until the handshakes that use it are over.
 * NULL when the set is empty. */
struct tls_context *cert_set_context(const struct cert_set *set);
/* Whether a certificate has this name or a wildcard for it. `name` is in lower case. */
bool cert_set_covers(const struct cert_set *set, struct span name);
/* The `certificate_file` of context i, as cert_set_add() got it, if no client can select that
 * context; else NULL. */
const char *cert_set_unused_file(const struct cert_set *set, size_t i);
/* Which certificate serves a name: lower case, empty for none. NULL: refused. */
struct tls_context *cert_set_find(const struct cert_set *set, struct span name);
