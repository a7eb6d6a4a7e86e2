/* SPDX-License-Identifier: Apache-2.0
 *
 * table_status: reports a table's state for /status and drills, and logs regions going down and up.
 */
#include "core/log/log.h"
#include "gtm/steer/table.h"

static json_t *site_to_json(const struct steer_table *table, size_t name, uint8_t region)
{
	const struct steer_row *row = &table->rows[name];
	const struct site_status *status = &row->statuses[region];
	char why[ERROR_TEXT_MAX], why_limited[ERROR_TEXT_MAX];
	json_t *site =
		json_pack("{s:s, s:b, s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:s?}", "region",
			  table->conf->regions[region].name, "up", status->is_up, "why",
			  site_why(status, why), "live_edges", status->n_live, "working_edges",
			  status->n_works, "share_pct", status->share_pct, "refused_addresses",
			  row->sites[region].n_refused, "eyes", status->n_voters, "eyes_failing",
			  status->n_failing, "admits_own_pct", status->admits.own_permille / 10,
			  "admits_guests_pct", status->admits.spill_permille / 10, "why_fewer",
			  site_why_limited(status, why_limited));

	if (steer_name_endpoints(&table->conf->names[name], region))
		json_object_set_new(site, "endpoints", steer_endpoints_json(table, name, region));
	if (status->errors.state != ERRORS_NONE)
		json_object_set_new(site, "errors", error_status_to_json(&status->errors));
	if (status->has_capacity) {
		json_object_set_new(site, "full_pct", json_integer(status->full_pct));
		json_object_set_new(site, "expected_pct", json_integer(status->expected_pct));
	}
	return site;
}

json_t *steer_to_json(const struct steer_table *table)
{
	json_t *names = json_array();

	for (size_t n = 0; n < table->conf->n_names; n++) {
		const struct steer_name_conf *name = &table->conf->names[n];
		const struct steer_row *row = &table->rows[n];
		json_t *regions = json_array();

		for (size_t i = 0; i < name->n_regions; i++)
			json_array_append_new(regions, site_to_json(table, n, name->regions[i]));
		json_array_append_new(
			names, json_pack("{s:s, s:s, s:b, s:b, s:b, s:o}", "name", name->name,
					 "service", name->service, "known", row->known != 0,
					 "fail_open", row->fail_open, "fail_static",
					 table->decision->is_cut_off, "regions", regions));
	}
	return names;
}

/* ---- the brief status for drills ---- */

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
		"admits_pct", status->is_up ? status->admits.own_permille / 10 : 0, "edges",
		status->n_works, "eyes", status->n_voters, "eyes_failing", status->n_failing,
		"load_rps", 0, "names_down", (json_int_t)n_down, "full_pct", (json_int_t)full_pct);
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

json_t *steer_status_brief(const struct steer_table *table, size_t name, const struct view *view)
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

json_t *steer_owners(const struct steer_conf *conf, const struct view *view)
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

/* ---- what changed ---- */

static void log_site_change(const char *name, const char *region, const struct site_status *old,
			    const struct site_status *now)
{
	char text[ERROR_TEXT_MAX];

	if (now->is_up && (!old->is_up || old->why != now->why))
		LOG_INFO("steer.region_up", kv_str("name", name), kv_str("region", region),
			 kv_str("reason", now->why), kv_uint("edges", now->n_works),
			 kv_uint("share_pct", now->share_pct));
	if (!now->is_up && old->is_up)
		LOG_WARN("steer.region_down", kv_str("name", name), kv_str("region", region),
			 kv_str("reason", site_why(now, text)), kv_uint("live_edges", now->n_live),
			 kv_uint("share_pct", now->share_pct), kv_uint("eyes", now->n_voters),
			 kv_uint("eyes_failing", now->n_failing));
	if (now->is_up && (now->why_limited || old->why_limited) &&
	    memcmp(&old->admits, &now->admits, sizeof(now->admits)) != 0)
		LOG_INFO("steer.admits", kv_str("name", name), kv_str("region", region),
			 kv_uint("own_pct", now->admits.own_permille / 10),
			 kv_uint("guests_pct", now->admits.spill_permille / 10),
			 kv_str("reason", now->why_limited ? site_why_limited(now, text)
							   : "it admits all clients again"),
			 kv_uint("full_pct", now->full_pct));
}

/* `old` may be NULL. */
static void log_row(const struct steer_conf *conf, const struct steer_name_conf *name,
		    const struct steer_row *old, const struct steer_row *now)
{
	static const struct site_status nothing;
	bool was_open = old && old->fail_open;

	for (size_t i = 0; i < name->n_regions; i++) {
		uint8_t index = name->regions[i];
		const char *region = conf->regions[index].name;

		log_site_change(name->name, region, old ? &old->statuses[index] : &nothing,
				&now->statuses[index]);
		if ((!old || old->sites != now->sites) &&
		    now->sites[index].n_refused > (old ? old->sites[index].n_refused : 0))
			LOG_WARN("steer.address_refused", kv_str("name", name->name),
				 kv_str("region", region),
				 kv_uint("addresses", now->sites[index].n_refused),
				 kv_str("then", "those addresses are left out of DNS"));
	}
	if (now->fail_open && !was_open)
		LOG_ERROR("steer.fail_open", kv_str("name", name->name),
			  kv_str("then", "clients are steered as if all regions were up"));
	if (!now->fail_open && was_open)
		LOG_INFO("steer.fail_open_ended", kv_str("name", name->name));
}

void steer_table_log_changes(const struct steer_table *old_table,
			     const struct steer_table *new_table)
{
	const struct steer_conf *conf = new_table->conf;
	bool was_cut_off = old_table && old_table->decision->is_cut_off;

	if (new_table->decision->is_cut_off && !was_cut_off)
		LOG_WARN("steer.fail_static",
			 kv_str("then", "unreachable regions keep their last known state"),
			 kv_str("do", "check this GTM's network; if a region is really down, run "
				      "`meridianctl override REGION down`"));
	if (!new_table->decision->is_cut_off && was_cut_off)
		LOG_INFO("steer.fail_static_ended");
	for (size_t n = 0; n < conf->n_names; n++)
		log_row(conf, &conf->names[n],
			old_table && old_table->conf == conf ? &old_table->rows[n] : NULL,
			&new_table->rows[n]);
}
