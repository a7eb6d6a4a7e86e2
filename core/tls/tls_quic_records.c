/* SPDX-License-Identifier: Apache-2.0
 *
 * tls_quic_records: the back end of tls_quic for OpenSSL before 3.5, which has no QUIC interface.
 *
 * OpenSSL runs an ordinary TLS 1.3 handshake. Its records are discarded: the message callback
 * supplies their plaintext, and the key log callback the secrets. The client's messages are wrapped
 * in the records that OpenSSL expects. The transport parameters are a custom extension.
 */
#include "core/tls/tls_quic_priv.h"

#if !TLS_QUIC_NATIVE

enum {
	EXTENSION_TRANSPORT_PARAMS = 0x39, /* RFC 9001 8.2 */
	RECORD_HEADER_BYTES = 5,
	/* The smallest limit that the max_fragment_length extension can set, less the type byte. */
	MAX_FRAGMENT_BYTES = 511,
};

/* ---- secrets ---- */

static void key_log_use_secret(struct tls_quic *quic, enum tls_quic_level level, bool is_write,
			       const char *hex)
{
	uint8_t bytes[TLS13_MAX_SECRET_BYTES];
	size_t len = 0;
	bool is_valid = OPENSSL_hexstr2buf_ex(bytes, sizeof(bytes), &len, hex, '\0') == 1;
	const struct span secret = span_of(bytes, len);

	if (!is_valid)
		tls_quic_fail(quic, SSL_AD_INTERNAL_ERROR, "cannot read a secret");
	else if (tls_quic_on_secret(quic, level, is_write, secret) && !is_write &&
		 level == TLS_QUIC_HANDSHAKE &&
		 tls13_aead_new(tls_quic_suite(quic), secret, "key", "iv", &quic->record_key,
				quic->record_iv) < 0)
		tls_quic_fail(quic, SSL_AD_INTERNAL_ERROR, "out of memory");
	crypto_wipe(bytes, sizeof(bytes));
}

/* A line is `LABEL CLIENT_RANDOM SECRET`. */
static void on_quic_key_log_line(const SSL *ssl, const char *line)
{
	static const struct {
		const char *label;
		enum tls_quic_level level;
		bool is_write;
	} secrets[] = {
		{ "CLIENT_HANDSHAKE_TRAFFIC_SECRET ", TLS_QUIC_HANDSHAKE, false },
		{ "SERVER_HANDSHAKE_TRAFFIC_SECRET ", TLS_QUIC_HANDSHAKE, true },
		{ "CLIENT_TRAFFIC_SECRET_0 ", TLS_QUIC_APPLICATION, false },
		{ "SERVER_TRAFFIC_SECRET_0 ", TLS_QUIC_APPLICATION, true },
	};
	struct tls_quic *quic = SSL_get_app_data(ssl);

	tls_key_log_write(ssl, line);
	for (size_t i = 0; quic && i < ARRAY_LEN(secrets); i++) {
		if (span_starts(span_str(line), span_str(secrets[i].label)))
			key_log_use_secret(quic, secrets[i].level, secrets[i].is_write,
					   strrchr(line, ' ') + 1);
	}
}

/* ---- transport parameters ---- */

/* Runs only if the client sent the extension, which on_params_parse() refuses over TCP. */
/* NOLINTBEGIN(readability-function-size,readability-non-const-parameter): OpenSSL's types */
static int on_params_add(SSL *ssl, unsigned type, unsigned context, const uint8_t **ret_at,
			 size_t *ret_len, X509 *certificate, size_t index, int *ret_alert,
			 void *arg)
{
	const struct tls_quic *quic =
		OBJ_CAST(struct tls_quic, SSL_get_app_data(ssl), TLS_QUIC_KIND);

	(void)type, (void)context, (void)certificate, (void)index, (void)ret_alert, (void)arg;
	*ret_at = quic->params;
	*ret_len = quic->params_len;
	return 1;
}

static int on_params_parse(SSL *ssl, unsigned type, unsigned context, const uint8_t *at, size_t len,
			   X509 *certificate, size_t index, int *ret_alert, void *arg)
{
	struct tls_quic *quic = SSL_get_app_data(ssl);

	(void)type, (void)context, (void)certificate, (void)index, (void)arg;
	*ret_alert = quic ? SSL_AD_ILLEGAL_PARAMETER : SSL_AD_UNSUPPORTED_EXTENSION;
	return quic && tls_quic_on_peer_params(quic, span_of(at, len));
}

/* ---- messages ---- */

static void on_tls_message(int is_write, int version, int type, const void *at, size_t len,
			   SSL *ssl, void *arg)
{
	struct tls_quic *quic = OBJ_CAST(struct tls_quic, SSL_get_app_data(ssl), TLS_QUIC_KIND);

	(void)version, (void)arg;
	if (is_write && type == SSL3_RT_HANDSHAKE)
		tls_quic_on_output(quic, span_of(at, len));
	else if (is_write && type == SSL3_RT_ALERT && len == 2 && !quic->alert)
		quic->alert = ((const uint8_t *)at)[1];
}
/* NOLINTEND(readability-function-size,readability-non-const-parameter) */

/* RFC 8446 5.1 and 5.2. */
static bool record_push(struct tls_quic *quic, struct span fragment)
{
	uint8_t record[RECORD_HEADER_BYTES + MAX_FRAGMENT_BYTES + 1 + CRYPTO_TAG_BYTES];
	uint8_t *body = record + RECORD_HEADER_BYTES;
	size_t len = fragment.len + (quic->record_key ? 1 + CRYPTO_TAG_BYTES : 0);

	record[0] = quic->record_key ? SSL3_RT_APPLICATION_DATA : SSL3_RT_HANDSHAKE;
	record[1] = record[2] = 3;
	record[3] = (uint8_t)(len >> 8);
	record[4] = (uint8_t)len;
	memcpy(body, fragment.at, fragment.len);
	if (quic->record_key) {
		uint8_t nonce[CRYPTO_NONCE_BYTES];

		memcpy(nonce, quic->record_iv, sizeof(nonce));
		for (size_t i = 0; i < sizeof(quic->n_records); i++)
			nonce[sizeof(nonce) - 1 - i] ^= (uint8_t)(quic->n_records >> (8 * i));
		quic->n_records++;
		body[fragment.len] = SSL3_RT_HANDSHAKE;
		if (aead_seal(quic->record_key, nonce, span_of(record, RECORD_HEADER_BYTES),
			      span_of(body, fragment.len + 1), body) < 0)
			return false;
	}
	return BIO_write(SSL_get_rbio(quic->ssl), record, (int)(RECORD_HEADER_BYTES + len)) > 0;
}

/* ---- the back end ---- */

static bool records_prepare_context(SSL_CTX *ctx)
{
	SSL_CTX_set_keylog_callback(ctx, on_quic_key_log_line);
	return SSL_CTX_add_custom_ext(ctx, EXTENSION_TRANSPORT_PARAMS,
				      SSL_EXT_TLS1_3_ONLY | SSL_EXT_CLIENT_HELLO |
					      SSL_EXT_TLS1_3_ENCRYPTED_EXTENSIONS,
				      on_params_add, NULL, NULL, on_params_parse, NULL) == 1;
}

static bool records_attach(struct tls_quic *quic)
{
	BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_null());

	SSL_set_bio(quic->ssl, in, out);
	SSL_set_msg_callback(quic->ssl, on_tls_message);
	return in && out;
}

static bool records_push(struct tls_quic *quic, struct span bytes)
{
	for (; bytes.len; bytes = span_from(bytes, MAX_FRAGMENT_BYTES)) {
		if (!record_push(quic, span_first(bytes, MAX_FRAGMENT_BYTES)))
			return false;
	}
	return true;
}

static void records_detach(struct tls_quic *quic)
{
	aead_free(TAKE(quic->record_key));
	SSL_set_bio(quic->ssl, NULL, NULL);
}

const struct tls_quic_backend tls_quic_backend = {
	.prepare_context = records_prepare_context,
	.attach = records_attach,
	.push = records_push,
	.detach = records_detach,
};

#endif
