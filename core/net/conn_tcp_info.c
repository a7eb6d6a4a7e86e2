/* SPDX-License-Identifier: Apache-2.0
 *
 * conn_info: what a conn can tell of itself, of the other side, and of its place in a crowd.
 */
#include <linux/sockios.h>
#include <linux/tcp.h>
#include <sys/ioctl.h>

#include "core/base/error.h"
#include "core/net/conn_priv.h"
#include "core/tls/tls_priv.h"

struct stand_in {
	struct conn conn;
	struct conn_told told;
};

struct conn *conn_stand_in(const struct conn_told *told, struct arena *arena)
{
	struct stand_in *in = arena_take(arena, sizeof(*in));

	if (!in)
		return NULL;
	in->told = *told;
	in->conn = (struct conn){
		.fd = -1, .is_told = true, .local = &in->told.local, .from = told->from
	};
	return &in->conn;
}

/* Of one without TLS of its own. */
static const struct conn_told *told_of(const struct conn *conn)
{
	static const struct conn_told plain = { .tls_version = "", .tls_cipher = "" };

	return conn->is_told ? &((const struct stand_in *)conn)->told : &plain;
}

const struct addr *conn_from(const struct conn *conn)
{
	return &conn->from;
}

int conn_set_local(struct conn *conn, const struct addr *local)
{
	if (!conn->local)
		conn->local = malloc(sizeof(*conn->local));
	if (!conn->local)
		return err_new(-ENOMEM);
	*conn->local = *local;
	return 0;
}

const struct addr *conn_local(struct conn *conn)
{
	static const struct addr none;
	union {
		struct sockaddr any;
		struct sockaddr_storage room;
	} sa;
	socklen_t len = sizeof(sa);

	if (conn->local)
		return conn->local;
	if (getsockname(conn->fd, &sa.any, &len) != 0)
		return &none;
	conn->local = malloc(sizeof(*conn->local));
	if (!conn->local)
		return &none;
	*conn->local = addr_from_sockaddr(&sa.any, len);
	return conn->local;
}

bool conn_is_tls(const struct conn *conn)
{
	return conn->pipe || (conn->is_told && told_of(conn)->tls_version[0]);
}

struct span conn_alpn(const struct conn *conn)
{
	const uint8_t *at = NULL;
	unsigned len = 0;

	if (conn->pipe)
		SSL_get0_alpn_selected(conn->pipe->ssl, &at, &len);
	return span_of(at, len);
}

struct span conn_server_name(const struct conn *conn)
{
	if (!conn->pipe)
		return told_of(conn)->server_name;
	return span_str(SSL_get_servername(conn->pipe->ssl, TLSEXT_NAMETYPE_host_name));
}

const char *conn_tls_version(const struct conn *conn)
{
	return conn->pipe ? SSL_get_version(conn->pipe->ssl) : told_of(conn)->tls_version;
}

const char *conn_tls_cipher(const struct conn *conn)
{
	return conn->pipe ? SSL_get_cipher_name(conn->pipe->ssl) : told_of(conn)->tls_cipher;
}

bool conn_tls_resumed(const struct conn *conn)
{
	return conn->pipe && conn->pipe->ssl && SSL_session_reused(conn->pipe->ssl);
}

bool conn_is_established(const struct conn *conn)
{
	return conn->established;
}

bool conn_peer(const struct conn *conn, struct arena *arena, struct tls_peer *ret_peer)
{
	if (conn->pipe && conn->pipe->ssl)
		return tls_peer_read(conn->pipe->ssl, arena, ret_peer);
	*ret_peer = told_of(conn)->peer;
	return ret_peer->fingerprint.len > 0;
}

const void *conn_vouched(const struct conn *conn)
{
	return conn->pipe && conn->pipe->ssl ? tls_vouched(conn->pipe->ssl) : NULL;
}

int64_t conn_peer_until_s(const struct conn *conn)
{
	return conn->pipe && conn->pipe->ssl ? tls_peer_until_s(conn->pipe->ssl) : 0;
}

bool conn_covers(struct conn *conn, struct span host)
{
	struct tls_pipe *pipe = conn->pipe;

	if (!pipe || !pipe->ssl || tls_ssl_asked(pipe->ssl, host))
		return true;
	if (pipe->covered && span_eq(span_str(pipe->covered), host))
		return true;
	if (!tls_ssl_covers(pipe->ssl, host))
		return false;
	/* Whoever coalesces goes on to do so; without memory it is looked up again. */
	free(pipe->covered);
	pipe->covered = strndup((const char *)host.at, host.len);
	return true;
}

const char *conn_reason(const struct conn *conn)
{
	if (conn->reason)
		return conn->reason;
	return conn->pipe && conn->pipe->ended == CONN_BROKEN ? conn->pipe->reason : "";
}

size_t conn_unconfirmed(const struct conn *conn)
{
	int n = 0;

	/* Unix sockets have it, too; without an answer there is nothing to wait for. */
	if (ioctl(conn->fd, SIOCOUTQ, &n) != 0 || n < 0)
		n = 0;
	return (size_t)n + (conn->pipe && tls_pipe_has_left(conn->pipe) ? 1 : 0);
}

int conn_rtt(const struct conn *conn, struct conn_rtt *ret_rtt)
{
	struct tcp_info info = { .tcpi_min_rtt = UINT32_MAX };
	socklen_t len = sizeof(info);

	if (getsockopt(conn->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return err_new(-errno);
	if (info.tcpi_min_rtt == UINT32_MAX || info.tcpi_rtt == 0)
		return err_new(-ENODATA);
	*ret_rtt = (struct conn_rtt){ .least_us = info.tcpi_min_rtt,
				      .smooth_us = info.tcpi_rtt,
				      .deviation_us = info.tcpi_rttvar,
				      .n_segments = info.tcpi_data_segs_out,
				      .quiet_ms = info.tcpi_last_data_sent };
	return 0;
}

bool conn_nudge(struct conn *conn)
{
	MUST(conn->kind == CONN_KIND && conn->state != STATE_LINGERING);
	return conn->events->on_nudge && conn->events->on_nudge(conn, conn->arg);
}

void conn_attach(struct conn *conn, struct conn_attachment *attachment)
{
	MUST(conn->kind == CONN_KIND && conn->state != STATE_LINGERING && !conn->attachment);
	conn->attachment = attachment;
}

struct conn_attachment *conn_attached(const struct conn *conn)
{
	return conn->attachment;
}

/* ---- in a crowd --------------------------------------------------------------------------------
 */

int conn_join(struct conn *conn, struct crowd *crowd, _Atomic uint32_t *count)
{
	int r = crowd ? crowd_join(crowd, conn) : 0;

	if (r == 0)
		conn->count = count;
	return err_pass(r);
}

struct crowd_member *conn_crowd_member(struct conn *conn)
{
	return &conn->member;
}

enum conn_ease conn_ask_to_leave(struct conn *conn, bool leave)
{
	MUST(conn->kind == CONN_KIND && conn->state != STATE_LINGERING);
	return conn->events->on_crowded ? conn->events->on_crowded(conn, conn->arg, leave)
					: CONN_STAYS;
}

uint32_t conn_n_alike(const struct conn *conn)
{
	return conn->count ? atomic_load_explicit(conn->count, memory_order_relaxed) : 1;
}
