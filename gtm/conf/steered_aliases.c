/* SPDX-License-Identifier: Apache-2.0
 *
 * steered_aliases: the zones are scanned only if the names of some service differ in their regions.
 */
#include "gtm/conf/steered_aliases.h"

#include <ctype.h>

#include "core/base/error.h"
#include "core/base/obj.h"
#include "gtm/resolve/target_local_zones.h"
#include "gtm/zone/alias_owner_list.h"

static bool names_differ_in_regions(const struct steer_conf *steer)
{
	for (size_t i = 0; i < steer->n_services; i++) {
		if (steer->services[i].has_narrower_name && !steer->services[i].has_only_endpoints)
			return true;
	}
	return false;
}

static int add_steered_alias(const struct gtm_config *config, struct span owner, struct buf *list)
{
	char text[4 * ZONE_MAX_NAME];
	struct target_chain chain;

	target_chain_follow(config->zones, owner, &chain);
	if (chain.end != CHAIN_STEERED)
		return 0;
	size_t len = strlen(zone_name_to_text(owner, text, sizeof(text))) - 1; /* no final dot */
	char *host = conf_alloc(config->conf, len + 1);

	if (!host)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < len; i++)
		host[i] = (char)tolower((uint8_t)text[i]);
	const struct steer_alias alias = { host, (size_t)chain.node->steer };

	buf_add(list, span_of(&alias, sizeof(alias)));
	return list->failed ? err_new(-ENOMEM) : 0;
}

static int add_steered_aliases_of_zone(const struct gtm_config *config, const struct zone *zone,
				       struct buf *list)
{
	uint8_t name[ZONE_MAX_NAME];
	int r = 0;

	if (zone_is_absent(zone))
		return 0;
	for (const struct zone_node *node = zone_first(zone); r == 0 && node;
	     node = zone_next(zone, node)) {
		if (zone_node_rrset(node, DNS_TYPE_CNAME) || zone_node_rrset(node, ZONE_ALIAS_TYPE))
			r = add_steered_alias(config, zone_node_name(zone, node, name), list);
	}
	return err_pass(r);
}

int steered_aliases_list(struct gtm_config *config)
{
	struct steer_conf *steer = &config->steering.conf;
	CLEANUP(buf_fini) struct buf list;
	int r = 0;

	buf_init(&list, SIZE_MAX);
	if (!names_differ_in_regions(steer))
		return 0;
	for (size_t i = 0; r == 0 && i < zone_set_n_zones(config->zones); i++)
		r = add_steered_aliases_of_zone(config, zone_set_at(config->zones, i), &list);
	if (r < 0 || list.len == 0)
		return err_pass(r);
	struct steer_alias *aliases = conf_alloc(config->conf, list.len);

	if (!aliases)
		return err_new(-ENOMEM);
	steer->aliases = memcpy(aliases, buf_span(&list).at, list.len);
	steer->n_aliases = list.len / sizeof(*aliases);
	return 0;
}
