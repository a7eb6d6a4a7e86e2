/* SPDX-License-Identifier: Apache-2.0
 *
 * cert_reuse_digest: a hash chain. Each step hashes the digest so far and one more piece, so pieces
 * cannot run into each other.
 */
#include "edge/tls/cert_reuse_digest.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "core/base/obj.h"

enum { PIECE_BYTES = 8192 };

static void digest_add(struct cert_digest *digest, struct span piece)
{
	uint8_t both[2 * CRYPTO_HASH_BYTES];

	memcpy(both, digest->bytes, CRYPTO_HASH_BYTES);
	digest->is_valid &= crypto_sha256(piece, both + CRYPTO_HASH_BYTES) == 0 &&
			    crypto_sha256(span_of(both, sizeof(both)), digest->bytes) == 0;
}

static bool digest_add_content(struct cert_digest *digest, const char *path)
{
	/* O_NONBLOCK: opening a FIFO would wait for a writer. */
	CLEANUP(fd_drop) int fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	uint8_t piece[PIECE_BYTES];
	struct stat st;
	ssize_t n;

	if (fd < 0 || fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
		return false;
	while ((n = read(fd, piece, sizeof(piece))) > 0) {
		digest_add(digest, span_of(piece, (size_t)n));
		crypto_wipe(piece, (size_t)n); /* it may be a private key */
	}
	return n == 0;
}

static void digest_add_file(struct cert_digest *digest, const char *path)
{
	if (path && !digest_add_content(digest, path))
		digest->is_valid = false;
	digest_add(digest, SPAN_NONE);
}

struct cert_digest cert_digest_of_files(const char *certificate_file, const char *key_file)
{
	struct cert_digest digest = { .is_valid = true };

	digest_add_file(&digest, certificate_file);
	digest_add_file(&digest, key_file);
	return digest;
}

struct cert_digest cert_digest_of_settings(const struct cert_set_conf *conf)
{
	const struct tls_server_conf *server = &conf->server;
	const char *const texts[] = { server->ciphers, server->cipher_suites, server->groups,
				      server->policy };
	const int64_t numbers[] = {
		server->min_version,
		server->max_version,
		(intptr_t)server->tickets,
		server->no_tickets,
		server->session_timeout_s,
		server->client_required,
		server->client_depth,
		conf->staples,
		server->quic,
	};
	struct cert_digest digest =
		cert_digest_of_files(server->client_ca_file, server->client_crl_file);

	digest_add(&digest, span_of(numbers, sizeof(numbers)));
	digest_add(&digest, span_of(server->alpn, server->alpn_len));
	for (size_t i = 0; i < ARRAY_LEN(texts); i++) /* with the NUL: "" differs from NULL */
		digest_add(&digest, texts[i] ? span_of(texts[i], strlen(texts[i]) + 1) : SPAN_NONE);
	return digest;
}

bool cert_digest_equal(const struct cert_digest *a, const struct cert_digest *b)
{
	return a->is_valid && b->is_valid && memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}
