/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_certs: compares the loaded certificates with the rest of the configuration.
 */
#include <stdio.h>

#include "core/base/obj.h"
#include "edge/conf/listener_certs.h"
#include "edge/conf/warn.h"
#include "edge/tls/cipher_names.h"

enum { WILDCARD_BYTES = 258 }; /* an asterisk and the longest host */

/* The hosts of ACME certificates, which may not have been issued yet. */
struct ordered {
	struct name *exact, *wildcards; /* the latter without their asterisk */
};

static bool is_https(const struct listener_section *listener)
{
	return listener->tls.set && !listener->tcp.set;
}

/* `host` may be a wildcard, which only the same wildcard covers. */
static bool is_covered(const struct edge_conf *edge, const struct edge_certs *certs,
		       const struct ordered *ordered, const char *host)
{
	struct span name = span_str(host);

	if (name_known(ordered->exact, name) ||
	    name_known(ordered->wildcards, span_from(name, span_find(name, '.'))))
		return true;
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (is_https(&edge->listeners[i]) && cert_set_covers(certs->sets[i], name))
			return true;
	}
	return false;
}

/* Clients send no SNI for an IP address, and get the first certificate of the listener. */
static bool ip_is_covered(const struct edge_conf *edge, const struct edge_certs *certs,
			  const struct addr *ip)
{
	char text[IP_TEXT_MAX];

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct tls_context *first =
			is_https(&edge->listeners[i]) ? cert_set_context(certs->sets[i]) : NULL;

		if (first && tls_server_count(first) &&
		    tls_server_covers(first, addr_ip_text(ip, text)))
			return true;
	}
	return false;
}

static void host_warn(struct conf *conf, const struct edge_certs *certs,
		      const struct ordered *ordered, const char *const *host)
{
	const struct edge_conf *edge = conf_root(conf);
	struct span text = span_str(*host);
	char wildcard[WILDCARD_BYTES];
	const char *name = *host;
	struct addr ip;

	if (text.at[0] == '[')
		text = span_from(span_first(text, text.len - 1), 1);
	if (addr_parse_ip(text, &ip)) {
		if (addr_is_loopback(&ip) || ip_is_covered(edge, certs, &ip))
			return;
	} else if (!strcmp(name, "*") || !strcmp(name, "_") || !strcmp(name, "localhost") ||
		   strchr(name, ':')) {
		return;
	} else {
		if (name[0] == '.') {
			snprintf(wildcard, sizeof(wildcard), "*%s", name);
			name = is_covered(edge, certs, ordered, wildcard) ? name + 1 : wildcard;
		}
		if (is_covered(edge, certs, ordered, name))
			return;
	}
	conf_warn(conf, host,
		  "no certificate covers \"%.100s\", so HTTPS clients will reject the connection: "
		  "add one to a listener's `tls.certificates`",
		  name);
}

static void hosts_warn(struct conf *conf, const struct edge_certs *certs)
{
	const struct edge_conf *edge = conf_root(conf);
	struct ordered ordered = { NULL, NULL };

	for (size_t i = 0; i < edge->acme.n_certificates; i++) {
		for (size_t k = 0; k < edge->acme.certificates[i].n_hosts; k++) {
			const char *host = edge->acme.certificates[i].hosts[k];

			(void)name_add(conf, host[0] == '*' ? &ordered.wildcards : &ordered.exact,
				       span_str(host + (host[0] == '*')));
		}
	}
	for (size_t i = 0; i < edge->n_services; i++) {
		for (size_t k = 0; k < edge->services[i].n_hosts; k++)
			host_warn(conf, certs, &ordered, &edge->services[i].hosts[k]);
	}
	names_free(&ordered.exact);
	names_free(&ordered.wildcards);
}

static void unused_certificate_warn(struct conf *conf, const struct listener_tls_conf *tls,
				    const char *file)
{
	for (size_t i = 0; file && i < tls->n_certificates; i++) {
		if (tls->certificates[i].certificate == file)
			conf_warn(conf, &tls->certificates[i].certificate,
				  "this certificate is never served, because it has no name that "
				  "an earlier one lacks: move it up, or remove it");
	}
}

static void ciphers_warn(struct conf *conf, const char *const *list, bool is_tls_1_3)
{
	struct span unknown = cipher_names_unknown(*list, is_tls_1_3);

	if (unknown.len)
		conf_warn(conf, list,
			  "OpenSSL skips \"%.*s\", which is not one of its TLS %s ciphers: check "
			  "the name with `openssl ciphers -v ALL`",
			  SPAN_FMT(unknown), is_tls_1_3 ? "1.3" : "1.2");
}

void edge_certs_warn(struct conf *conf, const struct edge_certs *certs)
{
	const struct edge_conf *edge = conf_root(conf);
	bool has_https = false;

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_tls_conf *tls = &edge->listeners[i].tls;

		has_https |= is_https(&edge->listeners[i]);
		ciphers_warn(conf, &tls->ciphers, false);
		ciphers_warn(conf, &tls->cipher_suites, true);
		for (size_t k = 0; tls->set && k < cert_set_count(certs->sets[i]); k++)
			unused_certificate_warn(conf, tls, cert_set_unused_file(certs->sets[i], k));
	}
	if (has_https)
		hosts_warn(conf, certs);
}
