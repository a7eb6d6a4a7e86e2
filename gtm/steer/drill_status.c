/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/steer/drill_status.h"

#include "gtm/steer/table_rows.h"

static json_t *brief_region_json(const struct steer_table *table, size_t name, uint8_t region)
{
	const struct site_status *status = &table->rows[name].statuses[region];
	uint32_t n_down = 0, full_pct = 0;
	char text[ERROR_TEXT_MAX];

	for (size_t i = 0; i < table->conf->n_names; i++) {
		if (!(table->rows[i].known & region_bit(region)))
			continue;
		n_down += !table->rows[i].statuses[region].is_up;
		full_pct = MAX(full_pct, table->rows[i].statuses[region].full_pct);
	}
	return json_pack(
		"{s:b, s:s?, s:i, s:i, s:i, s:i, s:i, s:I, s:I}", "up", status->is_up, "why",
		status->is_up && status->why_limited ? site_why_limited(status, text)
						     : site_why(status, text),
		"admits_pct", status->role == SITE_ACTIVE ? 100 : status->admits.own_permille / 10,
		"edges", status->n_works, "eyes", status->n_voters, "eyes_failing",
		status->n_failing, "load_rps", 0, "names_down", (json_int_t)n_down, "full_pct",
		(json_int_t)full_pct);
}

/* Returns NULL for a healthy member. */
static const char *brief_member_problem(const struct view_member *member, const char *service)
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

json_t *drill_status_brief(const struct steer_table *table, size_t name, const struct view *view)
{
	const struct steer_conf *conf = table->conf;
	json_t *regions = json_object(), *unwell = json_object();

	for (size_t i = 0; i < conf->n_regions; i++)
		json_object_set_new(regions, conf->regions[i].name,
				    brief_region_json(table, name, (uint8_t)i));
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];
		const char *problem = brief_member_problem(member, conf->names[name].service);
		json_t *load =
			json_object_get(json_object_get(regions, member->region), "load_rps");

		if (problem)
			json_object_set_new(unwell, member->name, json_string(problem));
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

json_t *drill_status_owners(const struct steer_conf *conf, const struct view *view)
{
	json_t *owners = json_object();

	for (size_t i = 0; i < conf->n_regions; i++)
		add_owner(owners, conf->regions[i].static_addresses,
			  conf->regions[i].n_static_addresses, conf->regions[i].name, NULL);
	for (size_t i = 0; i < conf->n_names * conf->n_regions; i++) {
		size_t region = i % conf->n_regions;
		const struct endpoints *endpoints =
			steer_name_endpoints(&conf->names[i / conf->n_regions], region);

		if (endpoints)
			add_owner(owners, endpoints->addresses, endpoints->n_addresses,
				  conf->regions[region].name, NULL);
	}
	for (size_t i = 0; view && i < view->n_members; i++) {
		const struct view_member *member = &view->members[i];

		if (member_is_live(member->state))
			add_owner(owners, member->addresses, member->n_addresses, member->region,
				  member->name);
	}
	return owners;
}
