/* SPDX-License-Identifier: Apache-2.0
 *
 * route53_record_sets: validates the record sets, groups them by name and type, and supplies the
 * zone's own name, SOA and name servers.
 */
#include <stdio.h>

#include "ctl/import/route53.h"

enum { MAX_KEY_BYTES = 1100, MAX_WEIGHT = 255, ADDED_TTL_S = 3600 };

static const char TYPES[] =
	"A AAAA CAA CNAME DS HTTPS MX NAPTR NS PTR SOA SPF SRV SSHFP SVCB TLSA TXT";
static const char SET_FIELDS[] =
	"Name:string Type:string TTL:integer ResourceRecords:array AliasTarget:object "
	"SetIdentifier:string HealthCheckId:string Weight:integer Failover:string Region:string "
	"GeoLocation:object MultiValueAnswer:boolean GeoProximityLocation:object "
	"CidrRoutingConfig:object TrafficPolicyInstanceId:string";

struct route53_group *route53_group_of_source(const struct route53 *r53, const char *source)
{
	const char *type = source ? strchr(source, ' ') : NULL;
	const json_t *at = type ? json_object_getn(r53->index, source,
						   (size_t)(strchrnul(type + 1, ' ') - source))
				: NULL;

	return at ? &r53->groups[json_integer_value(at)] : NULL;
}

struct route53_group *route53_group(const struct route53 *r53, const char *name, const char *type)
{
	char key[MAX_KEY_BYTES];

	(void)snprintf(key, sizeof(key), "%s %s", name, type);
	return route53_group_of_source(r53, key);
}

bool route53_is_address(const struct route53_group *group)
{
	return word_list_has("A AAAA", group->type);
}

struct route53_group *route53_other_family(const struct route53 *r53,
					   const struct route53_group *group)
{
	struct route53_group *other =
		route53_is_address(group)
			? route53_group(r53, group->name, group->type[1] ? "A" : "AAAA")
			: NULL;

	return other && !other->is_omitted ? other : NULL;
}

bool route53_allows_cname(const struct route53 *r53, const struct route53_group *group)
{
	struct span rest = span_str(TYPES), type;
	char key[MAX_KEY_BYTES];

	while (span_cut(&rest, ' ', &type)) {
		(void)snprintf(key, sizeof(key), "%s %.*s", group->name, SPAN_FMT(type));
		const struct route53_group *other = route53_group_of_source(r53, key);

		if (other && !route53_is_address(other) && !other->is_only_ownership &&
		    !other->plan.reaches_cdn)
			return false;
	}
	return !json_object_get(r53->hosts, group->name);
}

/* These records must not point to a CNAME (RFC 2181 10.3, RFC 2782). */
static void note_hosts(struct route53 *r53, const struct route53_group *group)
{
	EACH_SET (group, set) {
		for (size_t i = 0; i < set->n_values && word_list_has("MX NS SRV", group->type);
		     i++) {
			const char *space = strrchr(set->values[i], ' ');
			const char *host =
				route53_name(&r53->import, space ? space + 1 : set->values[i]);

			if (host)
				(void)json_object_set_new_nocheck(r53->hosts, host, json_true());
		}
	}
}

static struct route53_group *find_or_add_group(struct route53 *r53, const char *name,
					       const char *type)
{
	struct route53_group *group = route53_group(r53, name, type);

	if (group)
		return group;
	r53->import.exhausted |=
		json_object_set_new_nocheck(r53->index,
					    import_printf(&r53->import, "%s %s", name, type),
					    json_integer((json_int_t)r53->n_groups)) < 0;
	group = &r53->groups[r53->n_groups++];
	*group = (struct route53_group){ .name = name, .type = type };
	for (; name && !json_object_get(r53->index, name); name = route53_parent(name))
		(void)json_object_set_new_nocheck(r53->index, name, json_null());
	return group;
}

/* ---- one record set; each function returns NULL or an error ---- */

static bool is_code_of(const char *text, size_t min_len, size_t max_len)
{
	size_t len = strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789");

	return !text[len] && len >= min_len && len <= max_len;
}

static const char *read_set_location(struct import *import, struct route53_set *set,
				     json_t *location)
{
	const char *continent = tree_text(location, "ContinentCode"),
		   *country = tree_text(location, "CountryCode");
	const char *subdivision = tree_text(location, "SubdivisionCode");

	if (!*continent && is_code_of(country, 2, 2) && is_code_of(subdivision, 0, 3))
		set->route = *subdivision ? import_printf(import, "0%s-%s", country, subdivision)
					  : import_printf(import, "1%s", country);
	else if (is_code_of(continent, 2, 2) && !*country && !*subdivision)
		set->route = import_printf(import, "2%s", continent);
	else if (!*continent && strcmp(country, "*") == 0 && !*subdivision)
		set->route = "3*";
	else
		return "GeoLocation needs either a ContinentCode or a CountryCode, of two capital "
		       "letters";
	return route53_check_fields(
		import, location, "ContinentCode:string CountryCode:string SubdivisionCode:string");
}

static const char *read_set_policy(struct import *import, struct route53_set *set)
{
	/* In the order of enum route53_policy. */
	static const char *const fields[] = { NULL,
					      "Weight",
					      "Failover",
					      "Region",
					      "GeoLocation",
					      "MultiValueAnswer",
					      "GeoProximityLocation",
					      "CidrRoutingConfig" };
	enum route53_policy policy = ROUTE53_SIMPLE;
	json_t *value = NULL;

	for (size_t i = 1; i < ARRAY_LEN(fields); i++) {
		json_t *field = tree_get(set->json, fields[i]);
		if (!field || json_is_null(field) || json_is_false(field))
			continue;
		if (value)
			return "it has two routing policies; keep one";
		value = field;
		policy = (enum route53_policy)i;
	}
	if (!value != !set->identifier)
		return "a routing policy and a SetIdentifier need each other; export the zone "
		       "again with a current AWS CLI";
	if (set->group->sets && (!value || policy != set->group->policy))
		return "this name and type is listed twice without a common routing policy; remove "
		       "one set";
	set->group->policy = policy;
	if (json_is_string(value))
		set->route = json_string_value(value);
	if (policy == ROUTE53_WEIGHTED)
		set->route = import_printf(import, "%lld", json_integer_value(value));
	if ((uint64_t)json_integer_value(value) > MAX_WEIGHT)
		return "Weight must be from 0 to 255";
	if (policy == ROUTE53_FAILOVER && strcmp(set->route, "PRIMARY") != 0 &&
	    strcmp(set->route, "SECONDARY") != 0)
		return "Failover must be PRIMARY or SECONDARY";
	return policy == ROUTE53_GEOLOCATION ? read_set_location(import, set, value) : NULL;
}

static const char *read_set_data(struct import *import, struct route53_set *set)
{
	json_t *alias = tree_get(set->json, "AliasTarget"),
	       *records = tree_get(set->json, "ResourceRecords");
	const json_t *ttl = tree_get(set->json, "TTL");
	size_t n = json_array_size(records);

	if (*tree_text(set->json, "TrafficPolicyInstanceId"))
		return "the listing lacks the rules of this traffic policy; write them as nested "
		       "steered names from `aws route53 get-traffic-policy`";
	if (json_is_object(alias)) {
		set->alias = route53_name(import, tree_text(alias, "DNSName"));
		if (!set->alias || n || set->group->policy == ROUTE53_MULTIVALUE)
			return "an alias needs a valid DNSName, and neither ResourceRecords nor "
			       "MultiValueAnswer";
		return route53_check_fields(
			import, alias,
			"HostedZoneId:string DNSName:string EvaluateTargetHealth:boolean");
	}
	if (!n || !json_is_integer(ttl) || (uint64_t)json_integer_value(ttl) > INT32_MAX)
		return "expected an AliasTarget, or ResourceRecords and a TTL from 0 to 2147483647";
	if (word_list_has("CNAME SOA", set->group->type) &&
	    (n > 1 || set->group->policy == ROUTE53_MULTIVALUE))
		return "this type takes only one value";
	set->ttl_s = (uint32_t)json_integer_value(ttl);
	set->values = import_alloc(import, n * sizeof(*set->values));
	for (size_t i = 0; set->values && i < n; i++) {
		json_t *record = json_array_get(records, i);
		const char *error = route53_check_fields(import, record, "Value:string");
		set->values[i] =
			route53_value(import, set->group->type, tree_text(record, "Value"));
		if (error || !set->values[i])
			return error ? error
				     : import_printf(import,
						     "invalid Value `%.80s`; check its type, "
						     "quotes and octal escapes",
						     tree_text(record, "Value"));
		set->n_values++;
	}
	return NULL;
}

static const char *insert_set(struct route53_set *set)
{
	struct route53_group *group = set->group;
	bool has_unique_routes = *set->route && group->policy != ROUTE53_WEIGHTED;
	struct route53_set **link = &group->sets;

	if (group->n_sets == ROUTE53_MAX_GROUP_SETS)
		return "too many sets have this name and type; see docs/reference/limits.md";
	EACH_SET (group, other) {
		int order = has_unique_routes ? strcmp(other->route, set->route) : -1;
		if (order == 0 || span_eq(span_str(other->identifier), span_str(set->identifier)))
			return "another set has the same identifier, location or failover role; "
			       "remove one";
		if (order < 0)
			link = &other->next;
	}
	set->next = *link;
	*link = set;
	group->n_sets++;
	return NULL;
}

static void load_record_set(struct route53 *r53, json_t *json, unsigned line)
{
	struct import *import = &r53->import;
	const char *name = route53_name(import, tree_text(json, "Name")),
		   *type = tree_text(json, "Type");
	struct route53_group invalid = { .name = string_at(json, "Name"),
					 .type = string_at(json, "Type") };
	struct route53_set *set = import_alloc(import, sizeof(*set));

	if (!set)
		return;
	*set = (struct route53_set){ .group = &invalid,
				     .json = json,
				     .line = line,
				     .route = "",
				     .identifier =
					     json_string_value(tree_get(json, "SetIdentifier")) };
	if (!name || !word_list_has(TYPES, type) || !is_code_of(type, 1, SIZE_MAX)) {
		route53_reject(r53, set, "%s; write the record in the zone file",
			       name ? "Route 53 has no such Type"
				    : "the Name is not a domain name");
		return;
	}
	set->group = find_or_add_group(r53, name, type);
	const char *error = route53_check_fields(import, json, SET_FIELDS);
	error = error ? error : read_set_policy(import, set);
	error = error ? error : read_set_data(import, set);
	error = error ? error : insert_set(set);
	if (error)
		route53_reject(r53, set, "%s", error);
}

/* ---- the apex ---- */

static const char *find_zone_apex(const struct route53 *r53)
{
	const char *top = NULL;

	EACH_GROUP (r53, group) {
		if (strcmp(group->type, "SOA") == 0)
			return group->name;
		if (!top || strlen(group->name) < strlen(top))
			top = group->name;
	}
	EACH_GROUP (r53, group) {
		if (!top || top[0] == '*' || !route53_is_within(group->name, top))
			return NULL;
	}
	return top;
}

/* Adds a record that is not from the listing. The listing's sets of that name and type go. */
static void supply_record(struct route53 *r53, const char *name, const char *type,
			  const char *value)
{
	struct route53_set *set = import_alloc(&r53->import, sizeof(*set));
	struct route53_group *group = find_or_add_group(r53, name, type);
	const struct route53_set *old = group->is_omitted ? NULL : group->sets;
	size_t n = old && !old->line ? old->n_values : 0;
	const char **values = import_alloc(&r53->import, (n + 1) * sizeof(*values));

	if (!set || !values)
		return;
	for (size_t i = 0; i < n; i++) {
		values[i] = old->values[i];
		if (strcmp(values[i], value) == 0)
			return;
	}
	values[n] = value;
	*set = (struct route53_set){
		.group = group, .route = "", .values = values, .n_values = n + 1
	};
	set->ttl_s = old && old->ttl_s ? old->ttl_s : ADDED_TTL_S;
	*group = (struct route53_group){ .name = name, .type = type, .sets = set, .n_sets = 1 };
}

/* Takes NAME or NAME=IP. Returns NULL or an error. */
static const char *supply_name_server(struct route53 *r53, struct span item)
{
	struct import *import = &r53->import;
	struct span text = SPAN_NONE;

	(void)span_cut(&item, '=', &text);
	const char *name = route53_name(import, import_copy(import, text));
	const char *address = import_copy(import, item),
		   *type = strchr(address, ':') ? "AAAA" : "A";
	if (!name || !route53_parent(name) || strpbrk(name, "\\*/") ||
	    route53_value(import, "A", name) || (item.at && !route53_value(import, type, address)))
		return "expected a full host name, or NAME=IP";
	supply_record(r53, r53->apex, "NS", import_printf(import, "%s.", name));
	if (!route53_is_within(name, r53->apex))
		return item.at ? "the name is outside the zone; remove its address" : NULL;
	struct route53_group *old[] = { route53_group(r53, name, "A"),
					route53_group(r53, name, "AAAA") };
	if (!item.at)
		return old[0] || old[1] ? NULL : "the zone has no address for it; write NAME=IP";
	for (size_t i = 0; i < ARRAY_LEN(old); i++) {
		if (old[i] && old[i]->sets && old[i]->sets->line) {
			route53_report(r53, old[i]->sets, FINDING_WARNING,
				       "replaced by the address in --name-servers");
			old[i]->is_omitted = true;
		}
	}
	supply_record(r53, name, type, route53_value(import, type, address));
	return NULL;
}

static const char *first_apex_value(const struct route53 *r53, const char *type)
{
	const struct route53_group *group = route53_group(r53, r53->apex, type);

	return group && !group->is_omitted && group->sets && group->sets->n_values
		       ? group->sets->values[0]
		       : NULL;
}

static bool supply_apex_records(struct route53 *r53, const char *name_servers)
{
	struct import *import = &r53->import;
	struct span rest = span_str(name_servers), item;
	const struct route53_group *servers = route53_group(r53, r53->apex, "NS");

	for (size_t i = 0; first_apex_value(r53, "NS") && i < servers->sets->n_values; i++) {
		if (r53->allows_private ||
		    strcmp(servers->sets->values[i], "ns-0.awsdns-00.com.") != 0)
			continue;
		route53_report(r53, servers->sets, FINDING_ERROR,
			       "this is a private hosted zone, but the GTM answers every client; "
			       "add --private, and set `dns.listen` to an internal address");
		return false;
	}
	while (span_cut(&rest, ',', &item) && !import->exhausted) {
		const char *error = supply_name_server(r53, span_trim(item));
		if (error) {
			route53_report(r53, NULL, FINDING_ERROR,
				       import_printf(import, "--name-servers \"%.*s\": %s",
						     SPAN_FMT(item), error));
			return false;
		}
	}
	const char *soa = first_apex_value(r53, "SOA"), *server = first_apex_value(r53, "NS");
	if (!name_servers)
		route53_report(
			r53, NULL, FINDING_WARNING,
			server ? "the NS and SOA records still name Amazon's name servers; replace "
				 "them with the GTMs before the cut-over, or use --name-servers"
			       : "the listing has no NS records, so ns.invalid is made up; replace "
				 "it with the GTMs, or use --name-servers");
	if (!server) {
		server = "ns.invalid.";
		supply_record(r53, r53->apex, "NS", server);
	}
	if (!soa)
		route53_report(
			r53, NULL, FINDING_WARNING,
			import_printf(
				import,
				"the listing has no SOA record, so one is made up for %s; a whole "
				"zone has one, so check that no other record is missing",
				r53->apex));
	const char *fields =
		soa ? strchrnul(soa, ' ') : " awsdns-hostmaster. 1 7200 900 1209600 900";
	if (span_starts(span_str(fields), SPAN_LIT(" awsdns-hostmaster.")))
		fields = import_printf(import, " hostmaster%s", strchrnul(fields + 1, ' '));
	if (!soa || name_servers)
		supply_record(r53, r53->apex, "SOA", import_printf(import, "%s%s", server, fields));
	return !import->exhausted;
}

bool route53_load(struct route53 *r53, const char *zone, const char *name_servers)
{
	size_t n = json_array_size(r53->records.items),
	       max_supplied = 2 + span_str(name_servers).len;

	r53->groups = import_alloc(&r53->import, (n + max_supplied) * sizeof(*r53->groups));
	JSON_EACH (check, r53->checks.items) {
		const char *id = tree_text(check, "Id");
		json_t *config = tree_get(check, "HealthCheckConfig"),
		       *known = json_object_get(r53->check_configs, id);
		(void)json_object_set(r53->check_configs, id,
				      known && !json_equal(known, config) ? json_null() : config);
	}
	for (size_t i = 0; i < n && r53->groups; i++) {
		unsigned line = (unsigned)json_integer_value(json_array_get(r53->records.lines, i));
		load_record_set(r53, json_array_get(r53->records.items, i), MAX(line, 1U));
	}
	if (r53->import.exhausted || r53->import.unreadable)
		return false;
	r53->apex = zone ? route53_name(&r53->import, zone) : find_zone_apex(r53);
	if (!n || !r53->apex) {
		route53_report(r53, NULL, FINDING_ERROR,
			       !n     ? "no record sets; give the output of `aws route53 "
					"list-resource-record-sets`"
			       : zone ? "--zone is not a domain name"
				      : "the listing has no SOA record; name the zone with --zone");
		return false;
	}
	EACH_GROUP (r53, group) {
		if (!group->is_omitted && !route53_is_within(group->name, r53->apex))
			route53_reject(r53, group->sets,
				       "it is outside the zone %s; import one zone at a time, and "
				       "check --zone",
				       r53->apex);
		if (!group->is_omitted)
			note_hosts(r53, group);
	}
	route53_merge_ownership(r53);
	return supply_apex_records(r53, name_servers);
}
