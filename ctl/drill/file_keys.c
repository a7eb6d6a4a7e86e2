/* SPDX-License-Identifier: Apache-2.0
 *
 * file_keys: the keys of a drill's file.
 */
#include "ctl/drill/file.h"

#define HOUR_MS 3600e3

/* clang-format off */
#define TEXT_KEY(type_, name_, field_, initial_, help_) \
	{ .name = (name_), .type = CONF_TYPE_STRING, CONF_AT(type_, field_), .initial = (initial_), .help = (help_) }

static const struct conf_choice kinds[] = {
	{ "drain", DRILL_DRAIN }, { "stop", DRILL_STOP }, { "kill", DRILL_KILL }, { "blackhole", DRILL_BLACKHOLE },
	{ "partition", DRILL_PARTITION }, { "brownout", DRILL_BROWNOUT }, { "origins", DRILL_ORIGINS },
	{ "port-blackhole", DRILL_PORT_BLACKHOLE }, { "origin-errors", DRILL_ORIGIN_ERRORS }, { "origin-hang", DRILL_ORIGIN_HANG }, { NULL, 0 },
};
static const struct conf_choice picks[] = { { "region", DRILL_PICK_REGION }, { "gtm", DRILL_PICK_GTM }, { NULL, 0 } };
static const struct conf_choice directions[] = { { "both", 0 }, { "in", 1 }, { "out", 2 }, { NULL, 0 } };

static const struct conf_key target_keys[] = {
	CONF_STRING(struct drill_target, region, CONF_OPTIONAL, CONF_NO_INITIAL, "the members of this region"),
	CONF_LIST_OF(struct drill_target, members, n_members, CONF_TYPE_STRING, CONF_OPTIONAL, "or these edges and GTMs, by name"),
	CONF_CHOICE(struct drill_target, pick, picks, CONF_NO_INITIAL, "or the first region that has clients, or the first GTM other than the conductor's. `service` then defaults to that of the steered name, and `fault.from` to all other regions"),
	CONF_STRING(struct drill_target, service, CONF_OPTIONAL, CONF_NO_INITIAL, "`brownout` and the faults of origins: this service alone; with neither `region` nor `members`, at all edges"),
	CONF_COUNT(struct drill_target, share, 1, 100, "100", "the faults of origins: percent of the service's origins, rounded up"),
	CONF_END,
};
static const struct conf_section target_section = {
	.name = "target", .struct_size = sizeof(struct drill_target), .keys = target_keys,
	.help = "Who has the fault.",
};

static const struct conf_key fault_keys[] = {
	{ .name = "kind", .type = CONF_TYPE_CHOICE, CONF_AT(struct drill_fault, kind), .choices = kinds, .required = true, .help = "see docs/drills.md" },
	CONF_BOOL(struct drill_fault, real, "false", "`kill`: by SIGKILL, at members with `drills.supervised`; they come back when their supervisor says"),
	CONF_LIST_OF(struct drill_fault, from, n_from, CONF_TYPE_STRING, CONF_OPTIONAL, "`partition`: the regions on the other side"),
	CONF_CHOICE(struct drill_fault, direction, directions, "both", "`partition`: `in`, the target does not hear them; `out`, they do not hear it"),
	CONF_DURATION(struct drill_fault, "latency", latency_ms, 0, 60e3, "0s", "`brownout`: each request waits so long"),
	CONF_COUNT(struct drill_fault, errors, 0, 100, "0", "`brownout`: percent of requests that get 503, or of a GTM's queries that are lost"),
	CONF_COUNT(struct drill_fault, capacity_cut, 0, 100, "0", "`brownout`: percent of its capacity that an edge says it has lost"),
	CONF_END,
};
static const struct conf_section fault_section = {
	.name = "fault", .struct_size = sizeof(struct drill_fault), .keys = fault_keys,
	.help = "What the targets do to themselves.",
};

static const struct conf_key schedule_keys[] = {
	CONF_LIST_OF(struct drill_schedule, days, n_days, CONF_TYPE_STRING, CONF_OPTIONAL, "of `mon` to `sun`; none: any"),
	CONF_COUNT(struct drill_schedule, from_hour, 0, 23, "0", "not before this hour"),
	CONF_COUNT(struct drill_schedule, until_hour, 1, 24, "24", "and before this one; if it is the lower, the hours go over midnight"),
	CONF_END,
};
static const struct conf_section schedule_section = {
	.name = "schedule", .struct_size = sizeof(struct drill_schedule), .keys = schedule_keys,
	.help = "When it may begin, in UTC. Nothing begins by itself: that is for a timer of yours.",
};

static const struct conf_key limits_keys[] = {
	CONF_COUNT(struct drill_limits, regions, 1, 255, "1", "edges of at most so many regions have the fault"),
	CONF_COUNT(struct drill_limits, regions_up, 1, 255, "2", "at least so many regions stay up"),
	CONF_COUNT(struct drill_limits, capacity, 0, 100, "30", "at most so many percent of all capacity are affected"),
	CONF_COUNT(struct drill_limits, full, 1, 1000, "85", "no other region is expected to be fuller, in percent, when clients have moved"),
	CONF_END,
};
static const struct conf_section limits_section = {
	.name = "limits", .struct_size = sizeof(struct drill_limits), .keys = limits_keys,
	.help = "A drill whose dry run goes past one of these does not begin. Nor does one that would leave no GTM.",
};

static const struct conf_key abort_keys[] = {
	TEXT_KEY(struct drill_abort, "errors", errors_text, "5", "more percent of all observers' visits fail: 0 to 100, or `auto` for the target's share of the clients plus 25"),
	CONF_REAL(struct drill_abort, p99_factor, CONF_OPTIONAL, 1, 1000, "2", "the p99 of visits is over so many times that of the baseline"),
	CONF_DURATION(struct drill_abort, "p99_floor", p99_floor_ms, 0, 60e3, "100ms", "and over this: allow for the way to the next region"),
	CONF_COUNT(struct drill_abort, full, 1, 1000, "95", "another region is fuller, in percent"),
	CONF_DURATION(struct drill_abort, "blind", blind_ms, 2e3, 60e3, "5s", "nothing is heard of an observer, or of the conductor's GTM, for so long; once is enough"),
	CONF_END,
};
static const struct conf_section abort_section = {
	.name = "abort", .struct_size = sizeof(struct drill_abort), .keys = abort_keys,
	.help = "The fault is taken back when one of these holds in 3 of 5 seconds, or when a region is down so often that was not meant to be.",
};

static const struct conf_key objectives_keys[] = {
	CONF_STRING(struct drill_objectives, decided_within, CONF_OPTIONAL, CONF_NO_INITIAL, "time from the start of the fault until all GTMs steer away from the target: 1ms to 3h, or `auto`"),
	CONF_STRING(struct drill_objectives, moved_within, CONF_OPTIONAL, CONF_NO_INITIAL, "time from the start of the fault until 95% of the target's clients go elsewhere: 1ms to 3h, or `auto`"),
	CONF_STRING(struct drill_objectives, errors_end_within, CONF_OPTIONAL, CONF_NO_INITIAL, "time from the start of the fault until the last visit fails: 1ms to 3h, or `auto`"),
	TEXT_KEY(struct drill_objectives, "availability", availability_text, CONF_NO_INITIAL, "the lowest percentage of the visits during the fault that must be served: 0 to 100, or `auto`"),
	CONF_DURATION(struct drill_objectives, "p99", p99_ms, 1, 60e3, CONF_NO_INITIAL, "99% of those served during the fault take no longer, DNS and handshake included"),
	CONF_STRING(struct drill_objectives, recovered_within, CONF_OPTIONAL, CONF_NO_INITIAL, "time from the end of the fault until all is within 5% of the baseline: 1s to 1h, or `auto`. The drill waits no longer. Default: 5m, or the derived time if that is longer"),
	CONF_END,
};
static const struct conf_section objectives_section = {
	.name = "objectives", .struct_size = sizeof(struct drill_objectives), .keys = objectives_keys,
	.help = "The drill passes if all that are stated are met. `auto` derives the limit from the cluster's TTL and steering settings.",
};

static const struct conf_key budget_keys[] = {
	CONF_REAL(struct drill_budget, availability, CONF_OPTIONAL, 50, 99.9999, "99.9", "what the service promises, in percent"),
	CONF_DURATION(struct drill_budget, "period", period_ms, HOUR_MS, 366 * 24 * HOUR_MS, "30d", "over so long"),
	CONF_END,
};
static const struct conf_section budget_section = {
	.name = "budget", .struct_size = sizeof(struct drill_budget), .keys = budget_keys,
	.help = "The error budget, of which the report says how much was spent.",
};

static const struct conf_key clients_keys[] = {
	CONF_STRING(struct drill_clients, url, CONF_OPTIONAL, CONF_NO_INITIAL, "what they GET. Default: `/` of the first steered name, at the edges' public port; the certificate is then verified only with `ca`"),
	CONF_BOOL(struct drill_clients, bypass_cache, "false", "add a unique query parameter, `meridian-drill`, so that every request reaches an origin"),
	CONF_STRING(struct drill_clients, steered_name, CONF_OPTIONAL, CONF_NO_INITIAL, "the name that GTMs steer, if the URL's host is an alias of it"),
	CONF_LIST_OF(struct drill_clients, resolvers, n_resolvers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "asked in this order; none: those of each observer's host"),
	CONF_PATH(struct drill_clients, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "authorities to trust, PEM, 64 KiB at most; without it those of each observer's host"),
	CONF_STRING(struct drill_clients, expect, CONF_OPTIONAL, CONF_NO_INITIAL, "text that the first 16 KiB of the body must have"),
	CONF_DURATION(struct drill_clients, "max_age", max_age_ms, 1e3, 366 * 24 * HOUR_MS, CONF_NO_INITIAL, "a response with a higher `Age` is stale content"),
	CONF_DURATION(struct drill_clients, "timeout", timeout_ms, SCRIPT_MIN_TIMEOUT_MS, SCRIPT_MAX_TIMEOUT_MS, "3s", "of a whole visit; a silent resolver is left after a quarter of it"),
	CONF_END,
};
static const struct conf_section clients_section = {
	.name = "clients", .struct_size = sizeof(struct drill_clients), .keys = clients_keys,
	.help = "What the probing clients of all observers do.",
};

static const struct conf_key observer_keys[] = {
	CONF_STRING(struct drill_observer, name, CONF_REQUIRED, CONF_NO_INITIAL, "for the report"),
	CONF_STRING(struct drill_observer, member, CONF_OPTIONAL, CONF_NO_INITIAL, "the edge or GTM that runs its clients; without it meridianctl does"),
	CONF_COUNT(struct drill_observer, clients, 1, SCRIPT_MAX_CLIENTS, "10", "each keeps its own DNS answer, and visits once a second"),
	CONF_SCALAR(struct drill_observer, CONF_TYPE_PREFIX, subnet, CONF_OPTIONAL, "sent as client subnet; of a wider one each client takes another /24 or /56"),
	CONF_LIST_OF(struct drill_observer, resolvers, n_resolvers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "instead of `clients.resolvers`"),
	CONF_BOOL(struct drill_observer, ipv6, "false", "ask for AAAA, not for A"),
	CONF_LIST_OF(struct drill_observer, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "to be sent to any other counts as an error; none: all are right"),
	CONF_END,
};
static const struct conf_section observer_section = {
	.name = "observers[]", .struct_size = sizeof(struct drill_observer), .keys = observer_keys,
	.help = "A vantage point.",
};

static const struct conf_key drill_keys[] = {
	CONF_STRING(struct drill, name, CONF_REQUIRED, CONF_NO_INITIAL, "letters, digits, `-` and `_`; runs of one name are compared"),
	CONF_STRING(struct drill, owner, CONF_REQUIRED, CONF_NO_INITIAL, "whom to call about it"),
	CONF_STRING(struct drill, hypothesis, CONF_REQUIRED, CONF_NO_INITIAL, "what you believe will happen, in a sentence"),
	CONF_SECTION(struct drill, target, &target_section, CONF_REQUIRED, "who has the fault"),
	CONF_SECTION(struct drill, fault, &fault_section, CONF_REQUIRED, "which"),
	CONF_DURATION(struct drill, "baseline", baseline_ms, 2e3, HOUR_MS, CONF_NO_INITIAL, "clients run so long before it; without it for two TTLs, and at least 5 s"),
	CONF_DURATION(struct drill, "ramp", ramp_ms, 0, HOUR_MS, "0s", "the fault grows for so long, or takes one member after the other"),
	CONF_STRING(struct drill, duration, CONF_OPTIONAL, "2m", "how long the fault holds after the ramp: 1s to 2h, or `auto` for long enough to move all clients"),
	CONF_SECTION(struct drill, schedule, &schedule_section, CONF_OPTIONAL, "when it may begin"),
	CONF_SECTION(struct drill, limits, &limits_section, CONF_OPTIONAL, "what the pre-checks demand"),
	CONF_SECTION(struct drill, abort, &abort_section, CONF_OPTIONAL, "when it is broken off"),
	CONF_SECTION(struct drill, objectives, &objectives_section, CONF_OPTIONAL, "when it has passed"),
	CONF_SECTION(struct drill, budget, &budget_section, CONF_OPTIONAL, "what errors are measured against"),
	CONF_SECTION(struct drill, clients, &clients_section, CONF_OPTIONAL, "what the probing clients do"),
	CONF_LIST(struct drill, observers, n_observers, &observer_section, CONF_OPTIONAL, "where they are: up to 16 places. Default: one for each region, run by meridianctl, which queries the GTMs directly unless `clients.resolvers` is set"),
	CONF_END,
};
const struct conf_section drill_section = {
	.name = "A drill", .struct_size = sizeof(struct drill), .keys = drill_keys,
	.help = "The file of `meridianctl drill plan` and `run`. See docs/drills.md.",
};
/* clang-format on */

const char *drill_kind_word(const struct drill *drill)
{
	return kinds[drill->fault.kind - DRILL_DRAIN].word;
}

const char *drill_direction_word(const struct drill *drill)
{
	return directions[drill->fault.direction].word;
}
