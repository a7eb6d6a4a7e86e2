/* SPDX-License-Identifier: Apache-2.0
 *
 * listeners: a draining listener releases its socket at once, and stays for its connections.
 */
#include "gtm/transport/listeners.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/transport/udp.h"

enum { LEAVING_LOOK_MS = 20, LEAVING_MS = 5000 };

struct port {
	LIST_ENTRY(port) link;
	struct ports *ports;
	struct port_socket socket;
	struct udp_server *udp; /* owned; one of the two */
	struct tcp_server *tcp;
	bool is_leaving;
	mono_t leaves_by;
	struct loop_timer look;
};

static void port_free(struct port *port)
{
	LIST_REMOVE(port, link);
	loop_timer_stop(&port->look);
	udp_server_free(port->udp);
	tcp_server_free(port->tcp);
	free(port);
}

static void tell_if_drained(struct ports *ports)
{
	if (ports->drained && LIST_EMPTY(&ports->all))
		mailbox_post(ports->control, TAKE(ports->drained));
}

static void on_look(void *arg)
{
	struct port *port = arg;
	struct ports *ports = port->ports;
	mono_t now = loop_now(ports->site.loop);

	if (port->tcp && tcp_server_n_conns(port->tcp) && mono_before(now, port->leaves_by)) {
		loop_timer_set(&port->look, mono_add_ms(now, LEAVING_LOOK_MS));
		return;
	}
	port_free(port);
	tell_if_drained(ports);
}

static void port_leave(struct port *port, int handover_fd)
{
	mono_t now = loop_now(port->ports->site.loop);

	if (port->udp)
		udp_server_stop(port->udp);
	else
		tcp_server_stop(port->tcp, handover_fd);
	port->is_leaving = true;
	port->leaves_by = mono_add_ms(now, LEAVING_MS);
	loop_timer_set(&port->look, now);
}

static int port_open(struct ports *ports, const struct port_socket *socket)
{
	const struct tcp_site *site = &ports->site;
	struct port *port = calloc(1, sizeof(*port));
	int r;

	if (!port)
		return err_new(-ENOMEM);
	port->ports = ports;
	port->socket = *socket;
	loop_timer_init(&port->look, site->loop, on_look, port);
	LIST_INSERT_HEAD(&ports->all, port, link);
	if (socket->way == PORT_UDP)
		r = udp_server_new(site->loop, socket->fd, &socket->addr, site->serving,
				   &port->udp);
	else
		r = tcp_server_new(site, socket->fd, socket->way == PORT_TLS, &port->tcp);
	if (r < 0)
		port_free(port);
	return err_pass(r);
}

static bool is_served(const struct ports *ports, int fd)
{
	const struct port *port;

	LIST_FOREACH (port, &ports->all, link)
		if (!port->is_leaving && port->socket.fd == fd)
			return true;
	return false;
}

static void leave_unless_wanted(struct port *port, const struct port_socket *sockets, size_t n)
{
	size_t i = 0;

	while (i < n && sockets[i].fd != port->socket.fd)
		i++;
	if (i == n || sockets[i].way != port->socket.way)
		port_leave(port, HANDOVER_NONE);
	if (i == n)
		sock_give_back(port->ports->socks, port->ports->control, port->socket.fd);
}

int ports_set(struct ports *ports, const struct port_socket *sockets, size_t n)
{
	struct port *port;
	int r = 0;

	LIST_FOREACH (port, &ports->all, link)
		if (!port->is_leaving)
			leave_unless_wanted(port, sockets, n);
	for (size_t i = 0; r == 0 && i < n; i++)
		if (!is_served(ports, sockets[i].fd))
			r = port_open(ports, &sockets[i]);
	return err_pass(r);
}

static bool listens_at(const struct port *port, const struct addr *local)
{
	const struct addr *addr = &port->socket.addr;

	return !port->is_leaving && port->socket.way == PORT_TCP &&
	       addr_port(addr) == addr_port(local) &&
	       (addr_is_any(addr) || addr_ip_eq(addr, local));
}

/* Takes one connection per loop iteration, to spread them over the workers. */
static void on_handed(void *arg)
{
	struct ports *ports = arg;
	struct handed handed;
	struct port *port;

	if (!handover_take(ports->handover_fd, &handed))
		return;
	LIST_FOREACH (port, &ports->all, link)
		if (listens_at(port, &handed.local))
			break;
	if (port)
		tcp_server_admit(port->tcp, handed.fd, &handed.from);
	else
		close(handed.fd);
}

int ports_inherit(struct ports *ports)
{
	if (ports->handover_fd == HANDOVER_NONE)
		return 0;
	loop_io_init(&ports->handed, ports->site.loop, ports->handover_fd, on_handed, NULL, ports);
	return err_pass(loop_io_want(&ports->handed, true, false));
}

void ports_drain(struct ports *ports, bool has_successor, struct mail *drained)
{
	struct port *port;

	loop_io_stop(&ports->handed);
	LIST_FOREACH (port, &ports->all, link)
		if (!port->is_leaving)
			port_leave(port, has_successor ? ports->handover_fd : HANDOVER_NONE);
	ports->drained = drained;
	tell_if_drained(ports);
}

void ports_fini(struct ports *ports)
{
	struct port *port, *next;

	loop_io_stop(&ports->handed);
	LIST_FOREACH_SAFE (port, &ports->all, link, next)
		port_free(port);
}
