/* SPDX-License-Identifier: Apache-2.0
 *
 * listeners: a draining listener releases its socket at once, and stays for its connections and
 * deferred requests.
 */
#include "gtm/transport/listeners.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/transport/udp.h"
#include "gtm/transport/xdp_server.h"

enum { DRAIN_POLL_MS = 20, DRAIN_MS = 5000 };

struct dns_listener {
	LIST_ENTRY(dns_listener) link;
	struct dns_listeners *set;
	struct dns_socket socket;
	struct udp_server *udp; /* owned; one of the three */
	struct tcp_server *tcp;
	struct xdp_server *xdp;
	bool is_draining;
	mono_t drain_deadline;
	struct loop_timer drain_timer;
};

static void dns_listener_free(struct dns_listener *listener)
{
	LIST_REMOVE(listener, link);
	loop_timer_stop(&listener->drain_timer);
	udp_server_free(listener->udp);
	tcp_server_free(listener->tcp);
	xdp_server_free(listener->xdp);
	free(listener);
}

static void post_if_drained(struct dns_listeners *set)
{
	if (set->drained && LIST_EMPTY(&set->all))
		mailbox_post(set->control, TAKE(set->drained));
}

static bool dns_listener_is_drained(struct dns_listener *listener)
{
	if (listener->xdp)
		return xdp_server_drain(listener->xdp);
	if (listener->tcp)
		return tcp_server_n_conns(listener->tcp) == 0;
	return udp_server_n_deferred(listener->udp) == 0;
}

static void on_dns_drain_timer(void *arg)
{
	struct dns_listener *listener = arg;
	struct dns_listeners *set = listener->set;
	mono_t now = loop_now(set->site.loop);

	if (!dns_listener_is_drained(listener) && mono_before(now, listener->drain_deadline)) {
		loop_timer_set(&listener->drain_timer, mono_add_ms(now, DRAIN_POLL_MS));
		return;
	}
	dns_listener_free(listener);
	post_if_drained(set);
}

static void dns_listener_drain(struct dns_listener *listener, int handover_fd)
{
	mono_t now = loop_now(listener->set->site.loop);

	if (listener->udp)
		udp_server_stop(listener->udp);
	else if (listener->xdp)
		xdp_server_hold(listener->xdp, true);
	else
		tcp_server_stop(listener->tcp, handover_fd);
	listener->is_draining = true;
	listener->drain_deadline = mono_add_ms(now, DRAIN_MS);
	/* Another CPU may still be redirecting a packet to the AF_XDP socket. */
	loop_timer_set(&listener->drain_timer, mono_add_ms(now, listener->xdp ? DRAIN_POLL_MS : 0));
}

static void dns_listener_hold(struct dns_listener *listener, bool is_held)
{
	if (listener->udp)
		udp_server_hold(listener->udp, is_held);
	else if (listener->xdp)
		xdp_server_hold(listener->xdp, is_held);
	else
		tcp_server_hold(listener->tcp, is_held);
}

void dns_listeners_hold(struct dns_listeners *set, bool is_held)
{
	struct dns_listener *listener;

	if (set->is_held == is_held)
		return;
	set->is_held = is_held;
	LIST_FOREACH (listener, &set->all, link)
		if (!listener->is_draining)
			dns_listener_hold(listener, is_held);
}

static struct dns_listener *dns_listener_new(struct dns_listeners *set)
{
	struct dns_listener *listener = calloc(1, sizeof(*listener));

	if (!listener)
		return NULL;
	listener->set = set;
	listener->socket.fd = -1;
	loop_timer_init(&listener->drain_timer, set->site.loop, on_dns_drain_timer, listener);
	LIST_INSERT_HEAD(&set->all, listener, link);
	return listener;
}

int dns_listeners_add_xdp(struct dns_listeners *set, struct xdp_socket *socket)
{
	struct dns_listener *listener = dns_listener_new(set);

	if (!listener)
		return err_new(-ENOMEM);
	int r = xdp_server_new(set->site.loop, socket, set->site.ctx, &listener->xdp);
	if (r < 0)
		dns_listener_free(listener);
	else
		dns_listener_hold(listener, set->is_held);
	return err_pass(r);
}

static int dns_listener_open(struct dns_listeners *set, const struct dns_socket *socket)
{
	const struct tcp_shared *site = &set->site;
	struct dns_listener *listener = dns_listener_new(set);
	int r;

	if (!listener)
		return err_new(-ENOMEM);
	listener->socket = *socket;
	if (socket->transport == DNS_SOCKET_UDP)
		r = udp_server_new(site->loop, socket->fd, &socket->addr, site->ctx, &set->coalesce,
				   &listener->udp);
	else
		r = tcp_server_new(site, socket->fd, socket->transport == DNS_SOCKET_TLS,
				   &listener->tcp);
	if (r < 0)
		dns_listener_free(listener);
	else if (set->is_held)
		dns_listener_hold(listener, true);
	return err_pass(r);
}

static bool is_socket_served(const struct dns_listeners *set, int fd)
{
	const struct dns_listener *listener;

	LIST_FOREACH (listener, &set->all, link)
		if (!listener->is_draining && listener->socket.fd == fd)
			return true;
	return false;
}

static void drain_unless_wanted(struct dns_listener *listener, const struct dns_socket *sockets,
				size_t n)
{
	size_t i = 0;

	while (i < n && sockets[i].fd != listener->socket.fd)
		i++;
	if (i == n || sockets[i].transport != listener->socket.transport)
		dns_listener_drain(listener, HANDOVER_NONE);
	if (i < n)
		return;
	if (listener->udp)
		udp_server_drop_deferred(listener->udp);
	sock_release(listener->set->socks, listener->set->control, listener->socket.fd);
}

int dns_listeners_set(struct dns_listeners *set, const struct dns_socket *sockets, size_t n)
{
	struct dns_listener *listener;
	int r = 0;

	LIST_FOREACH (listener, &set->all, link)
		if (!listener->is_draining && !listener->xdp)
			drain_unless_wanted(listener, sockets, n);
	for (size_t i = 0; r == 0 && i < n; i++)
		if (!is_socket_served(set, sockets[i].fd))
			r = dns_listener_open(set, &sockets[i]);
	return err_pass(r);
}

static bool listens_at(const struct dns_listener *listener, const struct addr *local)
{
	const struct addr *addr = &listener->socket.addr;

	return !listener->is_draining && listener->socket.transport == DNS_SOCKET_TCP &&
	       addr_port(addr) == addr_port(local) &&
	       (addr_is_any(addr) || addr_ip_eq(addr, local));
}

/* Takes one connection per loop iteration, to spread them over the workers. */
static void on_handover(void *arg)
{
	struct dns_listeners *set = arg;
	struct handover_conn conn;
	struct dns_listener *listener;

	if (!handover_receive(set->handover_fd, &conn))
		return;
	LIST_FOREACH (listener, &set->all, link)
		if (listens_at(listener, &conn.local))
			break;
	if (listener)
		tcp_server_admit(listener->tcp, conn.fd, &conn.from);
	else
		close(conn.fd);
}

int dns_listeners_inherit(struct dns_listeners *set)
{
	if (set->handover_fd == HANDOVER_NONE)
		return 0;
	loop_io_init(&set->handover_io, set->site.loop, set->handover_fd, on_handover, NULL, set);
	return err_pass(loop_io_want(&set->handover_io, true, false));
}

void dns_listeners_drain(struct dns_listeners *set, bool has_successor, struct mail *drained)
{
	struct dns_listener *listener;

	loop_io_stop(&set->handover_io);
	LIST_FOREACH (listener, &set->all, link)
		if (!listener->is_draining)
			dns_listener_drain(listener,
					   has_successor ? set->handover_fd : HANDOVER_NONE);
	set->drained = drained;
	post_if_drained(set);
}

void dns_listeners_fini(struct dns_listeners *set)
{
	struct dns_listener *listener, *next;

	coalesce_fini(&set->coalesce, set->site.loop);
	loop_io_stop(&set->handover_io);
	LIST_FOREACH_SAFE (listener, &set->all, link, next)
		dns_listener_free(listener);
}
