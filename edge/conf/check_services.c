/* SPDX-License-Identifier: Apache-2.0
 *
 * check_services: `services`, and the pages of errors. Their routes: check_routes.c.
 */
#include "cluster/model/service_limits.h"
#include "edge/conf/check_priv.h"
#include "edge/conf/spelling.h"

void error_pages_check(struct conf *conf, const struct error_page_conf *pages, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (!pages[i].file == !pages[i].body)
			conf_fault(conf, &pages[i].status, "expected either \"file\" or \"body\"");
		field_value_check(conf, &pages[i].content_type);
		template_check(conf, &pages[i].body);
	}
}

/* A name, an IP, "*.name" or "*". */
static bool host_ok(struct span host)
{
	return span_eq(host, SPAN_LIT("*")) || is_host_pattern(host);
}

static void hosts_check(struct conf *conf, const struct service_conf *service, struct name **hosts)
{
	for (size_t i = 0; i < service->n_hosts; i++) {
		const char **host = &service->hosts[i];
		if (!*host)
			continue;
		spelling_fix_host(conf, host);
		if (!host_ok(span_str(*host)))
			conf_fault(conf, host, "\"%s\" is not a valid host: %s", *host,
				   spelling_host_advice(*host)
					   ?: "expected a name without port, \"*.example.com\" or "
					      "\"*\"");
		else if (!name_add(conf, hosts, span_str(*host)))
			conf_fault(
				conf, host,
				"the host \"%s\" is listed already: a host belongs to one service",
				*host);
	}
	if (service->n_hosts == 0 && (service->n_routes || service->n_pools == 0))
		conf_fault(conf, &service->hosts, "expected at least one host");
}

static bool serves_http(const struct edge_conf *edge)
{
	for (size_t i = 0; i < edge->n_listeners; i++) {
		if (!edge->listeners[i].tcp.set)
			return true;
	}
	return false;
}

/* A cluster member must be able to report all of its services. */
static void report_limits_check(struct conf *conf, const struct edge_conf *edge)
{
	size_t n_bytes = 0;

	for (size_t i = 0; i < edge->n_services; i++) {
		const char *const *name = &edge->services[i].name;

		if (!*name || !(*name)[0])
			continue;
		n_bytes += service_report_bytes(*name);
		if (!service_report_name_is_valid(*name))
			conf_fault(conf, name,
				   "in a cluster, a service name is limited to %d printable ASCII "
				   "characters; this one has %zu bytes: rename the service",
				   SERVICE_REPORT_MAX_NAME_BYTES, strlen(*name));
	}
	if (edge->n_services > SERVICE_REPORT_MAX_SERVICES)
		conf_fault(conf, &edge->services,
			   "%zu services exceed the limit of %d for an edge in a cluster: merge "
			   "services, or spread them over more edges",
			   edge->n_services, SERVICE_REPORT_MAX_SERVICES);
	else if (n_bytes > SERVICE_REPORT_MAX_BYTES)
		conf_fault(
			conf, &edge->services,
			"the health report of %zu services takes %zu bytes (each name plus %d), "
			"and the limit is %d: shorten the names, or spread the services over more "
			"edges",
			edge->n_services, n_bytes, SERVICE_REPORT_ROW_BYTES,
			SERVICE_REPORT_MAX_BYTES);
}

void services_check(struct conf *conf, const struct edge_conf *edge)
{
	CLEANUP(names_free) struct name *names = NULL;
	CLEANUP(names_free) struct name *hosts = NULL;

	for (size_t i = 0; i < edge->n_services; i++) {
		const struct service_conf *service = &edge->services[i];
		name_check(conf, &names, &service->name, "service");
		hosts_check(conf, service, &hosts);
		fields_check(conf, &service->request_headers, FIELDS_OF_REQUEST);
		fields_check(conf, &service->response_headers, FIELDS_OF_RESPONSE);
		polish_check(conf, &service->polish);
		guard_names_check(conf, edge, service->guards, service->n_guards);
		if (service->n_routes || service->n_hosts)
			routes_check(conf, edge, service);
		for (size_t j = 0; j < service->n_pools; j++)
			pool_name_check(conf, edge, &service->pools[j]);
	}
	if (edge->cluster.set)
		report_limits_check(conf, edge);
	if (edge->n_services == 0 && serves_http(edge))
		conf_fault(conf, &edge->services,
			   "expected at least one service, because there is an HTTP listener");
}
