/* SPDX-License-Identifier: Apache-2.0
 *
 * tcp_conn_pool: accepts, opens, watches and expires connections. tcp_conn.c runs each connection.
 */
#include "cluster/transport/tcp_priv.h"
#include "core/base/error.h"
#include "core/log/log.h"

enum {
	KEEPALIVE_MS = 60000, /* a watched connection then sends an empty frame */
	REKEY_RETRY_MS = 30000,
	REKEY_JITTER_MS = 20 * 60000,
	ACCEPT_BATCH = 16,
	RECONNECT_MAX_MS = 5000,
};

static void connect_all_watched(struct cluster_tcp *tcp);

static void reap_tcp_conns(void *arg)
{
	struct cluster_tcp *tcp = OBJ_CAST(struct cluster_tcp, arg, TCP_KIND);
	struct tcp_conn *conn;

	while ((conn = TAILQ_FIRST(&tcp->ended))) {
		TAILQ_REMOVE(&tcp->ended, conn, entry);
		tcp_conn_free(conn);
	}
	/* A closed watched connection reconnects at once, which shows whether the peer is dead. */
	connect_all_watched(tcp);
}

/* ---- accepting and connecting ---- */

/* Compares IPv6 addresses by their /64, because one host can have all of it. */
static bool conns_share_network(const struct tcp_conn *a, const struct tcp_conn *b)
{
	return span_eq(span_first(addr_ip(&a->addr), 8), span_first(addr_ip(&b->addr), 8));
}

/* At the limit of unauthenticated connections, closes the oldest of the network that has the most.
 * A client that opens silent connections therefore only displaces its own. */
static void evict_unverified_conn(struct cluster_tcp *tcp)
{
	struct tcp_conn *unverified[TCP_MAX_UNVERIFIED], *conn, *worst = NULL;
	size_t n = 0, most = 0;

	TAILQ_FOREACH (conn, &tcp->conns, entry) {
		if (tcp_conn_is_unverified(conn) && n < TCP_MAX_UNVERIFIED)
			unverified[n++] = conn;
	}
	for (size_t i = 0; n == TCP_MAX_UNVERIFIED && i < n; i++) {
		size_t n_same = 0;

		for (size_t k = 0; k < n; k++)
			n_same += conns_share_network(unverified[i], unverified[k]);
		if (n_same > most) {
			worst = unverified[i];
			most = n_same;
		}
	}
	if (worst)
		tcp_conn_reject(worst, REJECT_BUSY);
}

static void tcp_conn_accept(struct cluster_tcp *tcp, int fd, const struct addr *from)
{
	evict_unverified_conn(tcp);
	if (tcp->n_conns >= TCP_MAX_CONNS) {
		tcp->ops->rejected(tcp->arg, from, REJECT_BUSY);
		close(fd);
		return;
	}
	struct tcp_conn *conn = tcp_conn_new(tcp, from);
	if (!conn) {
		close(fd);
		return;
	}
	conn->state = TCP_AWAIT_HELLO;
	if (conn_accept(tcp->loop, fd, from, NULL, &tcp_conn_events, conn, &conn->stream) < 0)
		tcp_conn_close(conn);
	else
		tcp_conn_set_deadline(conn);
}

static void on_gossip_accept(void *arg)
{
	struct cluster_tcp *tcp = OBJ_CAST(struct cluster_tcp, arg, TCP_KIND);

	for (int i = 0; i < ACCEPT_BATCH; i++) {
		struct sockaddr_storage from;
		socklen_t len = sizeof(from);
		int fd = accept4(tcp->listener.fd, (struct sockaddr *)&from, &len,
				 SOCK_NONBLOCK | SOCK_CLOEXEC);

		if (fd < 0) {
			if (errno == EINVAL) /* shut down by a drill; retry at the next tick */
				loop_io_stop(&tcp->listener);
			else if (errno != EAGAIN && errno != ECONNABORTED && errno != EINTR)
				LOG_WARN("cluster.accept_failed", kv_err(-errno));
			return;
		}
		struct addr addr = addr_from_sockaddr((struct sockaddr *)&from, len);
		tcp_conn_accept(tcp, fd, &addr);
	}
}

int tcp_conn_connect(struct cluster_tcp *tcp, const struct member_id *to, const struct addr *addr,
		     struct tcp_conn **ret_conn)
{
	struct conn_target target = { .addr = *addr };

	if (tcp->n_conns >= TCP_MAX_CONNS)
		return err_new(-EBUSY);
	struct tcp_conn *conn = tcp_conn_new(tcp, addr);
	if (!conn)
		return err_new(-ENOMEM);
	conn->is_outgoing = true;
	if (to) {
		conn->id = *to;
		conn->knows_id = true;
	}
	int r = conn_connect(tcp->loop, &target, &tcp_conn_events, conn, &conn->stream);
	if (r < 0) {
		tcp_conn_close(conn);
		return err_pass(r);
	}
	tcp_conn_set_deadline(conn);
	*ret_conn = conn;
	return 0;
}

/* Prefers the newest open connection, as every release does. Rekeying relies on that. */
static struct tcp_conn *tcp_conn_by_id(struct cluster_tcp *tcp, const struct member_id *id)
{
	struct tcp_conn *conn, *best = NULL;

	TAILQ_FOREACH (conn, &tcp->conns, entry) {
		if (conn->knows_id && member_id_equal(&conn->id, id) &&
		    (!best || conn->state == TCP_OPEN))
			best = conn;
	}
	return best;
}

static struct tcp_conn *tcp_conn_by_addr(struct cluster_tcp *tcp, const struct addr *addr)
{
	struct tcp_conn *conn, *best = NULL;

	TAILQ_FOREACH (conn, &tcp->conns, entry) {
		if (conn->is_outgoing && addr_eq(&conn->addr, addr) &&
		    (!best || conn->state == TCP_OPEN))
			best = conn;
	}
	return best;
}

int tcp_send(struct cluster_tcp *tcp, const struct member_id *to, const struct addr *addr,
	     struct span plain)
{
	struct tcp_conn *conn = to ? tcp_conn_by_id(tcp, to) : tcp_conn_by_addr(tcp, addr);
	int r = 0;

	MUST(tcp->kind == TCP_KIND);
	if (plain.len > TCP_MAX_PLAIN_BYTES)
		return err_new(-EMSGSIZE);
	if (!conn)
		r = tcp_conn_connect(tcp, to, addr, &conn);
	if (r < 0 || !conn)
		return err_pass(r);
	return tcp_conn_send(conn, plain);
}

const struct certificate *tcp_certificate(const struct cluster_tcp *tcp,
					  const struct member_id *member)
{
	const struct tcp_conn *conn;

	TAILQ_FOREACH (conn, &tcp->conns, entry) {
		if (conn->state == TCP_OPEN && member_id_equal(&conn->id, member))
			return &conn->certificate;
	}
	return NULL;
}

void tcp_set_watched(struct cluster_tcp *tcp, const struct tcp_watch *peers, size_t n)
{
	struct tcp_watch_state old[TCP_MAX_WATCHED];
	size_t n_old = tcp->n_watched;

	MUST(n <= TCP_MAX_WATCHED);
	memcpy(old, tcp->watched, sizeof(old));
	for (size_t i = 0; i < n; i++) {
		tcp->watched[i] = (struct tcp_watch_state){ .peer = peers[i],
							    .next_at = loop_now(tcp->loop) };
		for (size_t k = 0; k < n_old; k++) {
			if (!member_id_equal(&old[k].peer.id, &peers[i].id))
				continue;
			tcp->watched[i].next_at = old[k].next_at;
			tcp->watched[i].wait_ms = old[k].wait_ms;
		}
	}
	tcp->n_watched = n;
	struct tcp_conn *conn;
	TAILQ_FOREACH (conn, &tcp->conns, entry)
		conn->is_watched = false;
}

static void connect_watched(struct cluster_tcp *tcp, struct tcp_watch_state *watch)
{
	struct tcp_conn *conn = tcp_conn_by_id(tcp, &watch->peer.id);

	if (!conn && mono_before(loop_now(tcp->loop), watch->next_at))
		return;
	if (!conn && tcp_conn_connect(tcp, &watch->peer.id, &watch->peer.addr, &conn) < 0) {
		watch->next_at = mono_add_ms(loop_now(tcp->loop), RECONNECT_MAX_MS);
		return;
	}
	conn->is_watched = true;
	if (conn->state == TCP_OPEN)
		watch->wait_ms = 0;
}

static void connect_all_watched(struct cluster_tcp *tcp)
{
	for (size_t i = 0; !tcp->is_offline && i < tcp->n_watched; i++)
		connect_watched(tcp, &tcp->watched[i]);
}

/* A replaced connection keeps its slot for TCP_CONN_IDLE_MS. Without jitter, the connections that a
 * reporter has opened together would fill the pool with their replacements. */
static bool tcp_conn_needs_rekey(const struct tcp_conn *conn, mono_t now)
{
	int64_t jitter_ms = (int64_t)REKEY_JITTER_MS * conn->session.transcript[0] / UINT8_MAX;

	return conn->is_outgoing &&
	       session_needs_rekey(&conn->session, mono_add_ms(now, jitter_ms));
}

/* Opens a replacement. Both ends then send on that, and this connection closes when it is idle. */
static void tcp_conn_rekey(struct tcp_conn *conn)
{
	mono_t now = loop_now(conn->tcp->loop);
	struct tcp_conn *newer = conn;

	if (mono_before(now, conn->rekey_at))
		return;
	conn->rekey_at = mono_add_ms(now, REKEY_RETRY_MS);
	while ((newer = TAILQ_NEXT(newer, entry))) {
		if (newer->is_outgoing && member_id_equal(&newer->id, &conn->id))
			return;
	}
	(void)tcp_conn_connect(conn->tcp, &conn->id, &conn->addr, &newer);
}

static void tcp_conn_tick(struct tcp_conn *conn)
{
	mono_t now = loop_now(conn->tcp->loop);

	if (conn->state != TCP_OPEN)
		return; /* the handshake deadline applies */
	if (loop_wall_s(conn->tcp->loop) > conn->certificate.not_after_s) {
		tcp_conn_reject(conn, REJECT_CERTIFICATE);
		return;
	}
	if (tcp_conn_needs_rekey(conn, now))
		tcp_conn_rekey(conn);
	if (mono_diff_ms(now, mono_max(conn->received_at, conn->sent_at)) > TCP_CONN_IDLE_MS ||
	    session_is_expired(&conn->session, now))
		tcp_conn_close(conn);
	else if (conn->is_watched && mono_diff_ms(now, conn->sent_at) > KEEPALIVE_MS)
		(void)tcp_conn_send(conn, SPAN_NONE);
	else
		tcp_conn_present_renewal(conn);
}

void tcp_forget(struct cluster_tcp *tcp, const struct member_id *member)
{
	struct tcp_conn *conn, *next;

	TAILQ_FOREACH_SAFE (conn, &tcp->conns, entry, next) {
		if (member_id_equal(&conn->id, member) ||
		    (conn->certificate.has_issuer &&
		     member_id_equal(&conn->certificate.issuer, member) &&
		     evictions_reject(tcp->self->evictions, &conn->certificate)))
			tcp_conn_close(conn);
	}
}

void tcp_set_offline(struct cluster_tcp *tcp, bool is_offline)
{
	struct tcp_conn *conn;

	while (is_offline && !tcp->is_offline && (conn = TAILQ_FIRST(&tcp->conns)))
		tcp_conn_close(conn);
	tcp->is_offline = is_offline;
}

void tcp_tick(struct cluster_tcp *tcp)
{
	struct tcp_conn *conn, *next;

	MUST(tcp->kind == TCP_KIND);
	(void)loop_io_want(&tcp->listener, true, false);
	TAILQ_FOREACH (conn, &tcp->conns, entry)
		conn->is_watched = false; /* a replaced connection gets no more keep-alives */
	connect_all_watched(tcp);
	TAILQ_FOREACH_SAFE (conn, &tcp->conns, entry, next)
		tcp_conn_tick(conn);
}

int cluster_tcp_new(struct loop *loop, const struct handshake_self *self, int listen_fd,
		    const struct tcp_ops *ops, void *arg, struct cluster_tcp **ret_tcp)
{
	struct cluster_tcp *tcp = OBJ_NEW(struct cluster_tcp, TCP_KIND);

	if (!tcp)
		return err_new(-ENOMEM);
	tcp->loop = loop;
	tcp->self = self;
	tcp->ops = ops;
	tcp->arg = arg;
	TAILQ_INIT(&tcp->conns);
	TAILQ_INIT(&tcp->ended);
	tcp->reaper = (struct loop_task){ .fn = reap_tcp_conns, .arg = tcp };
	loop_io_init(&tcp->listener, loop, listen_fd, on_gossip_accept, NULL, tcp);
	int r = loop_io_want(&tcp->listener, true, false);
	if (r < 0) {
		cluster_tcp_free(tcp);
		return err_pass(r);
	}
	*ret_tcp = tcp;
	return 0;
}

void cluster_tcp_free(struct cluster_tcp *tcp)
{
	struct tcp_conn *conn;

	if (!tcp)
		return;
	tcp->n_watched = 0;
	loop_io_stop(&tcp->listener);
	while ((conn = TAILQ_FIRST(&tcp->conns)))
		tcp_conn_close(conn);
	loop_undefer(tcp->loop, &tcp->reaper);
	reap_tcp_conns(tcp);
	OBJ_FREE(tcp);
}
