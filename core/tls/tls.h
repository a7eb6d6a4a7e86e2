/* SPDX-License-Identifier: Apache-2.0
 *
 * tls: server and client TLS contexts, which wrap OpenSSL. All workers share one context per
 * certificate set. TLS on a connection is in core/net/conn.h.
 */
#pragma once

#include "core/base/arena.h"
#include "core/base/crypto.h"
#include "core/tls/tls_session_resumption.h"

struct tls_context; /* refcounted; any thread */

struct tls_server_conf {
	const char *certificate_file; /* PEM, leaf first; NULL: none, and handshakes fail */
	const char *key_file;         /* PEM; NULL: the key is in certificate_file */
	int min_version;              /* 0x0303, 0x0304 */
	int max_version;
	const char *ciphers;       /* TLS 1.2 list; NULL: Mozilla's intermediate */
	const char *cipher_suites; /* TLS 1.3 list; NULL: AES-128-GCM first */
	const char *groups;        /* key exchange groups; NULL: the default */
	const uint8_t *alpn;       /* wire form, server's preference; NULL: none */
	size_t alpn_len;
	bool quic;                   /* core/tls/tls_quic.h may use the context too */
	struct tls_tickets *tickets; /* a reference is taken; NULL: keys per context */
	bool no_tickets; /* none is issued or accepted; TLS 1.2 can resume by session ID */
	int64_t session_timeout_s; /* 0: two hours */
	/* A session resumes only on a context with the same policy (a listener's name), the same
	 * client certificate settings and file contents, and certificates for the same names. NULL:
	 * any listener. */
	const char *policy;
	const char *client_ca_file;  /* PEM; NULL: no client certificate is requested */
	bool client_required;        /* the handshake fails without a client certificate */
	const char *client_crl_file; /* PEM; NULL: none */
	int client_depth;            /* maximum chain depth; 0: OpenSSL's default */
};

/* `reterr` (256 bytes) receives the file and the cause. Errors: -EINVAL, -ENOENT, -ENOMEM. */
int tls_server_new(const struct tls_server_conf *conf, struct tls_context **ret_tls, char *reterr);
enum { TLS_MAX_CERTIFICATES = 3 };
enum tls_key_type { TLS_KEY_RSA, TLS_KEY_EC, TLS_KEY_OTHER };
enum tls_key_type tls_server_key_type(const struct tls_context *tls); /* of the first certificate */

struct tls_client_conf {
	const char *ca_file; /* NULL: the system's */
	bool insecure;       /* skips verification; only by explicit configuration */
	const uint8_t *alpn; /* wire form, client's preference; NULL: none */
	size_t alpn_len;
	const char *certificate_file; /* client certificate; NULL: none */
	const char *key_file;         /* NULL: the key is in certificate_file */
	int min_version;              /* 0: TLS 1.2 */
	int max_version;              /* 0: the newest */
	bool prefers_x25519;          /* instead of the order of groups in openssl.cnf */
};
int tls_client_new(const struct tls_client_conf *conf, struct tls_context **ret_tls, char *reterr);
struct conf;
/* Warns if the extended key usage of the client certificate in the file lacks clientAuth. `path` is
 * the address of the bound value. NULL or unreadable: no warning. */
void tls_client_check_certificate(struct conf *conf, const char *const *path);

struct ssl_ctx_st;
/* For a client. An OpenSSL without X25519 keeps its own groups. */
void tls_ciphers_prefer_x25519(struct ssl_ctx_st *ctx);

struct tls_context *tls_ref(struct tls_context *tls);
void tls_unref(struct tls_context *tls); /* NULL is fine */

/* Selects a context by SNI during the ClientHello, on the connection's thread. `name` is lower
 * case, and empty without SNI. Returns a borrowed context, or NULL to refuse (unrecognized_name).
 * It runs again for OCSP, so it has no side effects. Set it on the listener's context; `arg` must
 * outlive all its connections. */
typedef struct tls_context *(*tls_sni_fn)(struct span name, void *arg);
void tls_server_set_sni(struct tls_context *tls, tls_sni_fn fn, void *arg);
/* The certificates in the order in which they were added; borrowed. The issuer is NULL if the
 * certificate file does not contain it. */
size_t tls_server_count(const struct tls_context *tls);
struct x509_st *tls_server_leaf(const struct tls_context *tls, size_t i);
struct x509_st *tls_server_issuer(const struct tls_context *tls, size_t i);
/* Sets the OCSP response to staple for certificate i (RFC 6066 8) until `until_s`. It is copied.
 * Any thread. Errors: -ENOMEM (the previous response stays). */
int tls_server_staple(struct tls_context *tls, size_t i, struct span response, int64_t until_s);
/* True if the first certificate covers this host name, exactly or by wildcard, or IP address. */
bool tls_server_covers(const struct tls_context *tls, const char *host);
/* Derives a key for `purpose` from the certificate's private key. False if there is none. */
bool tls_server_derive_key(const struct tls_context *tls, struct span purpose,
			   uint8_t ret_key[CRYPTO_KEY_BYTES]);
/* Logs the keys of all connections in SSLKEYLOGFILE format. Any reader of the file can decrypt the
 * traffic. Call it once, before any context is created; it cannot be undone. Errors: those of
 * open(). */
int tls_key_log(const char *file);
/* Calls fn with each name of the certificate (DNS SANs, or else the CN), in lower case. */
void tls_server_names(const struct tls_context *tls, void (*fn)(struct span name, void *arg),
		      void *arg);

/* The fields of the certificate that the peer presented. */
struct tls_peer {
	struct span subject, issuer; /* RFC 4514: "CN=alice,O=Example" */
	struct span serial;          /* hex */
	struct span fingerprint;     /* SHA-256, hex */
	struct span der_base64;
};

/* A client's cached TLS session for one server, which saves the next full handshake. Resumption
 * skips verification, so use one per name, context and address. One thread. */
struct tls_resume;

/* The caller gets one reference. Errors: -ENOMEM. */
int tls_resume_new(struct tls_resume **ret_resume);
struct tls_resume *tls_resume_ref(struct tls_resume *resume);
void tls_resume_unref(struct tls_resume *resume); /* NULL is fine */
/* True if a session is cached and still resumable. */
bool tls_resume_has(const struct tls_resume *resume);
