/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_status: registers the edge's admin routes, and serves /status. Strings from the
 * configuration are valid UTF-8, because libyaml checks them.
 */
#include "edge/control/control_priv.h"

#include "cluster/agent/cluster.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "core/base/version.h"
#include "core/conf/conf_tolerate.h"
#include "core/tls/skipped_certs.h"

static json_t *edge_services_json(const struct edge_control *control)
{
	json_t *services = json_array();

	for (size_t i = 0; i < control->env.config->edge->n_services; i++) {
		struct service_report report = edge_service_report(control, i);
		json_array_append_new(
			services, json_pack("{s:s, s:s, s:i, s:i, s:i}", "name", report.name,
					    "health", health_state_name(report.health), "share_pct",
					    (int)report.share_pct, "origins", (int)report.n_origins,
					    "origins_up", (int)report.n_origins_up));
	}
	return services;
}

/* The number of the last purge applied from each source. */
static json_t *purge_sources_json(const struct purge_sources *sources)
{
	json_t *all = json_object();

	for (size_t i = 0; all && i < sources->n; i++) {
		const struct purge_source *source = &sources->at[i];
		json_object_set_new(all, source->name, json_integer((json_int_t)source->number));
	}
	return all;
}

static json_t *stores_json(const struct edge_control *control)
{
	const struct edge_config *config = control->env.config;
	json_t *stores = json_array();

	for (size_t i = 0; i < config->edge->n_stores; i++) {
		struct cache_stats stats;
		cache_stats(config->caches[i], &stats);
		json_array_append_new(
			stores,
			json_pack("{s:s, s:I, s:I, s:I, s:I, s:I, s:o}", "name",
				  config->edge->stores[i].name, "objects",
				  (json_int_t)stats.n_objects, "bytes", (json_int_t)stats.bytes,
				  "evicted", (json_int_t)stats.n_evicted, "flights",
				  (json_int_t)stats.n_inflight, "purges",
				  (json_int_t)stats.position, "sources",
				  purge_sources_json(cache_purge_sources(config->caches[i]))));
	}
	return stores;
}

static void on_edge_status_route(struct admin_request *request, void *arg)
{
	const struct edge_control *control = arg;
	const struct node_conf *node = &control->env.config->edge->node;
	const struct view *view = control->daemon.view;
	CLEANUP(json_drop)
	json_t *root = json_pack("{s:s, s:s, s:s, s:s, s:s, s:b, s:o, s:o}", "program",
				 "meridian-edge", "version", MERIDIAN_VERSION, "commit",
				 version_commit, "node", node->name, "region", node->region,
				 "draining", edge_is_draining(&control->env), "pools",
				 edge_pools_json(control), "services", edge_services_json(control));

	if (root) {
		json_object_set_new(
			root, "invalid_entries",
			skipped_certs_append(conf_tolerate_list(control->env.config->conf)));
		json_object_set_new(root, "catching_up",
				    json_boolean(control->env.drain_causes & DRAIN_TO_CATCH_UP));
		json_object_set_new(root, "stores", stores_json(control));
		json_object_set_new(root, "probes", prober_to_json(control->prober));
		json_object_set_new(root, "drill_fault",
				    fault_injector_to_json(control->daemon.faults));
		json_object_set_new(root, "busy_permille",
				    utilization_to_json(&control->utilization,
							&control->env.config->edge->node.capacity));
		json_object_set_new(root, "certificates", edge_certificates_json(control));
		json_object_set_new(root, "rescue", edge_rescue_json(control));
		json_object_set_new(root, "primary", primary_publish_json(&control->primary));
		json_object_set_new(root, "shared_cache", owner_publish_json(&control->owners));
	}
	if (root && view)
		json_object_set_new(root, "view", view_to_json(view));
	admin_reply_json(request, TAKE(root));
}

void edge_admin_add_routes(struct admin *admin, struct edge_control *control)
{
	admin_route_add(admin, "/status", ADMIN_GET, on_edge_status_route, control,
			"this edge, its origins and the cluster, as JSON");

	edge_pools_add_routes(admin, control);
	admin_purge_add_route(&control->admin_purge);
	admin_route_share(admin, "/status", 0);
	admin_route_share(admin, "/pools", 0);
}
