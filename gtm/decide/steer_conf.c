/* SPDX-License-Identifier: Apache-2.0
 *
 * steer_conf: the tables of the section `steering`, and the services behind the names.
 */
#include "gtm/decide/steer_conf.h"

#include <stdlib.h>

#include "cluster/latency/digest.h"
#include "core/error.h"

/* clang-format off */
#define S    INT64_C(1000)
#define HOUR (3600 * S)
#define PERCENT(type_, name_, min_, initial_, help_) \
	{ .name = #name_, .type = CONF_TYPE_COUNT, CONF_AT(type_, name_##_pct), .suffix = "%", .has_range = true, .min = (min_), .max = 100, .initial = (initial_), .help = (help_) }

static const struct conf_key health_keys[] = {
	PERCENT      (struct verdict_conf, min_share, 1, "30", "a region is down for a service that works on fewer percent of its live capacity"),
	CONF_DURATION(struct verdict_conf, "return_after", return_after_ms, 0, HOUR, "30s", "how long a region that was down has to work before it gets clients again, unless most are down"),
	CONF_DURATION(struct verdict_conf, "slow_start", slow_start_ms, 0, HOUR, "90s", "then it gets a tenth, a quarter and half of them, each for a third of this"),
	CONF_DURATION(struct verdict_conf, "flap_half_life", flap_half_life_ms, 0, 24 * HOUR, "5m", "each fall is a penalty that halves in this time; it makes `return_after` longer, and from 2.5 the region gets half of its clients until it is under 1; 0s: there is none"),
	CONF_END
};
static const struct conf_section health_section = {
	.name = "steering.health", .struct_size = sizeof(struct verdict_conf), .keys = health_keys,
	.help = "When a region is down, and how it comes back.",
};

static const struct conf_key room_keys[] = {
	CONF_DURATION(struct room_conf, "period", period_ms, S, 600 * S, "10s", "how often load and measurements are looked at; a change of health does not wait for it"),
	PERCENT      (struct room_conf, high,   1, "88", "a region that is going to be fuller, in percent, hands clients over"),
	PERCENT      (struct room_conf, target, 1, "82", "until it is about so full"),
	PERCENT      (struct room_conf, low,    1, "72", "under this it takes them back"),
	PERCENT      (struct room_conf, step,   1, "5",  "by at most so much of its capacity in a period"),
	CONF_DURATION(struct room_conf, "hold", hold_ms, 0, HOUR, "1m", "and no sooner than this after it has handed some over; twice as long each time that taking them back was too much"),
	CONF_REAL    (struct room_conf, lag, CONF_OPTIONAL, 0, 100, "1", "how many TTLs clients need to follow a new answer; more where they keep their connections for long"),
	CONF_END
};
static const struct conf_section room_section = {
	.name = "steering.room", .struct_size = sizeof(struct room_conf), .keys = room_keys,
	.help = "How a region that fills hands clients to the next. It needs edges that say their capacity.",
};

static const struct conf_key errors_keys[] = {
	{ .name = "threshold", .type = CONF_TYPE_COUNT, CONF_AT(struct errors_conf, threshold_pct), .suffix = "%", .has_range = true, .min = 1, .max = 99, .initial = "5",
	  .help = "clients are moved when more than this percentage of a region's requests fail, and other regions do much better" },
	PERCENT      (struct errors_conf, max_capacity, 0, "50", "failed requests never remove more than this percentage of a service's capacity; 0 turns steering by error rate off"),
	CONF_DURATION(struct errors_conf, "hold", hold_ms, S, HOUR, "1m", "the wait before the first clients return; up to five times as long after a return has failed"),
	CONF_DURATION(struct errors_conf, "step", step_ms, S, HOUR, "10s", "the shortest time between the steps of the return"),
	CONF_END
};
static const struct conf_section errors_section = {
	.name = "steering.errors", .struct_size = sizeof(struct errors_conf), .keys = errors_keys,
	.help = "Steering by error rate: 5xx responses, timeouts and stalled requests. See docs/error-steering.md.",
};

static const struct conf_key latency_keys[] = {
	CONF_COUNT   (struct near_conf, min_samples, 1, DIGEST_MOST_SAMPLES, "8", "connections of a network to a region before that counts as measured; edges count in powers of two"),
	PERCENT      (struct near_conf, margin, 0, "10", "a region overtakes another if it is faster by so many percent, beyond the errors of both"),
	CONF_DURATION(struct near_conf, "min_margin", margin_ms, 0, 10 * S, "2ms", "and by at least so much"),
	CONF_DURATION(struct near_conf, "hold", hold_ms, 0, 24 * HOUR, "5m", "for so long"),
	CONF_DURATION(struct near_conf, "max_age", max_age_ms, S, 2160 * HOUR, "3d", "a measurement is forgotten so long after its last sample. Edges renew what has not changed once an hour, so it should be two or more"),
	CONF_DURATION(struct near_conf, "trial", trial_ms, S, HOUR, "1m", "how long a network is sent to a region that may be faster, to learn whether it is; more than the TTL"),
	{ .name = "trial_share", .type = CONF_TYPE_REAL, CONF_AT(struct near_conf, trial_pct), .suffix = "%", .has_range = true, .min = 0, .max = 10, .initial = "1",
	  .help = "for at most so many percent of its day; 0: never" },
	CONF_COUNT   (struct near_conf, max_networks, 2, 100000000, "1000000", "for so many there is memory, some 250 bytes each"),
	CONF_END
};
static const struct conf_section latency_section = {
	.name = "steering.latency", .struct_size = sizeof(struct near_conf), .keys = latency_keys,
	.help = "When what edges measure goes before geography.",
};

static const struct conf_key pin_keys[] = {
	CONF_LIST_OF(struct steer_pin_conf, clients, n_clients, CONF_TYPE_PREFIX, CONF_REQUIRED, "clients (or resolvers, where nobody says who asks) in these networks"),
	CONF_LIST_OF(struct steer_pin_conf, regions, n_regions, CONF_TYPE_STRING, CONF_REQUIRED, "the first of these that is up, however full; when none is, the nearest"),
	CONF_END
};
static const struct conf_section pin_section = {
	.name = "steering.pins[]", .struct_size = sizeof(struct steer_pin_conf), .keys = pin_keys,
	.help = "What is nearest to some networks, for all names with the policy `nearest` or `latency`. The first that holds for a client decides.",
};

static const struct conf_key rules_keys[] = {
	CONF_BOOL   (struct steer_rules, default_probe, "true", "probe every address by TCP from other regions, and leave out of DNS an address that has worked and now fails. See docs/probes.md"),
	CONF_SECTION(struct steer_rules, health,  &health_section,  CONF_OPTIONAL, "when a region is down"),
	CONF_SECTION(struct steer_rules, room,    &room_section,    CONF_OPTIONAL, "when it is full"),
	CONF_SECTION(struct steer_rules, errors,  &errors_section,  CONF_OPTIONAL, "when its requests fail"),
	CONF_SECTION(struct steer_rules, latency, &latency_section, CONF_OPTIONAL, "when it is nearer"),
	CONF_LIST   (struct steer_rules, pins, n_pins, &pin_section, CONF_OPTIONAL, "networks of which you know better"),
	CONF_END
};
const struct conf_section steer_rules_section = {
	.name = "steering", .struct_size = sizeof(struct steer_rules), .keys = rules_keys,
	.help = "How regions are chosen. It should be the same on all GTMs.",
};
/* clang-format on */

void steer_rules_check(struct conf *conf, const struct steer_rules *rules)
{
	const struct room_conf *room = &rules->room;

	if (room->low_pct > room->target_pct || room->target_pct > room->high_pct)
		conf_fault(
			conf, &room->target_pct,
			"expected `low`, `target` and `high` in rising order, found %u, %u and %u",
			room->low_pct, room->target_pct, room->high_pct);
	if (rules->n_pins > UINT16_MAX)
		conf_fault(conf, &rules->pins,
			   "expected at most %d pins; one may have many `clients`", UINT16_MAX);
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

/* In its place by name, if it is not there yet. */
static struct steer_service_conf *add_service(struct steer_conf *steer,
					      struct steer_service_conf *services, const char *name)
{
	size_t at = steer_conf_service(steer, name);

	if (at < steer->n_services)
		return &services[at];
	for (steer->n_services++; at > 0 && strcmp(services[at - 1].name, name) > 0; at--)
		services[at] = services[at - 1];
	services[at] = (struct steer_service_conf){ .name = name };
	return &services[at];
}

/* The one whose clients gates can send to more regions. `first` may be NULL. */
static const struct steer_name_conf *wider(const struct steer_name_conf *first,
					   const struct steer_name_conf *next)
{
	if (!first)
		return next;
	if ((first->policy == STEER_ALL) != (next->policy == STEER_ALL))
		return first->policy == STEER_ALL ? next : first;
	return next->n_regions > first->n_regions ? next : first;
}

int steer_conf_gather_services(struct conf *conf, struct steer_conf *steer)
{
	size_t most = steer->n_names + 1;

	for (size_t i = 0; i < steer->n_names; i++)
		most += steer->names[i].n_needs;
	struct steer_service_conf *services = conf_alloc(conf, most * sizeof(*services));
	if (!services)
		return err_new(-ENOMEM);
	steer->services = services;
	steer->n_services = 0;
	for (const struct steer_name_conf *name = steer->names;
	     name < steer->names + steer->n_names; name++) {
		struct steer_service_conf *service = add_service(steer, services, name->service);

		service->lead = wider(service->lead, name);
		for (size_t i = 0; i < name->n_regions; i++) {
			uint8_t region = name->regions[i];

			service->regions |= region_bit(region);
			service->leads[region] = wider(service->leads[region], name);
		}
		for (size_t i = 0; i < name->n_needs; i++)
			(void)add_service(steer, services, name->needs[i]);
	}
	return 0;
}
