/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_listeners: `listeners`, `tls`, `limits` and `forwarded`.
 */
#include "core/conf/path_check.h"
#include "edge/conf/warn.h"
#include "edge/listen/listener.h"

enum {
	TLS_1_2 = 0x0303,
	TLS_1_3 = 0x0304,
	MAX_KEEP_ALIVE_S = 32767, /* of TCP_KEEPIDLE on Linux */
	N_TICKET_KEYS = 3,
};

struct listener_summary listeners_summarize(const struct edge_conf *edge)
{
	struct listener_summary all = { .may_be_secure = edge->forwarded.client.n_trusted > 0 };

	for (size_t i = 0; i < edge->n_listeners; i++) {
		const struct listener_section *listener = &edge->listeners[i];

		all.has_client_certificates |= listener->tls.client_certificate.set;
		if (listener->tcp.set)
			continue;
		all.has_http = true;
		all.has_https |= listener->tls.set || listener->rescue;
	}
	all.may_be_secure |= all.has_https;
	return all;
}

static void server_name_warn(struct conf *conf, const char *const *name)
{
	struct addr ip;

	if (strpbrk(*name, ":[]") || addr_parse_ip(span_str(*name), &ip))
		conf_warn(conf, name,
			  "\"%s\" can never match: SNI carries neither a port nor an IP address; "
			  "write the host name only",
			  *name);
	else if (strcmp(*name, "_") == 0 || strcmp(*name, "default") == 0)
		conf_warn(conf, name,
			  "\"%s\" is compared as a host name; set `tcp.pool` for all other names",
			  *name);
	else if (strstr(*name, ".."))
		conf_warn(conf, name, "\"%s\" can never match: remove the empty label", *name);
}

static void tcp_warn(struct conf *conf, const struct listener_section *listener)
{
	const struct tcp_conf *tcp = &listener->tcp;

	if (listener->http != LISTENER_HTTP_BOTH)
		conf_warn(conf, &listener->http,
			  "`http` has no effect on a listener with `tcp`: remove it");
	seconds_warn(conf, &tcp->keep_alive_ms);
	if (tcp->keep_alive_ms / MS_PER_S > MAX_KEEP_ALIVE_S)
		conf_warn(conf, &tcp->keep_alive_ms,
			  "Linux accepts at most %ds here, and uses net.ipv4.tcp_keepalive_time "
			  "instead: lower `keep_alive`",
			  MAX_KEEP_ALIVE_S);
	for (size_t i = 0; i < tcp->n_routes; i++) {
		for (size_t k = 0; k < tcp->routes[i].n_server_names; k++)
			server_name_warn(conf, &tcp->routes[i].server_names[k]);
	}
}

static void listener_warn(struct conf *conf, const struct listener_section *listener)
{
	const struct listener_tls_conf *tls = &listener->tls;

	if (listener->address.any.sa_family == AF_UNIX && listener->address.un.sun_path[0] == '/')
		path_parent_warn(conf, &listener->address, listener->address.un.sun_path);
	if (listener->tcp.set)
		tcp_warn(conf, listener);
	if (listener->proxy_protocol.set && listener->proxy_protocol.n_trusted == 0)
		conf_warn(conf, &listener->proxy_protocol.trusted,
			  "no PROXY header is ever read, because `trusted` is empty: list the "
			  "prefixes of the proxies");
	if (tls->ciphers && tls->min_version == TLS_1_3)
		conf_warn(conf, &tls->ciphers,
			  "`ciphers` applies only to TLS 1.2, which `min_version` turns off: use "
			  "`cipher_suites` for TLS 1.3");
	if (tls->cipher_suites && tls->max_version == TLS_1_2)
		conf_warn(conf, &tls->cipher_suites,
			  "`cipher_suites` applies only to TLS 1.3, which `max_version` turns off: "
			  "use `ciphers` for TLS 1.2");
}

static void forwarded_warn(struct conf *conf, const struct edge_conf *edge)
{
	const struct client_conf *client = &edge->forwarded.client;
	const char *via = edge->forwarded.via;
	bool has_own_header =
		http_name_lookup(span_str(client->request_id_header)) != HTTP_NAME_X_REQUEST_ID;

	if (via && (word_means_off(via) || word_means_on(via)))
		conf_warn(conf, &edge->forwarded.via,
			  "\"%s\" is not a keyword here, but the name that is sent in Via: write "
			  "`via: \"\"` to send no Via, or remove `via` for the default name",
			  via);
	if (word_means_off(client->request_id_header))
		conf_warn(conf, &client->request_id_header,
			  "\"%s\" is not a keyword here, but the header's name: remove "
			  "`request_id_header` and `request_id` to send no request ID",
			  client->request_id_header);
	else if (!client->request_id && has_own_header)
		conf_warn(conf, &client->request_id_header,
			  "`request_id_header` has no effect without `request_id: true`: add it");
	if (client->from != CLIENT_FROM_ANY && client->n_trusted == 0)
		conf_warn(conf, &client->from,
			  "`client_from` has no effect without `forwarded.trusted`: list the "
			  "prefixes of the proxies there");
	if (!client->request_id && client->request_id_accept != REQUEST_ID_TRUSTED)
		conf_warn(conf, &client->request_id_accept,
			  "`request_id_accept` has no effect without `request_id: true`: add it");
}

static void limits_warn(struct conf *conf, const struct limits_conf *limits)
{
	if (conf_is_given(conf, &limits->request_line_bytes) &&
	    limits->request_line_bytes > limits->request_head_bytes)
		conf_warn(conf, &limits->request_line_bytes,
			  "`request_line` has no effect above `request_header_size` (%zu bytes), "
			  "which "
			  "includes the request line: raise `request_header_size` to at least %zu "
			  "bytes",
			  (size_t)limits->request_head_bytes, (size_t)limits->request_line_bytes);
}

void listeners_warn(struct conf *conf, const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_listeners; i++)
		listener_warn(conf, &edge->listeners[i]);
	forwarded_warn(conf, edge);
	limits_warn(conf, &edge->limits);
	path_output_warn(conf, &edge->tls.key_log, "key_log");
	seconds_warn(conf, &edge->tls.session_timeout_ms);
	if (edge->tls.session_timeout_ms > N_TICKET_KEYS * edge->tls.ticket_rotation_ms)
		conf_warn(conf, &edge->tls.session_timeout_ms,
			  "session tickets expire before `session_timeout`, after at most %d times "
			  "`ticket_rotation`: raise that, or lower `session_timeout`",
			  N_TICKET_KEYS);
}
