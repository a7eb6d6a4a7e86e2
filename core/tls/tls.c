/* SPDX-License-Identifier: Apache-2.0
 *
 * tls: creates contexts with the common OpenSSL options, and writes the key log.
 *
 * A tls_context is ex_data of its SSL_CTX, and uses OpenSSL's reference count. A connection whose
 * context a reload replaces during the handshake therefore keeps its ALPN list and SNI callback.
 * A context from a tls_loader has no SSL_CTX, and counts its own references.
 */
#include "core/tls/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>

#include "core/base/crypto.h"
#include "core/base/cursor.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/tls/tls_priv.h"

static void on_tls_context_free(void *parent, void *pointer, CRYPTO_EX_DATA *ad, int index,
				long argl, void *argp)
{
	(void)parent, (void)ad, (void)index, (void)argl, (void)argp;
	if (pointer)
		tls_context_free(pointer);
}

static int context_index;

static void context_ex_index_init(void)
{
	context_index = SSL_CTX_get_ex_new_index(0, NULL, NULL, NULL, on_tls_context_free);
}

static int context_ex_index(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	pthread_once(&once, context_ex_index_init);
	return context_index;
}

const char *tls_failure_text(const SSL *ssl)
{
	const char *text = NULL;
	unsigned long e = ERR_peek_error();

	if (ssl && ERR_GET_LIB(e) == ERR_LIB_SSL &&
	    ERR_GET_REASON(e) == SSL_R_CERTIFICATE_VERIFY_FAILED)
		text = X509_verify_cert_error_string(SSL_get_verify_result(ssl));
	else if (ERR_SYSTEM_ERROR(e))
		text = strerrordesc_np(ERR_GET_REASON(e));
	else if (e)
		text = ERR_reason_error_string(e);
	ERR_clear_error();
	return text ? text : "TLS failed";
}

/* A daemon must not prompt on the terminal for a key's passphrase. */
/* NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL's type */
static int no_password(char *at, int size, int for_writing, void *arg)
{
	(void)at, (void)size, (void)for_writing, (void)arg;
	return -1;
}

/* ---- the key log ---- */

/* Never closed, because a thread may be about to write. */
static _Atomic int key_log_fd = -1;

int tls_key_log(const char *file)
{
	MUST(key_log_fd < 0);
	int fd = open(file, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	if (fd < 0)
		return err_new(-errno);
	key_log_fd = fd;
	return 0;
}

/* A line is one write, so the lines of several threads do not mix. */
void tls_key_log_write(const SSL *ssl, const char *line)
{
	char *text = NULL;
	int len = key_log_fd < 0 ? -1 : asprintf(&text, "%s\n", line);

	(void)ssl;
	if (len < 0)
		return;
	/* A failure of the debug log must not affect the connection. */
	ssize_t n = write(key_log_fd, text, (size_t)len);
	(void)n;
	crypto_wipe(text, (size_t)len);
	free(text);
}

static void tls_context_set_defaults(SSL_CTX *ctx)
{
	SSL_CTX_set_options(ctx, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION);
	SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
				      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
	SSL_CTX_set_read_ahead(ctx, 1);
	SSL_CTX_set_default_passwd_cb(ctx, no_password);
	if (key_log_fd >= 0)
		SSL_CTX_set_keylog_callback(ctx, tls_key_log_write);
}

int tls_context_new(const SSL_METHOD *method, struct span alpn, SSL_CTX **ret_ctx)
{
	CLEANUP(tls_ctx_drop) SSL_CTX *ctx = SSL_CTX_new(method);
	struct tls_context *tls = ctx ? calloc(1, sizeof(*tls) + alpn.len) : NULL;

	if (!tls)
		return err_new(-ENOMEM);
	tls->kind = TLS_KIND;
	tls->ctx = ctx;
	tls->alpn_len = alpn.len;
	pthread_mutex_init(&tls->lock, NULL);
	if (alpn.len)
		memcpy(tls->alpn, alpn.at, alpn.len);
	if (SSL_CTX_set_ex_data(ctx, context_ex_index(), tls) != 1) {
		OBJ_FREE(tls);
		return err_new(-ENOMEM);
	}
	tls_context_set_defaults(ctx);
	*ret_ctx = TAKE(ctx);
	return 0;
}

struct tls_context *tls_context_of(const SSL_CTX *ctx)
{
	return OBJ_CAST(struct tls_context, SSL_CTX_get_ex_data(ctx, context_ex_index()), TLS_KIND);
}

struct tls_context *tls_ref(struct tls_context *tls)
{
	MUST(tls->kind == TLS_KIND);
	MUST(tls->ctx ? SSL_CTX_up_ref(tls->ctx) == 1 : ++tls->n_refs > 1);
	return tls;
}

void tls_unref(struct tls_context *tls)
{
	if (!tls)
		return;
	MUST(tls->kind == TLS_KIND);
	if (tls->ctx)
		SSL_CTX_free(tls->ctx);
	else if (--tls->n_refs == 0)
		tls_context_free(tls);
}
