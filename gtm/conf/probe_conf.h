/* SPDX-License-Identifier: Apache-2.0
 *
 * probe_conf: the `probe` section of a steered name, which configures external health checks.
 */
#pragma once

#include "core/conf/request_headers.h"

enum probe_scheme { PROBE_HTTPS, PROBE_HTTP, PROBE_TCP };

struct probe_conf {
	bool set;
	bool is_boolean, enabled; /* `probe: false`, in place of the keys */
	int scheme;               /* enum probe_scheme */
	uint32_t port;            /* 0: not set */
	const char *target, *host, *path, *body;
	const char **statuses;
	size_t n_statuses;
	int64_t interval_ms, timeout_ms;
	uint32_t vantage_points, fall, rise;
	bool verify, invert;
	const char *ca;
	struct span ca_pem; /* the contents of `ca` */
	struct request_header *headers;
	size_t n_headers;
	const char **header_lines; /* "Name: value" for each */
	uint64_t headers_hash;     /* of those lines, or 0; it must stay in this process */
	uint64_t owner_id;         /* of its service or endpoint */
};

static inline bool probe_conf_is_off(const struct probe_conf *probe)
{
	return probe->is_boolean && !probe->enabled;
}

extern const struct conf_section probe_section;

/* Equal for probes that behave the same at one address, on every GTM. Never 0. It is gossiped, so a
 * probe with headers is identified by its owner instead of their values. */
uint64_t probe_conf_hash(const struct probe_conf *probe);
/* True if the probe has a setting that gossip does not carry. */
bool probe_conf_is_local(const struct probe_conf *probe);

/* Checks the probes of all names and endpoints, and reads their files. Afterwards a service has at
 * most one probe that is `set`, with a port and, unless it is a TCP probe, a host. */
struct gtm_conf;
void probe_conf_check(struct conf *conf, const struct gtm_conf *gtm);
/* Checks each `target` against the loaded zones. With `is_of_files`, it reports only errors;
 * otherwise it reports everything, as warnings. */
struct zone_set;
void probe_conf_check_zones(struct conf *conf, const struct gtm_conf *gtm,
			    const struct zone_set *zones, bool is_of_files);
