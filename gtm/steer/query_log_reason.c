/* SPDX-License-Identifier: Apache-2.0
 *
 * query_log_reason: if the client did not get its first choice, the word says what is wrong with
 * that region. Otherwise it says what made the region the first choice.
 */
#include "gtm/steer/query_log_reason.h"

#include <stdio.h>

#include "core/base/obj.h"
#include "gtm/steer/table_rows.h"

static const char *ranking_word(const struct steer_table *table, enum steer_policy policy,
				const struct steer_route *route)
{
	static const char *const exceptions[] = { [STEER_BY_OVERRIDE] = "override",
						  [STEER_BY_GEOFENCE] = "geofence",
						  [STEER_BY_PIN] = "pin",
						  [STEER_BY_EXPLORATION] = "exploration" };

	if (route->by != STEER_BY_POLICY)
		return exceptions[route->by];
	if (!route->leaf)
		return policy == STEER_WEIGHTED ? "weight" : policy == STEER_ALL ? "all" : "order";
	const struct prox_leaf *base = prox_map_base(table->decision->map, route->leaf);
	const uint8_t *unmeasured = base->rankings + (route->order.at - route->leaf->rankings);

	if (memcmp(unmeasured, route->order.at, route->order.len) != 0)
		return "latency";
	return policy == STEER_NEAREST && base->is_known ? "distance" : "order";
}

static const char *skipping_word(const struct steer_row *row, uint8_t region,
				 enum steer_family family)
{
	const struct site_status *status = &row->statuses[region];

	if (status->is_out)
		return "drain";
	if (status->is_error_limited)
		return "errors";
	if (!status->is_up)
		return "failover";
	if (!status->why_limited || !row->sites[region].families[family].n_edges)
		return "no-address";
	if (status->admits.own_permille < status->admits.rest ||
	    status->admits.rest == ALL_PERMILLE)
		return "spillover";
	return status->is_partly_out ? "drain" : "slow-start";
}

/* Regions without the service are passed over: they are no client's choice. */
static uint8_t first_known_region(const struct steer_row *row, struct span order)
{
	for (size_t i = 0; i < order.len; i++) {
		if (order.at[i] < STEER_MAX_REGIONS && (row->known & region_bit(order.at[i])))
			return order.at[i];
	}
	return NO_REGION;
}

static uint8_t preferred_region(const struct steer_table *table, const struct steer_row *row,
				const struct steer_route *route)
{
	uint8_t first = first_known_region(row, route->missed);

	if (first != NO_REGION || route->region == table->everywhere)
		return first;
	return first_known_region(row, route->order);
}

/* True if the client's network has been moved away from the region that geography gives it. */
static bool avoids_first_region(const struct steer_table *table, const struct steer_row *row,
				const struct steer_route *route)
{
	const struct prox_leaf *leaf = route->leaf;

	if (!leaf || leaf->impaired == NO_REGION || leaf->impaired == route->region)
		return false;
	const uint8_t *unmeasured = prox_map_base(table->decision->map, leaf)->rankings +
				    (route->order.at - leaf->rankings);

	return first_known_region(row, span_of(unmeasured, route->order.len)) == leaf->impaired;
}

struct steer_reason steer_reason_of(const struct steer_table *table, size_t name, uint16_t type,
				    const struct client_net *client)
{
	const struct steer_name_conf *conf = &table->conf->names[name];
	const struct steer_row *row = &table->rows[name];
	enum steer_family family = steer_family_of(table, row, type);
	const struct steer_route route = steer_route(table, name, family, client);
	uint8_t first = preferred_region(table, row, &route);
	struct steer_reason reason = { .is_diverted = true,
				       .is_by_resolver = route.is_by_resolver };

	if (route.rule)
		reason.rule = (size_t)(route.rule - geo_rules_list(conf->overrides)) + 1;
	if (route.region >= 0)
		reason.region = route.region == table->everywhere
					? "all"
					: table->conf->regions[route.region].name;
	if (steer_route_is_prohibited(conf, row, &route)) {
		reason.word = "geofence-refused";
	} else if (!row->known || (route.fails_open && route.region < 0)) {
		reason.word = conf->n_fallback ? "fallback" : "no-service";
	} else if (route.region < 0) {
		reason.word = conf->policy == STEER_GEOLOCATION ? "no-rule" : "nodata";
		reason.is_diverted = false;
	} else if (row->fail_open || route.fails_open) {
		reason.word = "fail-open";
	} else if (first != NO_REGION && first != route.region) {
		reason.word = skipping_word(row, first, family);
		reason.skipped = table->conf->regions[first].name;
	} else if (avoids_first_region(table, row, &route)) {
		reason.word = "path";
		reason.skipped = table->conf->regions[route.leaf->impaired].name;
	} else {
		reason.word = ranking_word(table, conf->policy, &route);
		reason.is_diverted = route.by == STEER_BY_EXPLORATION;
	}
	return reason;
}

bool steer_reason_nested(const struct steer_table *table, size_t name, uint16_t type,
			 const struct client_net *client, char *text)
{
	bool is_diverted = false;
	size_t len = 0;

	if (text)
		text[0] = '\0';
	for (int32_t next;
	     (next = steer_nested_name(table, name, type, client)) != ZONE_NO_STEER;) {
		name = (size_t)next;
		const struct steer_reason reason = steer_reason_of(table, name, type, client);

		is_diverted |= reason.is_diverted;
		if (text && len < STEER_NESTED_TEXT_MAX)
			len += (size_t)snprintf(text + len, STEER_NESTED_TEXT_MAX - len,
						"%s%s:%s:%s", len ? "," : "",
						table->conf->names[name].name, reason.region ?: "-",
						reason.word);
	}
	return is_diverted;
}
