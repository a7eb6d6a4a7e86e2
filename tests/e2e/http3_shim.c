/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The calls to ngtcp2, GnuTLS and nghttp3 that need their structs or differ between ngtcp2 0.12
 * and 1.x. http3.py compiles this file, owns the socket, and calls the rest of ngtcp2 directly. A
 * client is not thread-safe.
 */
#include <gnutls/crypto.h>
#include <nghttp3/nghttp3.h>
#include <ngtcp2/ngtcp2_crypto.h>
#include <ngtcp2/ngtcp2_crypto_gnutls.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#if NGTCP2_VERSION_NUM < 0x010000
#define ngtcp2_ccerr                  ngtcp2_connection_close_error
#define NGTCP2_CCERR_TYPE_APPLICATION NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_APPLICATION
#define ngtcp2_conn_info              ngtcp2_conn_stat
#define ngtcp2_conn_get_conn_info     ngtcp2_conn_get_conn_stat
#define ngtcp2_conn_shutdown_stream_read(conn, flags, id, code)                                    \
	ngtcp2_conn_shutdown_stream_read(conn, id, code)
#define ngtcp2_conn_shutdown_stream_write(conn, flags, id, code)                                   \
	ngtcp2_conn_shutdown_stream_write(conn, id, code)
#endif

enum client_event {
	ON_DATA,
	ON_FIN,
	ON_RESET,
	ON_STOP_SENDING,
	ON_CONFIRMED,
	ON_STATELESS_RESET,
	ON_NEW_ID
};

typedef void client_event_fn(int event, int64_t stream, uint64_t code, const void *data,
			     size_t len);
typedef void client_header_fn(const void *name, size_t name_len, const void *value,
			      size_t value_len);

struct client {
	ngtcp2_conn *conn; /* first: http3.py reads it */
	gnutls_session_t session;
	gnutls_certificate_credentials_t credentials;
	ngtcp2_crypto_conn_ref ref;
	ngtcp2_path_storage
		path; /* made up, so that the socket can change without ngtcp2 noticing */
	client_event_fn *report;
	/* Consecutive data of one stream is reported in one call, because calls into Python are
	 * slow. */
	int64_t batch_stream;
	size_t batch_len;
	uint8_t batch[1 << 17];
};

/* What http3.py calls. */
void client_free(struct client *c);
struct client *client_new(client_event_fn *report, const char *sni, char *alpn,
			  const char *priorities, const char *ca, const char *certificate,
			  const char *key, uint64_t window, uint64_t connection_window,
			  uint64_t now_ns);
int client_read(struct client *c, int fd, uint64_t now_ns);
ssize_t client_write(struct client *c, uint8_t *packet, size_t size, ssize_t *ret_taken,
		     int64_t stream, const uint8_t *data, size_t len, int fin, uint64_t now_ns);
ssize_t client_write_close(struct client *c, uint8_t *packet, size_t size, uint64_t code,
			   uint64_t now_ns);
uint64_t client_close_code(struct client *c, int *ret_application);
uint64_t client_bytes_in_flight(struct client *c);
int client_reset(struct client *c, int64_t stream, uint64_t code);
int client_stop_sending(struct client *c, int64_t stream, uint64_t code);
int client_migrate(struct client *c, uint64_t now_ns);
int client_decode(const uint8_t *block, size_t len, client_header_fn *report);

static void client_report_batch(struct client *c)
{
	if (c->batch_len)
		c->report(ON_DATA, c->batch_stream, 0, c->batch, c->batch_len);
	c->batch_len = 0;
}

static void client_report(struct client *c, enum client_event event, int64_t stream, uint64_t code)
{
	client_report_batch(c);
	c->report(event, stream, code, NULL, 0);
}

static ngtcp2_conn *client_conn(ngtcp2_crypto_conn_ref *ref)
{
	return ((struct client *)ref->user_data)->conn;
}

static void client_random(uint8_t *out, size_t len, const ngtcp2_rand_ctx *ctx)
{
	(void)ctx;
	gnutls_rnd(GNUTLS_RND_NONCE, out, len);
}

static int client_new_id(ngtcp2_conn *conn, ngtcp2_cid *id, uint8_t *token, size_t len, void *user)
{
	(void)conn;
	struct client *c = user;
	uint8_t both[NGTCP2_MAX_CIDLEN + NGTCP2_STATELESS_RESET_TOKENLEN];
	id->datalen = len;
	client_random(both, sizeof both, NULL);
	memcpy(id->data, both, len);
	memcpy(token, both + len, NGTCP2_STATELESS_RESET_TOKENLEN);
	c->report(ON_NEW_ID, 0, len, both, len + NGTCP2_STATELESS_RESET_TOKENLEN);
	return 0;
}

/* For H3.send_quic_frames(): turns a packet into PADDING up to the end of the marker, so that the
 * server reads the stream data after it as QUIC frames. */
/* NOLINTNEXTLINE(readability-function-size): ngtcp2's type */
static int client_encrypt(uint8_t *out, const ngtcp2_crypto_aead *aead,
			  const ngtcp2_crypto_aead_ctx *key, const uint8_t *plain, size_t len,
			  const uint8_t *nonce, size_t nonce_len, const uint8_t *aad,
			  size_t aad_len)
{
	static const char marker[] = "raw QUIC frames follow";
	memmove(out, plain, len);
	const uint8_t *found = memmem(out, len, marker, strlen(marker));
	if (found)
		memset(out, 0, found - out + strlen(marker));
	return ngtcp2_crypto_encrypt_cb(out, aead, key, out, len, nonce, nonce_len, aad, aad_len);
}

/* NOLINTNEXTLINE(readability-function-size): ngtcp2's type */
static int client_on_data(ngtcp2_conn *conn, uint32_t flags, int64_t stream, uint64_t offset,
			  const uint8_t *data, size_t len, void *user, void *stream_user)
{
	(void)conn, (void)offset, (void)stream_user;
	struct client *c = user;
	if (stream != c->batch_stream || len > sizeof c->batch - c->batch_len)
		client_report_batch(c);
	c->batch_stream = stream;
	if (len)
		memcpy(c->batch + c->batch_len, data,
		       len); /* at most one datagram or reassembly chunk */
	c->batch_len += len;
	if (flags & NGTCP2_STREAM_DATA_FLAG_FIN)
		client_report(c, ON_FIN, stream, 0);
	return 0;
}

static int client_on_reset(ngtcp2_conn *conn, int64_t stream, uint64_t size, uint64_t code,
			   void *user, void *stream_user)
{
	(void)conn, (void)size, (void)stream_user;
	client_report(user, ON_RESET, stream, code);
	return 0;
}

static int client_on_confirmed(ngtcp2_conn *conn, void *user)
{
	(void)conn;
	client_report(user, ON_CONFIRMED, 0, 0);
	return 0;
}

static int client_on_stateless_reset(ngtcp2_conn *conn, const ngtcp2_pkt_stateless_reset *reset,
				     void *user)
{
	(void)conn, (void)reset;
	client_report(user, ON_STATELESS_RESET, 0, 0);
	return 0;
}

/* ngtcp2 0.12 has no callback for a received STOP_SENDING frame, but logs it. */
__attribute__((format(printf, 2, 3))) static void client_on_log(void *user, const char *format, ...)
{
	if (!strstr(format, "STOP_SENDING"))
		return;
	char line[256];
	va_list args;
	va_start(args, format);
	vsnprintf(line, sizeof line, format, args);
	va_end(args);
	if (strstr(line, " frm rx "))
		client_report(user, ON_STOP_SENDING, strtoll(strstr(line, " id=") + 4, NULL, 16),
			      strtoull(strrchr(line, '(') + 1, NULL, 16));
}

static const ngtcp2_callbacks client_callbacks = {
	.client_initial = ngtcp2_crypto_client_initial_cb,
	.recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb,
	.encrypt = client_encrypt,
	.decrypt = ngtcp2_crypto_decrypt_cb,
	.hp_mask = ngtcp2_crypto_hp_mask_cb,
	.recv_retry = ngtcp2_crypto_recv_retry_cb,
	.update_key = ngtcp2_crypto_update_key_cb,
	.delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb,
	.delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb,
	.get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb,
	.version_negotiation = ngtcp2_crypto_version_negotiation_cb,
	.rand = client_random,
	.get_new_connection_id = client_new_id,
	.recv_stream_data = client_on_data,
	.stream_reset = client_on_reset,
	.handshake_confirmed = client_on_confirmed,
	.recv_stateless_reset = client_on_stateless_reset,
};

void client_free(struct client *c)
{
	ngtcp2_conn_del(c->conn);
	gnutls_deinit(c->session);
	gnutls_certificate_free_credentials(c->credentials);
	free(c);
}

/* Returns NULL on failure. `sni`, `ca`, `certificate` and `key` may be NULL. `sni` must outlive the
 * client. */
/* NOLINTNEXTLINE(readability-function-size): ctypes passes no struct */
struct client *client_new(client_event_fn *report, const char *sni, char *alpn,
			  const char *priorities, const char *ca, const char *certificate,
			  const char *key, uint64_t window, uint64_t connection_window,
			  uint64_t now_ns)
{
	struct client *c = calloc(1, sizeof *c);
	if (!c)
		return NULL;
	c->report = report;
	c->ref = (ngtcp2_crypto_conn_ref){ client_conn, c };
	struct sockaddr_in address = { .sin_family = AF_INET };
	ngtcp2_path_storage_init(&c->path, (void *)&address, sizeof address, (void *)&address,
				 sizeof address, NULL);

	ngtcp2_settings settings;
	ngtcp2_settings_default(&settings);
	settings.initial_ts = now_ns;
	settings.log_printf = client_on_log;
	settings.handshake_timeout = UINT64_MAX;
	settings.no_pmtud = 1;
	ngtcp2_transport_params params;
	ngtcp2_transport_params_default(&params);
	params.initial_max_stream_data_bidi_local = window;
	params.initial_max_stream_data_uni = 65536;
	params.initial_max_data = connection_window;
	params.initial_max_streams_uni = 16;
	params.active_connection_id_limit = 8;
	ngtcp2_cid ids[2] = { { .datalen = 16 }, { .datalen = 8 } };
	for (int i = 0; i < 2; i++)
		client_random(ids[i].data, ids[i].datalen, NULL);

	if (gnutls_certificate_allocate_credentials(&c->credentials) ||
	    gnutls_init(&c->session, GNUTLS_CLIENT | GNUTLS_FORCE_CLIENT_CERT) ||
	    ngtcp2_crypto_gnutls_configure_client_session(c->session) ||
	    gnutls_priority_set_direct(c->session, priorities, NULL) ||
	    (ca && gnutls_certificate_set_x509_trust_file(c->credentials, ca,
							  GNUTLS_X509_FMT_PEM) <= 0) ||
	    (certificate && gnutls_certificate_set_x509_key_file(c->credentials, certificate, key,
								 GNUTLS_X509_FMT_PEM)) ||
	    gnutls_credentials_set(c->session, GNUTLS_CRD_CERTIFICATE, c->credentials) ||
	    gnutls_alpn_set_protocols(c->session,
				      &(gnutls_datum_t){ (uint8_t *)alpn, (unsigned)strlen(alpn) },
				      1, 0) ||
	    (sni && gnutls_server_name_set(c->session, GNUTLS_NAME_DNS, sni, strlen(sni))) ||
	    ngtcp2_conn_client_new(&c->conn, &ids[0], &ids[1], &c->path.path, NGTCP2_PROTO_VER_V1,
				   &client_callbacks, &settings, &params, NULL, c)) {
		client_free(c);
		return NULL;
	}
	if (ca)
		gnutls_session_set_verify_cert(c->session, sni, 0);
	gnutls_session_set_ptr(c->session, &c->ref);
	ngtcp2_conn_set_tls_native_handle(c->conn, c->session);
	return c;
}

/* Reads the packets that wait in the socket. */
int client_read(struct client *c, int fd, uint64_t now_ns)
{
	uint8_t packet[65536];
	int r = 0;
	for (int i = 0; i < 256 && !r; i++) {
		ssize_t len = recv(fd, packet, sizeof packet, MSG_DONTWAIT);
		if (len < 0)
			break;
		r = ngtcp2_conn_read_pkt(c->conn, &c->path.path, NULL, packet, len, now_ns);
	}
	client_report_batch(c);
	return r;
}

/* `data` must stay valid until it is acknowledged. */
/* NOLINTNEXTLINE(readability-function-size): likewise */
ssize_t client_write(struct client *c, uint8_t *packet, size_t size, ssize_t *ret_taken,
		     int64_t stream, const uint8_t *data, size_t len, int fin, uint64_t now_ns)
{
	return ngtcp2_conn_write_stream(c->conn, NULL, NULL, packet, size, ret_taken,
					fin ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0, stream, data, len,
					now_ns);
}

ssize_t client_write_close(struct client *c, uint8_t *packet, size_t size, uint64_t code,
			   uint64_t now_ns)
{
	ngtcp2_ccerr error = { .type = NGTCP2_CCERR_TYPE_APPLICATION, .error_code = code };
	return ngtcp2_conn_write_connection_close(c->conn, NULL, NULL, packet, size, &error,
						  now_ns);
}

/* The error code of the server's CONNECTION_CLOSE frame. */
uint64_t client_close_code(struct client *c, int *ret_application)
{
	ngtcp2_ccerr error;
#if NGTCP2_VERSION_NUM < 0x010000
	ngtcp2_conn_get_connection_close_error(c->conn, &error);
#else
	error = *ngtcp2_conn_get_ccerr(c->conn);
#endif
	*ret_application = error.type == NGTCP2_CCERR_TYPE_APPLICATION;
	return error.error_code;
}

uint64_t client_bytes_in_flight(struct client *c)
{
	ngtcp2_conn_info info;
	ngtcp2_conn_get_conn_info(c->conn, &info);
	return info.bytes_in_flight;
}

int client_reset(struct client *c, int64_t stream, uint64_t code)
{
	return ngtcp2_conn_shutdown_stream_write(c->conn, 0, stream, code);
}

int client_stop_sending(struct client *c, int64_t stream, uint64_t code)
{
	return ngtcp2_conn_shutdown_stream_read(c->conn, 0, stream, code);
}

/* Switches to an unused connection ID and validates the path. */
int client_migrate(struct client *c, uint64_t now_ns)
{
	((struct sockaddr_in *)c->path.path.local.addr)->sin_port++;
	int r = ngtcp2_conn_initiate_immediate_migration(c->conn, &c->path.path, now_ns);
	if (r)
		((struct sockaddr_in *)c->path.path.local.addr)->sin_port--;
	return r;
}

/* Decodes a QPACK field section that does not use the dynamic table. Returns 0 on success. */
int client_decode(const uint8_t *block, size_t len, client_header_fn *report)
{
	nghttp3_qpack_decoder *decoder;
	nghttp3_qpack_stream_context *context;
	if (nghttp3_qpack_decoder_new(&decoder, 0, 0, nghttp3_mem_default()) ||
	    nghttp3_qpack_stream_context_new(&context, 0, nghttp3_mem_default()))
		abort();
	uint8_t flags;
	do {
		nghttp3_qpack_nv field;
		ssize_t n = nghttp3_qpack_decoder_read_request(decoder, context, &field, &flags,
							       block, len, 1);
		if (n < 0) {
			flags = 0;
			break;
		}
		block += n;
		len -= n;
		if (flags & NGHTTP3_QPACK_DECODE_FLAG_EMIT) {
			nghttp3_vec name = nghttp3_rcbuf_get_buf(field.name),
				    value = nghttp3_rcbuf_get_buf(field.value);
			report(name.base, name.len, value.base, value.len);
			nghttp3_rcbuf_decref(field.name);
			nghttp3_rcbuf_decref(field.value);
		}
	} while (flags == NGHTTP3_QPACK_DECODE_FLAG_EMIT);
	nghttp3_qpack_stream_context_del(context);
	nghttp3_qpack_decoder_del(decoder);
	return !(flags & NGHTTP3_QPACK_DECODE_FLAG_FINAL);
}
