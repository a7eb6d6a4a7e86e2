/* SPDX-License-Identifier: Apache-2.0
 *
 * cluster_conf: two tables, and the checks that need more than one key.
 */
#include "cluster/cluster_conf.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "cluster/identity/identity.h"
#include "cluster/swim/swim_conf.h"

/* clang-format off */
static const struct conf_key location_keys[] = {
	CONF_REAL(struct node_location, latitude, CONF_REQUIRED, -90, 90, CONF_NO_INITIAL,
		  "degrees, north is positive"),
	CONF_REAL(struct node_location, longitude, CONF_REQUIRED, -180, 180, CONF_NO_INITIAL,
		  "degrees, east is positive"),
	CONF_END
};
static const struct conf_section location_section = {
	.name = "node.location", .struct_size = sizeof(struct node_location), .keys = location_keys,
	.help = "Where this member stands; a GTM steers by its own table of regions, this is for show.",
};

static const struct conf_key metric_keys[] = {
	CONF_STRING(struct node_metric, name, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "one of this edge's `/metrics`: a gauge as it is, a counter by how fast it grows a second"),
	CONF_STRING(struct node_metric, labels, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "all that stands between its braces there: `pool=\"app\"`; none: the sum of all"),
	CONF_PATH(struct node_metric, file, CONF_OPTIONAL, CONF_NO_INITIAL,
		  "instead of `name`: a file on this host that begins with a number, read each second: `/proc/loadavg`, or one of yours"),
	CONF_REAL(struct node_metric, limit, CONF_REQUIRED, 0.001, 1e15, CONF_NO_INITIAL,
		  "the value at which the edge is full"),
	CONF_END
};
static const struct conf_section metric_section = {
	.name = "node.capacity.metric", .struct_size = sizeof(struct node_metric), .keys = metric_keys,
	.help = "A number of your choice that grows with the clients that an edge is given.",
};

static const struct conf_key capacity_keys[] = {
	CONF_COUNT(struct node_capacity, requests_per_second, 0, 100000000, "0",
		   "what this member can carry; 0: not said"),
	CONF_COUNT(struct node_capacity, connections, 0, 100000000, "0",
		   "with so many of clients open, an edge is full; 0: not said"),
	{ .name = "cpu", .type = CONF_TYPE_COUNT, .offset = offsetof(struct node_capacity, cpu_pct), .suffix = "%",
	  .has_range = true, .min = 0, .max = 100, .initial = "0",
	  .help = "percent of their time that its workers compute when an edge is full; 0: not said" },
	CONF_SECTION_OPTIONAL(struct node_capacity, metric, &metric_section, "another measure of being full"),
	CONF_END
};
static const struct conf_section capacity_section = {
	.name = "node.capacity", .struct_size = sizeof(struct node_capacity), .keys = capacity_keys,
	.help = "How much this member can carry: by requests, its weight among its region's. GTMs go by the limit that is nearest; the edge refuses nobody for any. See docs/capacity.md.",
};

static const struct conf_key node_keys[] = {
	CONF_STRING(struct node_conf, name, CONF_REQUIRED, CONF_NO_INITIAL,
		    "this member's name, as its certificate says"),
	CONF_STRING(struct node_conf, region, CONF_REQUIRED, CONF_NO_INITIAL,
		    "the region it is in, as its certificate says"),
	CONF_STRING(struct node_conf, zone, CONF_OPTIONAL, CONF_NO_INITIAL,
		    "where in the region: an edge asks origins of the same zone first"),
	CONF_SECTION_OPTIONAL(struct node_conf, location, &location_section, "where it stands"),
	{ .name = "addresses", .type = CONF_TYPE_LIST, .offset = offsetof(struct node_conf, addresses),
	  .n_offset = offsetof(struct node_conf, n_addresses), .item = CONF_TYPE_IP,
	  .max_items = MEMBER_MAX_ADDRESSES, .help = "what DNS may answer with for this member" },
	CONF_SECTION(struct node_conf, capacity, &capacity_section, CONF_OPTIONAL, "what it can carry"),
	CONF_END
};
const struct conf_section node_section = {
	.name = "node", .struct_size = sizeof(struct node_conf), .keys = node_keys,
	.help = "Who this member is.",
};

static const struct conf_key cluster_keys[] = {
	CONF_SCALAR(struct cluster_conf, CONF_TYPE_LISTEN, listen, CONF_REQUIRED,
		    "address and port of gossip, UDP and TCP"),
	CONF_SCALAR(struct cluster_conf, CONF_TYPE_ADDRESS, advertise, CONF_OPTIONAL,
		    "where the others reach `listen`, when it is behind a translation of addresses"),
	{ .name = "join", .type = CONF_TYPE_LIST, .offset = offsetof(struct cluster_conf, join),
	  .n_offset = offsetof(struct cluster_conf, n_join), .item = CONF_TYPE_ENDPOINT,
	  .max_items = 64, .help = "some members to ask at the start, and again while we are alone" },
	CONF_PATH(struct cluster_conf, keyring, CONF_REQUIRED, CONF_NO_INITIAL,
		  "file made by `meridianctl cluster init`; it is read again when it changes"),
	CONF_PATH(struct cluster_conf, identity, CONF_REQUIRED, CONF_NO_INITIAL,
		  "folder made by `meridianctl cluster admit`: this member's own; it must be writable"),
	CONF_SECTION(struct cluster_conf, timing, &timing_section, CONF_OPTIONAL,
		     "the numbers by which the group lives"),
	CONF_BANDWIDTH(struct cluster_conf, "latency_budget", latency_bytes_per_s, 1024, 1024 * 1024, "64KiB",
		  "of measured latency, a second: what an edge sends in all, and what a GTM or speaker takes from each edge"),
	CONF_END
};
const struct conf_section cluster_section = {
	.name = "cluster", .struct_size = sizeof(struct cluster_conf), .keys = cluster_keys,
	.help = "The gossip cluster that all edges and GTMs are members of.",
};

static const struct conf_key drills_keys[] = {
	CONF_BOOL(struct drills_conf, allow, "false", "GTMs may have this member play a fault; a GTM may conduct drills"),
	CONF_BOOL(struct drills_conf, supervised, "false", "something starts this program again when it dies, so a drill may really kill it"),
	CONF_END
};
const struct conf_section drills_section = {
	.name = "drills", .struct_size = sizeof(struct drills_conf), .keys = drills_keys,
	.help = "Failover drills. A reload that forbids them ends a fault at once.",
};
/* clang-format on */

void node_section_check(struct conf *conf, const struct node_conf *node)
{
	const struct node_metric *metric = &node->capacity.metric;

	if (metric->set && !metric->name == !metric->file)
		conf_fault(conf, metric, "expected either `name` or `file`");
	if (metric->labels && !metric->name)
		conf_fault(conf, &metric->labels, "of no use without `name`");
	if (node->name && !certificate_name_ok(span_str(node->name)))
		conf_fault(conf, &node->name,
			   "'%s' is no name of a member: expected 1 to 63 of a-z, 0-9, '-', '_' "
			   "and '.'",
			   node->name);
	if (node->region && !certificate_name_ok(span_str(node->region)))
		conf_fault(conf, &node->region,
			   "'%s' is no name of a region: expected 1 to 63 of a-z, 0-9, '-', '_' "
			   "and '.'",
			   node->region);
}

static void check_address(struct conf *conf, const struct addr *addr)
{
	if (addr->len != 0 && addr_ip(addr).len == 0)
		conf_fault(conf, addr, "gossip needs an IP address and a port, not a unix socket");
}

void cluster_section_check(struct conf *conf, const struct cluster_conf *cluster)
{
	struct swim_conf numbers;
	const char *wrong = timing_resolve(&cluster->timing, &numbers);

	if (wrong)
		conf_fault(conf, &cluster->timing, "`%s` does not fit the others", wrong);
	check_address(conf, &cluster->listen);
	check_address(conf, &cluster->advertise);
	if (cluster->listen.len != 0 && addr_is_any(&cluster->listen) &&
	    cluster->advertise.len == 0)
		conf_fault(
			conf, &cluster->listen,
			"others cannot reach a member at an unspecified address: name one, or set "
			"`advertise`");
	if (cluster->advertise.len != 0 &&
	    (addr_is_any(&cluster->advertise) || addr_port(&cluster->advertise) == 0))
		conf_fault(conf, &cluster->advertise,
			   "expected the address and port where others reach us");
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
