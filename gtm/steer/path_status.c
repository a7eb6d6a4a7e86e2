/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/steer/path_status.h"

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"
#include "gtm/steer/table_rows.h"

static const char *path_cause(size_t n_lossy, size_t n)
{
	if (n_lossy == 0)
		return "cannot reach";
	return n_lossy == n ? "lose packets to" : "cannot reach or lose packets to";
}

void path_status_report(const struct rtt_store *rtts, const struct steer_conf *conf,
			struct problem_list *list)
{
	for (size_t i = 0; i < conf->n_regions; i++) {
		const struct path_summary *summary = rtt_store_path_summary(rtts, i);
		CLEANUP(buf_fini) struct buf names;
		char text[PREFIX_TEXT_MAX];

		buf_init(&names, (size_t)2 * PATH_MAX_LISTED * PREFIX_TEXT_MAX);
		if (!summary->n_moved ||
		    100 * summary->n_moved < PATH_WARNING_PCT * summary->n_seen)
			continue;
		for (size_t k = 0; k < PATH_MAX_LISTED && summary->listed[k]; k++) {
			const struct prefix prefix = net_prefix(summary->listed[k]);

			buf_printf(&names, "%s%s", k ? ", " : "", prefix_text(&prefix, text));
		}
		if (summary->n_moved > PATH_MAX_LISTED)
			buf_printf(&names, " and %zu more", summary->n_moved - PATH_MAX_LISTED);
		problem_add(
			list, PROBLEM_WARNING, "steering",
			"Clients in %.*s %s region %s, so DNS sends them to other regions: check "
			"the routes between their carrier and that region",
			(int)names.len, (const char *)names.at,
			path_cause(summary->n_lossy, summary->n_moved), conf->regions[i].name);
	}
}

static json_t *path_step_text(const struct rtt_network *network, const char *region, int32_t now_s)
{
	const struct path_fault *fault = network->fault;
	const struct prefix prefix = net_prefix(network->key);
	char text[PREFIX_TEXT_MAX], state[96] = "the GTM is retrying it (exploration)";

	if (fault->phase == PATH_AVOIDED)
		snprintf(state, sizeof(state), "it is ranked last, and is retried in %d s",
			 MAX(fault->retry_s - now_s, 0));
	if (fault->phase == PATH_PROBATION)
		snprintf(state, sizeof(state), "they arrive there again, and it has its rank back");
	return json_sprintf("clients in %s %s %s, and were moved %d s ago%s; %s",
			    prefix_text(&prefix, text),
			    fault->is_loss ? "lost packets to" : "stopped arriving in", region,
			    now_s - fault->moved_s,
			    fault->is_confirmed ? "" : " (none has arrived elsewhere yet)", state);
}

void path_status_explain(json_t *explanation, const struct steer_table *table, size_t name,
			 const struct client_net *client, const struct rtt_store *rtts, mono_t now)
{
	const struct steer_row *row = &table->rows[name];

	if (!row->known)
		return;
	const struct steer_route route =
		steer_route(table, name, steer_family_of(table, row, DNS_TYPE_HTTPS), client);
	if (!route.leaf || route.leaf->impaired == NO_REGION)
		return;
	const struct client_net located =
		route.is_by_resolver ? client_net_resolver(client) : *client;
	const struct rtt_network *network =
		rtts ? rtt_store_find_moved(rtts, client_net_ip(&located)) : NULL;
	json_t *ttl_s = json_object_get(json_object_get(explanation, "answer"), "ttl_s");

	json_integer_set(ttl_s, MIN(json_integer_value(ttl_s), PATH_TTL_S));
	if (network)
		json_array_insert_new(
			json_object_get(explanation, "steps"), 1,
			json_pack("{s:s, s:o}", "step", "path", "text",
				  path_step_text(network,
						 table->conf->regions[network->fault->region].name,
						 rtt_clock_s(now))));
}
