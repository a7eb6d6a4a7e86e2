/* SPDX-License-Identifier: Apache-2.0
 *
 * public_ports: determines which listeners serve which of `node.addresses`. A listener serves the
 * address that it is bound to, and a wildcard listener serves all addresses of its family. An
 * address without such a listener is behind NAT or a load balancer, and is assumed to lead to the
 * listeners that are bound to no public address.
 */
#include "edge/conf/conf_priv.h"

/* In the order in which ports are published. */
enum listener_rank { RANK_HTTPS, RANK_HTTP, RANK_TCP, N_RANKS };

static enum listener_rank listener_port_rank(const struct listener_section *listener)
{
	if (listener->tcp.set)
		return RANK_TCP;
	return listener->tls.set ? RANK_HTTPS : RANK_HTTP;
}

uint16_t listener_public_port(const struct listener_section *listener)
{
	return listener->public_port ? (uint16_t)listener->public_port
				     : addr_port(&listener->address);
}

static bool listener_is_public(const struct listener_section *listener)
{
	return !listener->rescue && listener_public_port(listener);
}

static bool listener_is_bound_to(const struct listener_section *listener,
				 const struct addr *address)
{
	if (addr_is_any(&listener->address))
		return addr_is_dual_stack(&listener->address) ||
		       addr_ip(&listener->address).len == addr_ip(address).len;
	return addr_ip_eq(&listener->address, address);
}

static bool listener_serves(const struct edge_conf *edge, const struct listener_section *listener,
			    const struct addr *address)
{
	if (listener_is_bound_to(listener, address))
		return true;
	for (size_t i = 0; i < edge->node.n_addresses; i++) {
		if (addr_ip_eq(&listener->address, &edge->node.addresses[i]))
			return false;
	}
	if (listener->public_port)
		return true;
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (!edge->listeners[i].rescue &&
		    listener_is_bound_to(&edge->listeners[i], address))
			return false;
	}
	return !addr_is_loopback(&listener->address) || addr_is_loopback(address);
}

/* Bit i: the listener serves the i-th of `node.addresses`. */
static uint8_t listener_served_addresses(const struct edge_conf *edge,
					 const struct listener_section *listener)
{
	uint8_t addresses = 0;

	for (size_t i = 0; i < edge->node.n_addresses; i++)
		addresses |=
			(uint8_t)(listener_serves(edge, listener, &edge->node.addresses[i]) << i);
	return addresses;
}

/* Returns false if the list is full. */
static bool public_ports_add(struct public_port *list, uint8_t *n, struct public_port port)
{
	uint8_t at = 0;

	while (at < *n && list[at].port != port.port)
		at++;
	if (at == MAX_PUBLIC_PORTS)
		return false;
	if (at == *n)
		list[(*n)++].port = port.port;
	list[at].addresses |= port.addresses;
	return true;
}

/* The first listener that did not fit into each list, or NULL. */
struct unpublished_listeners {
	const struct listener_section *tcp, *http3;
};

static struct unpublished_listeners public_ports_collect(const struct edge_conf *edge,
							 struct public_ports *ret_ports)
{
	struct unpublished_listeners left_out = { NULL, NULL };

	*ret_ports = (struct public_ports){ .is_published = true };
	for (enum listener_rank rank = 0; rank < N_RANKS; rank++) {
		for (size_t i = 0; i < edge->n_listeners; i++) {
			const struct listener_section *listener = &edge->listeners[i];

			if (listener_port_rank(listener) != rank || !listener_is_public(listener))
				continue;
			const struct public_port port = { listener_public_port(listener),
							  listener_served_addresses(edge,
										    listener) };
			if (listener->probe && port.addresses &&
			    !public_ports_add(ret_ports->at, &ret_ports->n, port))
				left_out.tcp = left_out.tcp ?: listener;
			if (listener->http3 &&
			    !public_ports_add(ret_ports->http3, &ret_ports->n_http3, port))
				left_out.http3 = left_out.http3 ?: listener;
		}
	}
	return left_out;
}

struct public_ports edge_conf_public_ports(const struct edge_conf *edge)
{
	struct public_ports ports;

	(void)public_ports_collect(edge, &ports);
	return ports;
}

/* Such an address has no ports, so the default probe cannot find that it refuses clients. */
static void unserved_addresses_warn(struct conf *conf, const struct edge_conf *edge)
{
	char text[IP_TEXT_MAX];
	unsigned served = 0;

	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (listener_is_public(&edge->listeners[i]))
			served |= listener_served_addresses(edge, &edge->listeners[i]);
	}
	for (size_t i = 0; i < edge->node.n_addresses; i++) {
		const struct addr *address = &edge->node.addresses[i];

		if (!(served & 1U << i) && !addr_is_any(address))
			conf_warn(conf, address,
				  "no listener serves %s, but DNS answers with it and the default "
				  "probe "
				  "skips it; add a listener for it, or remove it from "
				  "`node.addresses`",
				  addr_ip_text(address, text));
	}
}

void public_ports_check(struct conf *conf, const struct edge_conf *edge)
{
	struct public_ports ports;
	struct unpublished_listeners left_out = { NULL, NULL };

	if (edge->cluster.set && edge->n_listeners > 0) {
		left_out = public_ports_collect(edge, &ports);
		unserved_addresses_warn(conf, edge);
	}
	if (left_out.http3)
		conf_warn(conf, &left_out.http3->http3,
			  "HTTPS records do not list h3 for port %u: an edge publishes at most %d "
			  "HTTP/3 ports; put the listeners that need it first",
			  listener_public_port(left_out.http3), MAX_PUBLIC_PORTS);
	if (left_out.tcp)
		conf_warn(conf, &left_out.tcp->address,
			  "port %u is not probed: an edge publishes at most %d ports; set "
			  "`probe: false` on the listeners that need no probe",
			  listener_public_port(left_out.tcp), MAX_PUBLIC_PORTS);
	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];

		if (listener->public_port && !listener->http3 &&
		    (listener->rescue || !listener->probe || !edge->cluster.set))
			conf_error(conf, &listener->public_port,
				   "`public_port` is used only by probes and by `http3`, and this "
				   "listener has neither: remove it");
	}
}
