/* SPDX-License-Identifier: Apache-2.0
 *
 * status_brief: members are named only when something is wrong with them.
 */
#include "gtm/steer/status_brief.h"

#include "gtm/steer/table.h"

static json_t *region_json(const struct steer_table *table, size_t name, uint8_t region)
{
	const struct standing *standing = &table->rows[name].standings[region];
	uint32_t n_down = 0, full_pct = 0;
	char text[ERROR_TEXT_MAX];

	for (size_t i = 0; i < table->conf->n_names; i++) {
		if (!(table->rows[i].known & region_bit(region)))
			continue;
		n_down += !table->rows[i].standings[region].is_up;
		full_pct = MAX(full_pct, table->rows[i].standings[region].full_pct);
	}
	return json_pack(
		"{s:b, s:s?, s:i, s:i, s:i, s:i, s:i, s:I, s:I}", "up", standing->is_up, "why",
		standing->is_up && standing->why_fewer ? standing_why_fewer(standing, text)
						       : standing_why(standing, text),
		"admits_pct", standing->is_up ? standing->admits.own_permille / 10 : 0, "edges",
		standing->n_works, "eyes", standing->n_eyes, "eyes_failing", standing->n_failing,
		"load_rps", 0, "names_down", (json_int_t)n_down, "full_pct", (json_int_t)full_pct);
}

/* Returns NULL for a healthy member. */
static const char *ailment_of(const struct view_member *member, const char *service)
{
	if (member->state != MEMBER_ALIVE)
		return member->state == MEMBER_LEFT ? "gone" : member_state_name(member->state);
	if (member_is_stale(member))
		return "stale";
	if (member->draining)
		return "draining";
	for (size_t i = 0; i < member->n_services; i++) {
		const enum health_state health = member->services[i].health;

		if (health > HEALTH_UP && strcmp(member->services[i].name, service) == 0)
			return health == HEALTH_DOWN ? "unable to serve" : "degraded";
	}
	return NULL;
}

json_t *steer_sight(const struct steer_table *table, size_t name, const struct view *view)
{
	const struct steer_conf *conf = table->conf;
	json_t *regions = json_object(), *unwell = json_object();

	for (size_t i = 0; i < conf->n_regions; i++)
		json_object_set_new(regions, conf->regions[i].name,
				    region_json(table, name, (uint8_t)i));
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		const char *ailment = ailment_of(member, conf->names[name].service);
		json_t *load =
			json_object_get(json_object_get(regions, member->region), "load_rps");

		if (ailment)
			json_object_set_new(unwell, member->name, json_string(ailment));
		if (member_is_known_live(member))
			json_integer_set(load, json_integer_value(load) + member->load_rps);
	}
	return json_pack("{s:I, s:o, s:o}", "ttl_s", (json_int_t)conf->names[name].ttl_s, "regions",
			 regions, "unwell", unwell);
}

static void add_owner(json_t *owners, const struct addr *addrs, size_t n, const char *region,
		      const char *member)
{
	char ip[IP_TEXT_MAX];

	for (size_t i = 0; i < n; i++)
		json_object_set_new(owners, addr_ip_text(&addrs[i], ip),
				    json_pack("{s:s, s:s*}", "region", region, "member", member));
}

json_t *steer_owners(const struct steer_conf *conf, const struct view *view)
{
	json_t *owners = json_object();

	for (size_t i = 0; i < conf->n_regions; i++)
		add_owner(owners, conf->regions[i].static_addresses,
			  conf->regions[i].n_static_addresses, conf->regions[i].name, NULL);
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_live(member->state))
			add_owner(owners, member->addresses, member->n_addresses, member->region,
				  member->name);
	}
	return owners;
}
