/* SPDX-License-Identifier: Apache-2.0
 *
 * route53_steer: a group becomes a steered name, and each of its sets a region with endpoints.
 */
#include "cluster/identity/certificate.h"
#include "core/base/hash.h"
#include "core/geo/country_continents.h"
#include "ctl/import/route53.h"

enum { MAX_GTM_REGIONS = 64, MAX_HELPER_HINT_BYTES = 30 };

static const char ONLY_REGION[] = "primary";

/* ---- regions ---- */

static bool has_same_endpoints(const struct route53_answer *a, const struct route53_answer *b)
{
	size_t n = a->records ? a->records->n_values : 0;
	bool is_same = n == (b->records ? b->records->n_values : 0) && a->nested == b->nested &&
		       span_eq(span_str(a->host), span_str(b->host));

	for (size_t i = 0; is_same && i < n; i++)
		is_same = strcmp(a->records->values[i], b->records->values[i]) == 0;
	return is_same && route53_same_health(a, b);
}

static const char *new_region_name(struct import *import, const struct route53_set *set,
				   bool uses_identifier, size_t number)
{
	const struct route53_group *group = set->group;

	if (!group->plan.is_routed || group->policy == ROUTE53_MULTIVALUE)
		return ONLY_REGION;
	if (group->policy == ROUTE53_LATENCY)
		return set->route;
	if (uses_identifier)
		return set->identifier;
	if (group->policy == ROUTE53_FAILOVER)
		return set == group->sets ? "primary" : "secondary";
	return import_printf(import, "set-%zu", number);
}

/* Adds the names to `all`. Locations with equal endpoints share a region, as there may be hundreds.
 */
static void name_group_regions(struct import *import, const struct route53_group *group,
			       bool uses_identifiers, json_t *all)
{
	size_t n = 0;

	EACH_SET (group, set)
		uses_identifiers = uses_identifiers &&
				   certificate_name_ok(span_str(set->identifier)) &&
				   strcmp(set->identifier, ROUTE53_GTM_REGION) != 0;
	EACH_SET (group, set) {
		const struct route53_set *first =
			group->policy == ROUTE53_GEOLOCATION ? group->sets : set;
		while (first != set && !has_same_endpoints(&first->answer, &set->answer))
			first = first->next;
		set->first_in_region = first;
		set->region = NULL;
		if (set->answer.check.kind == CHECK_UNHEALTHY && !group->plan.is_unhealthy)
			continue;
		set->region = first != set ? first->region
					   : new_region_name(import, set, uses_identifiers, ++n);
		(void)json_object_set_new_nocheck(all, set->region, json_null());
	}
}

/* NULL if all regions fit, or else the group that has the most. */
static const struct route53_group *name_all_regions(struct route53 *r53, bool uses_identifiers)
{
	CLEANUP(json_drop) json_t *all = json_object(), *own = json_object();
	const struct route53_group *largest = NULL;
	size_t most = 0;

	EACH_GROUP (r53, group) {
		(void)json_object_clear(own);
		if (!group->is_omitted && import_step(&r53->import, group->n_sets))
			name_group_regions(&r53->import, group, uses_identifiers, own);
		(void)json_object_update(all, own);
		if (json_object_size(own) > most) {
			most = json_object_size(own);
			largest = group;
		}
	}
	return json_object_size(all) > MAX_GTM_REGIONS ? largest : NULL;
}

bool route53_name_regions(struct route53 *r53)
{
	const struct route53_group *largest =
		name_all_regions(r53, true) ? name_all_regions(r53, false) : NULL;

	if (largest)
		route53_reject(
			r53, largest->sets,
			"with its %zu sets, the zone needs more than %d regions; list several "
			"endpoints in one region, or divide them among nested steered names",
			largest->n_sets, MAX_GTM_REGIONS);
	return !largest;
}

/* ---- address families ---- */

static const char *endpoint_host_of(struct route53 *r53, const struct route53_answer *answer)
{
	return answer->nested ? route53_steered_name(r53, answer->nested) : answer->host;
}

static bool families_route_alike(struct route53 *r53, const struct route53_group *group,
				 const struct route53_group *other)
{
	bool is_alike = group->policy == other->policy && group->n_sets == other->n_sets &&
			group->plan.ttl_s == other->plan.ttl_s;

	for (const struct route53_set *a = group->sets, *b = other->sets; is_alike && a && b;
	     a = a->next, b = b->next) {
		const struct route53_group *x = a->answer.nested, *y = b->answer.nested;
		/* Comparing the owners first keeps the recursion on a path without loops. */
		is_alike = strcmp(a->route, b->route) == 0 &&
			   route53_same_health(&a->answer, &b->answer) &&
			   strcmp(a->first_in_region->route, b->first_in_region->route) == 0 &&
			   span_eq(span_str(x ? x->name : NULL), span_str(y ? y->name : NULL)) &&
			   span_eq(span_str(endpoint_host_of(r53, &a->answer)),
				   span_str(endpoint_host_of(r53, &b->answer)));
	}
	return is_alike;
}

/* A helper is directly below the apex, where it hides no other name from a wildcard. It also lets
 * aliases keep a CNAME to a CDN when their target cannot have one. */
const char *route53_steered_name(struct route53 *r53, struct route53_group *group)
{
	struct route53_plan *plan = &group->plan;

	if (plan->steered_name)
		return plan->steered_name;
	const struct route53_group *other = route53_other_family(r53, group);
	bool is_endpoint = plan->is_nested || (other && other->plan.is_nested);
	const char *hint = group->name + strspn(group->name, "*.");
	size_t hint_len = strcspn(hint, ".*/\\");

	plan->is_merged = other && families_route_alike(r53, group, other);
	plan->steered_name = group->name;
	bool lacks_cname = plan->reaches_cdn && !route53_allows_cname(r53, group);
	if ((other && !plan->is_merged) ||
	    (is_endpoint && (lacks_cname || strpbrk(group->name, "*/"))))
		plan->steered_name =
			import_printf(&r53->import, ROUTE53_HELPER_PREFIX "%.*s-%08x%s.%s",
				      (int)MIN(hint_len, (size_t)MAX_HELPER_HINT_BYTES), hint,
				      (unsigned)hash_fixed(span_str(group->name), 0),
				      !other || plan->is_merged ? ""
				      : group->type[1]          ? "-aaaa"
								: "-a",
				      r53->apex);
	plan->is_cname =
		plan->reaches_cdn && (!other || plan->is_merged) && (is_endpoint || !lacks_cname);
	plan->flattens_cdn = plan->reaches_cdn && !plan->is_cname;
	EACH_SET (group, set) {
		(void)endpoint_host_of(r53, &set->answer);
		plan->flattens_cdn |= set->answer.nested && set->answer.nested->plan.flattens_cdn;
	}
	return plan->steered_name;
}

static const char *endpoint_family_of(const struct route53_group *group)
{
	return group->plan.is_merged || !route53_is_address(group) ? NULL
	       : group->type[1]                                    ? "ipv6"
								   : "ipv4";
}

/* ---- endpoints and policies ---- */

static void add_region_endpoint(json_t *steer, const char *region, json_t *endpoint)
{
	json_t *regions = tree_get(steer, "endpoints");

	if (!json_object_get(regions, region))
		(void)json_object_set_new_nocheck(regions, region, json_array());
	(void)json_array_append_new(json_object_get(regions, region), endpoint);
}

static void add_set_endpoints(struct route53 *r53, json_t *steer, const char *region,
			      const struct route53_set *set)
{
	struct import *import = &r53->import;
	const struct route53_answer *answer = &set->answer;
	const char *host = endpoint_host_of(r53, answer);

	for (size_t i = 0; i < (host ? 1 : answer->records->n_values); i++) {
		const char *address = host ? host : answer->records->values[i];
		json_t *endpoint = TREE_OF(
			"address", address, "family",
			host && !set->group->plan.is_cname ? endpoint_family_of(set->group) : NULL);
		const json_t *probe = tree_set(endpoint, "probe", route53_probe(r53, set, address));
		/* Route 53 never takes a CNAME's health from the name that it points to. */
		if (!answer->evaluates_target && !json_is_string(probe) &&
		    (answer->nested || route53_leads_to_steered(r53, address, 0)))
			tree_set_text(endpoint, "evaluate_target_health", "false");
		if (set->identifier && strcmp(set->identifier, region) != 0)
			tree_set_text(endpoint, TREE_SOURCE,
				      import_printf(import, "%s %s \"%.128s\"", set->group->name,
						    set->group->type, set->identifier));
		add_region_endpoint(steer, region, endpoint);
	}
}

/* The countries that the GTM places in Asia and Route 53 does not, each as a set's `route`. */
static const struct {
	const char *country, *continent;
} not_in_asia[] = { { "1TR", "2EU" }, { "1TL", "2OC" } };

/* Whether the location `wide` contains `narrow`. Both are a set's `route`. */
static bool location_contains(const char *wide, const char *narrow)
{
	if (wide[0] <= narrow[0])
		return strcmp(wide, narrow) == 0;
	for (size_t i = 0; wide[0] == '2' && i < ARRAY_LEN(not_in_asia); i++) {
		if (strcmp(narrow, not_in_asia[i].country) == 0)
			return strcmp(wide, not_in_asia[i].continent) == 0;
	}
	if (wide[0] == '2')
		return span_eq(span_str(wide + 1),
			       span_str(continent_of_country((char[]){ narrow[1], narrow[2], 0 })));
	return wide[0] == '3' || strncmp(wide + 1, narrow + 1, 2) == 0;
}

static void add_location_rule(json_t *steer, const struct route53_group *group, const char *route)
{
	static const char *const keys[] = { "subdivisions", "countries", "continents", "clients" };
	const char *key = keys[route[0] - '0'];
	bool is_default = route[1] == '*';
	CLEANUP(json_drop) json_t *rule = json_object();

	tree_append_text(rule, key, is_default ? "0.0.0.0/0" : route + 1);
	tree_append_text(rule, key, is_default ? "::/0" : NULL);
	EACH_SET (group, wide) {
		if (location_contains(wide->route, route))
			tree_append_text(rule, "regions", wide->region);
		if (group->plan.is_unhealthy && tree_get(rule, "regions"))
			break;
	}
	if (!tree_get(rule, "regions"))
		return;
	JSON_EACH (earlier, tree_get(steer, "overrides")) {
		if (tree_get(earlier, key) &&
		    json_equal(tree_get(earlier, "regions"), tree_get(rule, "regions"))) {
			tree_append_text(earlier, key, route + 1);
			return;
		}
	}
	tree_append(steer, "overrides", json_incref(rule));
}

static void add_location_rules(json_t *steer, const struct route53_set *set)
{
	for (size_t i = 0; i < ARRAY_LEN(not_in_asia); i++) {
		if (strcmp(set->route, "2AS") == 0 ||
		    strcmp(set->route, not_in_asia[i].continent) == 0)
			add_location_rule(steer, set->group, not_in_asia[i].country);
	}
	add_location_rule(steer, set->group, set->route);
}

static void note_set_differences(struct route53 *r53, const struct route53_set *set,
				 enum route53_policy policy)
{
	const struct route53_group *group = set->group;
	const struct route53_answer *answer = &set->answer;
	const json_t *check = answer->check.config;
	const struct {
		bool applies;
		const char *text;
	} notes[] = {
		{ policy == ROUTE53_WEIGHTED, "weights divide client networks, not queries, so one "
					      "resolver keeps getting the same answer" },
		{ policy == ROUTE53_LATENCY, "latency becomes distance: a client gets the AWS "
					     "region that is geographically nearest" },
		{ !set->region, "a set whose health check is disabled and inverted is left out, "
				"even when all other sets are down" },
		{ answer->host && answer->evaluates_target && answer->check.kind == CHECK_HEALTHY,
		  "EvaluateTargetHealth of an AWS resource becomes the default probe, a TCP "
		  "connect to ports 80 and 443, which misses a load balancer without healthy "
		  "targets; give the endpoint `probe: {path: /health}`" },
		{ answer->host && answer->evaluates_target && answer->check.kind == CHECK_PROBED,
		  "only the health check is probed, not EvaluateTargetHealth of the AWS resource; "
		  "make sure that the `probe` goes through that resource" },
		{ json_is_false(tree_get(check, "EnableSNI")) &&
			  strcasestr(tree_text(check, "Type"), "HTTPS") &&
			  *tree_text(check, "FullyQualifiedDomainName"),
		  "EnableSNI is false, but the probe sends its `host` as SNI; make sure that the "
		  "server accepts that name" },
		{ answer->ttl_s > group->plan.ttl_s || !answer->ttl_s,
		  "a steered name has one TTL, from 1 s to 1 day, so it gets the lowest of its "
		  "sets within that range" },
		{ answer->records && answer->records->n_values > ROUTE53_MAX_ANSWERS,
		  "a steered answer has at most 8 of a set's addresses" },
		{ answer->nested && !route53_is_address(group),
		  "an alias between routed CNAME records adds one CNAME to the answer" },
	};

	for (size_t i = 0; i < ARRAY_LEN(notes); i++) {
		if (notes[i].applies)
			route53_note(r53, group, notes[i].text);
	}
	if (answer->check.kind == CHECK_UNTRANSLATED)
		route53_report(r53, set, FINDING_ERROR, answer->check.error);
}

static json_t *add_steered_name(struct route53 *r53, const struct route53_group *source,
				const char *name, uint32_t ttl_s)
{
	const char *ttl = import_printf(&r53->import, "%us", ttl_s);

	return tree_append(r53->import.config, "steer",
			   TREE_OF(TREE_SOURCE,
				   import_printf(&r53->import, "%s %s", source->name, source->type),
				   "name", name, "policy", "failover", "ttl", ttl, "failover_ttl",
				   ttl));
}

static void add_answer_keys(struct route53 *r53, json_t *steer, const struct route53_group *group,
			    bool is_cname)
{
	EACH_SET (group, set) {
		const struct route53_answer *answer = &set->answer;
		if (group->policy == ROUTE53_MULTIVALUE || (answer->host && !is_cname) ||
		    (answer->records && answer->records->n_values > 1))
			tree_set_text(steer, "answers",
				      import_printf(&r53->import, "%d", ROUTE53_MAX_ANSWERS));
		if (!answer->records && set->region && group->plan.is_merged && !is_cname)
			tree_set_text(steer, "flatten", "true");
	}
}

/* `merged` is NULL, or the other family's group if it routes alike. */
static void add_group_policy(struct route53 *r53, json_t *steer, const struct route53_group *group,
			     const struct route53_group *merged)
{
	static const char *const policies[ROUTE53_CIDR + 1] = { [ROUTE53_WEIGHTED] = "weighted",
								[ROUTE53_LATENCY] = "nearest",
								[ROUTE53_GEOLOCATION] =
									"geolocation" };
	enum route53_policy policy = group->plan.is_routed ? group->policy : ROUTE53_SIMPLE;
	const struct route53_set *twin = merged ? merged->sets : NULL;

	r53->needs_geography |= policy == ROUTE53_LATENCY || policy == ROUTE53_GEOLOCATION;
	tree_set_text(steer, "policy", policies[policy]);
	add_answer_keys(r53, steer, group, group->plan.is_cname);
	if (merged)
		add_answer_keys(r53, steer, merged, group->plan.is_cname);
	EACH_SET (group, set) {
		note_set_differences(r53, set, policy);
		if (set->region && policy == ROUTE53_WEIGHTED)
			tree_set_entry(steer, "weights", set->region, set->route);
		if (set->region && policy == ROUTE53_GEOLOCATION)
			add_location_rules(steer, set);
	}
	tree_set(steer, "endpoints", json_object());
	EACH_SET (group, set) {
		bool has_endpoints = set->region && set->first_in_region == set;
		if (has_endpoints)
			add_set_endpoints(r53, steer, set->region, set);
		if (!twin)
			continue;
		note_set_differences(r53, twin, policy);
		if (has_endpoints && twin->answer.records)
			add_set_endpoints(r53, steer, set->region, twin);
		twin = twin->next;
	}
}

static void steer_cname_group(struct route53 *r53, struct route53_group *group)
{
	const char *name = route53_steered_name(r53, group);
	const struct route53_group *rules = group;

	/* A CNAME cannot be flattened, so a simple alias gets a copy of its target's rules. */
	while (!group->plan.is_nested && !rules->plan.is_routed && rules->sets->answer.nested)
		rules = rules->sets->answer.nested;
	add_group_policy(r53, add_steered_name(r53, group, group->name, rules->plan.ttl_s), rules,
			 NULL);
	if (name != group->name)
		add_group_policy(r53, add_steered_name(r53, group, name, rules->plan.ttl_s), rules,
				 NULL);
}

void route53_steer(struct route53 *r53, struct route53_group *group)
{
	struct route53_group *other = route53_other_family(r53, group),
			     *families[] = { group, other };
	json_t *parent = NULL;

	if (!route53_is_address(group)) {
		steer_cname_group(r53, group);
		return;
	}
	bool has_helper = route53_steered_name(r53, group) != group->name;
	bool is_cname = group->plan.is_cname && route53_allows_cname(r53, group);
	if (has_helper) {
		parent = add_steered_name(r53, group, group->name,
					  MAX(group->plan.ttl_s, other ? other->plan.ttl_s : 0));
		tree_set_text(parent, "flatten",
			      group->plan.is_merged && !is_cname ? "true" : NULL);
		tree_set(parent, "endpoints", json_object());
	}
	for (size_t i = 0; i < (other && !group->plan.is_merged ? 2 : 1); i++) {
		const char *name = route53_steered_name(r53, families[i]);
		add_group_policy(r53,
				 add_steered_name(r53, families[i], name, families[i]->plan.ttl_s),
				 families[i], group->plan.is_merged ? other : NULL);
		if (parent)
			add_region_endpoint(
				parent, ONLY_REGION,
				TREE_OF("address", name, "family",
					is_cname ? NULL : endpoint_family_of(families[i]),
					"evaluate_target_health", "false"));
	}
}
