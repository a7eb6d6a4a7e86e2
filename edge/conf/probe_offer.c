/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_offer: the host name comes from the services, not from the certificates, so that it stays
 * the same when a wrong certificate is installed.
 */
#include "edge/conf/probe_offer.h"

#include <stdio.h>

#include "cluster/model/error_report.h"
#include "daemon/probe/probe_protocol.h"
#include "edge/listen/listener.h"

static bool listener_admits_probes(const struct listener_section *listener,
				   const struct cert_set *certs)
{
	const struct client_certificate_conf *client = &listener->tls.client_certificate;

	if (listener->tcp.set || listener->proxy_protocol.set)
		return false;
	if (!listener->tls.set)
		return listener->http != LISTENER_HTTP2;
	return !(client->set && client->verify == CLIENT_VERIFY_REQUIRED) &&
	       tls_server_count(cert_set_context(certs)) > 0;
}

static bool listener_is_probed(const struct listener_section *listener)
{
	return listener->probe && !listener->rescue && listener_public_port(listener);
}

static bool listener_takes_host(const struct listener_section *listener,
				const struct cert_set *certs, const struct service_conf *service,
				const char *host)
{
	return service && service_uses_listener(service, span_str(listener->name)) &&
	       (!listener->tls.strict_sni || cert_set_covers(certs, span_str(host)));
}

/* Writes a domain name that matches one of a service's `hosts`. False: there is none that fits. */
static bool host_from_pattern(const char *pattern, char host[OFFER_HOST_MAX])
{
	bool is_wildcard = pattern[0] == '*';
	int len = snprintf(host, OFFER_HOST_MAX, "%s%s", is_wildcard ? "probe" : "",
			   pattern + (is_wildcard || pattern[0] == '.'));
	struct addr ip;

	return len < OFFER_HOST_MAX && strchr(host, '.') && probe_offer_host_ok(host) &&
	       !addr_parse_ip(span_str(host), &ip);
}

/* Returns the service of the first host that an HTTPS listener can be probed with, or NULL. */
static const struct service_conf *select_probe_host(const struct edge_conf *edge, size_t index,
						    const struct cert_set *certs, char *host)
{
	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];

		for (size_t k = 0; k < service->n_hosts; k++) {
			if (host_from_pattern(service->hosts[k], host) &&
			    listener_takes_host(&edge->listeners[index], certs, service, host))
				return service;
		}
	}
	host[0] = '\0';
	return NULL;
}

static uint8_t listener_offer(const struct listener_section *listener, const struct cert_set *certs,
			      const struct service_conf *service, const char *host)
{
	if (!listener_admits_probes(listener, certs))
		return 0;
	if (!listener->tls.set)
		return OFFER_CLEARTEXT;
	if (listener_takes_host(listener, certs, service, host))
		return OFFER_TLS | OFFER_HOST;
	return listener->tls.strict_sni ? 0 : OFFER_TLS;
}

struct public_ports probe_offer_ports(const struct edge_conf *edge, const struct edge_certs *certs)
{
	struct public_ports ports = edge_conf_public_ports(edge);
	struct probe_offer *offer = &ports.offer;
	const struct service_conf *service = NULL;

	MUST(certs->n_sets == edge->n_listeners);
	for (size_t i = 0; !service && i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];

		if (listener->tls.set && listener_is_probed(listener) &&
		    listener_admits_probes(listener, certs->sets[i]))
			service = select_probe_host(edge, i, certs->sets[i], offer->host);
	}
	offer->service = service ? error_service_key(service->name) : 0;
	/* A port offers what all its listeners do. */
	for (size_t k = 0; k < ports.n; k++) {
		bool may_refuse = edge->limits.client_connections;

		offer->ports[k] = UINT8_MAX;
		for (size_t i = 0; i < edge->n_listeners; i++) {
			const struct listener_section *listener = &edge->listeners[i];

			if (!listener_is_probed(listener) ||
			    listener_public_port(listener) != ports.at[k].port)
				continue;
			uint8_t bits =
				listener_offer(listener, certs->sets[i], service, offer->host);
			offer->ports[k] &= (uint8_t)(listener->http3 ? bits | OFFER_QUIC : bits);
			may_refuse |= listener->n_guards > 0;
		}
		if (may_refuse)
			offer->ports[k] |= OFFER_MAY_REFUSE;
	}
	return ports;
}
