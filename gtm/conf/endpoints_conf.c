/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/conf/endpoints_conf.h"

#include <stdio.h>

#include "cluster/codec/fact_codec.h"
#include "cluster/records/region_probe_record.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "gtm/conf/gtm_conf.h"
#include "gtm/resolve/target_local_zones.h"

enum { MAX_LOOP_TEXT = 8192 };

/* clang-format off */
static const struct conf_key endpoints_keys[] = {
	{ .name = "", .type = CONF_TYPE_LIST, .offset = offsetof(struct gtm_endpoints_conf, items), .n_offset = offsetof(struct gtm_endpoints_conf, n_items),
	  .item = CONF_TYPE_STRING, .max_items = ENDPOINTS_MAX, .required = true, .help = "The name's IPv4 addresses, IPv6 addresses and host names in this region, without ports." },
	CONF_END
};
const struct conf_section endpoints_section = {
	.name = "dns.zones[].steer[].endpoints", .struct_size = sizeof(struct gtm_endpoints_conf), .keys = endpoints_keys,
	.key_offset = offsetof(struct gtm_endpoints_conf, region),
	.help = "The servers or load balancers of a steered name, keyed by region name. They replace the region's edges and static addresses for this name. See docs/guides/dns/endpoints.md.",
};
/* clang-format on */

/* Steered names are numbered over all zones. NULL after the last. */
static struct gtm_steer_conf *steer_conf_at(const struct gtm_conf *gtm, size_t index)
{
	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		if (index < gtm->dns.zones[i].n_steer)
			return &gtm->dns.zones[i].steer[index];
		index -= gtm->dns.zones[i].n_steer;
	}
	return NULL;
}

#define EACH_STEER(gtm, it)                                                                        \
	for (const struct gtm_zone_conf *zone_ = (gtm)->dns.zones;                                 \
	     zone_ && zone_ < (gtm)->dns.zones + (gtm)->dns.n_zones; zone_++)                      \
		for (struct gtm_steer_conf * (it) = zone_->steer;                                  \
		     (it) && (it) < zone_->steer + zone_->n_steer; (it)++)

/* ---- lookups ---- */

static bool is_region_listed(const char *region, const char *const *regions, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (regions[i] && strcmp(regions[i], region) == 0)
			return true;
	}
	return false;
}

bool gtm_steer_uses_region(const struct gtm_steer_conf *steer, const char *region)
{
	bool is_used = (steer->n_regions == 0 && steer->n_weights == 0) ||
		       is_region_listed(region, steer->regions, steer->n_regions);

	for (size_t i = 0; !is_used && i < steer->n_weights; i++)
		is_used = is_region_listed(region, &steer->weights[i].region, 1);
	return is_used;
}

static const struct gtm_endpoints_conf *find_endpoints_entry(const struct gtm_steer_conf *steer,
							     const char *region)
{
	for (size_t i = 0; i < steer->n_endpoints; i++) {
		if (is_region_listed(region, &steer->endpoints[i].region, 1))
			return &steer->endpoints[i];
	}
	return NULL;
}

const struct endpoints *gtm_steer_endpoints(const struct gtm_steer_conf *steer, const char *region)
{
	const struct gtm_endpoints_conf *entry = find_endpoints_entry(steer, region);

	return entry && gtm_steer_uses_region(steer, region) ? &entry->parsed : NULL;
}

bool gtm_region_has_endpoints(const struct gtm_conf *gtm, const char *region)
{
	EACH_STEER (gtm, steer) {
		if (region && find_endpoints_entry(steer, region))
			return true;
	}
	return false;
}

static const struct gtm_region_conf *find_region_conf(const struct gtm_conf *gtm, const char *name)
{
	for (size_t i = 0; name && i < gtm->n_regions; i++) {
		if (is_region_listed(name, &gtm->regions[i].name, 1))
			return &gtm->regions[i];
	}
	return NULL;
}

/* The i-th host name in the regions that the name uses. NULL after the last. */
static const struct endpoint_host *steer_host_at(const struct gtm_steer_conf *steer, size_t i)
{
	for (size_t k = 0; k < steer->n_endpoints; k++) {
		const struct gtm_endpoints_conf *entry = &steer->endpoints[k];

		if (!gtm_steer_uses_region(steer, entry->region))
			continue;
		if (i < entry->parsed.n_hosts)
			return &entry->parsed.hosts[i];
		i -= entry->parsed.n_hosts;
	}
	return NULL;
}

/* ---- parsing ---- */

static void parse_endpoint_address(struct conf *conf, const char *const *item,
				   const struct addr *addr, struct endpoints *to)
{
	struct span ip = addr_ip(addr);

	if (addr_is_any(addr) || (ip.len == 4 ? ip.at[0] >= 224 : ip.at[0] == 0xff))
		conf_error(conf, item,
			   "%s is not a unicast address, so clients that get it cannot connect: "
			   "give the server's public address",
			   *item);
	else if (endpoints_have(to, NULL, addr))
		conf_warn(conf, item, "%s is listed twice, and counts once: remove one", *item);
	else
		to->addresses[to->n_addresses++] = *addr;
}

static bool endpoints_have_host(const struct endpoints *endpoints, struct span name)
{
	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		if (span_eq(endpoints->hosts[i].name, name))
			return true;
	}
	return false;
}

/* False: out of memory. */
static bool parse_endpoint_host(struct conf *conf, const char *const *item, struct endpoints *to)
{
	uint8_t wire[ZONE_MAX_NAME];
	size_t len = probe_host_ok(*item) ? zone_name_from_text(*item, wire) : 0;
	bool is_full_name = len > 1 && len > wire[0] + 2U;

	if (!is_full_name || !(*item)[strspn(*item, "0123456789.")]) {
		conf_error(conf, item,
			   "expected an IP address or a full host name such as lb.example.net, "
			   "without a scheme or a port, found \"%s\"",
			   *item);
		return true;
	}
	if (endpoints_have_host(to, span_of(wire, len))) {
		conf_warn(conf, item, "%s is listed twice, and counts once: remove one", *item);
		return true;
	}
	char *text = conf_alloc(conf, 2 * len);
	if (!text)
		return false;
	zone_name_to_text(span_of(wire, len), text, len);
	text[len - 2] = '\0';
	to->hosts[to->n_hosts++] =
		(struct endpoint_host){ text, span_of(memcpy(text + len, wire, len), len) };
	return true;
}

static bool parse_endpoints(struct conf *conf, struct gtm_endpoints_conf *entry)
{
	struct endpoints *to = &entry->parsed;

	*to = (struct endpoints){
		.addresses = conf_alloc(conf, (entry->n_items + 1) * sizeof(*to->addresses)),
		.hosts = conf_alloc(conf, (entry->n_items + 1) * sizeof(*to->hosts)),
	};
	bool ok = to->addresses && to->hosts;
	for (size_t i = 0; ok && i < entry->n_items; i++) {
		struct addr addr;

		if (!entry->items[i])
			continue;
		if (addr_parse_ip(span_str(entry->items[i]), &addr))
			parse_endpoint_address(conf, &entry->items[i], &addr, to);
		else
			ok = parse_endpoint_host(conf, &entry->items[i], to);
	}
	return ok;
}

/* ---- defaults; each returns false if memory runs out ---- */

/* Without a top-level `regions`, the keys of `endpoints` define the regions. */
static bool default_region_list(struct conf *conf, const struct gtm_conf *gtm)
{
	union {
		const struct gtm_conf *in;
		struct gtm_conf *out;
	} root = { gtm };
	size_t n = 0;

	EACH_STEER (gtm, steer)
		n += steer->n_endpoints;
	if (gtm->n_regions || !n)
		return true;
	root.out->regions = conf_alloc(conf, n * sizeof(*gtm->regions));
	EACH_STEER (gtm, steer) {
		for (size_t i = 0; gtm->regions && i < steer->n_endpoints; i++) {
			if (!find_region_conf(gtm, steer->endpoints[i].region))
				gtm->regions[root.out->n_regions++].name =
					steer->endpoints[i].region;
		}
	}
	return gtm->regions;
}

static bool is_endpoints_only(const struct gtm_conf *gtm, const struct gtm_region_conf *region)
{
	return !region->n_addresses && !region->n_static_addresses &&
	       gtm_region_has_endpoints(gtm, region->name);
}

/* A name without a service has the regions of its endpoints. Any other name leaves out the regions
 * that exist only for the endpoints of other names. */
static bool default_name_regions(struct conf *conf, const struct gtm_conf *gtm,
				 struct gtm_steer_conf *steer)
{
	size_t n = 0;

	if (steer->n_regions || steer->n_weights || steer->policy == STEER_WEIGHTED)
		return true;
	const char **regions =
		conf_alloc(conf, (gtm->n_regions + steer->n_endpoints + 1) * sizeof(*regions));
	if (!regions)
		return false;
	for (size_t i = 0; !steer->service && i < steer->n_endpoints; i++)
		regions[n++] = steer->endpoints[i].region;
	for (size_t i = 0; steer->service && i < gtm->n_regions; i++) {
		const struct gtm_region_conf *region = &gtm->regions[i];

		if (!is_endpoints_only(gtm, region) || find_endpoints_entry(steer, region->name))
			regions[n++] = region->name;
	}
	if (steer->service && n == gtm->n_regions)
		return true;
	if (steer->service && !n)
		conf_error(conf, steer,
			   "no region has an address for \"%s\": add `endpoints` to it, or "
			   "`addresses` or `static_addresses` to a region",
			   steer->name);
	steer->regions = regions;
	steer->n_regions = n;
	return true;
}

/* A name that is too long for gossip ends in its hash. */
static bool default_service(struct conf *conf, struct gtm_steer_conf *steer)
{
	if (steer->service)
		return true;
	steer->service = steer->name;
	if (strlen(steer->name) <= FACT_NAME_MAX)
		return true;
	char *text = conf_alloc(conf, FACT_NAME_MAX + 1);
	if (text)
		snprintf(text, FACT_NAME_MAX + 1, "%.*s-%016llx", FACT_NAME_MAX - 17, steer->name,
			 (unsigned long long)hash_fixed(span_str(steer->name), 0));
	steer->service = text;
	return text;
}

/* ---- CNAME or addresses ---- */

/* Returns what rules a CNAME out, as far as the configuration tells, or NULL. */
static const char *why_no_cname(const struct gtm_conf *gtm, const struct gtm_steer_conf *steer)
{
	uint8_t name[ZONE_MAX_NAME], apex[ZONE_MAX_NAME];
	size_t len = zone_name_from_text(steer->name, name);

	for (size_t i = 0; i < gtm->dns.n_zones; i++) {
		const char *zone = gtm->dns.zones[i].name;

		if (zone &&
		    span_eq(span_of(name, len), span_of(apex, zone_name_from_text(zone, apex))))
			return "it is the zone apex";
	}
	if (steer->https.set)
		return "`https` gives it an HTTPS record";
	return steer->policy == STEER_ALL ? "`policy: all` combines the regions' addresses" : NULL;
}

/* ---- checks ---- */

static void check_endpoints_entry(struct conf *conf, const struct gtm_conf *gtm,
				  const struct gtm_steer_conf *steer,
				  const struct gtm_endpoints_conf *entry)
{
	if (!find_region_conf(gtm, entry->region))
		conf_error(conf, &entry->items,
			   "no region \"%s\" in `regions`: add it there, or correct its name",
			   entry->region);
	else if (!entry->n_items)
		conf_error(conf, &entry->items,
			   "\"%s\" has no endpoints: list an address or a host name, or remove it",
			   entry->region);
	else if (!gtm_steer_uses_region(steer, entry->region))
		conf_warn(conf, &entry->items,
			  "the endpoints in \"%s\" are never answered: add the region to the "
			  "name's `%s`",
			  entry->region, steer->n_weights ? "weights" : "regions");
	else if (steer->has_flatten && !steer->flatten && entry->parsed.n_hosts &&
		 entry->parsed.n_addresses)
		conf_error(conf, &steer->flatten,
			   "the endpoints in \"%s\" mix addresses and host names, so they cannot "
			   "be answered as a CNAME: remove `flatten: false`",
			   entry->region);
}

static void check_regions_without_endpoints(struct conf *conf, const struct gtm_conf *gtm,
					    const struct gtm_steer_conf *steer)
{
	for (size_t i = 0; i < gtm->n_regions; i++) {
		const struct gtm_region_conf *region = &gtm->regions[i];

		if (!region->name || (!steer->n_regions && !steer->n_weights) ||
		    !gtm_steer_uses_region(steer, region->name) ||
		    find_endpoints_entry(steer, region->name) || region->n_static_addresses)
			continue;
		if (is_endpoints_only(gtm, region))
			conf_error(conf, steer,
				   "\"%s\" has no address in its region \"%s\": add the region to "
				   "its `endpoints`",
				   steer->name, region->name);
		else if (!steer->service)
			conf_error(conf, steer,
				   "\"%s\" has no endpoints in \"%s\": add some, or set `service` "
				   "to answer with that region's edges",
				   steer->name, region->name);
	}
}

static void check_flatten(struct conf *conf, const struct gtm_conf *gtm,
			  const struct gtm_steer_conf *steer)
{
	const char *why = steer->has_flatten ? why_no_cname(gtm, steer) : NULL;

	if (steer->has_flatten && !steer_host_at(steer, 0))
		conf_warn(conf, &steer->flatten,
			  "`flatten` has no effect without a host name in `endpoints`: remove it");
	else if (!steer->flatten && why)
		conf_error(conf, &steer->flatten,
			   "\"%s\" cannot be answered as a CNAME, because %s: remove `flatten: "
			   "false`",
			   steer->name, why);
}

static bool endpoints_are_same(const struct endpoints *a, const struct endpoints *b)
{
	if (!a || !b)
		return a == b;
	bool is_same = a->n_addresses == b->n_addresses && a->n_hosts == b->n_hosts;

	for (size_t i = 0; is_same && i < a->n_addresses; i++)
		is_same = endpoints_have(b, NULL, &a->addresses[i]);
	for (size_t i = 0; is_same && i < a->n_hosts; i++)
		is_same = endpoints_have_host(b, a->hosts[i].name);
	return is_same;
}

/* Health belongs to a service, so all its names must mean the same servers. */
static void check_shared_service(struct conf *conf, const struct gtm_conf *gtm,
				 const struct gtm_steer_conf *steer,
				 const struct gtm_endpoints_conf *entry)
{
	if (!steer->service || !gtm_steer_uses_region(steer, entry->region))
		return;
	EACH_STEER (gtm, other) {
		if (!other->name || !other->service ||
		    strcmp(other->service, steer->service) != 0 ||
		    !gtm_steer_uses_region(other, entry->region) ||
		    endpoints_are_same(&entry->parsed, gtm_steer_endpoints(other, entry->region)))
			continue;
		conf_error(conf, &entry->items,
			   "\"%s\" and \"%s\" share the service \"%s\" and its health, but their "
			   "endpoints in \"%s\" differ: give them the same endpoints, or remove or "
			   "change the `service` of one",
			   steer->name, other->name, steer->service, entry->region);
		return;
	}
}

static bool check_name_endpoints(struct conf *conf, const struct gtm_conf *gtm,
				 struct gtm_steer_conf *steer)
{
	if (!steer->service && !steer->n_endpoints) {
		conf_error(conf, steer,
			   "`service` is missing: name the edges' service, or list servers in "
			   "`endpoints`");
		return true;
	}
	bool ok = steer->name && default_name_regions(conf, gtm, steer);

	for (size_t i = 0; ok && i < steer->n_endpoints; i++) {
		ok = parse_endpoints(conf, &steer->endpoints[i]);
		check_endpoints_entry(conf, gtm, steer, &steer->endpoints[i]);
	}
	if (!ok)
		return !steer->name; /* which is already an error */
	check_regions_without_endpoints(conf, gtm, steer);
	check_flatten(conf, gtm, steer);
	return default_service(conf, steer);
}

void endpoints_conf_check(struct conf *conf, const struct gtm_conf *gtm)
{
	bool ok = default_region_list(conf, gtm);

	EACH_STEER (gtm, steer)
		ok = ok && check_name_endpoints(conf, gtm, steer);
	if (!ok) {
		conf_error(conf, gtm, "out of memory while reading `endpoints`");
		return;
	}
	EACH_STEER (gtm, steer) {
		for (size_t i = 0; steer->name && i < steer->n_endpoints; i++)
			check_shared_service(conf, gtm, steer, &steer->endpoints[i]);
	}
}

/* ---- compiling ---- */

struct answer_kinds {
	bool has_cname, has_addresses;
};

/* Unless the name has other records. */
static struct answer_kinds answer_kinds_of(const struct gtm_conf *gtm,
					   const struct gtm_steer_conf *steer)
{
	if (!steer->n_endpoints || steer->flatten || why_no_cname(gtm, steer))
		return (struct answer_kinds){ .has_addresses = true };
	struct answer_kinds kinds = { .has_addresses = gtm_fallback_of(gtm, steer->name) };

	for (size_t i = 0; i < gtm->n_regions; i++) {
		const char *region = gtm->regions[i].name;

		if (!region || !gtm_steer_uses_region(steer, region))
			continue;
		const struct endpoints *endpoints = gtm_steer_endpoints(steer, region);
		if (endpoints && !endpoints->n_addresses)
			kinds.has_cname = true;
		else
			kinds.has_addresses = true;
	}
	return kinds;
}

int endpoints_conf_compile(struct conf *conf, const struct gtm_conf *gtm,
			   const struct gtm_steer_conf *steer, struct steer_name_conf *name)
{
	if (!steer->n_endpoints)
		return 0;
	const struct endpoints **by_region =
		conf_alloc(conf, gtm->n_regions * sizeof(struct endpoints *));
	if (!by_region)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < gtm->n_regions; i++)
		by_region[i] = gtm_steer_endpoints(steer, gtm->regions[i].name);
	name->endpoints = by_region;
	name->allows_cname = answer_kinds_of(gtm, steer).has_cname;
	return 0;
}

void endpoints_conf_add_types(const struct gtm_conf *gtm, const struct gtm_steer_conf *steer,
			      struct zone_steered *steered)
{
	const struct answer_kinds kinds = answer_kinds_of(gtm, steer);

	for (size_t i = 0; i < steer->n_endpoints; i++) {
		const struct endpoints *endpoints = &steer->endpoints[i].parsed;

		for (size_t k = 0; k < endpoints->n_addresses; k++) {
			steered->has_a |= addr_ip(&endpoints->addresses[k]).len == 4;
			steered->has_aaaa |= addr_ip(&endpoints->addresses[k]).len == 16;
		}
	}
	steered->has_cname = kinds.has_cname;
	if (steer_host_at(steer, 0))
		steered->has_a = steered->has_aaaa = kinds.has_addresses;
}

/* ---- checks against the zones ---- */

size_t endpoints_conf_host(const void *gtm, size_t index, size_t i, uint8_t name[ZONE_MAX_NAME])
{
	const struct endpoint_host *host = steer_host_at(steer_conf_at(gtm, index), i);

	if (!host)
		return 0;
	memcpy(name, host->name.at, host->name.len);
	return host->name.len;
}

struct hosts_check {
	struct conf *conf;
	struct loop_search search;
	bool is_of_files;
};

static void check_host_target(const struct hosts_check *check, const struct gtm_steer_conf *steer,
			      const struct endpoint_host *host, bool is_flattened)
{
	struct target_chain chain;

	target_chain_follow(check->search.zones, host->name, &chain);
	if (chain.end == CHAIN_STEERED && is_flattened)
		(check->is_of_files ? conf_error : conf_warn)(
			check->conf, &steer->endpoints,
			"the endpoint %s of \"%s\" must be flattened, but it leads to a steered "
			"name, whose addresses depend on the client: list that name's endpoints "
			"here instead",
			host->text, steer->name);
	else if (chain.end == CHAIN_NXDOMAIN && !check->is_of_files)
		conf_warn(check->conf, &steer->endpoints,
			  "the endpoint %s does not exist in the zones of this GTM, and counts as "
			  "down: add its records, or correct the name",
			  host->text);
}

static void check_host_targets(const struct hosts_check *check, const struct gtm_steer_conf *steer,
			       bool is_cname)
{
	for (size_t i = 0; i < steer->n_endpoints; i++) {
		const struct endpoints *endpoints =
			gtm_steer_endpoints(steer, steer->endpoints[i].region);

		for (size_t k = 0; endpoints && k < endpoints->n_hosts; k++)
			check_host_target(check, steer, &endpoints->hosts[k],
					  !is_cname || endpoints->n_addresses);
	}
}

static void check_name_hosts(const struct hosts_check *check, const struct gtm_steer_conf *steer)
{
	const struct answer_kinds kinds = answer_kinds_of(check->search.arg, steer);
	uint8_t wire[ZONE_MAX_NAME];
	struct span name = span_of(wire, zone_name_from_text(steer->name, wire));
	bool has_records = steer_name_has_records(check->search.zones, steer->name);
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, MAX_LOOP_TEXT);
	if (target_chain_find_loop(&check->search, name, &path)) {
		(check->is_of_files ? conf_error : conf_warn)(
			check->conf, &steer->endpoints,
			"the endpoints of \"%s\" form a loop, or a chain of more than %d names; "
			"change one of these: %s",
			steer->name, TARGET_MAX_CHAIN, buf_text(&path));
		return;
	}
	if (has_records && kinds.has_cname && steer->has_flatten)
		(check->is_of_files ? conf_error : conf_warn)(
			check->conf, &steer->flatten,
			"\"%s\" cannot be answered as a CNAME, because it has other records: "
			"remove them, or `flatten: false`",
			steer->name);
	if (!check->is_of_files && !has_records && !kinds.has_addresses && steer->answers > 1)
		conf_warn(check->conf, &steer->answers,
			  "`answers` has no effect on a CNAME, which has one target: set `flatten: "
			  "true`, or remove it");
	check_host_targets(check, steer, kinds.has_cname && !has_records);
}

void endpoints_conf_check_zones(struct conf *conf, const struct gtm_conf *gtm,
				const struct zone_set *zones, bool is_of_files)
{
	const struct hosts_check check = {
		conf, { .zones = zones, .endpoint = endpoints_conf_host, .arg = gtm }, is_of_files
	};

	EACH_STEER (gtm, steer) {
		if (steer_host_at(steer, 0))
			check_name_hosts(&check, steer);
	}
}
