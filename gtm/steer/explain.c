/* SPDX-License-Identifier: Apache-2.0
 *
 * explain: a steering decision told step by step. It walks the very
 * table that answers queries; the MMDB is opened for the numbers alone.
 */
#include "core/obj.h"
#include "gtm/steer/table.h"

__attribute__((format(printf, 3, 4))) static void add_step(json_t *steps, const char *step,
							   const char *fmt, ...)
{
	char text[2048];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	json_array_append_new(steps, json_pack("{s:s, s:s}", "step", step, "text", text));
}

static void explain_client(json_t *steps, const struct client_net *client,
			   const struct geo_origin *origin)
{
	struct addr addr = addr_from_ip(client_net_ip(client), 0);
	unsigned bits = client->is_v4 ? client->bits - 96 : client->bits;
	char text[ADDR_TEXT_MAX];

	addr_ip_text(&addr, text);
	const char *country = origin->country[0] ? origin->country : "an unnamed country";
	if (origin->place.known && !origin->country[0] && origin->continent[0])
		add_step(steps, "client", "%s/%u is on the continent %s, at %.2f, %.2f", text, bits,
			 origin->continent, origin->place.latitude, origin->place.longitude);
	else if (origin->place.known)
		add_step(steps, "client", "%s/%u is in %s, at %.2f, %.2f", text, bits, country,
			 origin->place.latitude, origin->place.longitude);
	else
		add_step(steps, "client", "%s/%u: nothing is known of where it is", text, bits);
	if (client->reserved_bits && !origin->place.known)
		add_step(steps, "client",
			 "the subnet is not routable: unless an override, a pin or a measurement "
			 "covers it, the resolver's address decides; run explain for that address");
}

/* What one of steer_table's sites is called. */
static const char *site_name(const struct steer_table *table, int site)
{
	if (site < 0)
		return NULL;
	return site == table->everywhere ? "all regions" : table->conf->regions[site].name;
}

static void explain_measured(json_t *steps, const struct ground *ground,
			     const struct network *network, mono_t now)
{
	static const char *const credits[] = {
		[CREDIT_GOOD] = "that fits its place",
		[CREDIT_DOUBTED] = "that is slow for its place",
		[CREDIT_NONE] = "geography is not believed",
	};
	const struct prefix prefix = net_prefix(network->key);
	char text[PREFIX_TEXT_MAX];
	struct evidence evidence;

	network_evidence(network, ground, now, &evidence);
	prefix_text(&prefix, text);
	for (size_t i = 0; i < ground->n_regions; i++) {
		const struct evidence_of *of = &evidence.of[i];

		if (of->n_samples)
			add_step(
				steps, "latency",
				"%s to %s: %.1f ms, give or take %.1f; %u samples%s, told %u s ago",
				text, ground->names[i], of->rtt_ms, of->error_ms, of->n_samples,
				evidence.measured & region_bit(i) ? "" : " (too few)", of->age_s);
	}
	if (!evidence.measured)
		return;
	uint8_t candidate = evidence_candidate(ground, &evidence, ~(region_set)0);
	add_step(steps, "latency", "%s; %s is worth a trial (%u so far today)",
		 credits[evidence.credit],
		 candidate == NO_REGION ? "no other region" : ground->names[candidate],
		 network->n_trials);
	if (!mono_before(now, network->challenged_at[NEAR_BY_ALL]))
		add_step(steps, "latency",
			 "an order with %s first has been better for %lld s of the %lld that it "
			 "needs",
			 ground->names[network->challenger[NEAR_BY_ALL]],
			 (long long)(mono_diff_ms(now, network->challenged_at[NEAR_BY_ALL]) /
				     MS_PER_S),
			 (long long)(ground->conf->hold_ms / MS_PER_S));
}

static const char *why_so(const struct steer_route *route, enum steer_policy policy,
			  bool is_measured, bool is_located)
{
	static const char *const exceptions[] = {
		[STEER_BY_OVERRIDE] = "an override says so",
		[STEER_BY_PIN] = "a pin says so",
		[STEER_BY_TRIAL] = "a trial, to learn how near that is",
	};
	static const char *const policies[] = {
		[STEER_NEAREST] = "in the configured order",
		[STEER_LATENCY] = "in the configured order",
		[STEER_FAILOVER] = "the first that is up",
		[STEER_WEIGHTED] = "by weight, for this client",
		[STEER_ALL] = "of whatever region",
	};

	if (route->by != STEER_BY_POLICY)
		return exceptions[route->by];
	if (policy == STEER_NEAREST && is_located)
		return is_measured ? "by measured latency, else by great circle"
				   : "by great circle";
	return is_measured ? "by measured latency" : policies[policy];
}

static void explain_order(json_t *steps, const struct steer_table *table, const char *why,
			  struct span order, const struct geo_origin *origin)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, (size_t)STEER_MAX_REGIONS * 2 * VIEW_NAME_MAX);
	for (size_t i = 0; i < order.len; i++) {
		buf_printf(&text, "%s%s", i ? ", " : "", site_name(table, order.at[i]));
		if (origin->place.known && order.at[i] != table->everywhere &&
		    origin->km[order.at[i]] >= 0)
			buf_printf(&text, " %.0f km", origin->km[order.at[i]]);
	}
	add_step(steps, "rank", "%s: %.*s", why, (int)text.len,
		 text.len ? (const char *)text.at : "");
}

/* `client` NULL: no gate holds for it. */
static void explain_standing(json_t *steps, const struct steer_region_conf *region,
			     const struct standing *standing, const struct client_net *client)
{
	char text[ERROR_TEXT_MAX];

	if (standing->why == finding_text(FINDING_WORKS))
		add_step(steps, "health",
			 "%s is up: it works for %u of %u live edges, %u%% of their capacity",
			 region->name, standing->n_works, standing->n_live, standing->share_pct);
	else
		add_step(steps, "health", "%s is %s: %s", region->name,
			 standing->is_up ? "up" : "down", standing->why);
	if (standing->errors.state != ERRORS_NONE)
		add_step(steps, "errors", "%s: %s", region->name,
			 error_status_text(&standing->errors, text));
	if (standing->n_eyes)
		add_step(steps, "outside", "%s answers %d of %u vantage points", region->name,
			 standing->n_eyes - standing->n_failing, standing->n_eyes);
	if (standing->is_up && standing->has_capacity)
		add_step(steps, "room",
			 "%s is %u%% full; %u%% was last expected for when resolvers have followed",
			 region->name, standing->full_pct, standing->expected_pct);
	if (standing->why_fewer && client)
		add_step(steps, "room",
			 "%s admits %.1f%% of its own clients and %.1f%% of others (%s); this one "
			 "has drawn %.1f",
			 region->name, standing->admits.own_permille / 10.0,
			 standing->admits.guests_permille / 10.0, standing->why_fewer,
			 steer_lot(steer_hash(client), region) / 10.0);
}

static void explain_sites(json_t *steps, const struct steer_table *table, size_t name,
			  const struct client_net *client, enum steer_by by)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	const struct steer_row *row = &table->rows[name];
	bool draws = row->is_spilled && by == STEER_BY_POLICY && conf->policy != STEER_ALL;

	for (size_t i = 0; i < conf->n_regions; i++)
		explain_standing(steps, &table->conf->regions[conf->regions[i]],
				 &row->standings[conf->regions[i]], draws ? client : NULL);
	steer_explain_unreachable(steps, table, name);
	if (table->course->is_cut_off)
		add_step(steps, "fail-static", "most regions are not heard: as they last were");
	if (row->fail_open)
		add_step(steps, "fail-open", "no region is up: as if all were");
}

static json_t *explain_fallback(json_t *steps, const struct steer_name_conf *name)
{
	json_t *addresses = json_array();
	char text[ADDR_TEXT_MAX];

	for (size_t i = 0; i < name->n_fallback; i++)
		json_array_append_new(addresses,
				      json_string(addr_ip_text(&name->fallback[i], text)));
	add_step(steps, "fallback",
		 "no edge has named the service '%s' yet, or none is left with an address: %s",
		 name->service, name->n_fallback ? "the configured fallback" : "SERVFAIL");
	return json_pack("{s:n, s:o, s:i, s:i}", "region", "addresses", addresses, "ttl_s",
			 (int)name->ttl_s, "scope", 0);
}

/* `route`: that of the family which goes first. */
static json_t *explain_answer(json_t *steps, const struct steer_table *table, size_t name,
			      const struct client_net *client, const struct steer_route *route)
{
	json_t *addresses = json_array();
	char text[ADDR_TEXT_MAX];

	for (enum steer_family family = STEER_A; family <= STEER_AAAA; family++) {
		int region = steer_route(table, name, family, client).region;
		const struct steer_site_family *site =
			region < 0 ? NULL : &table->rows[name].sites[region].families[family];
		const char *type = family == STEER_A ? "A" : "AAAA";

		if (site && !site->n_edges && steer_has_family(table, &table->rows[name], family))
			add_step(steps, "family",
				 "%s: NODATA, because %s has no working IPv%d address", type,
				 site_name(table, region), family == STEER_A ? 4 : 6);
		else if (site && region != route->region)
			add_step(steps, "family",
				 "%s: from %s, because the two families are not "
				 "available in the same regions",
				 type, site_name(table, region));
		for (size_t i = 0; site && i < site->n_picks; i++) {
			const struct steer_edge *edge =
				&site->edges[site->buckets[steer_bucket(client) * site->n_picks +
							   i]];

			json_array_append_new(addresses,
					      json_string(addr_ip_text(&edge->addr, text)));
			add_step(steps, "edge",
				 "%s %s: %s, by hash of the prefix, weighted by capacity", type,
				 text, edge->name);
		}
	}
	return json_pack("{s:s?, s:o, s:i, s:i}", "region", site_name(table, route->region),
			 "addresses", addresses, "ttl_s", (int)table->rows[name].ttl_s, "scope",
			 (int)route->scope_bits);
}

json_t *steer_explain(const struct steer_table *table, size_t name, const struct client_net *client,
		      const struct survey *survey, mono_t now)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	const struct ground *ground = table->conf->ground;
	const struct steer_row *row = &table->rows[name];
	const struct network *network = survey && steer_is_by_distance(conf)
						? survey_find(survey, ground, client_net_ip(client))
						: NULL;
	struct geo_origin origin = { 0 };
	json_t *steps = json_array(), *answer;

	if (ground->geo)
		geo_locate(ground->geo, client, &origin);
	explain_client(steps, client, &origin);
	if (network)
		explain_measured(steps, ground, network, now);
	if (row->known) {
		const struct steer_route route = steer_route(
			table, name, steer_has_family(table, row, STEER_A) ? STEER_A : STEER_AAAA,
			client);

		explain_order(steps, table,
			      why_so(&route, conf->policy, network, origin.place.known),
			      route.order, &origin);
		explain_sites(steps, table, name, client, route.by);
		answer = explain_answer(steps, table, name, client, &route);
	} else {
		answer = explain_fallback(steps, conf);
	}
	return json_pack("{s:s, s:s, s:o, s:o}", "name", conf->name, "service", conf->service,
			 "steps", steps, "answer", answer);
}
