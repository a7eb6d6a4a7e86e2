/* SPDX-License-Identifier: Apache-2.0
 *
 * layers_sample: a daemon's root section in small, for the tests and the fuzz target of composing.
 */
#pragma once

#include "core/conf/common_conf.h"
#include "core/conf/conf_layers.h"
#include "core/process/process_conf.h"

struct layered_service {
	const char *name, *body, *secret, *file, *log;
	const char **hosts;
	size_t n_hosts;
	struct addr address;
	const char *origin;
	struct layered_header {
		const char *name, *value;
	} * set;
	size_t n_set;
};

struct layered_root {
	struct layered_node {
		const char *name, *region, *zone;
		struct addr *addresses;
		size_t n_addresses;
	} node;
	struct layered_cluster {
		struct addr listen, advertise;
		const char *identity;
	} cluster;
	struct log_section log;
	struct process_section process;
	uint32_t workers;
	const char *note, *state_directory;
	struct layered_service *services;
	size_t n_services;
	struct conf_layer_keys layers;
};

/* clang-format off */
#define LAYERED_SECTION(name_, type_, ...) \
	static const struct conf_key name_##_keys[] = { __VA_ARGS__, CONF_END }; \
	static const struct conf_section name_ = { .name = #name_, .struct_size = sizeof(type_), .keys = name_##_keys }
LAYERED_SECTION(layered_node, struct layered_node,
	CONF_STRING(struct layered_node, name, CONF_OPTIONAL, NULL, ""),
	CONF_STRING(struct layered_node, region, CONF_OPTIONAL, NULL, ""),
	CONF_STRING(struct layered_node, zone, CONF_OPTIONAL, NULL, ""),
	CONF_LIST_OF(struct layered_node, addresses, n_addresses, CONF_TYPE_IP, CONF_OPTIONAL, ""));
LAYERED_SECTION(layered_cluster, struct layered_cluster,
	CONF_SCALAR(struct layered_cluster, CONF_TYPE_LISTEN, listen, CONF_OPTIONAL, ""),
	CONF_SCALAR(struct layered_cluster, CONF_TYPE_ADDRESS, advertise, CONF_OPTIONAL, ""),
	CONF_PATH(struct layered_cluster, identity, CONF_OPTIONAL, NULL, ""));
LAYERED_SECTION(layered_header, struct layered_header,
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct layered_header, value) });
LAYERED_SECTION(layered_service, struct layered_service,
	CONF_STRING(struct layered_service, name, CONF_REQUIRED, NULL, ""),
	CONF_TEMPLATE(struct layered_service, body, CONF_OPTIONAL, NULL, ""),
	CONF_STRING(struct layered_service, secret, CONF_OPTIONAL, NULL, ""),
	CONF_PATH(struct layered_service, file, CONF_OPTIONAL, NULL, ""),
	CONF_OUTPUT_PATH(struct layered_service, log, CONF_OPTIONAL, NULL, ""),
	CONF_LIST_OF(struct layered_service, hosts, n_hosts, CONF_TYPE_STRING, CONF_OPTIONAL, ""),
	CONF_SCALAR(struct layered_service, CONF_TYPE_ADDRESS, address, CONF_OPTIONAL, ""),
	{ .name = "origin", .type = CONF_TYPE_ENDPOINT, CONF_AT(struct layered_service, origin), .allows_socket = true, .help = "" },
	CONF_MAP(struct layered_service, set, n_set, &layered_header, ""));
static const struct conf_key layered_keys[] = {
	CONF_SECTION(struct layered_root, node, &layered_node, CONF_OPTIONAL, ""),
	CONF_SECTION(struct layered_root, cluster, &layered_cluster, CONF_OPTIONAL, ""),
	CONF_SECTION(struct layered_root, log, &log_section, CONF_OPTIONAL, ""),
	CONF_SECTION(struct layered_root, process, &process_section, CONF_OPTIONAL, ""),
	CONF_COUNT(struct layered_root, workers, 1, 64, "1", ""),
	CONF_STRING(struct layered_root, note, CONF_OPTIONAL, NULL, ""),
	CONF_PATH(struct layered_root, state_directory, CONF_OPTIONAL, NULL, ""),
	CONF_NAMED_LIST(struct layered_root, services, n_services, &layered_service, CONF_OPTIONAL, ""),
	CONF_LAYER_KEYS(struct layered_root),
	CONF_END
};
static const struct conf_layers layered_layers = {
	.file_name = "edge.yaml", .listen_key = "note", .content_key = "services",
	.idle_keys = (const char *const[]){ "workers", NULL },
};
static const struct conf_section layered_section = {
	.name = "layered", .struct_size = sizeof(struct layered_root), .keys = layered_keys,
	.layers = &layered_layers,
};
/* clang-format on */

/* A managed member's file, without `rollout`. */
#define LAYERED_LOCAL                                                                              \
	"node: {name: a, region: eu}\ncluster: {identity: host/identity}\n"                        \
	"state_directory: host/state\n"
