/* SPDX-License-Identifier: Apache-2.0
 *
 * route53_aliases: follows aliases inside the zone, and decides which groups need routing. An alias
 * to a group with one answer takes over that answer, so only real choices become nested names.
 */
#include "core/geo/cloud_region.h"
#include "ctl/import/route53.h"

enum { AWS_RESOURCE_TTL_S = 60, MAX_STEERED_TTL_S = 86400 };

static void resolve_record_group(struct route53 *r53, struct route53_group *group, unsigned depth);

static bool is_outside_hosted_zone(const struct route53 *r53, const char *name)
{
	while (name && strcmp(name, r53->apex) != 0 && !route53_group(r53, name, "NS"))
		name = route53_parent(name);
	return !name || strcmp(name, r53->apex) != 0;
}

/* A name that does not exist matches the wildcard of its closest encloser (RFC 4592). */
struct route53_group *route53_find_target(struct route53 *r53, const char *name, const char *type)
{
	const char *encloser = name;

	if (is_outside_hosted_zone(r53, name))
		return NULL;
	while (encloser && !json_object_get(r53->index, encloser))
		encloser = route53_parent(encloser);
	if (encloser && encloser != name)
		name = import_printf(&r53->import, "*.%s", encloser);
	return route53_group(r53, name, type);
}

static void inherit_target_answer(struct route53_answer *answer, struct route53_group *target)
{
	const struct route53_answer own = *answer, *inner = &target->sets->answer;
	bool inherits_check = own.evaluates_target && inner->check.kind != CHECK_HEALTHY;

	/* An endpoint has one probe, so two checks need two levels. */
	if (target->n_sets > 1 || target->plan.is_routed ||
	    (inherits_check && own.check.kind != CHECK_HEALTHY)) {
		answer->nested = target;
		answer->ttl_s = target->plan.ttl_s;
		target->plan.is_nested = true;
	} else {
		*answer = *inner;
		answer->evaluates_target &= own.evaluates_target;
		answer->check = inherits_check ? inner->check : own.check;
	}
	if (own.evaluates_target && target->plan.is_unhealthy)
		answer->check = (struct route53_check){ .kind = CHECK_UNHEALTHY };
}

/* Edge-optimized API Gateway, Amplify, AppSync and Cognito domains are CloudFront too. Global
 * Accelerator has the same anycast addresses everywhere. */
static bool is_cdn_alias(const struct route53_set *set)
{
	return word_list_has("Z2FDTNDATAQYW2 Z3RFFRIM2A3IF5",
			     tree_text(set->json, "AliasTarget.HostedZoneId")) ||
	       route53_is_within(set->alias, "cloudfront.net");
}

static void resolve_record_set(struct route53 *r53, struct route53_set *set, unsigned depth)
{
	set->answer = (struct route53_answer){
		.records = set->alias ? NULL : set,
		.check = route53_check_of(r53, set),
		.evaluates_target =
			json_is_true(tree_get(set->json, "AliasTarget.EvaluateTargetHealth")),
		.ttl_s = set->alias ? AWS_RESOURCE_TTL_S : set->ttl_s,
	};
	if (!set->alias)
		return;
	if (is_outside_hosted_zone(r53, set->alias)) {
		set->answer.host = set->alias;
		set->answer.is_cdn =
			word_list_has("A AAAA HTTPS", set->group->type) && is_cdn_alias(set);
		if (route53_is_within(set->alias, r53->apex) &&
		    route53_group(r53, set->alias, set->group->type))
			route53_reject(r53, set,
				       "an NS record hides the alias target %s, and the delegated "
				       "zone may answer differently; copy the target's records",
				       set->alias);
		else if (!route53_is_address(set->group) && !set->answer.is_cdn)
			route53_reject(r53, set,
				       "only A and AAAA aliases can leave the zone; write a CNAME "
				       "to %s, or copy its records",
				       set->alias);
		return;
	}
	struct route53_group *target = route53_find_target(r53, set->alias, set->group->type);
	if (target && depth < IMPORT_MAX_DEPTH)
		resolve_record_group(r53, target, depth + 1);
	if (!target)
		route53_reject(r53, set,
			       "the alias target %s has no record of this type; add one, or remove "
			       "the alias",
			       set->alias);
	else if (target->is_omitted)
		route53_reject(r53, set, "the alias target %s is not translated; fix that first",
			       set->alias);
	else if (target->plan.state != GROUP_RESOLVED)
		route53_reject(r53, set,
			       "the alias to %s is in a loop, or in a chain of more than %d; point "
			       "it at the final name",
			       set->alias, IMPORT_MAX_DEPTH);
	else
		inherit_target_answer(&set->answer, target);
}

static bool group_needs_routing(const struct route53_group *group)
{
	bool has_check = false;

	EACH_SET (group, set)
		has_check |= set->answer.check.kind != CHECK_HEALTHY;
	if (group->n_sets > 1)
		return group->policy != ROUTE53_MULTIVALUE || has_check ||
		       route53_is_address(group) || group->n_sets > ROUTE53_MAX_ANSWERS;
	if (group->policy == ROUTE53_CIDR)
		return strcmp(tree_text(group->sets->json, "CidrRoutingConfig.LocationName"),
			      "*") != 0;
	return group->policy == ROUTE53_GEOLOCATION && strcmp(group->sets->route, "3*") != 0;
}

static void check_group_routing(struct route53 *r53, const struct route53_group *group)
{
	bool has_unhealthy = false;

	if (!word_list_has("A AAAA CNAME", group->type))
		route53_reject(r53, group->sets,
			       "only A, AAAA and CNAME records can be routed; keep one set, or "
			       "route a CNAME between names that have these records");
	else if (group->policy == ROUTE53_GEOPROXIMITY)
		route53_reject(r53, group->sets,
			       "geoproximity routing is not translated; use `policy: nearest` with "
			       "a `location` for each region, which has no bias");
	else if (group->policy == ROUTE53_CIDR)
		route53_reject(
			r53, group->sets,
			"CIDR routing is not translated; use `policy: geolocation`, with the "
			"networks from `aws route53 list-cidr-blocks` in `overrides[].clients`");
	EACH_SET (group, set) {
		bool is_unhealthy = set->answer.check.kind == CHECK_UNHEALTHY;
		has_unhealthy |= is_unhealthy && !group->plan.is_unhealthy;
		if (group->policy == ROUTE53_LATENCY && !cloud_region_find(set->route))
			route53_reject(r53, set,
				       "the location of the region \"%.40s\" is unknown; use "
				       "`policy: nearest`, and give the region a `location`",
				       set->route);
		if (group->policy == ROUTE53_GEOLOCATION && !set->next && has_unhealthy &&
		    (is_unhealthy || strcmp(set->route, "3*") != 0))
			route53_reject(
				r53, set,
				"a location has a disabled and inverted health check, and no "
				"default to fall back to; enable the check, or remove its record");
	}
}

/* A steered name has one TTL, which a nested name can lower. */
static uint32_t steered_group_ttl(const struct route53_group *group)
{
	uint32_t lowest = MAX_STEERED_TTL_S, highest = 1;

	EACH_SET (group, set) {
		highest = MAX(highest, set->answer.ttl_s);
		if (!set->answer.nested || !route53_is_address(group))
			lowest = MIN(lowest, set->answer.ttl_s);
	}
	return lowest ? MIN(lowest, highest) : 1;
}

static void resolve_record_group(struct route53 *r53, struct route53_group *group, unsigned depth)
{
	if (group->is_omitted || group->plan.state != GROUP_NEW)
		return;
	group->plan.state = GROUP_RESOLVING;
	group->plan.is_unhealthy = true;
	EACH_SET (group, set) {
		resolve_record_set(r53, set, depth);
		group->plan.reaches_cdn |=
			set->answer.is_cdn ||
			(set->answer.nested && set->answer.nested->plan.reaches_cdn);
		group->plan.is_unhealthy &= set->answer.check.kind == CHECK_UNHEALTHY;
	}
	group->plan.is_routed = group_needs_routing(group);
	group->plan.ttl_s = steered_group_ttl(group);
	if ((group->plan.is_routed || group->sets->alias) &&
	    is_outside_hosted_zone(r53, group->name) && strcmp(group->type, "NS") != 0)
		route53_reject(r53, group->sets,
			       "an NS record delegates this name; move it to the delegated zone");
	else if (group->plan.is_routed && (route53_is_address(group) || !group->plan.reaches_cdn))
		check_group_routing(r53, group);
	group->plan.state = GROUP_RESOLVED;
}

void route53_resolve(struct route53 *r53)
{
	EACH_GROUP (r53, group)
		group->plan = (struct route53_plan){ .state = GROUP_NEW };
	EACH_GROUP (r53, group)
		resolve_record_group(r53, group, 0);
}
