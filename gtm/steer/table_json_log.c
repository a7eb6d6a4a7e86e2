/* SPDX-License-Identifier: Apache-2.0
 *
 * table_json_log: reports a table's state for /status, and logs regions going down and up.
 */
#include "core/base/json_fields.h"
#include "core/log/log.h"
#include "gtm/steer/table_rows.h"

/* ---- endpoints, also for `meridianctl explain` ---- */

static json_t *host_addresses_json(const struct target *target)
{
	json_t *addresses = json_array();
	char ip[IP_TEXT_MAX];

	for (size_t f = 0; target && f < TARGET_N_FAMILIES; f++) {
		for (size_t i = 0; i < target->families[f].n_addrs; i++)
			json_array_append_new(
				addresses,
				json_string(addr_ip_text(&target->families[f].addrs[i], ip)));
	}
	return addresses;
}

/* The name's endpoints in the region, owned by the caller. NULL: it has none. */
static json_t *steer_endpoints_json(const struct steer_table *table, size_t name, uint8_t region)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	const struct endpoints *endpoints = steer_name_endpoints(conf, region);
	const struct endpoint_signals signals = {
		table->decision->targets, table->decision->unreachable, conf->service,
		endpoints && steer_is_cname(&table->rows[name], endpoints)
	};
	char ip[IP_TEXT_MAX];

	if (!endpoints)
		return NULL;
	json_t *list = json_array();
	for (size_t i = 0; i < endpoints->n_addresses; i++) {
		const struct addr *addr = &endpoints->addresses[i];

		json_array_append_new(
			list, json_pack("{s:s, s:s, s:s}", "endpoint", addr_ip_text(addr, ip),
					"answered_as", "address", "state",
					endpoint_state_name(endpoint_state_at(
						addr, &endpoints->address_options[i], &signals))));
	}
	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		const struct endpoint_host *host = &endpoints->hosts[i];
		struct nested_name part;
		enum endpoint_state state =
			nested_health_of_host(table->decision->nested, name, host, &signals, &part);

		json_array_append_new(
			list,
			json_pack(
				"{s:s, s:s, s:s, s:o}", "endpoint", host->text, "answered_as",
				steer_is_cname(&table->rows[name], endpoints) ? "cname"
									      : "flattened",
				"state", endpoint_state_name(state), "addresses",
				host_addresses_json(target_set_find(signals.targets, host->name))));
	}
	return list;
}

void steer_explain_endpoints(json_t *steps, const struct steer_table *table, size_t name,
			     uint8_t region)
{
	CLEANUP(json_drop) json_t *list = steer_endpoints_json(table, name, region);
	const struct endpoints *endpoints = steer_name_endpoints(&table->conf->names[name], region);

	for (size_t i = 0; endpoints && i < json_array_size(list); i++) {
		const json_t *endpoint = json_array_get(list, i);
		const struct endpoint_options *options = endpoints_options(endpoints, i);
		bool is_assumed =
			options->is_unprobed || (options->ignores_target_health && !options->probe);

		json_array_append_new(
			steps,
			json_pack(
				"{s:s, s:o}", "step", "endpoint", "text",
				json_sprintf(
					"%s in %s (%s) is %s%s",
					json_string_value(json_object_get(endpoint, "endpoint")),
					table->conf->regions[region].name,
					json_string_value(json_object_get(endpoint, "answered_as")),
					json_string_value(json_object_get(endpoint, "state")),
					is_assumed ? ", without a health check" : "")));
	}
}

bool steer_name_has_address(const struct steer_table *table, size_t name, uint8_t region,
			    const struct unreachable_address *address)
{
	const struct endpoints *endpoints = steer_name_endpoints(&table->conf->names[name], region);

	return endpoints ? endpoints_depend_on(endpoints, table->decision->targets, address)
			 : !address->is_endpoint;
}

/* ---- regions ---- */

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

/* ---- what changed ---- */

static void log_site_change(const char *name, const char *region, const struct site_status *old,
			    const struct site_status *now, bool is_first_table)
{
	bool is_passive = site_role_is_passive(now->role);
	char text[ERROR_TEXT_MAX];

	if (now->is_up && (!old->is_up || old->why != now->why))
		LOG_INFO("steer.region_up", kv_str("name", name), kv_str("region", region),
			 kv_str("reason", now->why), kv_uint("edges", now->n_works),
			 kv_uint("share_pct", now->share_pct),
			 kv_bool("added", !old->is_up && !is_first_table && !is_passive),
			 kv_bool("passive", is_passive));
	if (!now->is_up && old->is_up)
		LOG_WARN("steer.region_down", kv_str("name", name), kv_str("region", region),
			 kv_str("reason", site_why(now, text)), kv_uint("live_edges", now->n_live),
			 kv_uint("share_pct", now->share_pct), kv_uint("eyes", now->n_voters),
			 kv_uint("eyes_failing", now->n_failing),
			 kv_bool("passive", site_role_is_passive(old->role)));
	if (now->is_up && (now->why_limited || old->why_limited) &&
	    memcmp(&old->admits, &now->admits, sizeof(now->admits)) != 0)
		LOG_INFO("steer.admits", kv_str("name", name), kv_str("region", region),
			 kv_uint("own_pct", now->admits.own_permille / 10),
			 kv_uint("guests_pct", now->admits.spill_permille / 10),
			 kv_str("reason", now->why_limited ? site_why_limited(now, text)
							   : "it admits all clients again"),
			 kv_uint("full_pct", now->full_pct));
}

/* The index that a region of the i-th name has in its table; -1: the name lacks the region. */
static int name_region_index(const struct steer_conf *conf, size_t name, const char *region)
{
	for (size_t i = 0; i < conf->names[name].n_regions; i++) {
		if (strcmp(conf->regions[conf->names[name].regions[i]].name, region) == 0)
			return conf->names[name].regions[i];
	}
	return -1;
}

/* `old_table` may be NULL. `old_n` is the name's index in it, or -1. */
static void log_row(const struct steer_table *old_table, long long old_n,
		    const struct steer_table *table, size_t n)
{
	static const struct site_status nothing;
	const struct steer_name_conf *name = &table->conf->names[n];
	const struct steer_row *old = old_table && old_n >= 0 ? &old_table->rows[old_n] : NULL,
			       *now = &table->rows[n];
	bool was_open = old && old->fail_open;

	for (size_t i = 0; i < name->n_regions; i++) {
		uint8_t index = name->regions[i];
		const char *region = table->conf->regions[index].name;
		int was = old ? index : -1;

		if (old && old_table->conf != table->conf)
			was = name_region_index(old_table->conf, (size_t)old_n, region);
		log_site_change(name->name, region, was >= 0 ? &old->statuses[was] : &nothing,
				&now->statuses[index], !old_table);
		if ((!old || old->sites != now->sites) &&
		    now->sites[index].n_refused > (was >= 0 ? old->sites[was].n_refused : 0))
			LOG_WARN("steer.address_refused", kv_str("name", name->name),
				 kv_str("region", region),
				 kv_uint("addresses", now->sites[index].n_refused),
				 kv_str("then", "those addresses are left out of DNS"));
	}
	if (now->fail_open && !was_open && name->failback == FAILBACK_MANUAL)
		LOG_ERROR("steer.fail_open", kv_str("name", name->name),
			  kv_str("msg", "the active region is down, and stays in DNS until a "
					"standby takes over; see `meridianctl failback`"));
	else if (now->fail_open && !was_open)
		LOG_ERROR("steer.fail_open", kv_str("name", name->name),
			  kv_str("then", "clients are steered as if all regions were up"));
	if (!now->fail_open && was_open)
		LOG_INFO("steer.fail_open_ended", kv_str("name", name->name));
}

/* `edge` belongs to `of`, which may have another configuration than `decision`. */
static bool decision_ejects(const struct decision *decision, const struct decision *of,
			    const struct ejected_edge *edge)
{
	for (size_t i = 0; i < decision->n_ejected; i++) {
		if (decision->ejected[i].edge == edge->edge &&
		    strcmp(decision->conf->services[decision->ejected[i].service].name,
			   of->conf->services[edge->service].name) == 0)
			return true;
	}
	return false;
}

static void log_ejections(const struct decision *old, const struct decision *now)
{
	char text[ERROR_TEXT_MAX];

	for (const struct ejected_edge *edge = now->ejected; edge < now->ejected + now->n_ejected;
	     edge++) {
		if (!decision_ejects(old, now, edge))
			LOG_WARN("steer.edge_ejected",
				 kv_str("service", now->conf->services[edge->service].name),
				 kv_str("edge", edge->name),
				 kv_str("reason", error_status_edge_text(edge, text)));
	}
	for (const struct ejected_edge *edge = old->ejected; edge < old->ejected + old->n_ejected;
	     edge++) {
		if (!decision_ejects(now, old, edge))
			LOG_INFO("steer.edge_restored",
				 kv_str("service", old->conf->services[edge->service].name),
				 kv_str("edge", edge->name));
	}
}

void steer_table_log_changes(const struct steer_table *old_table,
			     const struct steer_table *new_table)
{
	const struct steer_conf *conf = new_table->conf;
	bool was_cut_off = old_table && old_table->decision->is_cut_off;

	if (old_table)
		log_ejections(old_table->decision, new_table->decision);
	if (new_table->decision->is_cut_off && !was_cut_off)
		LOG_WARN("steer.fail_static",
			 kv_str("then", "unreachable regions keep their last known state"),
			 kv_str("do", "check this GTM's network; if a region is really down, run "
				      "`meridianctl override REGION down`"));
	if (!new_table->decision->is_cut_off && was_cut_off)
		LOG_INFO("steer.fail_static_ended");

	/* A reload may reorder, add and remove names and regions. */
	bool is_reload = old_table && old_table->conf != conf;
	CLEANUP(json_drop) json_t *positions = is_reload ? json_object() : NULL; /* from 1 */
	for (size_t n = 0; is_reload && n < old_table->conf->n_names; n++)
		json_object_set_new(positions, old_table->conf->names[n].name,
				    json_integer((json_int_t)n + 1));
	for (size_t n = 0; n < conf->n_names; n++)
		log_row(old_table,
			is_reload ? number_at(positions, conf->names[n].name) - 1 : (long long)n,
			new_table, n);
}
