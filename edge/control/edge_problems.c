/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_problems: it runs every few seconds, so only a pool with a fault is converted to JSON.
 */
#include "edge/control/edge_problems.h"

#include "daemon/problems/expiry.h"
#include "daemon/problems/proxy_problems.h"
#include "edge/acme/manager.h"
#include "edge/control/control_priv.h"
#include "edge/http/edge_metrics_list.h"

/* Only a request that succeeds resets the count, and an idle origin gets none. */
static bool has_failed_lately(const struct origin_stats *stats)
{
	enum { LISTED_MS = 10 * 60 * 1000 };
	const mono_t failed_at = { atomic_load(&stats->failed_at_ns) };

	return atomic_load(&stats->n_failed_in_a_row) >= ORIGIN_MIN_REPORTED_FAILURES &&
	       mono_diff_ms(mono_read(), failed_at) < LISTED_MS;
}

static void edge_problems_report_pool(const struct edge_control *control, size_t number,
				      struct problem_list *list)
{
	const struct origin_pool_info *pool = &control->origins->pools[number];
	const struct discover *discover = origin_watch_discover(control->watch, number);
	/* The services past this limit share one error rate, in which a small one disappears. */
	bool lacks_rates = control->config->edge->n_services > EDGE_METRICS_MAX_SERVICES;
	bool has_fault = pool->panics || pool->n_servers_unresolved || pool->n_origins == 0 ||
			 (discover && discover_report(discover).error[0]);

	for (size_t i = 0; i < pool->n_origins; i++) {
		const struct origin_info *origin = &pool->origins[i];

		if (origin->state == ORIGIN_DOWN || origin->ejection != ORIGIN_ACTIVE ||
		    origin->draining)
			has_fault = true;
		else if ((lacks_rates || !pool->checked) && origin->stats &&
			 has_failed_lately(origin->stats))
			proxy_problems_add_failing_origin(list, pool->name, origin->server);
	}
	if (!has_fault)
		return;
	CLEANUP(json_drop) json_t *json = edge_pool_json(control, number);
	proxy_problems_add_pool(list, json);
}

static void edge_problems_report_certificates(const struct edge_control *control,
					      struct problem_list *list)
{
	const struct edge_certs *certs = control->loader.served;
	CLEANUP(json_drop) json_t *acme = control->acme ? acme_manager_json(control->acme) : NULL;
	int64_t now_s = loop_wall_s(control->loop);

	proxy_problems_add_acme(list, acme);
	for (size_t i = 0; certs && i < certs->n_sets; i++) {
		for (size_t k = 0; certs->sets[i] && k < cert_set_count(certs->sets[i]); k++)
			expiry_report_tls(list, cert_set_at(certs->sets[i], k), "a listener",
					  now_s);
	}
	for (size_t i = 0; i < control->config->edge->n_pools; i++)
		expiry_report_tls(list, control->config->pool_tls[i], "TLS to origins", now_s);
}

bool edge_problems_are_confined(const char *service, void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);

	return outcome_windows_impact(&control->outcomes.windows, service).is_confined;
}

void edge_problems_report(struct problem_list *list, void *arg)
{
	struct edge_control *control = OBJ_CAST(struct edge_control, arg, CONTROL_KIND);

	edge_problems_report_certificates(control, list);
	owner_publish_report(control, list);
	if (!control->daemon.conf.cluster && edge_is_draining(control)) /* otherwise in the view */
		problem_add(list, PROBLEM_INFO, "drain", "Edge {member} is draining");
	if (control->drain_causes & DRAINS_WITHOUT_HITS)
		problem_add(list, PROBLEM_INFO, "drain",
			    "Edge {member} is drained for bad content");
	if (!control->origins)
		return;
	for (size_t i = 0; i < control->config->edge->n_services; i++) {
		const struct service_report report = edge_origin_report(control, i);
		const struct client_impact_verdict impact =
			outcome_windows_impact(&control->outcomes.windows, report.name);

		if (impact.is_slow)
			problem_add(list, impact.is_confined ? PROBLEM_WARNING : PROBLEM_CRITICAL,
				    "slow",
				    "Service %s: Origins answer much later than usual, or clients "
				    "give up waiting: see the access log",
				    report.name);
		if (impact.is_broken)
			problem_add(list, impact.is_confined ? PROBLEM_WARNING : PROBLEM_CRITICAL,
				    "errors",
				    "Service %s: More than 5%% of the responses are cut off by the "
				    "origin, or are gRPC errors: see the access log",
				    report.name);
		proxy_problems_add_service(list, report.name, health_state_name(report.health));
	}
	for (size_t i = 0; i < control->origins->n_pools; i++)
		edge_problems_report_pool(control, i, list);
}
