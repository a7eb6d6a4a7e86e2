/* SPDX-License-Identifier: Apache-2.0
 *
 * name_server_moves: an address that no GTM has may be NAT, anycast or another provider's
 * secondary, so it is queried. One that is only added may still wait for its first transfer, and
 * gets a warning.
 */
#include "gtm/predict/name_server_moves.h"

#include <stdio.h>

#include "daemon/probe/tcp_probe.h"
#include "gtm/xfr/dns_tcp_client.h"
#include "gtm/zone/wire.h"

enum { MAX_ADDRESSES = 32, DNS_PORT = 53, QUERY_MS = 2000, ALL_QUERIES_MS = 8000, TURN_MS = 100 };

struct name_servers {
	struct addr at[MAX_ADDRESSES];
	size_t n;
};

static void add_node_addresses(struct name_servers *servers, const struct rrset_wire *set)
{
	const uint8_t *record = set ? set->bytes : NULL;

	for (size_t i = 0; set && i < set->n_records && servers->n < MAX_ADDRESSES; i++) {
		struct span ip = rrset_record_data(record);

		servers->at[servers->n++] = addr_from_ip(ip, 0);
		record = ip.at + ip.len;
	}
}

/* The addresses that the zone has for its own NS records. `zone` may be NULL. */
static struct name_servers list_name_servers(const struct zone *zone)
{
	const struct rrset_wire *set = zone && !zone_is_absent(zone)
					       ? zone_node_rrset(zone_first(zone), DNS_TYPE_NS)
					       : NULL;
	struct name_servers servers = { .n = 0 };

	for (size_t i = 0; set && i < set->n_names; i++) {
		if (!rrset_names(set)[i].node)
			continue;
		const struct zone_node *node = zone_node_at(zone, rrset_names(set)[i].node);
		add_node_addresses(&servers, zone_node_rrset(node, DNS_TYPE_A));
		add_node_addresses(&servers, zone_node_rrset(node, DNS_TYPE_AAAA));
	}
	return servers;
}

static bool addresses_have_ip(const struct addr *all, size_t n, const struct addr *addr)
{
	for (size_t i = 0; i < n; i++) {
		if (addr_ip_eq(&all[i], addr))
			return true;
	}
	return false;
}

static bool is_gtm_address(const struct gtm_dns_conf *dns, const struct view *view,
			   const struct addr *addr)
{
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if ((member->roles & ROLE_GTM) && member->state != MEMBER_LEFT &&
		    (addr_ip_eq(&member->gossip_addr, addr) ||
		     addresses_have_ip(member->addresses, member->n_addresses, addr)))
			return true;
	}
	return addresses_have_ip(dns->listen, dns->n_listen, addr);
}

enum soa_state { SOA_PENDING, SOA_MISSING, SOA_ANSWERED };

static bool on_soa_message(struct span message, void *state)
{
	/* AA is set, and the code is NOERROR. */
	*(enum soa_state *)state =
		(message.at[2] & 4) && !(message.at[3] & 15) ? SOA_ANSWERED : SOA_MISSING;
	return true;
}

static void on_soa_end(const struct dns_exchange_end *end, void *state)
{
	if (end->error)
		*(enum soa_state *)state = SOA_MISSING;
}

static bool answers_for_zone(struct addr server, uint16_t port, struct span apex)
{
	enum soa_state state = SOA_PENDING;
	struct dns_exchange_conf conf = { .server = server,
					  .timeout_ms = QUERY_MS,
					  .on_message = on_soa_message,
					  .on_end = on_soa_end,
					  .arg = &state };
	uint8_t query[DNS_MIN_UDP];
	const struct span request = span_of(query, wire_put_query(query, 0, 0, apex, DNS_TYPE_SOA));
	struct dns_exchange *exchange;

	addr_set_port(&conf.server, port);
	if (loop_new("name-servers", &conf.loop) == 0 &&
	    dns_exchange_start(&conf, request, &exchange) == 0) {
		while (state == SOA_PENDING && loop_turn(conf.loop, TURN_MS) == 0)
			continue;
		if (state == SOA_PENDING)
			dns_exchange_cancel(exchange);
	}
	loop_free(conf.loop);
	return state == SOA_ANSWERED;
}

void name_server_moves_check(const struct dns_effects_side *before,
			     const struct dns_effects_side *after, const struct view *view,
			     struct prediction *prediction)
{
	uint16_t port = before->dns->n_listen ? addr_port(&before->dns->listen[0]) : DNS_PORT;
	mono_t deadline = mono_add_ms(mono_read(), ALL_QUERIES_MS);
	char zone[4 * ZONE_MAX_NAME], subject[sizeof(zone) + 4], ip[IP_TEXT_MAX],
		text[PREDICTION_TEXT_BYTES];

	for (size_t i = 0; i < zone_set_n_zones(before->zones); i++) {
		const struct span apex = zone_name(zone_set_at(before->zones, i));
		const struct name_servers old = list_name_servers(zone_set_at(before->zones, i)),
					  new = list_name_servers(
						  zone_set_exact(after->zones, apex));
		bool drops_one = false;

		for (size_t k = 0; k < old.n; k++)
			drops_one |= !addresses_have_ip(new.at, new.n, &old.at[k]);
		for (size_t k = 0; mono_before(mono_read(), deadline) && k < new.n; k++) {
			const struct addr *addr = &new.at[k];

			if (*after->is_stopping || addresses_have_ip(old.at, old.n, addr) ||
			    is_gtm_address(after->dns, view, addr) ||
			    answers_for_zone(*addr, port, apex) ||
			    (port != DNS_PORT && answers_for_zone(*addr, DNS_PORT, apex)))
				continue;
			zone_name_to_text(apex, zone, sizeof(zone));
			snprintf(subject, sizeof(subject), "%.*s NS",
				 (int)MAX(strlen(zone) - 1, (size_t)1), zone);
			snprintf(text, sizeof(text),
				 "would go to the name server address %s, which no GTM has and "
				 "which does not answer for the zone",
				 addr_ip_text(addr, ip));
			if (drops_one && (addr_ip(addr).len == 4 || host_has_route(addr)))
				prediction_refuse(prediction, EFFECT_LOSS, subject, text);
			else
				prediction_add(prediction, EFFECT_WARNING, subject, "%s", text);
		}
	}
}
