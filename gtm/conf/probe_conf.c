/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_conf: the key table, and the checks that it cannot express.
 */
#include "gtm/conf/probe_conf.h"

#include <math.h>
#include <stdio.h>

#include "cluster/model/thresholds.h"
#include "cluster/records/address_probe_record.h"
#include "cluster/records/region_probe_record.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/base/small_file.h"
#include "core/conf/path_warnings.h"
#include "core/conf/status_set.h"
#include "daemon/probe/probe_proof.h"
#include "daemon/probe/prober.h"
#include "gtm/conf/probe_plan.h"
#include "gtm/resolve/target_local_zones.h"

enum { MAX_PEM_BYTES = 8192, MAX_PROBE_HEADER_BYTES = 16384, SCRATCH_BYTES = 256 * 1024 * 1024 };

/* clang-format off */
static const struct conf_choice schemes[] = { { "https", PROBE_HTTPS }, { "http", PROBE_HTTP }, { "tcp", PROBE_TCP }, { NULL, 0 } };

static const struct conf_key probe_header_keys[] = {
	{ .name = "", .type = CONF_TYPE_STRING, CONF_AT(struct request_header, value), .help = "The header's value. In a rolled-out file, it can contain `${secret.NAME}`." },
	CONF_PATH(struct request_header, file, CONF_OPTIONAL, CONF_NO_INITIAL, "A file that contains the header's value on one line. A reload reads it again."),
	CONF_END
};
static const struct conf_section probe_header_section = {
	.name = "dns.zones[].steer[].probe.headers", .struct_size = sizeof(struct request_header), .keys = probe_header_keys, .key_offset = offsetof(struct request_header, name),
	.help = "Request headers of an HTTP probe, by name. Values are never logged or shown by the admin API.",
};

static const struct conf_key probe_keys[] = {
	{ .name = "", .type = CONF_TYPE_BOOL, CONF_AT(struct probe_conf, enabled), .set_offset = offsetof(struct probe_conf, is_boolean), .help = "`false` sends no probe to an endpoint, not even the default probe, so that it is always up." },
	CONF_CHOICE  (struct probe_conf, scheme, schemes, "https", "The kind of probe: an HTTP request with or without TLS, or a TCP connect for a service that is not HTTP."),
	CONF_COUNT   (struct probe_conf, port, 1, 65535, CONF_NO_INITIAL, "The port to probe. The default is the name's `https.port` or 443, and 80 with `scheme: http`. It is required with `scheme: tcp`."),
	CONF_STRING  (struct probe_conf, target, CONF_OPTIONAL, CONF_NO_INITIAL, "In an endpoint's probe, an IP address or host name to probe in place of the endpoint."),
	CONF_STRING  (struct probe_conf, host, CONF_OPTIONAL, CONF_NO_INITIAL, "The host name or IP address for SNI, certificate verification and the Host header. The default is `target` if that is a host name, and otherwise the steered name, with `probe` in place of a wildcard."),
	CONF_STRING  (struct probe_conf, path, CONF_OPTIONAL, "/", "The path of the GET request, with an optional query string."),
	CONF_MAP     (struct probe_conf, headers, n_headers, &probe_header_section, "Up to 32 request headers, such as `{Accept: application/json, Authorization: {file: probe.token}}`. Only the GTMs send a probe that has them."),
	{ .name = "statuses", .type = CONF_TYPE_LIST, .offset = offsetof(struct probe_conf, statuses), .n_offset = offsetof(struct probe_conf, n_statuses),
	  .item = CONF_TYPE_STRING, .max_items = PROBE_MAX_STATUSES, .help = "The response statuses that pass, such as `[200, 204, 300-399, 4xx]`. The default is 200 to 399." },
	CONF_STRING  (struct probe_conf, body, CONF_OPTIONAL, CONF_NO_INITIAL, "Text that must occur in the first 5,120 bytes of the response body (string matching)."),
	CONF_BOOL    (struct probe_conf, invert, "false", "Counts a failed probe as passed, and a passed one as failed."),
	CONF_COUNT   (struct probe_conf, fall, 1, 10, "3", "The number of consecutive failures after which an address is down (failure threshold)."),
	CONF_COUNT   (struct probe_conf, rise, 1, 10, "2", "The number of consecutive successes after which it is up again."),
	CONF_DURATION(struct probe_conf, "interval", interval_ms, PROBE_MIN_MS, PROBE_MAX_MS, "1s", "The time between two probes from one vantage point to one address."),
	CONF_DURATION(struct probe_conf, "timeout", timeout_ms, PROBE_MIN_MS, PROBE_MAX_MS, "2s", "How long a probe waits for the connection, the TLS handshake and the response together. Allow for the most distant vantage point."),
	CONF_COUNT   (struct probe_conf, vantage_points, 1, PROBE_MAX_VANTAGE_POINTS, "3", "The number of members that probe each address. They are chosen from as many other regions as possible."),
	CONF_BOOL    (struct probe_conf, verify, "true", "Verifies the server's certificate and host name. A probe fails if the verification fails."),
	CONF_PATH    (struct probe_conf, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "A PEM file of at most 8 KiB with the CA certificates to trust. The GTM sends it to the vantage points. Without it, they use their system's CAs."),
	CONF_END
};
const struct conf_section probe_section = {
	.name = "dns.zones[].steer[].probe", .struct_size = sizeof(struct probe_conf), .keys = probe_keys,
	.help = "An external health check, which members in other regions send to each region's public addresses. The result applies to every steered name that has the same `service`. `probe: {}` enables the check with the defaults. See docs/guides/dns/probes.md.",
};
/* clang-format on */

uint64_t probe_conf_hash(const struct probe_conf *probe)
{
	const int64_t numbers[] = { probe->scheme,     probe->port,  probe->interval_ms,
				    probe->timeout_ms, probe->fall,  probe->rise,
				    probe->verify,     probe->invert };
	const char *const texts[] = { probe->host, probe->path, probe->body };
	uint64_t hash = hash_fixed(probe->ca_pem, 0);

	for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
		hash = hash_fixed(SPAN_LIT("number"), hash + (uint64_t)numbers[i]);
	for (size_t i = 0; i < ARRAY_LEN(texts); i++)
		hash = hash_fixed(span_str(texts[i] ?: ""), hash);
	for (size_t i = 0; i < probe->n_statuses; i++)
		hash = hash_fixed(span_str(probe->statuses[i] ?: ""), hash);
	return (probe->n_headers ? hash_fixed(SPAN_LIT("headers"), hash + probe->owner_id) : hash)
		       ?: 1;
}

bool probe_conf_is_local(const struct probe_conf *probe)
{
	return probe->body || probe->n_headers || probe->invert || probe->fall != REACH_FALL ||
	       probe->rise != REACH_RISE || (probe->host && !probe_host_ok(probe->host));
}

/* ---- one probe ---- */

static void read_probe_ca(struct conf *conf, struct probe_conf *probe)
{
	CLEANUP(buf_fini) struct buf pem;

	buf_init(&pem, MAX_PEM_BYTES);
	int r = small_file_read(probe->ca, &pem);
	char *text = r == 0 ? conf_alloc(conf, pem.len + 1) : NULL;
	if (!text) {
		conf_error(conf, &probe->ca,
			   "cannot read the CA file %s: %s; it must be a readable PEM file of at "
			   "most %d bytes",
			   probe->ca, err_text(r < 0 ? r : -ENOMEM), MAX_PEM_BYTES);
		return;
	}
	if (pem.len > 0)
		memcpy(text, pem.at, pem.len);
	text[pem.len] = '\0';
	if (!strstr(text, "-----BEGIN CERTIFICATE-----") || strstr(text, "PRIVATE KEY-----"))
		conf_error(conf, &probe->ca,
			   "%s must contain PEM certificates and no private key, because it is "
			   "sent to all members",
			   probe->ca);
	probe->ca_pem = span_str(text);
}

/* Returns "Name: value", or "" after an error. */
static const char *probe_header_line(struct conf *conf, const struct request_header *header)
{
	CLEANUP(buf_fini) struct buf file;

	buf_init(&file, REQUEST_MAX_VALUE_BYTES);
	const char *cause = header->file ? request_header_read(header->file, &file) : NULL;
	if (header->file && (cause || !file.len)) {
		conf_error(conf, &header->file, "cannot read a header value from %s: %s",
			   header->file, cause ?: "the file is empty");
		return "";
	}
	secret_file_check(conf, &header->file);
	struct span value = header->file ? buf_span(&file) : span_str(header->value);
	size_t size = strlen(header->name) + sizeof(": ") + value.len;
	char *line = conf_alloc(conf, size);

	if (line)
		snprintf(line, size, "%s: %.*s", header->name, SPAN_FMT(value));
	else
		conf_error(conf, header, "out of memory while reading `headers`");
	return line ?: "";
}

static void check_probe_headers(struct conf *conf, struct probe_conf *probe)
{
	size_t n_bytes = 0;

	if (!probe->n_headers || !request_headers_check(conf, &probe->headers, probe->n_headers,
							"probe", PROBE_HEADER "?(-*)"))
		return;
	probe->header_lines = conf_alloc(conf, probe->n_headers * sizeof(*probe->header_lines));
	if (!probe->header_lines) {
		conf_error(conf, probe, "out of memory while reading `headers`");
		return;
	}
	for (size_t i = 0; i < probe->n_headers; i++) {
		const struct request_header *header = &probe->headers[i];

		if (strcasecmp(header->name, "Host") == 0)
			conf_error(conf, &header->name,
				   "set the Host header with the probe's `host`");
		probe->header_lines[i] = probe_header_line(conf, header);
		probe->headers_hash += hash_fixed(span_str(probe->header_lines[i]), 0);
		n_bytes += strlen(probe->header_lines[i]);
	}
	if (n_bytes > MAX_PROBE_HEADER_BYTES)
		conf_error(conf, &probe->headers,
			   "%zu bytes of headers exceed the limit of %d: shorten them", n_bytes,
			   MAX_PROBE_HEADER_BYTES);
}

static void check_tcp_probe(struct conf *conf, struct probe_conf *probe)
{
	if (!probe->port)
		conf_error(conf, &probe->scheme, "a probe with `scheme: tcp` needs a `port`");
	if (probe->host || probe->body || probe->n_statuses || probe->n_headers || probe->ca ||
	    !probe->verify || (probe->path && strcmp(probe->path, "/") != 0))
		conf_error(conf, &probe->scheme,
			   "a probe with `scheme: tcp` sends no request: remove `host`, `path`, "
			   "`headers`, `statuses`, `body`, `verify` and `ca`");
}

/* Leaves the host as it appears in a URL. */
static void check_probe_host(struct conf *conf, struct probe_conf *probe, const char *name)
{
	const char *host = probe->host ?: name;
	size_t len = strlen(host), size = len + sizeof("probe");
	char *text = conf_alloc(conf, size);
	struct addr ip;

	if (!text) {
		conf_error(conf, probe, "out of memory while reading `probe`");
		return;
	}
	bool is_v6 = strchr(host, ':') && addr_parse_ip(span_str(host), &ip);
	if (is_v6)
		snprintf(text, size, host[0] == '[' ? "%s" : "[%s]", host);
	else if (!probe->host && host[0] == '*')
		snprintf(text, size, "probe%s", host + 1);
	else
		snprintf(text, size, "%.*s", (int)len - (len > 1 && host[len - 1] == '.'), host);
	if (!is_v6 && !probe_host_ok(text))
		conf_error(conf, &probe->host,
			   "invalid `host` \"%s\": expected one host name or IP address, without a "
			   "port",
			   host);
	probe->host = text;
}

static void check_probe(struct conf *conf, const struct gtm_steer_conf *steer,
			struct probe_conf *probe, const char *default_host)
{
	uint32_t https_port = steer->https.port ? steer->https.port : 443;

	if (probe->is_boolean)
		conf_error(conf, probe,
			   "`probe: true` does not say what to probe: remove it, or give settings "
			   "such as `{path: /health}`");
	if (probe->port == 80 && !conf_is_set(conf, &probe->scheme))
		conf_warn(conf, &probe->port,
			  "this probe sends HTTPS to port 80: set `scheme`, probably to `http`");
	if (probe->scheme == PROBE_TCP) {
		check_tcp_probe(conf, probe);
		return;
	}
	if (!probe->port)
		probe->port = probe->scheme == PROBE_HTTPS ? https_port : 80;
	check_probe_host(conf, probe, default_host);
	if (probe->body && (!probe->body[0] || strlen(probe->body) > PROBE_MAX_BODY_BYTES))
		conf_error(conf, &probe->body, "`body` must have 1 to %d bytes",
			   PROBE_MAX_BODY_BYTES);
	if (probe->path && !probe_path_ok(probe->path))
		conf_error(conf, &probe->path,
			   "invalid `path`: expected a URL path such as \"/health\", of at most %d "
			   "bytes",
			   PROBE_MAX_PATH_BYTES);
	check_probe_headers(conf, probe);
	status_ranges_check(conf, probe->statuses, probe->n_statuses);
	if (probe->ca && (probe->scheme == PROBE_HTTP || !probe->verify))
		conf_error(conf, &probe->ca,
			   "`ca` has no effect with `scheme: http` or `verify: false`: remove it");
	else if (probe->ca)
		read_probe_ca(conf, probe);
}

static void warn_vantage_points(struct conf *conf, const struct probe_conf *probe)
{
	if (conf_is_set(conf, &probe->vantage_points))
		conf_warn(conf, &probe->vantage_points,
			  "`vantage_points` has no effect, because only the GTMs send this probe "
			  "(docs/guides/dns/probes.md#local-probes): remove it");
}

/* ---- endpoints ---- */

static void parse_probe_target(struct conf *conf, struct endpoint_options *options)
{
	const char *text = options->probe->target;
	union {
		struct addr ip;
		uint8_t name[ZONE_MAX_NAME];
	} *to = conf_alloc(conf, sizeof(*to));

	if (to && addr_parse_ip(span_str(text), &to->ip))
		options->target_ip = endpoints_conf_is_unicast(&to->ip) ? &to->ip : NULL;
	else if (to)
		options->target_name = span_of(to->name, endpoints_conf_parse_host(text, to->name));
	if (!options->target_ip && !options->target_name.len)
		conf_error(conf, &options->probe->target,
			   "invalid `target` \"%s\": expected a unicast IP address or a full host "
			   "name, without a scheme or a port",
			   text);
}

static uint64_t hash_endpoint(const struct endpoints *endpoints, size_t i, uint64_t seed)
{
	return hash_fixed(i < endpoints->n_addresses
				  ? addr_ip(&endpoints->addresses[i])
				  : endpoints->hosts[i - endpoints->n_addresses].name,
			  seed + endpoints_options(endpoints, i)->family);
}

static void check_own_probe(struct conf *conf, const struct gtm_steer_conf *steer,
			    const struct gtm_endpoints_conf *entry, size_t i)
{
	struct endpoint_options *options = endpoints_options(&entry->parsed, i);
	struct gtm_endpoint_conf *item = entry->items;

	while (&item->probe != options->probe)
		item++;
	struct probe_conf *probe = &item->probe;

	options->id = hash_endpoint(
		&entry->parsed, i,
		hash_fixed(span_str(entry->region), hash_fixed(span_str(steer->service), 0)));
	for (size_t k = 0; k < i; k++) /* an address may be listed again, with another probe */
		options->id += options->id == endpoints_options(&entry->parsed, k)->id;
	probe->owner_id = options->id;
	options->is_inverted = probe->invert;
	if (probe->target)
		parse_probe_target(conf, options);
	check_probe(conf, steer, probe,
		    probe->target && options->target_name.len ? probe->target : steer->name);
	warn_vantage_points(conf, probe);
	if (probe->scheme == PROBE_HTTP && conf_is_set(conf, &probe->verify))
		conf_warn(conf, &probe->verify,
			  "`verify` has no effect without TLS: use `scheme: https`, or remove it");
}

static void check_name_probes(struct conf *conf, const struct gtm_conf *gtm,
			      struct gtm_steer_conf *steer)
{
	bool is_off = probe_conf_is_off(&steer->probe), has_edges = false;

	if (steer->probe.set && steer->probe.target)
		conf_error(conf, &steer->probe.target,
			   "`target` would give all regions the same health: move it to the "
			   "`probe` of an endpoint");
	for (size_t i = 0; is_off && i < gtm->n_regions; i++) {
		const char *region = gtm->regions[i].name;

		has_edges |= region && gtm_steer_uses_region(steer, region) &&
			     !gtm_steer_endpoints(steer, region);
	}
	if (has_edges)
		conf_error(conf, &steer->probe,
			   "`probe: false` does not apply to edges and static addresses: move it "
			   "to the `endpoints`, or set `steering.default_probe` to false");
	steer->probe.set &= !is_off;
	steer->probe.owner_id = hash_fixed(span_str(steer->service), 0);
	if (steer->probe.set)
		check_probe(conf, steer, &steer->probe, steer->name);
	for (size_t k = 0; k < steer->n_endpoints; k++) {
		const struct endpoints *endpoints = &steer->endpoints[k].parsed;

		for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
			if (endpoints_options(endpoints, i)->probe)
				check_own_probe(conf, steer, &steer->endpoints[k], i);
			else
				endpoints_options(endpoints, i)->is_unprobed |= is_off;
		}
	}
}

/* ---- services ---- */

static size_t count_unprobed(const struct endpoints *endpoints)
{
	size_t n = 0;

	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++)
		n += endpoints_options(endpoints, i)->is_unprobed;
	return n;
}

static void check_against_service(struct conf *conf, const struct gtm_conf *gtm,
				  struct gtm_steer_conf *steer,
				  const struct planned_service *service)
{
	if (steer->probe.set && service->lead != steer) {
		conf_warn(conf, &steer->probe,
			  "this `probe` is ignored: the one of \"%s\" applies to all names of the "
			  "service \"%s\"; remove it",
			  service->lead->name, steer->service);
		steer->probe.set = false;
	}
	if (steer->probe.set && !service->edge_regions && !service->has_plain_endpoint)
		conf_warn(conf, &steer->probe,
			  "this `probe` has no effect, because every endpoint has its own `probe`: "
			  "remove it");
	if (steer->probe.set && !service->is_gossiped && gtm->cluster.set)
		warn_vantage_points(conf, &steer->probe);
	for (size_t k = 0; k < gtm->n_regions; k++) {
		const struct endpoints *endpoints =
			service->endpoints[k] ? gtm_steer_endpoints(steer, gtm->regions[k].name)
					      : NULL;

		if (endpoints && count_unprobed(endpoints) != count_unprobed(service->endpoints[k]))
			conf_error(conf, &steer->endpoints,
				   "the names of the service \"%s\" share its health in \"%s\": "
				   "set `probe: false` on all of them, or on none",
				   steer->service, gtm->regions[k].name);
	}
}

/* ---- limits ---- */

struct probe_load {
	uint64_t key;
	bool is_explicit;
	double per_s;
};

static void add_probe_load(struct buf *loads, uint64_t key, const struct reach_check *check)
{
	double cost = check && check->http && check->http->tls ? PROBER_TLS_COST : 1;
	const struct probe_load load = {
		key, check, cost * MS_PER_S / (check ? check->interval_ms : REACH_INTERVAL_MS)
	};

	buf_add(loads, span_of(&load, sizeof(load)));
}

static void on_probe_load_target(const struct reach_target *target, void *arg)
{
	if (target->local_key)
		add_probe_load(arg, target->local_key, target->check);
}

static int compare_probe_loads(const void *a, const void *b)
{
	const struct probe_load *x = a, *y = b;

	return (x->key > y->key) - (x->key < y->key);
}

/* Warnings, because earlier releases accept such configurations. */
static void check_probe_limits(struct conf *conf, const struct probe_plan *plan)
{
	static const struct view no_members;
	CLEANUP(buf_fini) struct buf loads;
	double per_s[2] = { 0 };

	buf_init(&loads, SCRATCH_BYTES);
	if (plan->is_too_large)
		conf_warn(conf, &plan->gtm->regions,
			  "edges and static addresses get no default probe: the regions' "
			  "`addresses` and "
			  "`static_addresses` take more than %d KiB in gossip; use fewer of them",
			  REACH_MAX_REQUEST_BYTES / 1024);
	if (round(plan->gossiped_per_s) > PROBER_MAX_HTTP_PER_S)
		conf_warn(conf, &plan->gtm->dns.zones,
			  "the HTTP probes of endpoints and static addresses need %.0f requests a "
			  "second, but a vantage point sends at most %d, so failover may be "
			  "slower: set a longer `probe.interval`",
			  plan->gossiped_per_s, PROBER_MAX_HTTP_PER_S);
	(void)reach_targets_each(&plan->request, &no_members, 0, on_probe_load_target, &loads);
	struct probe_load *all = (void *)loads.at;
	size_t n = loads.len / sizeof(*all);
	if (n > 0)
		qsort(all, n, sizeof(*all), compare_probe_loads);
	for (size_t i = 0; i < n; i++)
		per_s[all[i].is_explicit] +=
			i > 0 && all[i].key == all[i - 1].key ? 0 : all[i].per_s;
	for (size_t i = 0; i < ARRAY_LEN(per_s); i++) {
		if (round(per_s[i]) > PROBER_MAX_LOCAL_PER_S)
			conf_warn(conf, &plan->gtm->dns.zones,
				  "the %s probes exceed a GTM's limit of %d a second (%d with "
				  "TLS), so their intervals grow about %.1f times, and failover is "
				  "slower: set a longer `probe.interval`",
				  i ? "configured" : "default", PROBER_MAX_LOCAL_PER_S,
				  PROBER_MAX_LOCAL_PER_S / PROBER_TLS_COST,
				  per_s[i] / PROBER_MAX_LOCAL_PER_S);
	}
}

/* Nothing is resolved yet, so the limits assume one address for each host name. */
static int assume_host_address(struct target_set **set, struct span name, bool is_steered)
{
	uint32_t ip = (uint32_t)hash_fixed(name, 0);
	const struct addr addr = addr_from_ip(span_of(&ip, sizeof(ip)), 0);
	const struct target target = {
		name, .families = { { .n_addrs = !is_steered, .addrs = &addr }, { .addrs = &addr } }
	};

	return !name.len || target_set_find(*set, name) ? 0
							: err_pass(target_set_add(set, &target));
}

static int assume_endpoint_addresses(struct target_set **set, const struct endpoints *endpoints)
{
	int r = 0;

	for (size_t i = 0; r == 0 && i < endpoints->n_addresses + endpoints->n_hosts; i++)
		r = assume_host_address(set, endpoints_options(endpoints, i)->target_name, false);
	for (size_t i = 0; r == 0 && i < endpoints->n_hosts; i++)
		r = assume_host_address(set, endpoints->hosts[i].name, false);
	return err_pass(r);
}

static int assume_all_addresses(struct target_set **set, const struct gtm_conf *gtm)
{
	uint8_t name[ZONE_MAX_NAME];
	int r = 0;

	EACH_STEER (gtm, steer)
		r = r
			    ?: assume_host_address(
				       set, span_of(name, zone_name_from_text(steer->name, name)),
				       true);
	EACH_STEER (gtm, steer) {
		for (size_t i = 0; r == 0 && i < steer->n_endpoints; i++)
			r = assume_endpoint_addresses(set, &steer->endpoints[i].parsed);
	}
	return err_pass(r);
}

void probe_conf_check(struct conf *conf, const struct gtm_conf *gtm)
{
	struct target_set *targets = NULL;
	struct probe_plan *plan = NULL;
	size_t n = 0;

	EACH_STEER (gtm, steer) {
		if (steer->name && steer->service)
			check_name_probes(conf, gtm, steer);
	}
	if (conf_n_errors(conf) > 0 || gtm->n_regions > STEER_MAX_REGIONS)
		return;
	if (assume_all_addresses(&targets, gtm) == 0 && probe_plan_new(gtm, targets, &plan) == 0) {
		EACH_STEER (gtm, steer)
			check_against_service(conf, gtm, steer, plan->of_name[n++]);
		check_probe_limits(conf, plan);
	} else {
		conf_error(conf, gtm, "out of memory while checking the probes");
	}
	probe_plan_free(plan);
	target_set_unref(targets);
}

/* ---- checks against the zones ---- */

static void check_target_names(struct conf *conf, const struct endpoints *endpoints,
			       const struct zone_set *zones, bool is_of_files)
{
	struct target_chain chain;

	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		const struct endpoint_options *options = endpoints_options(endpoints, i);

		if (!options->target_name.len)
			continue;
		target_chain_follow(zones, options->target_name, &chain);
		if (chain.end == CHAIN_STEERED)
			(is_of_files ? conf_error : conf_warn)(
				conf, &options->probe->target,
				"the `target` %s leads to a steered name, whose addresses depend "
				"on the client: name one server instead",
				options->probe->target);
		else if (chain.end == CHAIN_NXDOMAIN && !is_of_files)
			conf_warn(conf, &options->probe->target,
				  "the `target` %s does not exist in the zones of this GTM, so its "
				  "probe fails: add its records, or correct the name",
				  options->probe->target);
	}
}

static void check_nested_probes(struct conf *conf, const struct endpoints *endpoints,
				const struct zone_set *zones, bool is_of_files)
{
	struct target_chain chain;

	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		const struct endpoint_host *host = &endpoints->hosts[i];

		if (!host->options.probe || host->options.probe->target)
			continue;
		target_chain_follow(zones, host->name, &chain);
		if (chain.end == CHAIN_STEERED)
			(is_of_files ? conf_error
				     : conf_warn)(conf, host->options.probe,
						  "the endpoint %s leads to a steered name, which "
						  "has no fixed address to probe: add a `target`, "
						  "or move the `probe` to that name",
						  host->text);
	}
}

/* True if it has no `service`, and all its endpoints are steered names. */
static bool has_only_nested_names(const struct gtm_steer_conf *steer, const struct zone_set *zones)
{
	struct target_chain chain = { .end = CHAIN_STEERED };
	bool is_nested = steer->service == steer->name;

	for (size_t k = 0; is_nested && k < steer->n_endpoints; k++) {
		const struct endpoints *endpoints = &steer->endpoints[k].parsed;

		for (size_t i = 0; chain.end == CHAIN_STEERED && i < endpoints->n_hosts; i++)
			target_chain_follow(zones, endpoints->hosts[i].name, &chain);
		is_nested = !endpoints->n_addresses && chain.end == CHAIN_STEERED;
	}
	return is_nested;
}

void probe_conf_check_zones(struct conf *conf, const struct gtm_conf *gtm,
			    const struct zone_set *zones, bool is_of_files)
{
	EACH_STEER (gtm, steer) {
		if (steer->probe.set && !is_of_files && has_only_nested_names(steer, zones))
			conf_warn(conf, &steer->probe,
				  "this `probe` has no effect, because all endpoints are steered "
				  "names: move it to those names");
		for (size_t i = 0; i < steer->n_endpoints; i++) {
			check_target_names(conf, &steer->endpoints[i].parsed, zones, is_of_files);
			check_nested_probes(conf, &steer->endpoints[i].parsed, zones, is_of_files);
		}
	}
}
