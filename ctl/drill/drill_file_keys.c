/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_file_keys: the keys, defaults and help texts of a drill file.
 */
#include "ctl/drill/drill_file.h"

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
	CONF_STRING(struct drill_target, region, CONF_OPTIONAL, CONF_NO_INITIAL, "Injects the fault on the members of this region. Set only one of `region`, `members` and `pick`."),
	CONF_LIST_OF(struct drill_target, members, n_members, CONF_TYPE_STRING, CONF_OPTIONAL, "Injects the fault on these edges and GTMs, given by name."),
	CONF_CHOICE(struct drill_target, pick, picks, CONF_NO_INITIAL, "Chooses the target automatically. `region` picks the first region that has clients, and `gtm` the first GTM other than the one that coordinates the drill. `service` then defaults to the steered name's service, and `fault.from` to all other regions."),
	CONF_STRING(struct drill_target, service, CONF_OPTIONAL, CONF_NO_INITIAL, "Limits a `brownout` or an origin fault to this service. Without `region`, `members` or `pick`, the fault applies on all edges."),
	CONF_COUNT(struct drill_target, share, 1, 100, "100", "Sets the percentage of the service's origins that fail in `origins`, `origin-errors` and `origin-hang`. The number of origins is rounded up."),
	CONF_END,
};
static const struct conf_section target_section = {
	.name = "target", .struct_size = sizeof(struct drill_target), .keys = target_keys,
	.help = "The target is the set of members on which the fault is injected.",
};

static const struct conf_key fault_keys[] = {
	{ .name = "kind", .type = CONF_TYPE_CHOICE, CONF_AT(struct drill_fault, kind), .choices = kinds, .required = true, .help = "Selects the type of fault. The guide docs/guides/operations/drills.md describes each type." },
	CONF_BOOL(struct drill_fault, real, "false", "Makes `kill` end the process with SIGKILL instead of simulating a crash. The target needs `drills.supervised`, and returns when its supervisor restarts it."),
	CONF_LIST_OF(struct drill_fault, from, n_from, CONF_TYPE_STRING, CONF_OPTIONAL, "Lists the regions from which a `partition` isolates the target."),
	CONF_CHOICE(struct drill_fault, direction, directions, "both", "Selects which cluster traffic a `partition` drops: `in` for traffic to the target, `out` for traffic from the target, or `both`."),
	CONF_DURATION(struct drill_fault, "latency", latency_ms, 0, 60e3, "0s", "Sets the delay that a `brownout` adds to each request."),
	CONF_COUNT(struct drill_fault, errors, 0, 100, "0", "Sets the percentage of requests that a `brownout` answers with 503. On a GTM, it is the percentage of UDP queries that are dropped."),
	CONF_COUNT(struct drill_fault, capacity_cut, 0, 100, "0", "Sets the percentage by which a `brownout` reduces the capacity that an edge reports to the GTMs."),
	CONF_END,
};
static const struct conf_section fault_section = {
	.name = "fault", .struct_size = sizeof(struct drill_fault), .keys = fault_keys,
	.help = "The fault is the failure that the targets simulate.",
};

static const struct conf_key schedule_keys[] = {
	CONF_LIST_OF(struct drill_schedule, days, n_days, CONF_TYPE_STRING, CONF_OPTIONAL, "Lists the weekdays on which the drill may start, from `mon` to `sun`. An empty list allows every day."),
	CONF_COUNT(struct drill_schedule, from_hour, 0, 23, "0", "Sets the hour (UTC) from which the drill may start."),
	CONF_COUNT(struct drill_schedule, until_hour, 1, 24, "24", "Sets the hour (UTC) before which the drill must start. If it is lower than `from_hour`, the window spans midnight."),
	CONF_END,
};
static const struct conf_section schedule_section = {
	.name = "schedule", .struct_size = sizeof(struct drill_schedule), .keys = schedule_keys,
	.help = "The schedule is the time window, in UTC, in which the drill may start. It does not start the drill: use cron or a systemd timer for that.",
};

static const struct conf_key limits_keys[] = {
	CONF_COUNT(struct drill_limits, regions, 1, 255, "1", "Sets the maximum number of regions whose edges may be targets."),
	CONF_COUNT(struct drill_limits, regions_up, 1, 255, "2", "Sets the minimum number of regions that must stay up during the fault."),
	CONF_COUNT(struct drill_limits, capacity, 0, 100, "30", "Sets the maximum percentage of the total capacity that the fault may affect."),
	CONF_COUNT(struct drill_limits, full, 1, 1000, "85", "Sets the maximum predicted utilization of any other region after clients have moved, in percent."),
	CONF_END,
};
static const struct conf_section limits_section = {
	.name = "limits", .struct_size = sizeof(struct drill_limits), .keys = limits_keys,
	.aliases = CONF_ALIASES({ "full", "utilization" }),
	.help = "These limits bound the blast radius. A drill does not start if its dry run exceeds one of them, or if no GTM would remain.",
};

static const struct conf_key abort_keys[] = {
	TEXT_KEY(struct drill_abort, "errors", errors_text, "5", "Aborts the drill when more than this percentage of all synthetic requests fails: 0 to 100, or `auto`. `auto` is the percentage of clients that use the target, plus 25 points."),
	CONF_REAL(struct drill_abort, p99_factor, CONF_OPTIONAL, 1, 1000, "2", "Aborts the drill when the p99 latency of synthetic requests exceeds both this multiple of the baseline's p99 and `p99_floor`."),
	CONF_DURATION(struct drill_abort, "p99_floor", p99_floor_ms, 0, 60e3, "100ms", "Prevents a latency abort while the p99 latency is at most this value. Allow for the longer round trip to the region that clients fail over to."),
	CONF_COUNT(struct drill_abort, full, 1, 1000, "95", "Aborts the drill when the utilization of a region other than the target exceeds this percentage."),
	CONF_DURATION(struct drill_abort, "blind", blind_ms, 2e3, 60e3, "5s", "Sets how long to wait for data from an observer or the coordinating GTM. One timeout aborts the drill. The value must exceed `clients.timeout` by at least 1 s."),
	CONF_END,
};
static const struct conf_section abort_section = {
	.name = "abort", .struct_size = sizeof(struct drill_abort), .keys = abort_keys,
	.aliases = CONF_ALIASES({ "full", "utilization" }, { "blind", "observer_timeout" }),
	.help = "The drill is aborted, and the fault removed, when an abort condition is true in 3 of the last 5 seconds. An unexpected failure of another region is also such a condition.",
};

static const struct conf_key objectives_keys[] = {
	CONF_STRING(struct drill_objectives, decided_within, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets the maximum time from the start of the fault until all GTMs steer away from the target: 1ms to 3h, or `auto`."),
	CONF_STRING(struct drill_objectives, moved_within, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets the maximum time from the start of the fault until 95% of the target's clients have moved: 1ms to 3h, or `auto`."),
	CONF_STRING(struct drill_objectives, errors_end_within, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets the maximum time from the start of the fault until the last failed synthetic request: 1ms to 3h, or `auto`."),
	TEXT_KEY(struct drill_objectives, "availability", availability_text, CONF_NO_INITIAL, "Sets the minimum percentage of synthetic requests that must succeed during the fault: 0 to 100, or `auto`."),
	CONF_DURATION(struct drill_objectives, "p99", p99_ms, 1, 60e3, CONF_NO_INITIAL, "Sets the maximum p99 latency of successful synthetic requests during the fault, including the DNS lookup and the handshake."),
	CONF_STRING(struct drill_objectives, recovered_within, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets how long to wait, after the fault ends, for traffic to return to within 5 percentage points of the baseline: 1s to 1h, or `auto`. The default is 5m, or the derived time if that is longer."),
	CONF_END,
};
static const struct conf_section objectives_section = {
	.name = "objectives", .struct_size = sizeof(struct drill_objectives), .keys = objectives_keys,
	.help = "The drill passes if it meets every objective that is set. The value `auto` derives the limit from the cluster's TTL and steering settings.",
};

static const struct conf_key budget_keys[] = {
	CONF_REAL(struct drill_budget, availability, CONF_OPTIONAL, 50, 99.9999, "99.9", "Sets the service's availability SLO, in percent."),
	CONF_DURATION(struct drill_budget, "period", period_ms, HOUR_MS, 366 * 24 * HOUR_MS, "30d", "Sets the period over which the SLO is measured."),
	CONF_END,
};
static const struct conf_section budget_section = {
	.name = "budget", .struct_size = sizeof(struct drill_budget), .keys = budget_keys,
	.help = "These keys define the error budget. The report shows how much of it the drill used.",
};

static const struct conf_key clients_keys[] = {
	CONF_STRING(struct drill_clients, url, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets the URL that the synthetic clients request with GET. The default is `/` of the first steered name on the edges' public port; its certificate is verified only if `ca` is set."),
	CONF_BOOL(struct drill_clients, bypass_cache, "false", "Adds a unique query parameter, `meridian-drill`, so that every request misses the cache and reaches an origin."),
	CONF_STRING(struct drill_clients, steered_name, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets the DNS name that the GTMs steer. Set it if the URL's host is an alias (CNAME) of that name. The default is the URL's host."),
	CONF_LIST_OF(struct drill_clients, resolvers, n_resolvers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "Lists the DNS resolvers to query, in order. The default is the resolvers of each observer's host, or the GTMs if the file lists no `observers`."),
	CONF_PATH(struct drill_clients, ca, CONF_OPTIONAL, CONF_NO_INITIAL, "Names a PEM file of trusted CA certificates, of at most 64 KiB. Without it, each observer uses its host's CA certificates."),
	CONF_STRING(struct drill_clients, expect, CONF_OPTIONAL, CONF_NO_INITIAL, "Sets a text that must occur in the first 16 KiB of the response body. A response without it counts as wrong content."),
	CONF_DURATION(struct drill_clients, "max_age", max_age_ms, 1e3, 366 * 24 * HOUR_MS, CONF_NO_INITIAL, "Sets the highest acceptable `Age` header. An older response counts as stale content."),
	CONF_DURATION(struct drill_clients, "timeout", timeout_ms, SCRIPT_MIN_TIMEOUT_MS, SCRIPT_MAX_TIMEOUT_MS, "3s", "Sets how long to wait for a whole synthetic request, including the DNS lookup. If a resolver does not answer within a quarter of this time, the client tries the next one."),
	CONF_END,
};
static const struct conf_section clients_section = {
	.name = "clients", .struct_size = sizeof(struct drill_clients), .keys = clients_keys,
	.help = "These keys apply to the synthetic clients of all observers.",
};

static const struct conf_key observer_keys[] = {
	CONF_STRING(struct drill_observer, name, CONF_REQUIRED, CONF_NO_INITIAL, "Names the observer in the report. The name may contain letters, digits, `-` and `_`."),
	CONF_STRING(struct drill_observer, member, CONF_OPTIONAL, CONF_NO_INITIAL, "Names the edge or GTM that runs this observer's clients. Without it, meridianctl runs them."),
	CONF_COUNT(struct drill_observer, clients, 1, SCRIPT_MAX_CLIENTS, "10", "Sets the number of synthetic clients. Each client caches its own DNS answer and sends one request per second."),
	CONF_SCALAR(struct drill_observer, CONF_TYPE_PREFIX, subnet, CONF_OPTIONAL, "Sets the EDNS Client Subnet (ECS) of the DNS queries. If the prefix is wider than /24 or /56, each client uses a different /24 or /56 within it."),
	CONF_LIST_OF(struct drill_observer, resolvers, n_resolvers, CONF_TYPE_NAME_SERVER, CONF_OPTIONAL, "Overrides `clients.resolvers` for this observer."),
	CONF_BOOL(struct drill_observer, ipv6, "false", "Makes the clients query AAAA records instead of A records."),
	CONF_LIST_OF(struct drill_observer, regions, n_regions, CONF_TYPE_STRING, CONF_OPTIONAL, "Lists the regions that may serve this observer. A request sent to any other region counts as failed. An empty list allows all regions."),
	CONF_END,
};
static const struct conf_section observer_section = {
	.name = "observers[]", .struct_size = sizeof(struct drill_observer), .keys = observer_keys,
	.help = "An observer is a vantage point that runs a group of synthetic clients.",
};

static const struct conf_key drill_keys[] = {
	CONF_STRING(struct drill, name, CONF_REQUIRED, CONF_NO_INITIAL, "Names the drill, with letters, digits, `-` and `_`. Reports compare runs that have the same name."),
	CONF_STRING(struct drill, owner, CONF_REQUIRED, CONF_NO_INITIAL, "Names the person or team to contact about the drill."),
	CONF_STRING(struct drill, hypothesis, CONF_REQUIRED, CONF_NO_INITIAL, "States the expected result in one sentence, for the report."),
	CONF_SECTION(struct drill, target, &target_section, CONF_REQUIRED, "Selects the members on which the fault is injected."),
	CONF_SECTION(struct drill, fault, &fault_section, CONF_REQUIRED, "Selects the fault and its parameters."),
	CONF_DURATION(struct drill, "baseline", baseline_ms, 2e3, HOUR_MS, CONF_NO_INITIAL, "Sets how long the synthetic clients run before the fault starts. The default is two TTLs, and at least 5 s."),
	CONF_DURATION(struct drill, "ramp", ramp_ms, 0, HOUR_MS, "0s", "Sets how long the fault takes to reach full strength. A `brownout` or an origin fault grows gradually; other faults start on one member after another."),
	CONF_STRING(struct drill, duration, CONF_OPTIONAL, "2m", "Sets how long the fault lasts after the ramp: 1s to 2h, or `auto` for long enough to move all clients."),
	CONF_SECTION(struct drill, schedule, &schedule_section, CONF_OPTIONAL, "Restricts the days and hours at which the drill may start."),
	CONF_SECTION(struct drill, limits, &limits_section, CONF_OPTIONAL, "Limits the blast radius. The pre-checks enforce these limits."),
	CONF_SECTION(struct drill, abort, &abort_section, CONF_OPTIONAL, "Sets the conditions that abort the drill automatically."),
	CONF_SECTION(struct drill, objectives, &objectives_section, CONF_OPTIONAL, "Sets the objectives that the drill must meet to pass."),
	CONF_SECTION(struct drill, budget, &budget_section, CONF_OPTIONAL, "Defines the SLO for the error budget in the report."),
	CONF_SECTION(struct drill, clients, &clients_section, CONF_OPTIONAL, "Configures the synthetic requests."),
	CONF_LIST(struct drill, observers, n_observers, &observer_section, CONF_OPTIONAL, "Lists up to 16 vantage points that send synthetic requests. The default is one for each region, run by meridianctl."),
	CONF_END,
};
const struct conf_section drill_section = {
	.name = "Drill file reference", .struct_size = sizeof(struct drill), .keys = drill_keys,
	.help = "A drill file describes one failover drill for `meridianctl drill plan` and `meridianctl drill run`. The guide is docs/guides/operations/drills.md.",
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
