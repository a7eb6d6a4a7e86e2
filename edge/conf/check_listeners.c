/* SPDX-License-Identifier: Apache-2.0
 *
 * check_listeners: `listeners`, as far as no single key can say it.
 */
#include "edge/conf/check_priv.h"
#include "edge/listen/listener.h"

static void certificates_check(struct conf *conf, const struct edge_conf *edge,
			       const struct listener_section *listener)
{
	for (size_t i = 0; i < listener->tls.n_certificates; i++) {
		const struct certificate_conf *at = &listener->tls.certificates[i];
		if (at->acme ? at->certificate || at->key : !at->certificate)
			conf_fault(conf, &at->certificate,
				   "expected either \"certificate\" with its \"key\", or \"acme\"");
		if (at->acme)
			acme_name_check(conf, edge, &at->acme);
		secret_file_check(conf, at->key ? &at->key : &at->certificate);
	}
}

static const struct listener_section *rescue_listener(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (edge->listeners[i].rescue)
			return &edge->listeners[i];
	}
	return NULL;
}

struct addr edge_conf_rescue_addr(const struct edge_conf *edge)
{
	static const uint8_t wildcard[16];
	const struct listener_section *listener = rescue_listener(edge);
	const struct cluster_conf *cluster = &edge->cluster.conf;

	if (!listener)
		return (struct addr){ .len = 0 };
	const struct addr *addr =
		listener->advertise.len ? &listener->advertise : &listener->address;
	struct span ip = addr_ip(addr);
	if (span_starts(span_of(wildcard, sizeof(wildcard)), ip))
		ip = addr_ip(cluster->advertise.len ? &cluster->advertise : &cluster->listen);
	return addr_from_ip(ip, addr_port(addr));
}

static void rescue_check(struct conf *conf, const struct edge_conf *edge,
			 const struct listener_section *listener)
{
	const struct addr *told =
		listener->advertise.len ? &listener->advertise : &listener->address;

	if (!listener->rescue && listener->advertise.len)
		conf_fault(conf, &listener->advertise,
			   "`advertise` applies only to a listener with `rescue: true`: remove it");
	if (!listener->rescue)
		return;
	if (!edge->cluster.set)
		conf_fault(conf, &listener->rescue,
			   "rescue needs a cluster: add a `cluster` section");
	if (listener != rescue_listener(edge))
		conf_fault(conf, &listener->rescue,
			   "another listener has `rescue`, and only one may: remove it here");
	if (listener->tls.set || listener->tcp.set || listener->http == LISTENER_HTTP1)
		conf_fault(conf, &listener->rescue,
			   "a rescue listener always uses HTTP/2 and TLS with the member identity: "
			   "remove `tls`, `tcp` and `http`");
	if (told->len && addr_port(told) == 0)
		conf_fault(
			conf, told,
			"other edges connect to this address: expected an IP address and a port");
}

void listeners_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];
		char text[ADDR_TEXT_MAX];
		name_check(conf, &names, &listener->name, "listener");
		for (size_t j = 0; j < i && listener->address.len; j++) {
			if (addr_port(&listener->address) != 0 &&
			    addr_shares_socket(&edge->listeners[j].address, &listener->address))
				conf_fault(conf, &listener->address,
					   "another listener has the address %s",
					   addr_text(&listener->address, text));
		}
		rescue_check(conf, edge, listener);
		tcp_check(conf, edge, &listener->tcp);
		guard_names_check(conf, edge, listener->guards, listener->n_guards);
		certificates_check(conf, edge, listener);
		if (listener->tls.set)
			versions_check(conf, &listener->tls.min_version,
				       &listener->tls.max_version);
		if (listener->tls.set && listener->tls.n_certificates == 0)
			conf_fault(conf, &listener->tls.certificates,
				   "expected at least one certificate");
	}
	public_ports_check(conf, edge);
	if (edge->n_listeners == 0)
		conf_fault(conf, &edge->listeners, "expected at least one listener");
}
