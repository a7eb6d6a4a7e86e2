/* SPDX-License-Identifier: Apache-2.0
 *
 * geo_rules_conf: a strict rule without a usable database is an error, also at the start, because
 * its clients would be steered like any others. A single code that the database lacks is only a
 * warning: a routine update of the database must not stop the GTM.
 */
#include "gtm/conf/geo_rules_conf.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/geo/country_continents.h"
#include "gtm/conf/geoip_load.h"

static const struct key_syntax {
	const char *key, *expected, *remedy;
	uint32_t (*parse)(struct span text);
} syntaxes[N_GEO_KEY_KINDS] = {
	[GEO_KEY_ASN] = { "asns", "an AS number from 1 to 4294967295, such as 64500 or AS64500",
			  "set `geography.asn_database` to a database with AS numbers",
			  geo_asn_parse },
	[GEO_KEY_SUBDIVISION] = { "subdivisions",
				  "an ISO 3166-2 code with its country, such as US-CA",
				  "set `geography.database` to a city database with ISO 3166-2 "
				  "codes",
				  geo_subdivision_parse },
};

struct key_texts {
	const char *const *at;
	size_t n;
};

static struct key_texts rule_key_texts(const struct gtm_override_conf *rule, enum geo_key_kind kind)
{
	return kind == GEO_KEY_ASN ? (struct key_texts){ rule->asns, rule->n_asns }
				   : (struct key_texts){ rule->subdivisions, rule->n_subdivisions };
}

/* 0: invalid. */
static uint32_t parse_rule_key(const char *text, enum geo_key_kind kind)
{
	return text ? syntaxes[kind].parse(span_str(text)) : 0;
}

/* ---- the ASNs and subdivisions of all rules ---- */

static void gather_name_keys(const struct gtm_steer_conf *steer, enum geo_key_kind kind,
			     struct buf *keys)
{
	for (size_t i = 0; i < steer->n_overrides; i++) {
		const struct key_texts texts = rule_key_texts(&steer->overrides[i], kind);

		for (size_t k = 0; k < texts.n; k++) {
			uint32_t key = parse_rule_key(texts.at[k], kind);

			if (key)
				buf_add(keys, span_of(&key, sizeof(key)));
		}
	}
}

static int load_key_map(struct conf *conf, const struct gtm_conf *gtm, enum geo_key_kind kind,
			struct geo_key_map **ret_map)
{
	CLEANUP(buf_fini) struct buf keys;

	buf_init(&keys, INT32_MAX);
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		for (size_t k = 0; k < gtm->dns.zones[i].n_steer; k++)
			gather_name_keys(&gtm->dns.zones[i].steer[k], kind, &keys);
	}
	if (keys.failed)
		return err_new(-ENOMEM);
	const struct geo_keys wanted = { (const void *)keys.at, keys.len / sizeof(uint32_t) };
	return err_pass(geoip_load_keys(conf, gtm, kind, wanted, ret_map));
}

int geo_rules_load(struct conf *conf, const struct gtm_conf *gtm, struct gtm_steering *steering)
{
	int r = 0;

	for (enum geo_key_kind kind = 0; r == 0 && kind < N_GEO_KEY_KINDS; kind++)
		r = load_key_map(conf, gtm, kind, &steering->key_maps[kind]);
	return err_pass(r);
}

/* ---- one rule ---- */

static void report_unmatchable(struct conf *conf, const struct gtm_override_conf *rule,
			       const char *key, const char *remedy)
{
	(rule->strict ? conf_error : conf_warn)(
		conf, rule,
		"`%s` matches no client, because no usable database has such data%s: %s", key,
		rule->strict ? ", so the geofence would not apply" : "", remedy);
}

static void warn_not_in_database(struct conf *conf, const char *const *code)
{
	conf_warn(conf, code,
		  "%s matches no client, because no network of the database has it: check the "
		  "code, or update the database",
		  *code);
}

static int compile_rule_keys(struct conf *conf, const struct gtm_override_conf *rule,
			     enum geo_key_kind kind, const struct geo_key_map *map,
			     struct geo_rule *route)
{
	const struct key_texts texts = rule_key_texts(rule, kind);
	uint32_t *keys = conf_alloc(conf, (texts.n + 1) * sizeof(*keys));
	bool is_usable = map && geo_key_map_has_kind(map);
	size_t n = 0;

	if (!keys)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < texts.n; i++) {
		uint32_t key = parse_rule_key(texts.at[i], kind);

		if (key)
			keys[n++] = key;
		if (!key && texts.at[i])
			conf_error(conf, &texts.at[i], "expected %s, found \"%s\"",
				   syntaxes[kind].expected, texts.at[i]);
		else if (key && is_usable && !geo_key_map_has(map, key))
			warn_not_in_database(conf, &texts.at[i]);
	}
	if (n && !is_usable)
		report_unmatchable(conf, rule, syntaxes[kind].key, syntaxes[kind].remedy);
	route->keys[kind] = (struct geo_keys){ keys, n };
	return 0;
}

/* For a rule that is not strict, no_effect_warnings.c reports a database without countries. */
static void check_rule_countries(struct conf *conf, const struct gtm_override_conf *rule,
				 const struct geo_rule *route, const struct country_map *map)
{
	static const char remedy[] = "set `geography.database` to a country or city database, and "
				     "check `geography.country_path`";
	bool has_countries = map && country_map_has_countries(map), has_any = false;

	for (size_t i = 0; map && i < route->n_countries; i++)
		has_any |= country_map_has(map, route->countries[i]);
	if (rule->n_countries && !has_countries && rule->strict)
		report_unmatchable(conf, rule, "countries", remedy);
	else if (rule->n_continents && route->n_countries && !has_any && (map || rule->strict))
		report_unmatchable(conf, rule, "continents", remedy);
	for (size_t i = 0; has_countries && i < rule->n_countries; i++) {
		const char *code = rule->countries[i];

		if (!country_code_problem(code) && !country_map_has(map, country_code_of(code)))
			warn_not_in_database(conf, &rule->countries[i]);
	}
}

static bool route_covers_key(const struct geo_rule *route, enum geo_key_kind kind, uint32_t key)
{
	for (size_t i = 0; i < route->keys[kind].n; i++) {
		if (route->keys[kind].at[i] == key)
			return true;
	}
	for (size_t i = 0; kind == GEO_KEY_SUBDIVISION && i < route->n_countries; i++) {
		if (route->countries[i] == geo_subdivision_country(key))
			return true;
	}
	return false;
}

static void warn_covered_keys(struct conf *conf, const struct gtm_override_conf *rule,
			      enum geo_key_kind kind, const struct geo_rule *earlier,
			      size_t n_earlier)
{
	const struct key_texts texts = rule_key_texts(rule, kind);

	for (size_t i = 0; i < texts.n; i++) {
		uint32_t key = parse_rule_key(texts.at[i], kind);
		bool is_covered = key && geo_rules_match_all(earlier, n_earlier);

		for (size_t k = 0; key && k < n_earlier; k++)
			is_covered |= route_covers_key(&earlier[k], kind, key);
		if (is_covered)
			conf_warn(conf, &texts.at[i],
				  "%s never matches, because an earlier override covers it: put "
				  "the more specific one first",
				  texts.at[i]);
	}
}

static region_set route_regions(const struct geo_rule *route)
{
	region_set regions = 0;

	for (size_t i = 0; i < route->n_regions; i++)
		regions |= region_bit(route->regions[i]);
	return regions;
}

static bool has_country(const struct geo_rule *list, size_t n, country_code country)
{
	for (size_t i = 0; i < n; i++) {
		for (size_t k = 0; k < list[i].n_countries; k++) {
			if (list[i].countries[k] == country)
				return true;
		}
	}
	return false;
}

/* True if `earlier` takes all clients of one of the entries that the rule lists. */
static bool route_hides_entry(const struct geo_rule *earlier, const struct gtm_override_conf *rule,
			      const struct geo_rule *route)
{
	bool hides = earlier->is_default;

	for (size_t i = 0; i < route->n_clients * earlier->n_clients; i++)
		hides |= prefix_covers(&earlier->clients[i / route->n_clients],
				       &route->clients[i % route->n_clients]);
	for (size_t i = 0; i < rule->n_countries; i++)
		hides |= has_country(earlier, 1, country_code_of(rule->countries[i]));
	for (size_t i = 0; i < rule->n_continents; i++)
		hides |= has_country(earlier, 1, country_code_of_continent(rule->continents[i]));
	for (enum geo_key_kind kind = 0; kind < N_GEO_KEY_KINDS; kind++) {
		for (size_t i = 0; i < route->keys[kind].n; i++)
			hides |= route_covers_key(earlier, kind, route->keys[kind].at[i]);
	}
	return hides;
}

/* An earlier rule may make exceptions to a geofence, but one that takes a whole entry defeats it.
 */
static void refuse_hidden_fence(struct conf *conf, const struct gtm_override_conf *rule,
				struct geo_rule *list, size_t n_earlier)
{
	const struct geo_rule *fence = &list[n_earlier];

	for (struct geo_rule *earlier = list; earlier < fence; earlier++) {
		if (earlier->is_strict && !(route_regions(earlier) & ~route_regions(fence)))
			continue;
		if (!route_hides_entry(earlier, rule, fence) ||
		    !conf_refuse(conf, rule, "that override is confined to this geofence",
				 "override %zu covers an entry of this geofence, whose clients "
				 "would leave it: put the geofence first",
				 (size_t)(earlier - list) + 1))
			continue;
		earlier->is_strict = true;
		earlier->regions = fence->regions;
		earlier->n_regions = fence->n_regions;
	}
}

/* Completes a name's routes, whose countries and regions are compiled, and sets its geofences.
 * Errors: -ENOMEM. */
static int complete_routes(struct conf *conf, const struct gtm_steer_conf *steer,
			   const struct gtm_steering *steering, struct geo_rule *list,
			   struct steer_name_conf *name)
{
	region_set *fences = conf_alloc(conf, (steer->n_overrides + 1) * sizeof(*fences));

	if (!fences)
		return err_new(-ENOMEM);
	name->fences = fences;
	for (size_t i = 0; i < steer->n_overrides; i++) {
		const struct gtm_override_conf *rule = &steer->overrides[i];

		for (enum geo_key_kind kind = 0; kind < N_GEO_KEY_KINDS; kind++) {
			int r = compile_rule_keys(conf, rule, kind, steering->key_maps[kind],
						  &list[i]);
			if (r < 0)
				return err_pass(r);
			warn_covered_keys(conf, rule, kind, list, i);
		}
		check_rule_countries(conf, rule, &list[i], steering->countries);
		list[i].is_strict = rule->strict;
		list[i].is_default = geo_rules_match_all(&list[i], 1);
		if (rule->strict && conf_n_errors(conf) == 0)
			refuse_hidden_fence(conf, rule, list, i);
		if (rule->strict)
			fences[name->n_fences++] =
				route_regions(&list[i]) & steer_name_regions(name);
	}
	return 0;
}

/* ---- one name's overrides ---- */

/* Skipping a country would let its clients out of a geofence. */
static void report_invalid_country(struct conf *conf, const struct gtm_override_conf *rule,
				   const char *const *place)
{
	const char *code = *place, *problem = country_code_problem(code);
	const char *remedy = strcmp(code, "EU") == 0
				     ? "; use `continents: [EU]`, or list the countries"
				     : "; correct the code";

	if (rule->strict)
		conf_error(conf, place, "\"%s\" %s%s", code, problem, remedy);
	else
		conf_refuse(conf, place, CONF_SKIPPED, "\"%s\" %s%s", code, problem, remedy);
}

/* `countries` must have space for the whole continent. Returns the number added. */
static size_t add_continent(struct conf *conf, const char *const *code, country_code *countries)
{
	const char *at = continent_countries(*code);
	size_t n = 0;

	if (!at) {
		conf_error(conf, code,
			   "expected a continent code (AF, AN, AS, EU, NA, OC or SA), found \"%s\"",
			   *code);
		return 0;
	}
	for (; at[0]; at += at[2] ? 3 : 2)
		countries[n++] = country_code_of(at);
	countries[n++] = country_code_of_continent(*code);
	return n;
}

static int compile_override(struct conf *conf, const struct gtm_conf *gtm,
			    const struct gtm_override_conf *from, struct geo_rule *to)
{
	enum { MOST_ON_A_CONTINENT = 64 };
	size_t max_countries = from->n_countries + from->n_continents * MOST_ON_A_CONTINENT;
	country_code *countries = conf_alloc(conf, (max_countries + 1) * sizeof(*countries));

	if (!countries)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < from->n_countries; i++) {
		const char *code = from->countries[i];

		if (country_code_problem(code))
			report_invalid_country(conf, from, &from->countries[i]);
		else
			countries[to->n_countries++] = country_code_of(code);
	}
	for (size_t i = 0; i < from->n_continents; i++)
		to->n_countries +=
			add_continent(conf, &from->continents[i], countries + to->n_countries);
	to->countries = countries;
	to->clients = from->clients;
	to->n_clients = from->n_clients;
	to->n_regions = from->n_regions;
	if (!from->n_clients && !from->n_countries && !from->n_continents &&
	    !from->n_subdivisions && !from->n_asns)
		conf_error(conf, from,
			   "the override matches no client: add `clients`, `countries` or "
			   "`continents`, or `subdivisions` or `asns`");
	return err_pass(gtm_index_regions(conf, gtm, from->regions, from->n_regions, &to->regions));
}

#define NOT_A_REGION                                                                               \
	"the override never sends a client to \"%s\", which is not a region of %s: add it to the " \
	"name's `%s`"

/* A name is answered only with its own regions. An override without any of them is emptied, so that
 * it cannot take clients from a later geofence. */
static void check_override_regions(struct conf *conf, const struct gtm_override_conf *from,
				   struct geo_rule *override, const struct steer_name_conf *name)
{
	const char *key = name->policy == STEER_WEIGHTED ? "weights" : "regions";
	region_set usable = steer_name_regions(name);
	bool any_is_usable = route_regions(override) & usable;
	bool has_newer_keys = from->strict || from->n_asns || from->n_subdivisions ||
			      name->policy == STEER_GEOLOCATION;

	if (override->n_regions && !any_is_usable && !has_newer_keys) {
		conf_refuse(conf, from->regions, CONF_SKIPPED, NOT_A_REGION, from->regions[0],
			    name->name, key);
		override->n_clients = override->n_countries = 0;
		return;
	}
	for (size_t i = 0; i < override->n_regions; i++) {
		if (!(usable & region_bit(override->regions[i])))
			(any_is_usable ? conf_warn : conf_error)(conf, &from->regions[i],
								 NOT_A_REGION, from->regions[i],
								 name->name, key);
	}
}

/* With `policy: geolocation`, the rules are the only way to a region. */
static int compile_geolocation(struct conf *conf, const struct gtm_steer_conf *steer,
			       const struct gtm_steering *steering, const struct geo_rule *list,
			       struct steer_name_conf *name)
{
	struct span *regions = conf_alloc(conf, steer->n_overrides * sizeof(*regions));
	region_set unused = steer_name_regions(name);
	bool lacks_database = false;

	if (!regions)
		return err_new(-ENOMEM);
	name->rule_regions = regions;
	name->n_rules = steer->n_overrides;
	for (size_t i = 0; i < name->n_rules; i++) {
		regions[i] = span_of(list[i].regions, list[i].n_regions);
		unused &= ~route_regions(&list[i]);
		lacks_database |= list[i].n_countries && !steering->countries;
	}
	for (; unused; unused &= unused - 1)
		conf_warn(conf, &steer->policy,
			  "no client of %s gets region \"%s\", because no override lists it: add "
			  "it to one, or remove it from the name's `regions` or `endpoints`",
			  name->name, steering->conf.regions[__builtin_ctzll(unused)].name);
	if (lacks_database && !geo_rules_match_all(list, name->n_rules))
		conf_error(conf, &steer->policy,
			   "without a usable `geography.database`, the clients of `countries` and "
			   "`continents` get no address for %s: set it to an .mmdb file, or add a "
			   "default rule",
			   name->name);
	return 0;
}

int geo_rules_compile(struct conf *conf, const struct gtm_conf *gtm,
		      const struct gtm_steer_conf *steer, struct gtm_steering *steering,
		      size_t n_errors, struct steer_name_conf *name)
{
	struct geo_rule *list = conf_alloc(conf, (steer->n_overrides + 1) * sizeof(*list));
	struct geo_rules *overrides;
	int r = list ? 0 : err_new(-ENOMEM);
	size_t n_countries = 0;

	if (!steer->n_overrides && name->policy == STEER_GEOLOCATION)
		conf_error(conf, &steer->policy,
			   "`policy: geolocation` answers only clients that match a rule: add "
			   "`overrides`, or use `policy: nearest` to route by distance");
	if (!steer->n_overrides)
		return 0;
	for (size_t i = 0; r == 0 && i < steer->n_overrides; i++) {
		r = compile_override(conf, gtm, &steer->overrides[i], &list[i]);
		if (r == 0 && conf_n_errors(conf) == n_errors)
			check_override_regions(conf, &steer->overrides[i], &list[i], name);
		n_countries += list[i].n_countries;
	}
	if (r == 0 && n_countries && !steering->countries)
		r = geoip_load_countries(&gtm->geography, steering);
	if (r == 0)
		r = complete_routes(conf, steer, steering, list, name);
	if (r == 0 && name->policy == STEER_GEOLOCATION && conf_n_errors(conf) == n_errors)
		r = compile_geolocation(conf, steer, steering, list, name);
	if (r == 0)
		r = geo_rules_new(list, steer->n_overrides, steering->countries, &overrides);
	if (r == 0)
		name->overrides = overrides;
	return err_pass(r == 0 ? geo_rules_set_maps(overrides, steering->key_maps) : r);
}

/* ---- overrides and pins without effect ---- */

/* `list` has the prefixes of all rules. */
static int warn_covered_prefixes(struct conf *conf, const struct geo_rule *list, size_t n,
				 const char *rule)
{
	struct geo_rules *rules;
	char text[PREFIX_TEXT_MAX];
	int r = geo_rules_new(list, n, NULL, &rules);

	if (r < 0)
		return err_pass(r);
	for (const struct geo_rule *own = list; own < list + n; own++) {
		for (size_t i = 0; i < own->n_clients; i++) {
			const struct prefix *prefix = &own->clients[i];
			const struct addr first = addr_from_ip(span_of(prefix->ip, prefix->len), 0);
			const struct client_net client = client_net_of_addr(&first);
			uint8_t depth;

			if (geo_rules_find(rules, &client, &depth) != own && depth <= prefix->bits)
				conf_warn(conf, prefix,
					  "%s never matches, because an earlier %s covers it: put "
					  "the more specific one first",
					  prefix_text(prefix, text), rule);
		}
	}
	geo_rules_free(rules);
	return 0;
}

static void warn_covered_places(struct conf *conf, const struct gtm_override_conf *override,
				const struct geo_rule *earlier, size_t n_earlier)
{
	for (size_t i = 0; i < override->n_countries + override->n_continents; i++) {
		bool is_country = i < override->n_countries;
		const char *const *code =
			is_country ? &override->countries[i]
				   : &override->continents[i - override->n_countries];

		if (geo_rules_match_all(earlier, n_earlier) ||
		    has_country(earlier, n_earlier,
				is_country ? country_code_of(*code)
					   : country_code_of_continent(*code)))
			conf_warn(
				conf, code,
				"%s never matches, because an earlier override covers it: put the "
				"more specific one first",
				*code);
	}
}

int geo_rules_warn_overrides(struct conf *conf, const struct gtm_steer_conf *steer,
			     const struct steer_name_conf *name,
			     const struct country_map *countries)
{
	if (!name->overrides)
		return 0;
	const struct geo_rule *list = geo_rules_list(name->overrides);

	for (size_t i = 0; i < steer->n_overrides; i++) {
		const struct gtm_override_conf *override = &steer->overrides[i];

		warn_covered_places(conf, override, list, i);
		if (list[i].n_countries && !countries)
			conf_warn(conf, override,
				  "`countries` and `continents` match no client without a usable "
				  "`geography.database`");
		else if (override->n_countries && countries &&
			 !country_map_has_countries(countries))
			conf_warn(
				conf, &override->countries,
				"`countries` matches no client, because no record of the database "
				"has a country code: check `geography.country_path`");
	}
	return err_pass(warn_covered_prefixes(conf, list, steer->n_overrides, "override"));
}

int geo_rules_warn_pins(struct conf *conf, const struct gtm_conf *gtm,
			const struct steer_conf *steer)
{
	const struct steer_rules *rules = &gtm->steering;
	CLEANUP(free_drop) struct geo_rule *list = calloc(rules->n_pins + 1, sizeof(*list));
	region_set used = 0;

	if (!list)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < steer->n_names; i++)
		used |= steer_is_by_distance(&steer->names[i])
				? steer_name_regions(&steer->names[i])
				: 0;
	for (size_t i = 0; i < rules->n_pins; i++) {
		const struct steer_pin_conf *pin = &rules->pins[i];

		list[i] = (struct geo_rule){ .clients = pin->clients, .n_clients = pin->n_clients };
		for (size_t k = 0; k < pin->n_regions; k++) {
			if (!(used & region_bit(steer->baseline->pins[i].regions[k])))
				conf_warn(
					conf, &pin->regions[k],
					"this pin has no effect for \"%s\": no name with `policy: "
					"nearest` or `latency` uses that region; use `overrides` "
					"for other policies",
					pin->regions[k]);
		}
	}
	return err_pass(warn_covered_prefixes(conf, list, rules->n_pins, "pin"));
}
