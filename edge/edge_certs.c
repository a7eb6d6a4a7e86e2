/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_certs: from the configuration to sets of certificates.
 */
#include "edge/edge_certs.h"

#include "core/error.h"
#include "core/hash.h"
#include "core/obj.h"
#include "edge/listen/listener.h"
#include "edge/tcp/tls_hello.h"

enum { ALPN_MAX_BYTES = UINT16_MAX }; /* RFC 7301 3.1 */

static void certs_free(struct snapshot *snapshot)
{
	struct edge_certs *certs = CONTAINER_OF(snapshot, struct edge_certs, snapshot);

	for (size_t i = 0; i < certs->n_sets; i++)
		cert_set_unref(certs->sets[i]);
	free(certs);
}

/* Once. */
static void protocol_add(struct buf *list, struct span protocol)
{
	struct span rest = buf_span(list), known;

	while (tls_alpn_next(&rest, &known)) {
		if (span_eq(known, protocol))
			return;
	}
	buf_add_byte(list, (uint8_t)protocol.len);
	buf_add(list, protocol);
}

/* What routes look for is what is agreed to. */
static struct span tcp_alpn(const struct tcp_conf *tcp, struct buf *room)
{
	for (size_t i = 0; i < tcp->n_routes; i++) {
		const struct tcp_route_conf *route = &tcp->routes[i];
		for (size_t k = 0; k < route->n_alpn && route->alpn[k]; k++)
			protocol_add(room, span_str(route->alpn[k]));
	}
	return buf_span(room);
}

static struct span listener_alpn(const struct listener_section *listener, struct buf *room)
{
	if (listener->tcp.set)
		return tcp_alpn(&listener->tcp, room);
	switch ((enum listener_http)listener->http) {
	case LISTENER_HTTP_BOTH:
		return SPAN_LIT("\x02h2\x08http/1.1\x08http/1.0");
	case LISTENER_HTTP1:
		return SPAN_LIT("\x08http/1.1\x08http/1.0");
	case LISTENER_HTTP2:
		return SPAN_LIT("\x02h2");
	}
	UNREACHABLE();
}

static struct cert_set_conf set_conf(const struct edge_conf *edge,
				     const struct listener_section *listener,
				     struct tls_tickets *tickets, struct buf *room)
{
	const struct listener_tls_conf *tls = &listener->tls;
	const struct client_certificate_conf *client = &tls->client_certificate;
	const struct span alpn = listener_alpn(listener, room);

	return (struct cert_set_conf){
		.server = { .min_version = tls->min_version,
			    .max_version = tls->max_version,
			    .ciphers = tls->ciphers,
			    .cipher_suites = tls->cipher_suites,
			    .groups = tls->groups,
			    .alpn = alpn.at,
			    .alpn_len = alpn.len,
			    .tickets = tickets,
			    .session_timeout_s = edge->tls.session_timeout_ms / MS_PER_S,
			    .policy = listener->name,
			    .client_ca_file = client->set ? client->ca : NULL,
			    .client_required = client->verify == CLIENT_VERIFY_REQUIRED,
			    .client_crl_file = client->set ? client->crl : NULL,
			    .client_depth = (int)client->depth },
		.strict_sni = tls->strict_sni,
	};
}

static int set_make(const struct cert_set_conf *conf, const struct listener_section *listener,
		    edge_certs_fault_fn fault, void *arg, struct cert_set **ret_set)
{
	const struct certificate_conf *awaited = NULL; /* edge/acme sees to it, and says so */
	char text[CERT_ERROR_TEXT] = "";
	int r = cert_set_new(conf, ret_set);

	for (size_t i = 0; r != -ENOMEM && i < listener->tls.n_certificates; i++) {
		const struct certificate_conf *certificate = &listener->tls.certificates[i];
		if (!certificate->certificate)
			continue; /* that was said */
		r = cert_set_add(*ret_set, certificate->certificate, certificate->key, text);
		if (certificate->acme && (r == -ENOENT || r == -EINVAL))
			awaited = certificate;
		else if (r < 0 && r != -ENOMEM)
			fault(arg, &certificate->certificate, text);
	}
	if (r != -ENOMEM && awaited && cert_set_count(*ret_set) == 0) {
		r = cert_set_add(*ret_set, NULL, NULL, text);
		if (r < 0 && r != -ENOMEM)
			fault(arg, &awaited->acme, text);
	}
	return r == -ENOMEM ? err_pass(r) : 0;
}

int edge_certs_new(const struct edge_conf *edge, struct tls_tickets *tickets,
		   edge_certs_fault_fn fault, void *arg, struct edge_certs **ret_certs)
{
	struct edge_certs *certs =
		calloc(1, sizeof(*certs) + edge->n_listeners * sizeof(struct cert_set *));

	if (!certs)
		return err_new(-ENOMEM);
	snapshot_init(&certs->snapshot, certs_free);
	certs->n_sets = edge->n_listeners;
	certs->stamp = edge_certs_stamp(edge);
	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];
		if (!listener->tls.set)
			continue;
		struct buf room; /* what conf points to */
		buf_init(&room, ALPN_MAX_BYTES);
		const struct cert_set_conf conf = set_conf(edge, listener, tickets, &room);
		int r = room.failed ? err_new(-ENOMEM)
				    : set_make(&conf, listener, fault, arg, &certs->sets[i]);
		buf_fini(&room);
		if (r < 0) {
			edge_certs_unref(certs);
			return err_pass(r);
		}
	}
	*ret_certs = certs;
	return 0;
}

uint64_t edge_certs_stamp(const struct edge_conf *edge)
{
	uint64_t stamp = 0;

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_tls_conf *tls = &edge->listeners[i].tls;
		for (size_t k = 0; tls->set && k < tls->n_certificates; k++) {
			stamp = hash_file_stamp(tls->certificates[k].certificate, stamp);
			stamp = hash_file_stamp(tls->certificates[k].key, stamp);
		}
		stamp = hash_file_stamp(tls->client_certificate.ca, stamp);
		stamp = hash_file_stamp(tls->client_certificate.crl, stamp);
	}
	return stamp;
}
