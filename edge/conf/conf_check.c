/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_check: what needs more than one key: names that must differ, names that must be there,
 * exactly one of several.
 */
#include <ctype.h>

#include "core/conf/path_check.h"
#include "edge/conf/check_priv.h"
#include "edge/conf/warn.h"
#include "edge/http/header_validation.h"

static void via_check(struct conf *conf, const struct forward_conf *forwarded)
{
	for (const char *at = forwarded->via; at && *at; at++) {
		if (isalnum((unsigned char)*at) || strchr("-._", *at))
			continue;
		conf_fault(conf, &forwarded->via,
			   "\"%s\" is not a valid name for the Via header: use letters, digits, "
			   "\"-\", \"_\" and \".\"",
			   forwarded->via);
		return;
	}
}

/* Names that mean something else here would be taken out and put in by two. */
static void request_id_check(struct conf *conf, const struct forward_conf *forwarded)
{
	const char *const *header = &forwarded->client.request_id_header;
	struct span name = span_str(*header);
	enum http_name id = http_name_lookup(name);

	if (!*header)
		return;
	if (!http_token_is_valid(name))
		conf_fault(conf, header, "\"%s\" is not a valid header name", *header);
	else if (id != HTTP_NAME_OTHER && id != HTTP_NAME_X_REQUEST_ID)
		conf_fault(
			conf, header,
			"the header \"%s\" has another meaning: choose a name such as X-Request-ID",
			*header);
}

static void addresses_check(struct conf *conf, const struct node_conf *node)
{
	char text[IP_TEXT_MAX];

	if (node->name && !node->n_addresses)
		conf_warn(conf, node,
			  "edge %s has no `node.addresses`, so DNS never answers with it and it "
			  "does not count as capacity; set them, unless the GTMs list "
			  "`static_addresses` for its region",
			  node->name);
	for (size_t i = 0; node->name && i < node->n_addresses; i++) {
		if (addr_is_any(&node->addresses[i]))
			conf_warn(conf, &node->addresses[i],
				  "edge %s publishes %s, which no client can connect to; set the "
				  "address that DNS should answer with",
				  node->name, addr_ip_text(&node->addresses[i], text));
	}
}

void edge_conf_check(struct conf *conf, const struct edge_conf *edge)
{
	node_section_check(conf, &edge->node);
	if (edge->cluster.set) {
		cluster_section_check(conf, &edge->cluster.conf);
		cluster_credentials_check(conf, &edge->node, &edge->cluster.conf, ROLE_EDGE);
		addresses_check(conf, &edge->node);
	}
	drills_section_check(conf, &edge->drills, edge->cluster.set);
	for (size_t i = 0; i < edge->resolver.n_servers; i++) {
		if (!addr_port(&edge->resolver.servers[i]))
			conf_warn(conf, &edge->resolver.servers[i],
				  "a name server needs an IP address, and a port other than 0");
	}
	admin_section_check(conf, &edge->admin);
	log_section_check(conf, &edge->log);
	process_section_check(conf, &edge->process);
	path_directory_warn(conf, &edge->state_folder);
	listeners_check(conf, edge);
	acme_check(conf, edge);
	maps_check(conf, edge);
	pools_check(conf, edge);
	stores_check(conf, edge);
	guards_check(conf, edge);
	services_check(conf, edge);
	error_pages_check(conf, edge->error_pages, edge->n_error_pages);
	for (size_t i = 0; i < edge->n_services; i++)
		error_pages_check(conf, edge->services[i].error_pages,
				  edge->services[i].n_error_pages);
	access_logs_check(conf, edge);
	tracing_check(conf, edge);
	via_check(conf, &edge->forwarded);
	request_id_check(conf, &edge->forwarded);
	if (conf_n_errors(conf) > 0)
		return;
	listeners_warn(conf, edge);
	services_warn_ignored(conf, edge);
	maps_warn(conf, edge);
	unused_warn(conf, edge);
}
