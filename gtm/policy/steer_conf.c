/* SPDX-License-Identifier: Apache-2.0
 *
 * steer_conf: the keys of the section `steering`, and the services behind the steered names.
 */
#include "gtm/policy/steer_conf.h"

#include <stdlib.h>

#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/error.h"
#include "core/base/obj.h"

/* clang-format off */
#define S    INT64_C(1000)
#define HOUR (3600 * S)
#define PERCENT(type_, name_, min_, initial_, help_) \
	{ .name = #name_, .type = CONF_TYPE_COUNT, CONF_AT(type_, name_##_pct), .suffix = "%", .has_range = true, .min = (min_), .max = 100, .initial = (initial_), .help = (help_) }

static const struct conf_key health_keys[] = {
	PERCENT(struct failover_conf, min_share, 1, "30", "A region is down for a service when less than this percentage of its live edges, endpoints, static addresses or nested names are healthy and reachable. Edges are weighted by capacity."),
	CONF_DURATION(struct failover_conf, "failback_delay", return_after_ms, 0, HOUR, "10s", "How long a recovered region must stay healthy before it gets clients again (failback). The wait is skipped while most regions of a name are down, and for a minute after that."),
	CONF_DURATION(struct failover_conf, "slow_start", slow_start_ms, 0, HOUR, "30s", "How long a region takes to regain all its clients after `failback_delay`. It gets 10%, 25% and 50% of them, each for a third of this time. 0s returns all at once. After an outage of less than 30 s, it is no longer than the outage."),
	CONF_DURATION(struct failover_conf, "flap_half_life", flap_half_life_ms, 0, 24 * HOUR, "5m", "Flap damping delays the return of a region or address that fails repeatedly. Each failure adds 1 to a penalty that lengthens `failback_delay`, and the penalty halves in this time. 0s turns flap damping off."),
	CONF_END
};
static const struct conf_section health_section = {
	.name = "steering.health", .struct_size = sizeof(struct failover_conf), .keys = health_keys,
	.help = "Sets when the GTM takes an unhealthy region out of DNS answers (failover), and how quickly clients return after the region recovers (failback). See docs/guides/dns/failover.md.",
};

static const struct conf_key spillover_keys[] = {
	CONF_DURATION(struct spill_conf, "period", period_ms, S, 600 * S, "10s", "The time between evaluations of load and measured latency. A change of health takes effect at once, without waiting for it."),
	PERCENT      (struct spill_conf, high,   1, "88", "Spillover starts when a region's projected load exceeds this percentage of its capacity. The projected load is the load expected once cached DNS answers have expired."),
	PERCENT      (struct spill_conf, target, 1, "82", "The utilization, in percent, that spillover aims for. It must lie between `low` and `high`."),
	PERCENT      (struct spill_conf, low,    1, "72", "A region takes clients back when its utilization is below this percentage of its capacity."),
	PERCENT      (struct spill_conf, step,   1, "5",  "The most load that a region takes back in one `period`, as a percentage of its capacity."),
	CONF_DURATION(struct spill_conf, "hold", hold_ms, 0, HOUR, "1m", "How long a region waits after spilling clients over before it takes any back. The wait doubles, up to 32 times this value, whenever returning clients overload it again."),
	CONF_REAL    (struct spill_conf, lag, CONF_OPTIONAL, 0, 100, "1", "How long clients take to follow a changed DNS answer, as a multiple of the TTL. Raise it if most resolvers or clients cache addresses for longer than the TTL. The extra delay of keep-alive connections is allowed for automatically."),
	CONF_END
};
static const struct conf_section spillover_section = {
	.name = "steering.spillover", .struct_size = sizeof(struct spill_conf), .keys = spillover_keys,
	.help = "Spillover (overflow) moves clients from a region near its capacity to their next-best region. It needs capacity limits on the edges, such as `node.capacity`. See docs/guides/dns/capacity.md.",
};

static const struct conf_key errors_keys[] = {
	{ .name = "threshold", .type = CONF_TYPE_COUNT, CONF_AT(struct errors_conf, threshold_pct), .suffix = "%", .has_range = true, .min = 1, .max = 99, .initial = "5",
	  .help = "DNS moves clients away when more than this percentage of a region's requests fail although edges repeat and forward them, and the other regions do better." },
	PERCENT      (struct errors_conf, max_capacity, 0, "50", "The largest percentage of a service's capacity that steering by error rate may remove. With 0, edges only repeat failed reads."),
	CONF_DURATION(struct errors_conf, "hold", hold_ms, S, HOUR, "10s", "The shortest wait after moving clients away before the GTM starts to send them back. If the errors then recur, it waits longer, up to 5 minutes."),
	CONF_DURATION(struct errors_conf, "step", step_ms, S, HOUR, "5s", "The shortest wait between two steps in which clients return to a region. After an overload, a long TTL lengthens the steps."),
	CONF_END
};
static const struct conf_section errors_section = {
	.name = "steering.errors", .struct_size = sizeof(struct errors_conf), .keys = errors_keys,
	.help = "Steering by error rate moves clients away from a region whose requests fail, are slow or get unusual 4xx responses. See docs/guides/dns/error-steering.md.",
};

static const struct conf_key latency_keys[] = {
	CONF_COUNT   (struct latency_conf, min_samples, 1, DIGEST_MAX_SAMPLES, "8", "The GTM uses a client network's round-trip time to a region only after this many samples. Edges round their sample counts down to a power of two."),
	PERCENT      (struct latency_conf, margin, 0, "10", "The GTM moves a region ahead of another in a client network's ranking only if its round-trip time is lower by this percentage, after allowing for measurement error."),
	CONF_DURATION(struct latency_conf, "min_margin", margin_ms, 0, 10 * S, "2ms", "The smallest difference in round-trip time that moves a region ahead of another in a client network's ranking. It applies in addition to `margin`."),
	CONF_DURATION(struct latency_conf, "hold", hold_ms, 0, 24 * HOUR, "5m", "How long a region must remain faster than another before the GTM ranks it higher for a client network."),
	CONF_DURATION(struct latency_conf, "max_age", max_age_ms, S, 2160 * HOUR, "3d", "How long the GTM keeps a latency measurement after its last sample. Use at least 2h, because edges resend unchanged measurements only once an hour."),
	CONF_DURATION(struct latency_conf, "exploration_time", trial_ms, S, HOUR, "1m", "How long the GTM sends a client network to another region to measure its latency there (an exploration). Make it longer than the TTL."),
	{ .name = "exploration_share", .type = CONF_TYPE_REAL, CONF_AT(struct latency_conf, trial_pct), .suffix = "%", .has_range = true, .min = 0, .max = 10, .initial = "1",
	  .help = "The largest percentage of a day for which a client network is sent to other regions to measure its latency (exploration). 0 turns exploration off." },
	CONF_COUNT   (struct latency_conf, max_networks, 2, 100000000, "1000000", "The most client networks whose measurements the GTM keeps, at about 250 bytes of memory each. Measurements of further networks are dropped."),
	CONF_END
};
static const struct conf_section latency_section = {
	.name = "steering.latency", .struct_size = sizeof(struct latency_conf), .keys = latency_keys,
	.help = "Latency-based routing ranks the regions for each client network by the round-trip times that edges measure. These keys set when a measurement changes the ranking, and how long a network is sent to another region to measure its latency there (exploration). See docs/guides/dns/steering.md.",
};

static const struct conf_key pin_keys[] = {
	CONF_LIST_OF(struct steer_pin_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_REQUIRED, "The client networks to pin. They are matched against the EDNS Client Subnet of the query, or else the resolver's address."),
	CONF_LIST_OF(struct steer_pin_conf, regions, n_regions, CONF_TYPE_STRING, CONF_REQUIRED, "The regions for these clients, in order of preference. The first one that is up is used, whatever its utilization. If none is up, the policy decides."),
	CONF_END
};
static const struct conf_section pin_section = {
	.name = "steering.pins[]", .struct_size = sizeof(struct steer_pin_conf), .keys = pin_keys,
	.help = "A pin is a rule that sends the listed client networks to fixed regions. Pins apply to every steered name whose policy is `nearest` or `latency`, and the first matching pin is used. A steered name's own geolocation rules (`dns.zones[].steer[].overrides`) take precedence over pins.",
};

static const struct conf_key rules_keys[] = {
	CONF_BOOL   (struct steer_rules, default_probe, "true", "Probes every address from other regions: by TCP, and at an edge also as a client. An address that has worked and then fails is left out of DNS answers. See docs/guides/dns/probes.md."),
	CONF_SECTION(struct steer_rules, health,  &health_section,  CONF_OPTIONAL, "The settings for failover, failback and flap damping."),
	CONF_SECTION(struct steer_rules, spillover, &spillover_section,    CONF_OPTIONAL, "The utilization thresholds for moving clients out of a region that nears its capacity."),
	CONF_SECTION(struct steer_rules, errors,  &errors_section,  CONF_OPTIONAL, "The settings for moving clients out of a region with a high error rate."),
	CONF_SECTION(struct steer_rules, latency, &latency_section, CONF_OPTIONAL, "The settings for latency-based routing and for latency exploration."),
	CONF_LIST   (struct steer_rules, pins, n_pins, &pin_section, CONF_OPTIONAL, "Client networks that are sent to fixed regions, regardless of latency and geography."),
	CONF_END
};
const struct conf_section steer_rules_section = {
	.name = "steering", .struct_size = sizeof(struct steer_rules), .keys = rules_keys,
	.help = "The rules for choosing a region (GSLB), for all steered names. Use the same settings on every GTM.",
};
/* clang-format on */

void steer_rules_check(struct conf *conf, const struct steer_rules *rules)
{
	const struct spill_conf *spill = &rules->spillover;

	if (spill->low_pct > spill->target_pct || spill->target_pct > spill->high_pct)
		conf_error(conf, &spill->target_pct,
			   "`low` (%u), `target` (%u) and `high` (%u) must be in ascending order",
			   spill->low_pct, spill->target_pct, spill->high_pct);
	if (rules->n_pins > UINT16_MAX)
		conf_error(conf, &rules->pins,
			   "more than %d pins: list several networks in the `clients` of one pin",
			   UINT16_MAX);
}

static int compare_service(const void *name, const void *service)
{
	return strcmp(name, ((const struct steer_service_conf *)service)->name);
}

size_t steer_conf_service(const struct steer_conf *conf, const char *name)
{
	const struct steer_service_conf *found =
		bsearch(name, conf->services, conf->n_services, sizeof(*found), compare_service);

	return found ? (size_t)(found - conf->services) : conf->n_services;
}

size_t steer_conf_region(const struct steer_conf *conf, const char *name)
{
	size_t i = 0;

	while (i < conf->n_regions && strcmp(conf->regions[i].name, name) != 0)
		i++;
	return i;
}

size_t steer_conf_name(const struct steer_conf *conf, const char *name)
{
	struct span wanted = span_str(name);
	size_t i = 0;

	wanted.len -= span_ends(wanted, SPAN_LIT("."));
	while (i < conf->n_names && !span_ieq(wanted, span_str(conf->names[i].name)))
		i++;
	return i;
}

static int compare_service_names(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Sets only their names, and `n_services`. NULL: out of memory. */
static struct steer_service_conf *list_steered_services(struct conf *conf, struct steer_conf *steer)
{
	size_t most = steer->n_names + 1, n = 0;

	for (size_t i = 0; i < steer->n_names; i++)
		most += steer->names[i].n_needs;
	CLEANUP(free_drop) const char **names = calloc(most, sizeof(*names));
	struct steer_service_conf *services = conf_alloc(conf, most * sizeof(*services));
	if (!names || !services)
		return NULL;
	for (size_t i = 0; i < steer->n_names; i++) {
		names[n++] = steer->names[i].service;
		for (size_t k = 0; k < steer->names[i].n_needs; k++)
			names[n++] = steer->names[i].needs[k];
	}
	qsort(names, n, sizeof(*names), compare_service_names);
	steer->n_services = 0;
	for (size_t i = 0; i < n; i++) {
		if (i == 0 || strcmp(names[i - 1], names[i]) != 0)
			services[steer->n_services++] =
				(struct steer_service_conf){ .name = names[i],
							     .has_only_endpoints = true };
	}
	return services;
}

region_set steer_name_rules_down(const struct steer_name_conf *name, region_set up)
{
	region_set regions = 0;

	for (size_t i = 0; i < name->n_rules; i++) {
		region_set rule = 0;

		for (size_t k = 0; k < name->rule_regions[i].len; k++)
			rule |= region_bit(name->rule_regions[i].at[k]);
		rule &= steer_name_regions(name);
		regions |= rule & up ? 0 : rule;
	}
	return regions;
}

/* Returns the name whose clients can spill over to more regions. `first` may be NULL. */
static const struct steer_name_conf *wider_name(const struct steer_name_conf *first,
						const struct steer_name_conf *next)
{
	if (!first)
		return next;
	if (steer_name_can_spill(first) != steer_name_can_spill(next))
		return steer_name_can_spill(first) ? first : next;
	return next->n_regions > first->n_regions ? next : first;
}

int steer_conf_gather_services(struct conf *conf, struct steer_conf *steer)
{
	struct steer_service_conf *services = list_steered_services(conf, steer);
	region_set all = steer->n_regions < STEER_MAX_REGIONS ? region_bit(steer->n_regions) - 1
							      : ~(region_set)0;

	if (!services)
		return err_new(-ENOMEM);
	steer->services = services;
	for (const struct steer_name_conf *name = steer->names;
	     name < steer->names + steer->n_names; name++) {
		struct steer_service_conf *service =
			&services[steer_conf_service(steer, name->service)];

		service->has_narrower_name |=
			service->lead && service->regions != steer_name_regions(name);
		service->lead = wider_name(service->lead, name);
		service->has_probe |= name->has_probe;
		service->is_active_passive = service->lead->failback == FAILBACK_MANUAL;
		for (size_t i = 0; i < name->n_regions; i++) {
			uint8_t region = name->regions[i];

			service->regions |= region_bit(region);
			service->has_only_endpoints &= steer_name_endpoints(name, region) != NULL;
			service->leads[region] = wider_name(service->leads[region], name);
		}
		for (size_t i = 0; i < name->n_needs; i++)
			services[steer_conf_service(steer, name->needs[i])].has_only_endpoints =
				false;
	}
	for (size_t i = 0; i < steer->n_services; i++)
		services[i].evaluated = services[i].has_only_endpoints ? services[i].regions : all;
	return 0;
}
