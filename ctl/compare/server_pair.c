/* SPDX-License-Identifier: Apache-2.0
 *
 * server_pair: each server gets the first of its possible addresses that returns the zone's SOA.
 */
#include <netdb.h>

#include "core/base/error.h"
#include "ctl/compare/comparison.h"

enum { HOST_BYTES = 256, CLIENT_COOKIE_BYTES = 8, ATTEMPTS_BYTES = 700, MAX_NESTING = 16 };

struct server_search {
	struct comparison *run;
	enum tally_side side;
	struct buf attempts; /* why each address failed */
};

static const char *server_pair_cause(int r)
{
	return r == -ETIMEDOUT                   ? "no response (timeout)"
	       : r == -EBADMSG || r == -EMSGSIZE ? "an invalid response"
						 : err_text(r);
}

static bool server_pair_is_steered(const struct comparison *run, const ldns_rdf *name)
{
	ldns_dname2canonical(name);
	CLEANUP(free_drop) char *text = ldns_rdf2str(name);

	return text && flag_at(name_list_match(run, text), "steered");
}

/* Returns the target, owned by the caller, if a steered name has a CNAME to another one. Route 53
 * does not show such steps of a policy tree, so only the last answers are compared. */
static ldns_rdf *server_pair_nested_name(const struct comparison *run, const ldns_pkt *response)
{
	const ldns_rr *record = ldns_rr_list_rr(ldns_pkt_answer(response), 0);

	if (!record || !ldns_pkt_aa(response) || ldns_rr_get_type(record) != LDNS_RR_TYPE_CNAME ||
	    !ldns_rr_rd_count(record) || !server_pair_is_steered(run, ldns_rr_owner(record)) ||
	    !server_pair_is_steered(run, ldns_rr_rdf(record, 0)))
		return NULL;
	return ldns_rdf_clone(ldns_rr_rdf(record, 0));
}

const char *server_pair_ask(struct comparison *run, enum tally_side side,
			    const struct dns_client_query *query, struct tally *tally)
{
	CLEANUP(dns_packet_drop) ldns_pkt *response = NULL;
	CLEANUP(dns_name_drop) ldns_rdf *nested = NULL;
	struct dns_client_query last = *query;
	int r = dns_client_ask(&run->servers[side], query, &response);

	for (int i = 0; r == 0 && i < MAX_NESTING; i++) {
		ldns_rdf *next = server_pair_nested_name(run, response);

		if (!next)
			break;
		ldns_rdf_deep_free(nested);
		ldns_pkt_free(TAKE(response));
		last.name = nested = next;
		r = dns_client_ask(&run->servers[side], &last, &response);
	}
	if (r < 0) {
		run->n_unanswered++;
		return server_pair_cause(r);
	}
	const char *error = tally_add(tally, response, run->apex, &last);
	if (error && side == SIDE_GTM && ldns_pkt_get_rcode(response) == LDNS_RCODE_SERVFAIL) {
		tally_add_text(tally, error); /* clients would get this, so it is a difference */
		return NULL;
	}
	/* SERVFAIL usually concerns one name; the other errors, the whole server. */
	run->n_unanswered += error && ldns_pkt_get_rcode(response) != LDNS_RCODE_SERVFAIL;
	return error;
}

static bool server_pair_try(struct server_search *search, struct addr addr, uint16_t port)
{
	struct comparison *run = search->run;
	struct prefix subnet;
	const struct dns_client_query query = { run->apex, LDNS_RR_TYPE_SOA, &subnet, false };
	CLEANUP(dns_packet_drop) ldns_pkt *response = NULL;
	CLEANUP(tally_fini) struct tally tally = { 0 };
	char text[ADDR_TEXT_MAX];

	addr_set_port(&addr, port);
	if (addr_eq(&addr, &run->servers[search->side].addr) ||
	    !prefix_parse(span_str(json_object_iter_key(json_object_iter(run->clients))), &subnet))
		return false;
	run->servers[search->side].addr = addr;
	int r = dns_client_ask(&run->servers[search->side], &query, &response);
	const char *error =
		r < 0 ? server_pair_cause(r) : tally_add(&tally, response, run->apex, &query);
	if (search->side == SIDE_OLD)
		run->echoes_ecs = dns_client_option(response, DNS_OPTION_ECS).len;
	if (!error && tally_has_only(&tally, "SOA "))
		return true;
	buf_printf(&search->attempts, "%s: %s; ", addr_text(&addr, text), error ?: "no SOA record");
	return false;
}

/* Splits HOST[:PORT]. An IPv6 address needs brackets only with a port. */
static bool server_pair_split(struct span text, char ret_host[HOST_BYTES], uint64_t *ret_port)
{
	const uint8_t *colon = memrchr(text.at, ':', text.len);
	struct addr addr;

	if (colon && !addr_parse_ip(text, &addr)) {
		size_t len = (size_t)(colon - text.at);

		if (!span_to_u64(span_from(text, len + 1), UINT16_MAX, ret_port) || !*ret_port)
			return false;
		text.len = len;
	}
	if (addr_parse_ip(text, &addr))
		addr_ip_text(&addr, ret_host);
	else
		snprintf(ret_host, HOST_BYTES, "%.*s", SPAN_FMT(text));
	return text.len > 0 && text.len < HOST_BYTES;
}

static bool server_pair_try_host(struct server_search *search, const char *host, uint16_t port)
{
	struct addrinfo *list;
	bool is_found = false;
	int r = getaddrinfo(host, NULL, &(struct addrinfo){ .ai_socktype = SOCK_DGRAM }, &list);

	if (r != 0) {
		buf_printf(&search->attempts, "%s: %s; ", host, gai_strerror(r));
		return false;
	}
	for (const struct addrinfo *at = list; at && !is_found; at = at->ai_next)
		is_found = server_pair_try(search, addr_from_sockaddr(at->ai_addr, at->ai_addrlen),
					   port);
	freeaddrinfo(list);
	return is_found;
}

/* The kernel sends to one of this host's addresses from that same address. Nothing is sent. */
static bool server_pair_is_local(const struct addr *addr)
{
	CLEANUP(fd_drop) int fd = socket(addr->any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct addr source = { .len = sizeof(source.v6) };

	return addr_is_loopback(addr) || addr_is_any(addr) ||
	       (fd >= 0 && connect(fd, &addr->any, addr->len) == 0 &&
		getsockname(fd, &source.any, &source.len) == 0 && addr_ip_eq(addr, &source));
}

/* The GTM's host is that of the admin endpoint, unless another member forwarded the request. */
static void server_pair_gtm_host(const struct comparison *run, char ret_host[HOST_BYTES])
{
	const char *admin = api_address(&run->ctl->api), *scheme_end = strstr(admin, "://");
	const char *host = scheme_end ? scheme_end + strlen("://") : admin;
	uint64_t port;

	if (flag_at(run->gtm, "forwarded"))
		host = string_at(run->gtm, "gossip_ip");
	if (!server_pair_split(span_of(host, strcspn(host, "/")), ret_host, &port) ||
	    strcmp(ret_host, "localhost") == 0)
		snprintf(ret_host, HOST_BYTES, "127.0.0.1"); /* also for a unix socket */
}

static bool server_pair_try_listeners(struct server_search *search)
{
	char host[HOST_BYTES];
	struct addr addr;

	server_pair_gtm_host(search->run, host);
	bool is_local = addr_parse_ip(span_str(host), &addr) && server_pair_is_local(&addr);
	JSON_EACH (listener, json_object_get(search->run->gtm, "listen")) {
		const char *ip = string_at(listener, "ip");

		if (!addr_parse_ip(span_str(ip), &addr))
			continue;
		if (addr_is_any(&addr))
			ip = !is_local ? host : addr.any.sa_family == AF_INET ? "127.0.0.1" : "::1";
		if (addr_is_loopback(&addr) && !is_local)
			buf_printf(&search->attempts, "%s: reachable only on %s; ", ip, host);
		else if (server_pair_try_host(search, ip, (uint16_t)number_at(listener, "port")))
			return true;
	}
	return false;
}

static int server_pair_find(struct comparison *run, enum tally_side side, const char *address)
{
	const char *option = side == SIDE_OLD ? "--with" : "--gtm";
	struct server_search search = { .run = run, .side = side };
	uint64_t port = LDNS_PORT;
	char host[HOST_BYTES];

	if (address && !server_pair_split(span_of(address, strlen(address)), host, &port))
		return command_fail(run->ctl, COMMAND_USAGE,
				    "%s: expected an IP address or a host name, with an optional "
				    "port; found '%s'",
				    option, address);
	buf_init(&search.attempts, ATTEMPTS_BYTES);
	bool is_found = address ? server_pair_try_host(&search, host, (uint16_t)port)
				: server_pair_try_listeners(&search);
	if (!is_found)
		command_warn(run->ctl, "nothing was compared: %.*sset %s to %s",
			     SPAN_FMT(buf_span(&search.attempts)), option,
			     side == SIDE_OLD
				     ? "an authoritative name server of the zone"
				     : "a DNS address of the GTM that this host can reach");
	buf_fini(&search.attempts);
	return is_found ? COMMAND_OK : COMMAND_FAILED;
}

static bool server_pair_shares_listener(const struct comparison *run)
{
	const struct addr *old = &run->servers[SIDE_OLD].addr, *gtm = &run->servers[SIDE_GTM].addr;
	bool is_one_host =
		addr_ip_eq(old, gtm) || (server_pair_is_local(old) && server_pair_is_local(gtm));
	struct addr addr;

	JSON_EACH (listener, json_object_get(run->gtm, "listen")) {
		if (!addr_parse_ip(span_str(string_at(listener, "ip")), &addr) ||
		    number_at(listener, "port") != addr_port(old))
			continue;
		if (addr_is_any(&addr)
			    ? is_one_host && addr.any.sa_family == old->any.sa_family
			    : addr_ip_eq(&addr, old) && (is_one_host || !addr_is_loopback(old)))
			return true;
	}
	return addr_eq(old, gtm);
}

/* Recognizes the GTM behind NAT or a proxy, and the other GTMs of its cluster. A server cookie
 * depends on a secret, the client and the second (RFC 9018), so two attempts are needed. */
static bool server_pair_shares_cookie(struct comparison *run)
{
	const struct dns_client_query query = { run->apex, LDNS_RR_TYPE_SOA, NULL, true };

	for (int i = 0; i < 2 && !flag_at(run->gtm, "shares_cookies"); i++) {
		CLEANUP(dns_packet_drop) ldns_pkt *old = NULL;
		CLEANUP(dns_packet_drop) ldns_pkt *gtm = NULL;

		if (dns_client_ask(&run->servers[SIDE_OLD], &query, &old) < 0 ||
		    dns_client_ask(&run->servers[SIDE_GTM], &query, &gtm) < 0)
			break;
		struct span cookie = dns_client_option(old, DNS_OPTION_COOKIE);
		if (cookie.len > CLIENT_COOKIE_BYTES &&
		    span_eq(cookie, dns_client_option(gtm, DNS_OPTION_COOKIE)))
			return true;
	}
	return false;
}

static bool server_pair_old_signs(struct comparison *run)
{
	const struct dns_client_query query = { .name = run->apex, .type = LDNS_RR_TYPE_DNSKEY };
	CLEANUP(dns_packet_drop) ldns_pkt *response = NULL;

	return dns_client_ask(&run->servers[SIDE_OLD], &query, &response) < 0 ||
	       ldns_pkt_ancount(response) > 0;
}

int server_pair_open(struct comparison *run, const char *old, const char *gtm)
{
	int status = server_pair_find(run, SIDE_OLD, old) ?: server_pair_find(run, SIDE_GTM, gtm);

	if (status == COMMAND_OK &&
	    (server_pair_shares_listener(run) || server_pair_shares_cookie(run)))
		return command_fail(run->ctl, COMMAND_FAILED,
				    "nothing was compared: %s is the GTM itself, or a GTM of its "
				    "cluster; set --with to the old name server",
				    old);
	run->old_signs = status == COMMAND_OK && server_pair_old_signs(run);
	return status;
}
