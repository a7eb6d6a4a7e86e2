/* SPDX-License-Identifier: Apache-2.0
 *
 * discover_conf: an origin's keys. They are not in edge/conf, as discovered lists use them too.
 */
#include "edge/discover/discover_conf.h"

/* clang-format off */
#define ORIGIN_SETTING_KEYS \
	CONF_COUNT (struct origin_conf, weight, 0, 10000, "1", "The origin's share of the requests, relative to the other weights. 0 drains the origin: only clients with a sticky session still reach it."), \
	CONF_COUNT (struct origin_conf, max_connections, 0, 1000000, "0", "The maximum number of requests in flight to this origin, across all workers and HTTP/2 streams. When all origins are at their limit, requests wait in `queue`. 0 means no limit."), \
	CONF_BOOL  (struct origin_conf, backup, "false", "Makes this a backup server, which is used only when every other origin is down or has already been tried for the request."), \
	CONF_STRING(struct origin_conf, zone, CONF_OPTIONAL, CONF_NO_INITIAL, "The origin's availability zone. Origins in `node.zone` are preferred. An origin without a zone counts as local.")

static const struct conf_key origin_keys[] = {
	{ .name = "address", .type = CONF_TYPE_ENDPOINT, CONF_AT(struct origin_conf, address), .required = true, .allows_socket = true,
	  .help = "The origin's `host:port`, or `unix:PATH` for a Unix domain socket. Each address of a host name becomes a separate origin." },
	CONF_COUNT(struct origin_conf, check_port, 0, 65535, "0", "The port of this origin's health check, for origins that are checked on different ports. 0 uses `health_check.port`, or else the origin's own port."),
	ORIGIN_SETTING_KEYS,
	CONF_END
};
const struct conf_section origin_section = {
	.name = "pools[].origins[]", .struct_size = sizeof(struct origin_conf), .keys = origin_keys,
	.help = "An origin: an upstream or backend server of the application.",
};

/* A registry must not be able to expose a local socket, such as the admin API's or Docker's. */
static const struct conf_key discovered_origin_keys[] = {
	CONF_SCALAR(struct origin_conf, CONF_TYPE_ENDPOINT, address, CONF_REQUIRED, "The origin's `host:port`."),
	ORIGIN_SETTING_KEYS,
	CONF_END
};
const struct conf_section discovered_origin_section = {
	.name = "pools[].origins[]", .struct_size = sizeof(struct origin_conf), .keys = discovered_origin_keys,
	.help = "An origin from service discovery.",
};

static const struct conf_key origin_list_keys[] = {
	CONF_LIST(struct origin_list_conf, origins, n_origins, &discovered_origin_section, CONF_REQUIRED, "The origins that the file adds to the pool."),
	CONF_END
};
const struct conf_section origin_list_section = {
	.name = "a list of servers", .struct_size = sizeof(struct origin_list_conf), .keys = origin_list_keys,
	.help = "The contents of a file that `discover.file` watches.",
};
/* clang-format on */
