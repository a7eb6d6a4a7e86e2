/* SPDX-License-Identifier: Apache-2.0
 *
 * inventory: lists each name with its types and with what its answers depend on, through ALIAS
 * records and nested steered names. A set is a JSON object whose values are all true.
 */
#include "gtm/control/inventory.h"

#include <ctype.h>

#include "gtm/resolve/target_local_zones.h"
#include "gtm/zone/alias_owner_list.h"
#include "gtm/zone/wire.h"
#include "gtm/zone/zone_build.h"

enum { PAGE_BYTES = 96 * 1024 }; /* another member can forward a page */
enum { BY_COUNTRY = N_GEO_KEY_KINDS, N_PLACE_KINDS, MAX_PLACES = UINT16_MAX + 1 };

struct inventory {
	const struct gtm_config *config;
	const struct target_set *targets;
	/* The widest IPv4 network of each country code or geo_key_map group; filled on demand. */
	struct prefix widest[N_PLACE_KINDS][MAX_PLACES];
	bool is_scanned[N_PLACE_KINDS];
	bool has_failed;
	/* Of the current name: */
	json_t *entry, *visited;
	bool has_edges, is_hashed;
};

static void inventory_put(struct inventory *list, const char *field, const char *key, json_t *value)
{
	if (!json_object_get(list->entry, field))
		json_object_set_new(list->entry, field, json_object());
	list->has_failed |=
		json_object_set_new(json_object_get(list->entry, field), key, value) < 0;
}

/* ---- the client networks of rules ---- */

static void inventory_add_clients(struct inventory *list, const struct prefix *clients, size_t n)
{
	char text[PREFIX_TEXT_MAX];

	for (size_t i = 0; i < n; i++) {
		if (clients[i].bits)
			inventory_put(list, "clients", prefix_text(&clients[i], text), json_true());
	}
}

static const struct prefix *inventory_widest(struct inventory *list, size_t kind, size_t place)
{
	const struct gtm_steering *steering = &list->config->steering;
	struct prefix *widest = list->widest[kind], network = { .len = 4 };
	const struct span ip = span_of(network.ip, 4);

	for (uint64_t at = 0; !list->is_scanned[kind] && at <= UINT32_MAX;) {
		struct prefix_match match;

		wire_put_u32(network.ip, (uint32_t)at);
		if (kind == BY_COUNTRY)
			match.value = country_map_match(steering->countries, ip, &match.depth);
		else
			match = geo_key_map_match(steering->key_maps[kind], ip);
		network.bits = match.depth;
		if (match.value < MAX_PLACES &&
		    (!widest[match.value].len || match.depth < widest[match.value].bits))
			widest[match.value] = network;
		at += UINT64_C(1) << (32 - match.depth);
	}
	list->is_scanned[kind] = true;
	return place < MAX_PLACES && widest[place].len ? &widest[place] : NULL;
}

/* Returns NULL if the database has no IPv4 network for the code. */
static const struct prefix *inventory_locate(struct inventory *list, size_t kind, const char *code)
{
	const struct gtm_steering *steering = &list->config->steering;
	const struct prefix *network = NULL;

	if (kind == BY_COUNTRY) {
		if (!steering->countries || strlen(code) != 2)
			return NULL;
		const char upper[] = { (char)toupper(code[0]), (char)toupper(code[1]) };
		return inventory_widest(list, kind, country_code_of(upper));
	}
	const struct geo_key_map *map = steering->key_maps[kind];
	uint32_t key =
		(kind == GEO_KEY_ASN ? geo_asn_parse : geo_subdivision_parse)(span_str(code));
	for (size_t i = 0; map && !network && i < geo_key_map_n_groups(map); i++) {
		if (geo_key_map_group_has(map, i, (struct geo_keys){ &key, 1 }))
			network = inventory_widest(list, kind, i);
	}
	return network;
}

static void inventory_add_places(struct inventory *list, size_t kind, const char **codes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const struct prefix *network = inventory_locate(list, kind, codes[i]);

		if (network)
			inventory_add_clients(list, network, 1);
		else
			inventory_put(list, "unlocated", codes[i], json_true());
	}
}

/* Continents are left out: the command always has a client on each. */
static void inventory_add_rules(struct inventory *list, size_t index)
{
	const struct gtm_conf *gtm = list->config->gtm;
	const struct gtm_zone_conf *zone = gtm->dns.zones;
	bool has_pins = steer_is_by_distance(&list->config->steering.conf.names[index]);

	for (; index >= zone->n_steer; zone++)
		index -= zone->n_steer;
	for (size_t i = 0; i < zone->steer[index].n_overrides; i++) {
		const struct gtm_override_conf *rule = &zone->steer[index].overrides[i];

		inventory_add_clients(list, rule->clients, rule->n_clients);
		inventory_add_places(list, BY_COUNTRY, rule->countries, rule->n_countries);
		inventory_add_places(list, GEO_KEY_ASN, rule->asns, rule->n_asns);
		inventory_add_places(list, GEO_KEY_SUBDIVISION, rule->subdivisions,
				     rule->n_subdivisions);
	}
	for (size_t i = 0; has_pins && i < gtm->steering.n_pins; i++)
		inventory_add_clients(list, gtm->steering.pins[i].clients,
				      gtm->steering.pins[i].n_clients);
}

/* ---- endpoints ---- */

/* `host` is the external name that has the addresses; "" if they are configured on this GTM. */
static size_t inventory_add_addresses(struct inventory *list, const struct addr *addrs, size_t n,
				      const char *host)
{
	char text[IP_TEXT_MAX];

	for (size_t i = 0; i < n; i++)
		inventory_put(list, "addresses", addr_ip_text(&addrs[i], text), json_string(host));
	return n;
}

static enum chain_end inventory_follow(struct inventory *list, struct span name, unsigned depth);

/* Returns the number of addresses. */
static size_t inventory_add_endpoints(struct inventory *list, const struct endpoints *endpoints,
				      unsigned depth)
{
	size_t n = inventory_add_addresses(list, endpoints->addresses, endpoints->n_addresses, "");

	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		const struct endpoint_host *host = &endpoints->hosts[i];
		const struct target *target = target_set_find(list->targets, host->name);
		bool is_external = inventory_follow(list, host->name, depth + 1) == CHAIN_OUTSIDE;

		list->is_hashed |= endpoints->n_hosts + endpoints->n_addresses > 1;
		for (size_t f = 0; target && f < TARGET_N_FAMILIES; f++)
			n += inventory_add_addresses(list, target->families[f].addrs,
						     target->families[f].n_addrs,
						     is_external ? host->text : "");
	}
	return n;
}

static enum chain_end inventory_follow(struct inventory *list, struct span name, unsigned depth)
{
	char text[ZONE_MAX_NAME * 4];
	struct target_chain chain;

	target_chain_follow(list->config->zones, name, &chain);
	if (chain.end == CHAIN_OUTSIDE)
		inventory_put(
			list, "hosts",
			zone_name_to_text(span_of(chain.name, chain.name_len), text, sizeof(text)),
			json_true());
	if (chain.end != CHAIN_STEERED || depth > TARGET_MAX_CHAIN)
		return chain.end;
	const struct steer_name_conf *steer = &list->config->steering.conf.names[chain.node->steer];
	if (json_object_get(list->visited, steer->name))
		return chain.end;
	list->has_failed |= json_object_set_nocheck(list->visited, steer->name, json_true()) < 0;
	list->is_hashed |= steer->policy == STEER_WEIGHTED || steer->policy == STEER_ALL;
	inventory_add_rules(list, (size_t)chain.node->steer);
	for (size_t i = 0; i < steer->n_regions; i++) {
		const struct endpoints *endpoints = steer_name_endpoints(steer, steer->regions[i]);

		list->has_edges |= !endpoints;
		if (!endpoints ||
		    inventory_add_endpoints(list, endpoints, depth) > steer->n_answers)
			list->is_hashed = true;
	}
	return chain.end;
}

/* ---- names ---- */

static void inventory_add_flag(struct inventory *list, const char *flag, bool is_set)
{
	list->has_failed |= is_set && json_object_set(list->entry, flag, json_true()) < 0;
}

static json_t *inventory_describe(struct inventory *list, const struct zone_node *node,
				  struct span name)
{
	CLEANUP(json_drop) json_t *visited = json_object();
	const struct rrset_wire *set = zone_first_rrset(node);
	json_t *types = json_array();

	list->has_edges = list->is_hashed = false;
	list->visited = visited;
	for (size_t i = 0; i < node->n_rrsets; i++, set = rrset_next(set)) {
		if (set->type != ZONE_ALIAS_TYPE && !zone_type_is_generated(set->type))
			list->has_failed |=
				json_array_append_new(types, json_integer(set->type)) < 0;
	}
	list->entry = json_pack("{s:o}", "types", types);
	if (node->flags & ZONE_CUT) {
		inventory_add_flag(list, "delegated", true);
	} else if (node->steer != ZONE_NO_STEER || zone_node_rrset(node, ZONE_ALIAS_TYPE)) {
		inventory_add_flag(list, "steered",
				   inventory_follow(list, name, 0) == CHAIN_STEERED);
		inventory_add_flag(list, "alias", node->steer == ZONE_NO_STEER);
		inventory_add_flag(list, "hashed", list->is_hashed);
	}
	/* The addresses of edges are not listed, and would pass for an external host's. */
	if (list->has_edges) {
		json_object_del(list->entry, "addresses");
		json_object_del(list->entry, "hosts");
	}
	return list->entry;
}

static json_t *inventory_server(const struct admin_request *request, const struct gtm_conf *gtm,
				const struct view *view)
{
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	json_t *listen = json_array();
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < gtm->dns.n_listen; i++) {
		const struct addr *addr = &gtm->dns.listen[i];
		bool is_dual = addr_is_dual_stack(addr);

		json_array_append_new(listen,
				      json_pack("{s:s, s:i}", "ip",
						is_dual ? "0.0.0.0" : addr_ip_text(addr, text),
						"port", addr_port(addr)));
		if (is_dual)
			json_array_append_new(listen, json_pack("{s:s, s:i}", "ip", "::", "port",
								addr_port(addr)));
	}
	return json_pack("{s:s, s:o, s:s*, s:b, s:b}", "name", gtm->node.name, "listen", listen,
			 "gossip_ip", self ? addr_ip_text(&self->gossip_addr, text) : NULL,
			 "forwarded", request->caller.roles != 0, "shares_cookies",
			 gtm->dns.cookie_secrets != NULL);
}

void inventory_respond(struct admin_request *request, const struct gtm_config *config,
		       const struct target_set *targets, const struct view *view,
		       const struct zone *zone)
{
	const char *from = admin_query(request, "from");
	uint8_t wire[ZONE_MAX_NAME];
	char text[ZONE_MAX_NAME * 4];
	struct span name = from ? span_of(wire, zone_name_from_text(from, wire)) : zone_name(zone);
	const struct zone_node *node =
		name.len && wire_is_below(name, zone_name(zone)) ? zone_exact(zone, name) : NULL;

	if (!node) {
		admin_fail(request, 409,
			   "from: no such name; if the zone has just changed, try again");
		return;
	}
	CLEANUP(free_drop) struct inventory *list = calloc(1, sizeof(*list));
	CLEANUP(json_drop) json_t *names = json_object();
	if (!list) {
		admin_reply_json(request, NULL);
		return;
	}
	list->config = config;
	list->targets = targets;
	for (size_t len = 0; node; node = zone_next(zone, node)) {
		if (node->flags & (ZONE_OCCLUDED | ZONE_NSEC3_OWNER))
			continue;
		name = zone_node_name(zone, node, wire);
		const char *key = zone_name_to_text(name, text, sizeof(text));
		if (len > PAGE_BYTES)
			break;
		json_t *entry = inventory_describe(list, node, name);
		len += strlen(key) + json_dumpb(entry, NULL, 0, JSON_COMPACT);
		list->has_failed |= json_object_set_new(names, key, entry) < 0;
	}
	admin_reply_json(request, list->has_failed
					  ? NULL
					  : json_pack("{s:o, s:O, s:s*}", "gtm",
						      inventory_server(request, config->gtm, view),
						      "names", names, "next", node ? text : NULL));
}
