/* SPDX-License-Identifier: Apache-2.0
 *
 * endpoints_health: the addresses and host names that a steered name has in one region instead of
 * the region's edges, and their health. `targets` and `failed` may be NULL. Pure; any thread.
 */
#pragma once

#include "gtm/health/unreachable_snapshot.h"
#include "gtm/resolve/target_snapshot.h"

enum { ENDPOINTS_MAX = 128 }; /* of one name in one region */

enum endpoint_family { ENDPOINT_ANY_FAMILY, ENDPOINT_IPV4, ENDPOINT_IPV6 };

struct probe_conf;
struct endpoint_options {
	const struct probe_conf *probe; /* its own; NULL: that of its name, or none */
	bool is_unprobed;
	bool ignores_target_health; /* of the steered name that it leads to */
	enum endpoint_family family;
	/* Set by probe_conf_check(): */
	bool is_inverted;
	uint64_t id; /* if it has its own probe; it outlasts changes to that probe */
	const struct addr *target_ip; /* `probe.target`, or NULL */
	struct span target_name;      /* likewise, in wire form; or empty */
};

struct endpoint_host {
	const char *text; /* lower case, without the final dot */
	struct span name; /* wire form */
	struct endpoint_options options;
};

struct endpoints {
	struct addr *addresses;
	struct endpoint_options *address_options; /* one for each address */
	size_t n_addresses;
	struct endpoint_host *hosts;
	size_t n_hosts;
};

/* Of the i-th endpoint: the addresses come first, and then the hosts. */
static inline struct endpoint_options *endpoints_options(const struct endpoints *endpoints,
							 size_t i)
{
	return i < endpoints->n_addresses ? &endpoints->address_options[i]
					  : &endpoints->hosts[i - endpoints->n_addresses].options;
}

/* The k-th address at which the i-th endpoint is probed. NULL after the last. A `probe.target` that
 * does not resolve has one empty address. */
const struct addr *endpoints_probed_address(const struct endpoints *endpoints,
					    const struct target_set *targets, size_t i, size_t k);
/* True until the first lookup of its `probe.target` has finished. */
bool endpoint_target_is_pending(const struct endpoint_options *options,
				const struct target_set *targets);
/* True if the health of one of the endpoints depends on the failing address. */
bool endpoints_depend_on(const struct endpoints *endpoints, const struct target_set *targets,
			 const struct unreachable_address *address);

struct endpoint_drains;
/* The i-th of the configured addresses and then those of the host names that are not in `drains`,
 * which may be NULL. NULL after the last. */
const struct addr *endpoints_address(const struct endpoints *endpoints,
				     const struct target_set *targets,
				     const struct endpoint_drains *drains, size_t i);
bool endpoints_have(const struct endpoints *endpoints, const struct target_set *targets,
		    const struct addr *ip);
bool endpoints_have_ipv4(const struct endpoints *endpoints, const struct target_set *targets);

/* An endpoint or static address has one key in all names and regions. `id` is the bytes of an IP
 * address, or a host name in wire form. */
uint64_t endpoint_key(struct span id);

enum { MAX_ENDPOINT_DRAINS = 96 };
struct endpoint_drains {
	size_t n;
	uint64_t keys[MAX_ENDPOINT_DRAINS];
};
/* `drains` may be NULL. */
bool endpoint_is_drained(const struct endpoint_drains *drains, struct span id);

enum endpoint_state {
	ENDPOINT_DRAINED,
	ENDPOINT_UNRESOLVED, /* a host name without addresses */
	ENDPOINT_PENDING,    /* its first lookup has not finished */
	ENDPOINT_FAILING,
	ENDPOINT_UP,
};
const char *endpoint_state_name(enum endpoint_state state);

struct endpoint_signals {
	const struct target_set *targets;
	const struct unreachable *failed;
	const char *service;
	bool is_cname;                        /* the region is answered with a CNAME */
	const struct endpoint_drains *drains; /* NULL: they are ignored */
};
/* These give the true state, also of a name that fails open. An endpoint without a probe result is
 * up. For a nested steered name, they consider only the endpoint's own probe. */
enum endpoint_state endpoint_state_at(const struct addr *addr,
				      const struct endpoint_options *options,
				      const struct endpoint_signals *signals);
enum endpoint_state endpoint_host_state(const struct endpoint_host *host,
					const struct endpoint_signals *signals);
/* The best state of any endpoint. */
enum endpoint_state endpoints_state(const struct endpoints *endpoints,
				    const struct endpoint_signals *signals);
/* True if they have IPv4 addresses, and all of those are drained. */
bool endpoints_ipv4_is_drained(const struct endpoints *endpoints,
			       const struct endpoint_signals *signals);
