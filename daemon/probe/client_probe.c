/* SPDX-License-Identifier: Apache-2.0
 *
 * client_probe: time is counted in timer ticks, and a tick that runs late still counts as one. A
 * vantage point that lacks CPU time therefore waits longer, instead of blaming the target. The TCP
 * handshake needs only the two kernels, so it is timed by the clock.
 */
#include "daemon/probe/client_probe.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/net/peer_cert.h"
#include "daemon/probe/probe_protocol.h"

enum {
	TICK_MS = 50,
	QUIC_DATAGRAM_BYTES = 1200, /* servers ignore smaller ones (RFC 9000 14.1) */
	QUIC_LONG_HEADER = 0xc0,
	QUIC_ID_BYTES = 8,
};

int client_probe_tls_new(struct tls_context **ret_tls)
{
	const struct span alpn = SPAN_LIT(PROBE_ALPN_WIRE);
	/* The edge's CA may be private, and the probe sends and trusts nothing. A host that
	 * prefers P-384 would multiply the cost of each handshake, for the edge too. */
	const struct tls_client_conf conf = {
		.insecure = true, .prefers_x25519 = true, .alpn = alpn.at, .alpn_len = alpn.len
	};
	char error[256];

	return err_pass(tls_client_new(&conf, ret_tls, error));
}

/* A reset leaves no socket in TIME_WAIT, and ends the edge's retransmissions. */
void client_probe_stop(struct client_probe *probe)
{
	loop_timer_stop(&probe->tick);
	conn_reset(TAKE(probe->conn));
	if (!probe->has_udp)
		return;
	loop_io_stop(&probe->udp);
	close(probe->udp.fd);
	probe->has_udp = false;
}

static void client_probe_finish(struct client_probe *probe, int outcome)
{
	client_probe_stop(probe);
	probe->fn(outcome, probe->arg);
}

static void on_client_probe_tick(void *arg)
{
	struct client_probe *probe = arg;

	if (probe->conn && !conn_is_established(probe->conn))
		probe->elapsed_ms = (uint32_t)mono_diff_ms(loop_now(probe->loop), probe->began_at);
	else
		probe->elapsed_ms += TICK_MS;
	if (probe->start_outcome)
		client_probe_finish(probe, probe->start_outcome);
	else if (probe->elapsed_ms < probe->timeout_ms)
		loop_timer_set(&probe->tick, mono_add_ms(mono_read(), TICK_MS));
	else if (probe->has_udp)
		client_probe_finish(probe, REACH_NO_QUIC);
	else
		client_probe_finish(probe, conn_is_established(probe->conn) ? REACH_STALLED
									    : REACH_TIMEOUT);
}

/* ---- TCP ---- */

static void on_client_probe_open(struct conn *conn, void *arg)
{
	static const enum reach_outcome outcomes[] = {
		[PEER_CERT_VALID] = REACH_OK,
		[PEER_CERT_EXPIRED] = REACH_CERT_EXPIRED,
		[PEER_CERT_NOT_YET_VALID] = REACH_CERT_NOT_YET_VALID,
		[PEER_CERT_WRONG_NAME] = REACH_CERT_WRONG_NAME,
	};
	struct client_probe *probe = arg;
	char request[] = PROBE_CLEARTEXT_REQUEST;
	size_t n;

	if (!conn_has_tls(conn)) { /* the next read reports a failure */
		(void)conn_writev(conn, &(struct iovec){ request, sizeof(request) - 1 }, 1, &n);
	} else if (conn_alpn(conn).len == 0) {
		client_probe_finish(probe, -EPROTO);
		return;
	} else if (probe->host[0]) {
		probe->certificate = (int)outcomes[peer_cert_check(conn, probe->host)];
	}
	conn_want(conn, true, false);
}

static void on_client_probe_readable(struct conn *conn, void *arg)
{
	struct client_probe *probe = arg;
	uint8_t bytes[PROBE_RESPONSE_BYTES];
	size_t n;
	int r = conn_read(conn, bytes, sizeof(bytes) - probe->n_received, &n);

	probe->n_received += n;
	if (r == CONN_EOF || r == CONN_BROKEN)
		client_probe_finish(probe, REACH_RESET);
	else if (r == CONN_OK && bytes[0] != PROBE_RESPONSE_FILL)
		client_probe_finish(probe, -EPROTO);
	else if (probe->n_received == sizeof(bytes))
		client_probe_finish(probe, REACH_OK);
}

static void on_client_probe_failed(struct conn *conn, void *arg)
{
	enum conn_cause cause = conn_failure_cause(conn);

	if (cause == CONN_CAUSE_NO_ALPN)
		client_probe_finish(arg, -EPROTO);
	else if (conn_is_established(conn) || cause == CONN_CAUSE_RESET)
		client_probe_finish(arg, REACH_RESET);
	else
		client_probe_finish(arg,
				    cause == CONN_CAUSE_REFUSED ? REACH_REFUSED : REACH_NO_ROUTE);
}

static int client_probe_connect(struct client_probe *probe, const struct addr *addr,
				struct tls_context *tls)
{
	static const struct conn_events events = {
		.on_open = on_client_probe_open,
		.on_readable = on_client_probe_readable,
		.on_failed = on_client_probe_failed,
	};
	struct conn_target target = { .addr = *addr };
	char ip[IP_TEXT_MAX];

	if (probe->layer == LAYER_TLS) {
		target.tls = tls;
		target.server_name = probe->host[0] ? probe->host : addr_ip_text(addr, ip);
	}
	return err_pass(conn_connect(probe->loop, &target, &events, probe, &probe->conn));
}

/* ---- QUIC ---- */

/* Version Negotiation is a long header with version 0 (RFC 8999 6). */
static void on_quic_probe_readable(void *arg)
{
	struct client_probe *probe = arg;
	uint8_t head[5];
	ssize_t n = recv(probe->udp.fd, head, sizeof(head), 0);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	bool passed =
		n == sizeof(head) && (head[0] & 0x80) && !(head[1] | head[2] | head[3] | head[4]);
	client_probe_finish(probe, passed ? REACH_OK : REACH_NO_QUIC);
}

static int quic_probe_send(struct client_probe *probe, const struct addr *addr)
{
	const uint32_t version = htonl(PROBE_QUIC_VERSION);
	uint8_t packet[QUIC_DATAGRAM_BYTES] = { QUIC_LONG_HEADER, [5] = QUIC_ID_BYTES };
	int fd = socket(addr->any.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return err_new(-errno);
	memcpy(packet + 1, &version, sizeof(version));
	loop_io_init(&probe->udp, probe->loop, fd, on_quic_probe_readable, NULL, probe);
	probe->has_udp = true;
	if (connect(fd, &addr->any, addr->len) != 0 || send(fd, packet, sizeof(packet), 0) < 0)
		return REACH_NO_QUIC;
	return err_pass(loop_io_want(&probe->udp, true, false));
}

void client_probe_start(struct client_probe *probe, struct loop *loop, const struct addr *addr,
			struct tls_context *tls)
{
	probe->loop = loop;
	probe->certificate = -ENODATA;
	probe->start_outcome = probe->layer == LAYER_QUIC ? quic_probe_send(probe, addr)
							  : client_probe_connect(probe, addr, tls);
	probe->began_at = mono_read();
	loop_timer_init(&probe->tick, loop, on_client_probe_tick, probe);
	loop_timer_set(&probe->tick, mono_add_ms(probe->began_at, TICK_MS));
}
