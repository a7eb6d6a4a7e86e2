/* SPDX-License-Identifier: Apache-2.0
 *
 * fuzz_dns_stream: queries on one connection to the name server, over TCP or TLS. The first byte
 * says how: in pieces of which size, over what, and whether each query has one byte of length,
 * which is written out here. However they are cut, each has the answer that it would have alone, in
 * order, and zones that are asked for come besides.
 */
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/pem.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/obj.h"
#include "core/tls/tls_priv.h"
#include "gtm/transport/tcp_tls.h"
#include "gtm/zone/wire.h"
#include "tests/unit/gtm/answer/dns_stage.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum {
	HOW_TLS = 0x01,
	HOW_SHORT = 0x02,
	MAX_STREAM = 1 << 16,
	MAX_OUT = 1 << 24,
	MAX_TURNS = 100000,
};

static struct stage *stage;
static struct conn_counts *counts;
static struct tcp_server *servers[2]; /* the second speaks TLS */
static struct addr addresses[2];
static SSL_CTX *client_tls;

/* ---- two servers ------------------------------------------------------------------------------
 */

static struct tls_context *server_tls(void)
{
	EVP_PKEY *key = EVP_EC_gen("P-256");
	X509 *cert = X509_new();
	int fd = memfd_create("certificate", MFD_CLOEXEC);
	char path[32], why[256];
	struct tls_context *tls = NULL;

	MUST(key && cert && fd >= 0);
	X509_gmtime_adj(X509_getm_notBefore(cert), -3600);
	X509_gmtime_adj(X509_getm_notAfter(cert), 86400);
	X509_set_pubkey(cert, key);
	MUST(X509_sign(cert, key, EVP_sha256()) > 0);
	FILE *out = fdopen(dup(fd), "w");
	MUST(out && PEM_write_X509(out, cert) && PEM_write_PrivateKey(out, key, 0, 0, 0, 0, 0));
	fclose(out);
	snprintf(path, sizeof(path), "/dev/fd/%d", fd);
	const struct tls_server_conf conf = { .certificate_file = path,
					      .min_version = TLS1_2_VERSION,
					      .max_version = TLS1_3_VERSION };
	MUST(tls_server_new(&conf, &tls, why) == 0);
	close(fd);
	X509_free(cert);
	EVP_PKEY_free(key);
	return tls;
}

static void open_server(size_t i)
{
	const struct tcp_shared site = { stage->loop, &stage->serving, counts };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	MUST(addr_parse(SPAN_LIT("127.0.0.1:0"), &addresses[i]));
	MUST(fd >= 0 && bind(fd, &addresses[i].any, addresses[i].len) == 0 && listen(fd, 16) == 0);
	MUST(getsockname(fd, &addresses[i].any, &addresses[i].len) == 0);
	MUST(tcp_server_new(&site, fd, i == 1, &servers[i]) == 0);
}

static void open_once(void)
{
	if (stage)
		return;
	stage = stage_new();
	stage->serving.tls = server_tls();
	client_tls = SSL_CTX_new(TLS_client_method());
	MUST(client_tls && conn_counts_new(&counts) == 0);
	open_server(0);
	open_server(1);
}

/* ---- a client ---------------------------------------------------------------------------------
 */

struct client {
	int fd;
	SSL *ssl; /* NULL: without TLS */
	struct buf got;
	bool ended;
};

static void turn(void)
{
	MUST(loop_turn(stage->loop, 0) == 0);
}

static void dial(struct client *client, bool tls)
{
	const struct addr *to = &addresses[tls];
	const int at_once = 1;

	*client = (struct client){ .fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0) };
	buf_init(&client->got, MAX_OUT);
	MUST(client->fd >= 0 && connect(client->fd, &to->any, to->len) == 0);
	MUST(fcntl(client->fd, F_SETFL, O_NONBLOCK) == 0);
	setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &at_once, sizeof(at_once));
	if (!tls)
		return;
	client->ssl = SSL_new(client_tls);
	MUST(client->ssl && SSL_set_fd(client->ssl, client->fd));
	for (unsigned i = 0; SSL_connect(client->ssl) != 1; i++) {
		MUST(i < MAX_TURNS);
		turn();
	}
}

static void hear(struct client *client)
{
	for (;;) {
		uint8_t *at = buf_reserve(&client->got, 16384);
		MUST(at);
		ssize_t n = client->ssl ? SSL_read(client->ssl, at, 16384)
					: recv(client->fd, at, 16384, 0);
		if (n <= 0) {
			client->ended = client->ssl ? SSL_get_error(client->ssl, (int)n) ==
							      SSL_ERROR_ZERO_RETURN
						    : n == 0;
			return;
		}
		buf_grew(&client->got, (size_t)n);
	}
}

static void say(struct client *client, struct span stream, size_t piece)
{
	while (stream.len) {
		size_t len = MIN(piece, stream.len);
		ssize_t n = client->ssl ? SSL_write(client->ssl, stream.at, (int)len)
					: send(client->fd, stream.at, len, MSG_NOSIGNAL);
		if (n > 0)
			stream = span_from(stream, (size_t)n);
		turn();
		hear(client);
	}
	if (client->ssl)
		SSL_shutdown(client->ssl);
	else
		shutdown(client->fd, SHUT_WR);
	for (unsigned i = 0; !client->ended; i++) {
		MUST(i < MAX_TURNS);
		turn();
		hear(client);
	}
}

/* With a reset: each would hold its port for a minute. */
static void leave(struct client *client)
{
	const struct linger at_once = { .l_onoff = 1 };

	SSL_free(client->ssl);
	setsockopt(client->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
	close(client->fd);
	buf_fini(&client->got);
	turn();
	MUST(tcp_server_n_conns(servers[0]) + tcp_server_n_conns(servers[1]) == 0);
}

/* ---- what it must hear ------------------------------------------------------------------------
 */

static bool next_message(struct span *stream, struct span *ret_message)
{
	if (stream->len < 2 || wire_get_u16(stream->at) > stream->len - 2)
		return false;
	*ret_message = span_of(stream->at + 2, wire_get_u16(stream->at));
	*stream = span_from(*stream, 2 + ret_message->len);
	return true;
}

static bool is_zone(struct span query, const struct addr *from)
{
	struct dns_request question;
	struct xfr_out *transfer = NULL;

	answer_read(&stage->serving, query, &question);
	if (question.outcome != QUERY_OK ||
	    (question.query.type != DNS_TYPE_AXFR && question.query.type != DNS_TYPE_IXFR))
		return false;
	bool given = xfr_out_new(&stage->serving, &question, from, &transfer) == 0;
	xfr_out_free(transfer);
	return given;
}

/* A zone's messages: they may come later than their place. */
static bool is_of_zone(struct span answer)
{
	struct reply reply;
	struct span name;

	MUST(reply_parse(answer, &reply));
	name = span_from(answer, WIRE_QUESTION_AT);
	size_t len = reply.question[0] || answer.len > WIRE_QUESTION_AT ? wire_name_len(name) : 0;
	uint16_t type = len ? wire_get_u16(name.at + len) : 0;
	return reply.rcode == 0 && (type == DNS_TYPE_AXFR || type == DNS_TYPE_IXFR);
}

/* Cookies and signatures have the time in them, but their length is the same. */
static void check(struct span queries, struct span answers, enum answer_transport transport)
{
	static uint8_t out[ANSWER_MAX];
	struct span query, answer = SPAN_NONE;
	size_t n_zones = 0;

	while (next_message(&queries, &query)) {
		if (is_zone(query, &stage->resolver)) {
			n_zones++;
			continue;
		}
		size_t len = answer_make(&stage->serving, query, &stage->resolver, transport, out,
					 sizeof(out));
		if (len == 0)
			continue;
		while (next_message(&answers, &answer) && is_of_zone(answer))
			n_zones--;
		MUST(answer.len == len && memcmp(answer.at, out, DNS_HEAD) == 0);
	}
	while (next_message(&answers, &answer)) {
		MUST(is_of_zone(answer));
		n_zones--;
	}
	MUST(n_zones == 0 && answers.len == 0);
}

static struct span write_lengths(struct span in, uint8_t *out)
{
	size_t n = 0;

	while (in.len && n + 2 + 255 < MAX_STREAM) {
		struct span message = span_first(span_from(in, 1), in.at[0]);
		wire_put_u16(out + n, (uint32_t)message.len);
		if (message.len)
			memcpy(out + n + 2, message.at, message.len);
		n += 2 + message.len;
		in = span_from(in, 1 + message.len);
	}
	return span_of(out, n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const size_t pieces[] = { MAX_STREAM, 1, 2, 3, 7, 50, 500, 5000 };
	static uint8_t written[MAX_STREAM];
	struct client client;

	if (size == 0 || size > MAX_STREAM)
		return 0;
	open_once();
	struct span stream = span_of(data + 1, size - 1);
	if (data[0] & HOW_SHORT)
		stream = write_lengths(stream, written);
	dial(&client, data[0] & HOW_TLS);
	say(&client, stream, pieces[data[0] >> 2 & 7]);
	check(stream, buf_span(&client.got), data[0] & HOW_TLS ? ANSWER_TLS : ANSWER_TCP);
	leave(&client);
	return 0;
}
