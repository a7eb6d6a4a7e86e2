/* SPDX-License-Identifier: Apache-2.0
 *
 * listener: accepts connections, applies the connection limits, and reads the PROXY header.
 *
 * The listener owns a connection until its handshake is complete. It holds the certificate set for
 * that long, because the SNI callback reads it. Without descriptors or memory it pauses accepting,
 * because the kernel would keep reporting connections that it cannot take.
 */
#include "edge/listen/listener.h"

#include <fcntl.h>
#include <netinet/tcp.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/listen/sock_fault.h"
#include "core/log/log.h"
#include "edge/http/edge_metrics.h"
#include "edge/http/proxy_protocol.h"

enum {
	/* Per wake-up, so that a flood of new connections cannot delay established ones. */
	MAX_ACCEPTS = 64,
	/* The pause in accepting when descriptors or memory run out. */
	SHORTAGE_MS = 100,
};

#define LISTENER_KIND OBJ_KIND('l', 's', 't', 'n')

struct door {
	struct listener *listener;
	struct loop_io io;
};

/* A connection whose PROXY header or TLS handshake is not complete. */
struct arrival {
	LIST_ENTRY(arrival) link;
	struct listener *listener;
	struct conn *conn;        /* owned; NULL while waiting for the PROXY header */
	struct cert_set *certs;   /* a reference; NULL without TLS or for an edge */
	struct announced *header; /* owned; NULL unless waiting for it */
	bool is_proxied;          /* the peer is a PROXY protocol sender */
};

/* The state of reading a PROXY header. */
struct announced {
	struct arrival *arrival;
	struct loop_io io;
	struct loop_timer deadline;
	struct addr from;
	size_t len;
	uint8_t bytes[PROXY_MAX_BYTES];
};

struct listener {
	uint32_t kind;
	const char *name;
	const struct exchange_maker *maker;
	struct listener_conf conf;
	void (*on_empty)(void *arg);
	void *on_empty_arg;
	LIST_HEAD(, arrival) arrivals;
	size_t n_arrivals;
	struct h1_servers http1;
	struct h2_servers http2;
	struct tcp_relays tcp;
	struct loop_timer shortage;
	struct loop_task empty;
	bool paused, draining;
	_Atomic int64_t *n_open; /* shared, or points to the next field */
	_Atomic int64_t n_own;
	struct crowd *crowd;
	struct crowd_counts *counts;
	struct sampler *sampler;
	int max_fd;
	size_t n_doors;
	struct door doors[];
};

size_t listener_n_conns(const struct listener *listener)
{
	return listener->n_arrivals + h1_servers_count(&listener->http1) +
	       h2_servers_count(&listener->http2) + listener->tcp.n;
}

static void count_move(struct listener *listener, int64_t by)
{
	metric_move(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_OPEN, by);
	atomic_fetch_add_explicit(listener->n_open, by, memory_order_relaxed);
}

static void count_down(struct listener *listener)
{
	count_move(listener, -1);
	if (listener->draining && listener_n_conns(listener) == 0)
		loop_defer(listener->maker->loop, &listener->empty);
}

static void on_closed(void *arg)
{
	count_down(OBJ_CAST(struct listener, arg, LISTENER_KIND));
}

static void on_empty(void *arg)
{
	struct listener *listener = OBJ_CAST(struct listener, arg, LISTENER_KIND);

	if (listener->on_empty)
		listener->on_empty(listener->on_empty_arg);
}

/* ---- connection limits ---- */

static void client_leave(_Atomic uint32_t *count)
{
	if (count)
		atomic_fetch_sub_explicit(count, 1, memory_order_relaxed);
}

/* Counts a connection until client_count_release(). Returns false if the client is at its limit. */
static bool client_enter(struct listener *listener, const struct addr *from,
			 _Atomic uint32_t **ret_count)
{
	const struct listener_conf *conf = &listener->conf;
	bool is_v6 = addr_ip(from).len == 16;

	*ret_count = NULL;
	if (!listener->counts)
		return true;
	struct prefix client = prefix_of(from, is_v6 ? conf->client_v6_bits : conf->client_v4_bits);
	_Atomic uint32_t *count = crowd_count_of(listener->counts, &client);
	if (!count)
		return true;
	uint32_t before = atomic_fetch_add_explicit(count, 1, memory_order_relaxed);
	if (conf->max_client_conns && before >= conf->max_client_conns) {
		client_leave(count);
		metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_OVER, 1);
		return false;
	}
	*ret_count = count;
	return true;
}

/* Moves the connection to the lowest free descriptor, which an eviction has just released. Only
 * then does a descriptor's number show how many are open. Returns false if it is still too high. */
static bool fd_lower(const struct listener *listener, int *fd)
{
	int lower = fcntl(*fd, F_DUPFD_CLOEXEC, 0);

	if (lower < 0)
		return false;
	close(*fd);
	*fd = lower;
	return lower <= listener->max_fd;
}

/* Returns true if there is capacity for the connection, evicting another if needed. May change *fd.
 */
static bool place_find(struct listener *listener, int *fd, const _Atomic uint32_t *count)
{
	bool full = atomic_load_explicit(listener->n_open, memory_order_relaxed) >=
		    (int64_t)listener->conf.max_conns;
	bool high = listener->max_fd && *fd > listener->max_fd;

	if (!full && !high)
		return true;
	uint32_t n_own = count ? atomic_load_explicit(count, memory_order_relaxed) : 1;
	if (listener->crowd && crowd_make_room(listener->crowd, n_own - 1) &&
	    (!high || fd_lower(listener, fd)))
		return true;
	LOG_WARN(
		"listener.full", kv_str("listener", listener->name),
		kv_str("limit", full ? "limits.connections" : "descriptors"),
		kv_str("do", full ? "raise limits.connections" : "raise LimitNOFILE or ulimit -n"));
	metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_REFUSED, 1);
	return false;
}

/* ---- pending connections ---- */

static void announced_free(struct announced *header)
{
	if (!header)
		return;
	loop_io_stop(&header->io);
	loop_timer_stop(&header->deadline);
	free(header);
}

static struct conn *arrival_end(struct arrival *arrival)
{
	struct conn *conn = arrival->conn;

	LIST_REMOVE(arrival, link);
	arrival->listener->n_arrivals--;
	cert_set_unref(arrival->certs);
	announced_free(arrival->header);
	free(arrival);
	return conn;
}

/* Takes ownership of the conn. */
static int serve(struct listener *listener, struct conn *conn)
{
	if (listener->conf.tcp)
		return tcp_relay_begin(&listener->tcp, listener->conf.world, listener->conf.tcp,
				       conn);
	bool http2 = conn_has_tls(conn) ? span_eq(conn_alpn(conn), SPAN_LIT("h2"))
					: listener->conf.http == LISTENER_HTTP2;
	return http2 ? h2_server_begin(&listener->http2, conn, SPAN_NONE)
		     : h1_server_begin(&listener->http1, conn);
}

static void on_open(struct conn *conn, void *arg)
{
	struct arrival *arrival = arg;
	struct listener *listener = arrival->listener;

	MUST(listener->kind == LISTENER_KIND && arrival->conn == conn);
	if (conn_has_tls(conn))
		metric_add(listener->maker->metrics, EDGE_METRIC_TLS_HANDSHAKES, 1);
	if (listener->sampler && listener->conf.measured && !arrival->is_proxied &&
	    !client_is_proxy(listener->conf.measured, conn_remote_addr(conn)))
		sampler_meet(listener->sampler, conn, loop_now(listener->maker->loop));
	if (serve(listener, arrival_end(arrival)) < 0) {
		metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_REFUSED, 1);
		count_down(listener);
	}
}

/* The handshake failed or timed out. */
static void on_failed(struct conn *conn, void *arg)
{
	struct arrival *arrival = arg;
	struct listener *listener = arrival->listener;

	MUST(listener->kind == LISTENER_KIND && arrival->conn == conn);
	if (conn_has_tls(conn)) {
		metric_add(listener->maker->metrics, EDGE_METRIC_TLS_FAILURES, 1);
		edge_metrics_ended(listener->maker->metrics, REASON_CLIENT_TLS);
		LOG_DEBUG("listener.handshake-failed", kv_str("listener", listener->name),
			  kv_client("client", conn_remote_addr(conn)),
			  kv_str("reason", conn_reason(conn)));
	}
	conn_close_lingering(arrival_end(arrival), listener->conf.http1.linger_ms);
	count_down(listener);
}

/* A client without TLS has sent the HTTP/2 preface (prior knowledge). */
static bool on_http2(void *arg, struct conn *conn, struct span first)
{
	struct listener *listener = OBJ_CAST(struct listener, arg, LISTENER_KIND);

	if (listener->conf.http == LISTENER_HTTP1)
		return false;
	if (h2_server_begin(&listener->http2, conn, first) < 0)
		count_down(listener);
	return true;
}

/* A connection that is still in its handshake can always be evicted. */
static enum conn_ease on_crowded(struct conn *conn, void *arg, bool leave)
{
	struct arrival *arrival = arg;
	struct listener *listener = arrival->listener;

	MUST(listener->kind == LISTENER_KIND && arrival->conn == conn);
	if (leave) {
		edge_metrics_ended(listener->maker->metrics, REASON_CLIENT_CROWDED);
		conn_close(arrival_end(arrival));
		count_down(listener);
	}
	return CONN_BEGINS;
}

static const struct conn_events arrival_events = {
	.on_open = on_open,
	.on_readable = on_failed, /* never runs before on_open */
	.on_writable = on_failed,
	.on_deadline = on_failed,
	.on_failed = on_failed,
	.on_crowded = on_crowded,
};

/* Passes fd and count (may be NULL) to a new conn. On -ENOMEM, `pending` is unchanged, fd is closed
 * and the count is decremented. */
static int arrival_open(struct arrival *arrival, int fd, const struct addr *from,
			_Atomic uint32_t *count)
{
	struct listener *listener = arrival->listener;
	struct cert_set *certs = listener->conf.certs;
	struct tls_context *tls = certs ? cert_set_context(certs) : listener->conf.edges;
	int r = conn_accept(listener->maker->loop, fd, from, tls, &arrival_events, arrival,
			    &arrival->conn);

	if (r == 0) {
		r = conn_join(arrival->conn, listener->crowd, count);
		if (r < 0)
			conn_close(TAKE(arrival->conn));
	}
	if (r < 0) {
		client_leave(count);
		return err_pass(r);
	}
	if (certs)
		arrival->certs = cert_set_ref(certs);
	if (tls)
		conn_set_deadline(arrival->conn, mono_add_ms(loop_now(listener->maker->loop),
							     listener->conf.handshake_timeout_ms));
	return 0;
}

/* ---- the PROXY header ---- */

static void announced_refuse(struct announced *header, const char *why)
{
	struct listener *listener = header->arrival->listener;
	int fd = header->io.fd;

	LOG_DEBUG("listener.proxy-header", kv_str("listener", listener->name),
		  kv_addr("proxy", &header->from), kv_str("reason", why));
	edge_metrics_ended(listener->maker->metrics, REASON_CLIENT_PROXY);
	arrival_end(header->arrival);
	close(fd);
	count_down(listener);
}

static void on_header_timeout(void *arg)
{
	announced_refuse(arg, "the header did not arrive in time");
}

/* The header is complete. The connection starts with the bytes after it. */
static void announced_take(struct announced *header, const struct proxy_header *said)
{
	struct arrival *arrival = header->arrival;
	struct listener *listener = arrival->listener;
	struct addr from = said->local ? header->from : said->from;
	int fd = header->io.fd;
	_Atomic uint32_t *count;

	if (!said->local && !guard_lets_in(listener->conf.guards, &from)) {
		announced_refuse(header, "a guard denies the client");
		return;
	}
	if (!client_enter(listener, &from, &count)) {
		announced_refuse(header, "the client is at its connection limit");
		return;
	}
	announced_free(TAKE(arrival->header));
	int r = arrival_open(arrival, fd, &from, count);
	if (r == 0 && !said->local)
		r = conn_set_local(arrival->conn, &said->to);
	if (r < 0) {
		metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_REFUSED, 1);
		conn_close(arrival_end(arrival));
		count_down(listener);
	}
}

/* Reads only the header's bytes, because what follows may be TLS. */
static bool header_consume(struct announced *header, size_t n)
{
	ssize_t got = recv(header->io.fd, header->bytes + header->len, n, 0);

	if (got > 0)
		header->len += (size_t)got;
	return got == (ssize_t)n;
}

static void on_header_readable(void *arg)
{
	struct announced *header = arg;
	size_t room = sizeof(header->bytes) - header->len;
	ssize_t n = recv(header->io.fd, header->bytes + header->len, room, MSG_PEEK);
	struct proxy_header said;

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		announced_refuse(header, "the connection closed before the header");
		return;
	}
	int r = proxy_parse(span_of(header->bytes, header->len + (size_t)n), &said);
	size_t own = r == PROXY_PARSED ? said.len - header->len : (size_t)n;
	if (r == PROXY_MALFORMED || !header_consume(header, own))
		announced_refuse(header, "the header is invalid");
	else if (r == PROXY_PARSED)
		announced_take(header, &said);
}

static bool is_proxy(const struct listener *listener, const struct addr *from)
{
	return prefixes_have(listener->conf.proxies, listener->conf.n_proxies, from);
}

/* Errors: -ENOMEM; the fd is closed. */
static int header_await(struct arrival *arrival, int fd, const struct addr *from)
{
	struct loop *loop = arrival->listener->maker->loop;
	struct announced *header = calloc(1, sizeof(*header));

	if (header) {
		*header = (struct announced){ .arrival = arrival, .from = *from };
		loop_io_init(&header->io, loop, fd, on_header_readable, NULL, header);
		loop_timer_init(&header->deadline, loop, on_header_timeout, header);
	}
	if (!header || loop_io_want(&header->io, true, false) < 0) {
		free(header);
		close(fd);
		return err_new(-ENOMEM);
	}
	loop_timer_set(&header->deadline,
		       mono_add_ms(loop_now(loop), arrival->listener->conf.http1.head_timeout_ms));
	arrival->header = header;
	arrival->is_proxied = true;
	return 0;
}

/* Takes ownership of fd and count. Errors: -ENOMEM. */
static int arrival_begin(struct listener *listener, int fd, const struct addr *from,
			 _Atomic uint32_t *count)
{
	struct arrival *arrival = calloc(1, sizeof(*arrival));

	if (!arrival) {
		client_leave(count);
		close(fd);
		return err_new(-ENOMEM);
	}
	arrival->listener = listener;
	int r = is_proxy(listener, from) ? header_await(arrival, fd, from)
					 : arrival_open(arrival, fd, from, count);
	if (r < 0) {
		free(arrival);
		return err_pass(r);
	}
	LIST_INSERT_HEAD(&listener->arrivals, arrival, link);
	listener->n_arrivals++;
	metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS, 1);
	count_move(listener, 1);
	return 0;
}

/* ---- accepting ---- */

static int doors_want(struct listener *listener, bool accept)
{
	int r = 0;

	for (size_t i = 0; i < listener->n_doors && r == 0; i++)
		r = loop_io_want(&listener->doors[i].io, accept, false);
	return r < 0 ? err_pass(r) : 0;
}

static void rest(struct listener *listener, int64_t ms)
{
	doors_want(listener, false);
	loop_timer_set(&listener->shortage, mono_add_ms(loop_now(listener->maker->loop), ms));
}

static void shortage_begin(struct listener *listener, int r)
{
	LOG_ERROR("listener.cannot-accept", kv_str("listener", listener->name), kv_err(r));
	metric_add(listener->maker->metrics, EDGE_METRIC_CONNECTIONS_REFUSED, 1);
	rest(listener, SHORTAGE_MS);
}

static void on_shortage_over(void *arg)
{
	struct listener *listener = OBJ_CAST(struct listener, arg, LISTENER_KIND);

	if (!listener->paused && !listener->draining && doors_want(listener, true) < 0)
		shortage_begin(listener, -ENOMEM);
}

/* Evicts a connection to free resources. If that fails, pauses accepting and returns false. */
static bool shortage_ease(struct listener *listener, int r)
{
	if (listener->crowd && crowd_make_room(listener->crowd, 0))
		return true;
	shortage_begin(listener, r);
	return false;
}

/* Returns false if there is nothing more to accept now. */
static bool accept_one(struct listener *listener, int listen_fd)
{
	union {
		struct sockaddr any;
		struct sockaddr_storage room;
	} sa;
	socklen_t len = sizeof(sa);
	int fd = accept4(listen_fd, &sa.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd < 0) {
		/* A client that aborted while queued is no reason to stop (accept(2)). */
		if (errno == ECONNABORTED || errno == EINTR || errno == EPROTO)
			return true;
		if (errno == EINVAL) {
			rest(listener, SOCK_PARKED_REST_MS);
			return false;
		}
		return errno != EAGAIN && shortage_ease(listener, -errno);
	}
	const struct addr from = addr_from_sockaddr(&sa.any, len);
	_Atomic uint32_t *count = NULL;
	/* A client behind a proxy is checked once the PROXY header has named it. */
	if (!is_proxy(listener, &from) && (!guard_lets_in(listener->conf.guards, &from) ||
					   !client_enter(listener, &from, &count))) {
		close(fd);
		return true;
	}
	if (!place_find(listener, &fd, count)) {
		client_leave(count);
		close(fd);
		return true;
	}
	int r = arrival_begin(listener, fd, &from, count);
	return r == 0 || shortage_ease(listener, r);
}

static void on_acceptable(void *arg)
{
	struct door *door = arg;
	struct listener *listener = door->listener;

	MUST(listener->kind == LISTENER_KIND);
	for (int i = 0; i < MAX_ACCEPTS; i++) {
		if (!accept_one(listener, door->io.fd))
			return;
	}
}

/* ---- life cycle ---- */

static void conf_set(struct listener *listener, const struct listener_conf *conf)
{
	struct cert_set *old = listener->conf.certs;

	MUST(!conf->certs || cert_set_count(conf->certs));
	if (conf->certs)
		cert_set_ref(conf->certs);
	listener->conf = *conf;
	listener->http1.limits = conf->http1;
	h2_servers_set_limits(&listener->http2, &conf->http2);
	listener->tcp.limits =
		(struct tcp_limits){ .hello_timeout_ms = conf->http1.head_timeout_ms,
				     .write_timeout_ms = conf->http1.write.timeout_ms,
				     .linger_ms = conf->http1.linger_ms };
	cert_set_unref(old);
}

static void listener_free(struct listener *listener)
{
	for (size_t i = 0; i < listener->n_doors; i++)
		loop_io_stop(&listener->doors[i].io);
	loop_timer_stop(&listener->shortage);
	loop_undefer(listener->maker->loop, &listener->empty);
	h1_servers_fini(&listener->http1);
	h2_servers_fini(&listener->http2);
	cert_set_unref(listener->conf.certs);
	OBJ_FREE(listener);
}

static void door_init(struct listener *listener, size_t i, int fd)
{
	struct door *door = &listener->doors[i];
	const int on = 1;

	door->listener = listener;
	loop_io_init(&door->io, listener->maker->loop, fd, on_acceptable, NULL, door);
	/* Accepted sockets inherit it, which saves a system call each. Unix sockets ignore it. */
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
}

int listener_open(const struct listener_setup *setup, const struct listener_conf *conf,
		  struct listener **ret_listener)
{
	MUST(setup->n_fds <= LISTENER_MAX_FDS);
	struct listener *listener =
		calloc(1, sizeof(*listener) + setup->n_fds * sizeof(struct door));
	if (!listener)
		return err_new(-ENOMEM);
	listener->kind = LISTENER_KIND;
	listener->name = setup->name;
	listener->maker = setup->maker;
	listener->n_open = setup->n_open ? setup->n_open : &listener->n_own;
	listener->crowd = setup->crowd;
	listener->counts = setup->counts;
	listener->sampler = setup->sampler;
	listener->max_fd = setup->max_fd;
	listener->on_empty = setup->on_empty;
	listener->on_empty_arg = setup->on_empty_arg;
	listener->empty = (struct loop_task){ .fn = on_empty, .arg = listener };
	LIST_INIT(&listener->arrivals);
	loop_timer_init(&listener->shortage, setup->maker->loop, on_shortage_over, listener);
	h1_servers_init(&listener->http1, setup->maker, &conf->http1);
	listener->http1.on_http2 = on_http2;
	listener->http1.on_http2_arg = listener;
	h2_servers_init(&listener->http2, setup->maker, &conf->http2);
	listener->http2.on_closed = listener->http1.on_closed = on_closed;
	listener->http2.on_closed_arg = listener->http1.on_closed_arg = listener;
	listener->tcp = (struct tcp_relays){ .env = setup->env,
					     .on_closed = on_closed,
					     .on_closed_arg = listener };
	conf_set(listener, conf);
	listener->n_doors = setup->n_fds;
	for (size_t i = 0; i < setup->n_fds; i++)
		door_init(listener, i, setup->fds[i]);
	int r = doors_want(listener, true);
	if (r < 0) {
		listener_free(listener);
		return err_pass(r);
	}
	*ret_listener = listener;
	return 0;
}

void listener_update(struct listener *listener, const struct listener_conf *conf)
{
	MUST(listener->kind == LISTENER_KIND);
	conf_set(listener, conf);
}

void listener_set_certs(struct listener *listener, struct cert_set *certs)
{
	struct cert_set *old = listener->conf.certs;

	MUST(listener->kind == LISTENER_KIND && cert_set_count(certs));
	listener->conf.certs = cert_set_ref(certs);
	cert_set_unref(old);
}

void listener_pause(struct listener *listener)
{
	MUST(listener->kind == LISTENER_KIND);
	listener->paused = true;
	doors_want(listener, false);
}

int listener_resume(struct listener *listener)
{
	MUST(listener->kind == LISTENER_KIND && !listener->draining);
	listener->paused = false;
	int r = doors_want(listener, true);
	return r < 0 ? err_pass(r) : 0;
}

void listener_drain(struct listener *listener)
{
	MUST(listener->kind == LISTENER_KIND);
	if (listener->draining)
		return;
	/* The clients in the accept queue already consider themselves connected. */
	for (size_t i = 0; i < listener->n_doors; i++)
		on_acceptable(&listener->doors[i]);
	listener->draining = true;
	loop_timer_stop(&listener->shortage);
	doors_want(listener, false);
	h1_servers_drain(&listener->http1);
	h2_servers_drain(&listener->http2);
	if (listener_n_conns(listener) == 0)
		loop_defer(listener->maker->loop, &listener->empty);
}

void listener_close(struct listener *listener)
{
	struct arrival *arrival, *next;

	if (!listener)
		return;
	MUST(listener->kind == LISTENER_KIND);
	count_move(listener, -(int64_t)listener_n_conns(listener));
	LIST_FOREACH_SAFE (arrival, &listener->arrivals, link, next) {
		if (arrival->header)
			close(arrival->header->io.fd);
		conn_close(arrival_end(arrival));
	}
	h1_servers_close(&listener->http1, REASON_SHUTDOWN);
	h2_servers_close(&listener->http2, REASON_SHUTDOWN);
	tcp_relays_close(&listener->tcp, REASON_SHUTDOWN);
	listener_free(listener);
}
