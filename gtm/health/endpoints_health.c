/* SPDX-License-Identifier: Apache-2.0 */
#include "gtm/health/endpoints_health.h"

#include "core/base/hash.h"
#include "core/base/obj.h"

/* Returns the host's *i-th address. Otherwise it subtracts the number of its addresses from *i. */
static const struct addr *endpoint_host_address(const struct endpoint_host *host,
						const struct target_set *targets, size_t *i)
{
	const struct target *target = target_set_find(targets, host->name);

	for (size_t f = 0; target && f < TARGET_N_FAMILIES; f++) {
		if (host->options.family == (f == TARGET_IPV4 ? ENDPOINT_IPV6 : ENDPOINT_IPV4))
			continue;
		if (*i < target->families[f].n_addrs)
			return &target->families[f].addrs[*i];
		*i -= target->families[f].n_addrs;
	}
	return NULL;
}

const struct addr *endpoints_address(const struct endpoints *endpoints,
				     const struct target_set *targets,
				     const struct endpoint_drains *drains, size_t i)
{
	const struct addr *addr = NULL;

	if (i < endpoints->n_addresses)
		return &endpoints->addresses[i];
	i -= endpoints->n_addresses;
	for (size_t k = 0; !addr && k < endpoints->n_hosts; k++) {
		if (!endpoint_is_drained(drains, endpoints->hosts[k].name))
			addr = endpoint_host_address(&endpoints->hosts[k], targets, &i);
	}
	return addr;
}

bool endpoints_have(const struct endpoints *endpoints, const struct target_set *targets,
		    const struct addr *ip)
{
	const struct addr *addr;

	for (size_t i = 0; (addr = endpoints_address(endpoints, targets, NULL, i)); i++) {
		if (addr_ip_eq(addr, ip))
			return true;
	}
	return false;
}

bool endpoints_have_ipv4(const struct endpoints *endpoints, const struct target_set *targets)
{
	const struct addr *addr;

	for (size_t i = 0; (addr = endpoints_address(endpoints, targets, NULL, i)); i++) {
		if (addr_ip(addr).len == 4)
			return true;
	}
	return false;
}

uint64_t endpoint_key(struct span id)
{
	return hash_fixed(id, 0);
}

bool endpoint_is_drained(const struct endpoint_drains *drains, struct span id)
{
	if (!drains || !drains->n)
		return false;
	uint64_t key = endpoint_key(id);

	for (size_t i = 0; i < drains->n; i++) {
		if (drains->keys[i] == key)
			return true;
	}
	return false;
}

const char *endpoint_state_name(enum endpoint_state state)
{
	static const char *const names[] = {
		[ENDPOINT_DRAINED] = "drained", [ENDPOINT_UNRESOLVED] = "unresolved",
		[ENDPOINT_PENDING] = "pending", [ENDPOINT_FAILING] = "failing",
		[ENDPOINT_UP] = "up",
	};

	return names[state];
}

/* ---- what is probed ---- */

/* A dual-stack host is judged by IPv4. Vantage points without IPv6 never report its IPv6 addresses
 * as failing, and those would keep a dead host up. */
static struct target_rrset judged_addresses(const struct target_set *targets, struct span name,
					    enum endpoint_family family)
{
	const struct target *target = target_set_find(targets, name);

	if (!target)
		return (struct target_rrset){ .state = TARGET_PENDING };
	const struct target_rrset *v4 = &target->families[TARGET_IPV4];
	/* With only its IPv6 addresses, A queries would get NODATA instead of another region. */
	bool is_v4 = family == ENDPOINT_ANY_FAMILY ? v4->n_addrs || !target_is_usable(v4->state)
						   : family == ENDPOINT_IPV4;

	return is_v4 ? *v4 : target->families[TARGET_IPV6];
}

static bool has_probe_target(const struct endpoint_options *options)
{
	return options->target_ip || options->target_name.len;
}

static struct target_rrset probe_target_addresses(const struct endpoint_options *options,
						  const struct target_set *targets)
{
	static const struct addr unresolved;

	if (options->target_ip)
		return (struct target_rrset){ .n_addrs = 1, .addrs = options->target_ip };
	const struct target_rrset set =
		judged_addresses(targets, options->target_name, ENDPOINT_ANY_FAMILY);

	if (set.n_addrs)
		return set;
	return (struct target_rrset){ .n_addrs = 1, .addrs = &unresolved };
}

bool endpoint_target_is_pending(const struct endpoint_options *options,
				const struct target_set *targets)
{
	return options->target_name.len &&
	       judged_addresses(targets, options->target_name, ENDPOINT_ANY_FAMILY).state ==
		       TARGET_PENDING;
}

const struct addr *endpoints_probed_address(const struct endpoints *endpoints,
					    const struct target_set *targets, size_t i, size_t k)
{
	const struct endpoint_options *options = endpoints_options(endpoints, i);

	if (options->is_unprobed)
		return NULL;
	if (has_probe_target(options)) {
		const struct target_rrset set = probe_target_addresses(options, targets);

		return k < set.n_addrs ? &set.addrs[k] : NULL;
	}
	if (i < endpoints->n_addresses)
		return k == 0 ? &endpoints->addresses[i] : NULL;
	return endpoint_host_address(&endpoints->hosts[i - endpoints->n_addresses], targets, &k);
}

bool endpoints_depend_on(const struct endpoints *endpoints, const struct target_set *targets,
			 const struct unreachable_address *address)
{
	const struct addr *addr;

	for (size_t i = 0; i < endpoints->n_addresses + endpoints->n_hosts; i++) {
		if (endpoints_options(endpoints, i)->id != address->endpoint_id)
			continue;
		for (size_t k = 0; (addr = endpoints_probed_address(endpoints, targets, i, k));
		     k++) {
			if (address->endpoint_id || addr_ip_eq(addr, &address->addr))
				return true;
		}
	}
	return false;
}

/* ---- health ---- */

/* `set` has the endpoint's own addresses. One that passes suffices. An inverted probe of a target
 * is the exact opposite, and so must pass at all of them. */
static enum endpoint_state probed_state(struct target_rrset set,
					const struct endpoint_options *options,
					const struct endpoint_signals *signals)
{
	size_t n_failing = 0;

	if (has_probe_target(options))
		set = probe_target_addresses(options, signals->targets);
	for (size_t i = 0; !options->is_unprobed && i < set.n_addrs; i++)
		n_failing +=
			options->id
				? unreachable_has_own(signals->failed, &set.addrs[i], options->id)
				: unreachable_has(signals->failed, &set.addrs[i], signals->service);
	bool needs_all = options->is_inverted && has_probe_target(options);

	return n_failing && (needs_all || n_failing == set.n_addrs) ? ENDPOINT_FAILING
								    : ENDPOINT_UP;
}

enum endpoint_state endpoint_state_at(const struct addr *addr,
				      const struct endpoint_options *options,
				      const struct endpoint_signals *signals)
{
	if (endpoint_is_drained(signals->drains, addr_ip(addr)))
		return ENDPOINT_DRAINED;
	return probed_state((struct target_rrset){ .n_addrs = 1, .addrs = addr }, options, signals);
}

enum endpoint_state endpoint_host_state(const struct endpoint_host *host,
					const struct endpoint_signals *signals)
{
	const struct endpoint_options *options = &host->options;
	const struct target_rrset set =
		judged_addresses(signals->targets, host->name, options->family);
	bool needs_addresses = !signals->is_cname || set.state == TARGET_LOOP ||
			       !(options->is_unprobed || has_probe_target(options));

	if (endpoint_is_drained(signals->drains, host->name))
		return ENDPOINT_DRAINED;
	if (needs_addresses && !set.n_addrs && set.state != TARGET_STEERED)
		return set.state == TARGET_PENDING ? ENDPOINT_PENDING : ENDPOINT_UNRESOLVED;
	if (!set.n_addrs || !signals->drains || !signals->drains->n)
		return probed_state(set, options, signals);
	/* Its addresses may be drained as the endpoints of other names. */
	enum endpoint_state best = ENDPOINT_DRAINED;

	for (size_t i = 0; best != ENDPOINT_UP && i < set.n_addrs; i++) {
		enum endpoint_state state = endpoint_state_at(&set.addrs[i], options, signals);

		best = MAX(best, state);
	}
	return best;
}

enum endpoint_state endpoints_state(const struct endpoints *endpoints,
				    const struct endpoint_signals *signals)
{
	enum endpoint_state best = ENDPOINT_DRAINED;
	size_t n = endpoints->n_addresses;

	for (size_t i = 0; best != ENDPOINT_UP && i < n + endpoints->n_hosts; i++) {
		enum endpoint_state state =
			i < n ? endpoint_state_at(&endpoints->addresses[i],
						  &endpoints->address_options[i], signals)
			      : endpoint_host_state(&endpoints->hosts[i - n], signals);

		best = MAX(best, state);
	}
	return best;
}

bool endpoints_ipv4_is_drained(const struct endpoints *endpoints,
			       const struct endpoint_signals *signals)
{
	for (size_t i = 0; i < endpoints->n_addresses; i++) {
		const struct span ip = addr_ip(&endpoints->addresses[i]);

		if (ip.len == 4 && !endpoint_is_drained(signals->drains, ip))
			return false;
	}
	for (size_t i = 0; i < endpoints->n_hosts; i++) {
		const struct endpoint_host *host = &endpoints->hosts[i];
		const struct target_rrset set =
			judged_addresses(signals->targets, host->name, host->options.family);
		bool is_ipv6 = set.n_addrs && addr_ip(&set.addrs[0]).len != 4;

		if (!is_ipv6 && endpoint_host_state(host, signals) != ENDPOINT_DRAINED)
			return false;
	}
	return endpoints_have_ipv4(endpoints, signals->targets);
}
