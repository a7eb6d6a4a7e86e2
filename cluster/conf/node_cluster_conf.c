/* SPDX-License-Identifier: Apache-2.0
 *
 * node_cluster_conf: the key tables, and the checks that involve more than one key.
 */
#include "cluster/conf/node_cluster_conf.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "cluster/identity/identity.h"
#include "cluster/swim/swim_conf.h"

/* clang-format off */
static const struct conf_key location_keys[] = {
	CONF_REAL(struct node_location, latitude, CONF_REQUIRED, -90, 90, CONF_NO_INITIAL,
		  "The latitude in degrees. North is positive."),
	CONF_REAL(struct node_location, longitude, CONF_REQUIRED, -180, 180, CONF_NO_INITIAL,
		  "The longitude in degrees. East is positive."),
	CONF_END
};
static const struct conf_section location_section = {
	.name = "node.location", .struct_size = sizeof(struct node_location), .keys = location_keys,
	.help = "The member's coordinates, for display only. The dashboard needs none for a region that is named like one of AWS, Google Cloud or Azure. Steering uses `regions[].location` in the GTM's configuration.",
};

static const struct conf_key metric_keys[] = {
	CONF_STRING(struct node_metric, name, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "The name of a metric in this edge's `/metrics`. A gauge is used as it is, and a counter as its rate per second."),
	CONF_STRING(struct node_metric, labels, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "The labels of the series, exactly as they appear between its braces: `pool=\"app\"`. Without it, all series of the metric are summed."),
	CONF_PATH(struct node_metric, file, CONF_OPTIONAL, CONF_NO_INITIAL,
		  "A local file that starts with a number, such as `/proc/loadavg`. The edge reads it every second. Set either `file` or `name`."),
	CONF_REAL(struct node_metric, limit, CONF_REQUIRED, 0.001, 1e15, CONF_NO_INITIAL,
		  "The value of the metric at which the edge's utilization is 100%."),
	CONF_END
};
static const struct conf_section metric_section = {
	.name = "node.capacity.metric", .struct_size = sizeof(struct node_metric), .keys = metric_keys,
	.help = "This section has an effect only on edges. It defines a custom measure of the edge's load, read from one of its Prometheus metrics or from a file. DNS moves clients to other regions as the value approaches `limit`, so choose a value that rises and falls with the edge's traffic.",
};

static const struct conf_key capacity_keys[] = {
	CONF_COUNT(struct node_capacity, requests_per_second, 0, 100000000, "0",
		   "The requests per second at which the edge's utilization is 100%, and its weight within its region. 0 means no limit, and the lowest weight that another edge of the region has."),
	CONF_COUNT(struct node_capacity, connections, 0, 100000000, "0",
		   "The number of open client connections at which the edge's utilization is 100%. 0 means no limit."),
	{ .name = "cpu", .type = CONF_TYPE_COUNT, .offset = offsetof(struct node_capacity, cpu_pct), .suffix = "%",
	  .has_range = true, .min = 0, .max = 100, .initial = "0",
	  .help = "The CPU usage of the worker threads, in percent, at which the edge's utilization is 100%. 0 means no limit." },
	CONF_SECTION_OPTIONAL(struct node_capacity, metric, &metric_section, "A custom metric that also determines the edge's utilization."),
	CONF_END
};
static const struct conf_section capacity_section = {
	.name = "node.capacity", .struct_size = sizeof(struct node_capacity), .keys = capacity_keys,
	.help = "Applies only to edges: each edge declares its capacity in its own edge.yaml, and reports it to the GTMs. DNS moves clients to other regions (spillover) as the load approaches any of the limits below. The edge itself rejects no requests at these limits. See docs/guides/dns/capacity.md.",
};

static const struct conf_key node_keys[] = {
	CONF_STRING(struct node_conf, name, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "The member's name. It is required, except on an edge without `cluster`, where the default is the host name in lower case (or `edge`, if that is not a valid name). In a cluster, it must match the member certificate. A change needs a restart."),
	CONF_STRING(struct node_conf, region, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "The member's region. It is required, except on an edge without `cluster`, where the default is `local`. In a cluster, it must match the member certificate. A change needs a restart."),
	CONF_STRING(struct node_conf, zone, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "The availability zone within the region. An edge prefers origins in the same zone."),
	CONF_SECTION_OPTIONAL(struct node_conf, location, &location_section, "The member's coordinates, for display only. A change needs a restart."),
	{ .name = "addresses", .type = CONF_TYPE_LIST, .offset = offsetof(struct node_conf, addresses),
	  .n_offset = offsetof(struct node_conf, n_addresses), .item = CONF_TYPE_IP,
	  .max_items = MEMBER_MAX_ADDRESSES, .help = "Edges only. The public IP addresses that DNS answers with for this edge. The GTM's `regions[].addresses` must allow them." },
	CONF_SECTION(struct node_conf, capacity, &capacity_section, CONF_OPTIONAL, "Edges only. The edge's capacity, which GTMs use for spillover and to weight the edges of a region."),
	CONF_END
};
const struct conf_section node_section = {
	.name = "node", .struct_size = sizeof(struct node_conf), .keys = node_keys,
	.help = "The name, region, public addresses and capacity of this member.",
};

static const struct conf_key cluster_keys[] = {
	CONF_SCALAR(struct cluster_conf, CONF_TYPE_LISTEN, listen, CONF_REQUIRED,
		    "The IP address and port for gossip, over both UDP and TCP. A wildcard address also needs `advertise`."),
	CONF_SCALAR(struct cluster_conf, CONF_TYPE_ADDRESS, advertise, CONF_OPTIONAL,
		    "The address and port at which other members reach `listen`, for example behind NAT. Without it, `listen` is advertised."),
	{ .name = "join", .type = CONF_TYPE_LIST, .offset = offsetof(struct cluster_conf, join),
	  .n_offset = offsetof(struct cluster_conf, n_join), .item = CONF_TYPE_ENDPOINT,
	  .max_items = 64, .help = "The seed members that this member contacts to join the cluster. It keeps retrying seeds that are not live members." },
	CONF_PATH(struct cluster_conf, keyring, CONF_REQUIRED, CONF_NO_INITIAL,
		  "The keyring file, `cluster.keys`, that `meridianctl cluster init` creates. The member reads it again when it changes."),
	CONF_PATH(struct cluster_conf, identity, CONF_REQUIRED, CONF_NO_INITIAL,
		  "The member's own identity directory, which `meridianctl cluster admit` creates. It must be writable, because the member saves cluster state there."),
	CONF_SECTION(struct cluster_conf, timing, &timing_section, CONF_OPTIONAL,
		     "The timers and limits of the gossip protocol."),
	CONF_BANDWIDTH(struct cluster_conf, "latency_budget", latency_bytes_per_s, 1024, 1024 * 1024, "64KiB",
		  "The bytes per second for reporting client latency measurements. On an edge, it limits the total sent. On a GTM or regional gateway, it limits what is accepted from each edge."),
	CONF_END
};
const struct conf_section cluster_section = {
	.name = "cluster", .struct_size = sizeof(struct cluster_conf), .keys = cluster_keys,
	.help = "Membership in the gossip cluster of edges and GTMs. A change to any of these keys needs a restart. See docs/guides/operations/cluster.md.",
};

static const struct conf_key drills_keys[] = {
	CONF_BOOL(struct drills_conf, allow, "false", "Allows drills to inject faults into this member. On a GTM, it also allows the GTM to coordinate drills."),
	CONF_BOOL(struct drills_conf, supervised, "false", "Declares that a supervisor such as systemd restarts this process, which allows a drill to kill it with SIGKILL."),
	CONF_END
};
const struct conf_section drills_section = {
	.name = "drills", .struct_size = sizeof(struct drills_conf), .keys = drills_keys,
	.help = "Controls whether failover drills may inject faults, such as a simulated crash, into this member. If you set `allow: false` and reload during a drill, the fault on this member ends immediately.",
};
/* clang-format on */

void node_section_check(struct conf *conf, const struct node_conf *node)
{
	const struct node_metric *metric = &node->capacity.metric;

	if (!node->name || !node->region)
		conf_error(conf, node,
			   "\"%s\" is missing: a GTM or a cluster member needs `node: {name: NAME, "
			   "region: REGION}`",
			   node->name ? "region" : "name");
	if (metric->set && !metric->name == !metric->file)
		conf_error(conf, metric, "expected either `name` or `file`");
	if (metric->labels && !metric->name)
		conf_error(conf, &metric->labels,
			   "`labels` has no effect without `name`: set `name`, or remove `labels`");
	if (node->name && !certificate_name_ok(span_str(node->name)))
		conf_error(conf, &node->name,
			   "invalid member name '%s': expected 1 to 63 characters from a-z, 0-9, "
			   "'-', '_' and '.'",
			   node->name);
	if (node->region && !certificate_name_ok(span_str(node->region)))
		conf_error(conf, &node->region,
			   "invalid region name '%s': expected 1 to 63 characters from a-z, 0-9, "
			   "'-', '_' and '.'",
			   node->region);
}

static void check_gossip_address(struct conf *conf, const struct addr *addr)
{
	if (addr->len != 0 && addr_ip(addr).len == 0)
		conf_error(conf, addr, "gossip needs an IP address and a port, not a unix socket");
}

void cluster_section_check(struct conf *conf, const struct cluster_conf *cluster)
{
	struct swim_conf timing;
	const char *conflict = timing_resolve(&cluster->timing, &timing);

	if (conflict)
		conf_error(conf, &cluster->timing,
			   "`%s` conflicts with the other timing values: `probe_timeout_max` must "
			   "be at least `probe_timeout_min`",
			   conflict);
	check_gossip_address(conf, &cluster->listen);
	check_gossip_address(conf, &cluster->advertise);
	if (cluster->listen.len != 0 && addr_is_any(&cluster->listen) &&
	    cluster->advertise.len == 0)
		conf_error(conf, &cluster->listen,
			   "other members cannot connect to a wildcard address: give a specific IP "
			   "address, or set `advertise`");
	if (cluster->advertise.len != 0 &&
	    (addr_is_any(&cluster->advertise) || addr_port(&cluster->advertise) == 0))
		conf_error(conf, &cluster->advertise,
			   "expected the specific IP address and non-zero port at which other "
			   "members reach this one");
}

bool node_matches_certificate(const struct node_conf *node, enum member_role role,
			      const struct certificate *certificate, char *reterr)
{
	if ((certificate->roles & (unsigned)role) == 0)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "its certificate does not allow the role of %s; run meridianctl cluster "
			 "admit with that --role",
			 role == ROLE_EDGE ? "an edge" : "a gtm");
	else if (strcmp(certificate->name, node->name) != 0)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "its certificate has another name than node.name: %s, not %s",
			 certificate->name, node->name);
	else if (strcmp(certificate->region, node->region) != 0)
		snprintf(reterr, IDENTITY_ERROR_MAX,
			 "its certificate has another region than node.region: %s, not %s",
			 certificate->region, node->region);
	else
		return true;
	return false;
}

void cluster_credentials_check(struct conf *conf, const struct node_conf *node,
			       const struct cluster_conf *cluster, enum member_role role)
{
	char problem[IDENTITY_ERROR_MAX] = "";
	struct certificate certificate;
	struct keyring keyring;

	if (!cluster->keyring || !cluster->identity || !node->name || !node->region)
		return;
	if (keyring_load(cluster->keyring, &keyring, problem) < 0) {
		conf_warn(conf, &cluster->keyring, "cannot start without a valid keyring: %s: %s",
			  cluster->keyring, problem);
		if (access(cluster->identity, F_OK) < 0)
			conf_warn(conf, &cluster->identity,
				  "cannot start without the identity directory %s; create it with "
				  "meridianctl cluster admit",
				  cluster->identity);
	} else if (identity_check(cluster->identity, &keyring, time(NULL), &certificate, problem) <
			   0 ||
		   !node_matches_certificate(node, role, &certificate, problem)) {
		conf_warn(conf, &cluster->identity, "cannot start without a valid identity: %s",
			  problem);
	}
	crypto_wipe(&keyring, sizeof(keyring));
}

void drills_section_check(struct conf *conf, const struct drills_conf *drills, bool has_cluster)
{
	if (drills->allow && !has_cluster)
		conf_warn(conf, &drills->allow,
			  "drills need a `cluster` section; add it, or remove `drills`");
}
