/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_former_keys: the names that keys had in earlier releases. Stored revisions may have them.
 */
#include "core/conf/conf_priv.h"

static const struct {
	const char *section, *former, *current;
} former_keys[] = {
	{ "meridian-edge", "state_folder", "state_directory" },
	{ "meridian-gtm", "state_folder", "state_directory" },
	{ "process", "takeover", "upgrade_socket" },
	{ "acme", "settle", "propagation_delay" },
	{ "purge", "keep", "retention" },
	{ "limits", "request_head", "request_header_size" },
	{ "limits", "request_fields", "request_header_count" },
	{ "limits", "response_head", "response_header_size" },
	{ "limits", "response_fields", "response_header_count" },
	{ "limits", "lag", "max_queue_delay" },
	{ "pools[]", "breaker", "circuit_breaker" },
	{ "pools[]", "outliers", "outlier_detection" },
	{ "pools[]", "panic_below", "panic_threshold" },
	{ "guards[]", "ask", "forward_auth" },
	{ "guards[].access[]", "hold", "tarpit_delay" },
	{ "guards[].access[]", "max_held", "tarpit_max_clients" },
	{ "guards[].forward_auth", "when_unheard", "on_error" },
	{ "guards[].limits[]", "announce", "ratelimit_headers" },
	{ "services[].routes[].cache", "status_field", "status_header" },
	{ "services[].routes[].cache", "pass", "hit_for_pass" },
	{ "services[].routes[].cache", "requests", "client_cache_control" },
	{ "services[].routes[].compress", "codings", "encodings" },
	{ "dns.dnstap", "what", "messages" },
	{ "dns.zones[].steer[]", "needs", "depends_on" },
	{ "steering", "room", "spillover" },
	{ "steering.health", "return_after", "failback_delay" },
	{ "steering.latency", "trial", "exploration_time" },
	{ "steering.latency", "trial_share", "exploration_share" },
	{ "limits", "full", "utilization" },
	{ "abort", "full", "utilization" },
	{ "abort", "blind", "observer_timeout" },
};

const struct conf_key *conf_former_key(const struct conf_section *section, struct span name)
{
	for (size_t i = 0; i < ARRAY_LEN(former_keys); i++) {
		if (span_eq(name, span_str(former_keys[i].former)) &&
		    span_eq(span_str(section->name), span_str(former_keys[i].section)))
			return conf_key_find(section, span_str(former_keys[i].current));
	}
	return NULL;
}
