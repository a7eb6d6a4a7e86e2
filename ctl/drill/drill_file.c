/* SPDX-License-Identifier: Apache-2.0
 *
 * drill_file: a key for another fault kind is an error, because it would have no effect.
 */
#include "ctl/drill/drill_file.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/small_file.h"

enum { NAME_MAX_BYTES = 63, HOUR_MS = 3600 * 1000, DEFAULT_RECOVERED_MS = 300 * 1000 };

static void check_name(struct conf *conf, const char *const *name)
{
	size_t len = 0;

	while (isalnum((unsigned char)(*name)[len]) || (*name)[len] == '-' || (*name)[len] == '_')
		len++;
	if (len == 0 || len > NAME_MAX_BYTES || (*name)[len])
		conf_fault(conf, name, "expected a name of 1 to %d letters, digits, '-' and '_'",
			   NAME_MAX_BYTES);
}

static const char *keep(struct conf *conf, const void *place, struct span text)
{
	char *kept = conf_alloc(conf, text.len + 1);

	if (kept)
		snprintf(kept, text.len + 1, "%.*s", SPAN_FMT(text));
	else
		conf_fault(conf, place, "out of memory");
	return kept;
}

static void describe_target(struct drill *drill)
{
	const struct drill_target *target = &drill->target;
	char part[48] = "", others[32] = "";
	const char *where = target->n_members ? target->members[0] : target->region;

	if (drill_hits_origins(drill) && target->service)
		snprintf(part, sizeof(part), "%u%% of %.24s at ", target->share, target->service);
	else if (target->service)
		snprintf(part, sizeof(part), "%.24s at ", target->service);
	if (target->n_members > 1)
		snprintf(others, sizeof(others), " and %zu more", target->n_members - 1);
	snprintf(drill->target_text, sizeof(drill->target_text), "%s%.40s%s", part,
		 where ? where : "all edges", others);
}

static void check_target(struct conf *conf, const struct drill *drill)
{
	const struct drill_target *target = &drill->target;

	if (target->region && target->n_members)
		conf_fault(conf, &target->members, "set either `region` or `members`, not both");
	if (target->pick && (target->region || target->n_members))
		conf_fault(conf, &target->pick,
			   "`pick` replaces `region` and `members`: remove one");
	if (!target->region && !target->n_members && !target->service && !target->pick)
		conf_fault(conf, target,
			   "the target needs a `region`, `members`, a `service` or `pick`");
	if (target->service && !drill_is_gradual(drill))
		conf_fault(conf, &target->service,
			   "the fault `%s` affects whole members and cannot be limited to a "
			   "service; remove `service`",
			   drill_kind_word(drill));
	if (!target->service && !target->pick && drill_hits_origins(drill))
		conf_fault(conf, target, "an origin fault needs a `service`");
}

static void check_fault(struct conf *conf, const struct drill *drill)
{
	const struct drill_fault *fault = &drill->fault;
	const struct {
		const void *value;
		bool is_given;
		int kind;
	} keys[] = {
		{ &fault->real, fault->real, DRILL_KILL },
		{ &fault->from, fault->n_from > 0, DRILL_PARTITION },
		{ &fault->direction, fault->direction != 0, DRILL_PARTITION },
		{ &fault->latency_ms, fault->latency_ms > 0, DRILL_BROWNOUT },
		{ &fault->errors, fault->errors > 0, DRILL_BROWNOUT },
		{ &fault->capacity_cut, fault->capacity_cut > 0, DRILL_BROWNOUT },
		{ &drill->target.share, drill->target.share < 100 && !drill_hits_origins(drill),
		  DRILL_ORIGINS },
	};

	for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
		if (keys[i].is_given && keys[i].kind != fault->kind)
			conf_fault(conf, keys[i].value,
				   "this key does not apply to the fault `%s`; remove it",
				   drill_kind_word(drill));
	}
	if (fault->kind == DRILL_PARTITION && fault->n_from == 0 && !drill->target.pick)
		conf_fault(conf, fault,
			   "a partition needs `from`, the regions to isolate the target from");
	if (fault->kind == DRILL_BROWNOUT && !fault->latency_ms && !fault->errors &&
	    !fault->capacity_cut)
		conf_fault(conf, fault, "a brownout needs `latency`, `errors` or `capacity_cut`");
}

/* Both return 0 for a key that is missing, `auto` or invalid. */
static int64_t parse_duration(struct conf *conf, const char *const *text, int64_t min_ms,
			      int64_t max_ms)
{
	int64_t ms = 0;

	if (!*text || drill_is_auto(*text))
		return 0;
	if (conf_parse_duration_ms(span_str(*text), &ms) && ms >= min_ms && ms <= max_ms)
		return ms;
	conf_fault(conf, text, "expected a duration from %s to %dh, or auto, found \"%.40s\"",
		   min_ms < MS_PER_S ? "1ms" : "1s", (int)(max_ms / HOUR_MS), *text);
	return 0;
}

static double parse_percent(struct conf *conf, const char *const *text)
{
	char *end = NULL;

	if (!*text || drill_is_auto(*text))
		return 0;
	const double pct = strtod(*text, &end);
	if (end != *text && !*end && pct >= 0 && pct <= 100)
		return pct;
	conf_fault(conf, text, "expected a number from 0 to 100, or auto, found \"%.40s\"", *text);
	return 0;
}

static void parse_numbers(struct conf *conf, struct drill *drill)
{
	struct drill_objectives *stated = &drill->objectives;
	const int64_t hour_ms = HOUR_MS;

	drill->duration_ms = parse_duration(conf, &drill->duration, MS_PER_S, 2 * hour_ms);
	drill->abort.errors = parse_percent(conf, &drill->abort.errors_text);
	stated->decided_ms = parse_duration(conf, &stated->decided_within, 1, 3 * hour_ms);
	stated->moved_ms = parse_duration(conf, &stated->moved_within, 1, 3 * hour_ms);
	stated->errors_end_ms = parse_duration(conf, &stated->errors_end_within, 1, 3 * hour_ms);
	stated->availability = parse_percent(conf, &stated->availability_text);
	stated->recovered_ms =
		stated->recovered_within
			? parse_duration(conf, &stated->recovered_within, MS_PER_S, hour_ms)
			: DEFAULT_RECOVERED_MS;
}

bool drill_has_auto(const struct drill *drill)
{
	const struct drill_objectives *stated = &drill->objectives;

	return drill_is_auto(drill->duration) || drill_is_auto(drill->abort.errors_text) ||
	       drill_is_auto(stated->decided_within) || drill_is_auto(stated->moved_within) ||
	       drill_is_auto(stated->errors_end_within) ||
	       drill_is_auto(stated->recovered_within) || drill_is_auto(stated->availability_text);
}

static void check_times(struct conf *conf, const struct drill *drill)
{
	const struct drill_objectives *stated = &drill->objectives;
	const struct {
		const void *place;
		int64_t ms;
	} limits[] = {
		{ &stated->decided_within, stated->decided_ms },
		{ &stated->moved_within, stated->moved_ms },
		{ &stated->errors_end_within, stated->errors_end_ms },
	};

	for (size_t i = 0; drill->duration_ms && i < ARRAY_LEN(limits); i++) {
		if (limits[i].ms >= drill_fault_ms(drill))
			conf_fault(conf, limits[i].place,
				   "the fault ends before this objective is due; set a longer "
				   "`duration`");
	}
	if (drill->clients.timeout_ms + MS_PER_S > drill->abort.blind_ms)
		conf_fault(conf, &drill->clients.timeout_ms,
			   "`abort.observer_timeout` must be at least 1s longer than "
			   "`clients.timeout`");
}

static void check_schedule(struct conf *conf, struct drill_schedule *schedule)
{
	static const char *const days[] = { "sun", "mon", "tue", "wed", "thu", "fri", "sat" };

	schedule->weekdays = schedule->n_days ? 0 : ~0U;
	for (size_t i = 0; i < schedule->n_days; i++) {
		size_t day = 0;

		while (day < ARRAY_LEN(days) && strcmp(days[day], schedule->days[i]) != 0)
			day++;
		if (day == ARRAY_LEN(days))
			conf_fault(conf, &schedule->days[i],
				   "expected mon, tue, wed, thu, fri, sat or sun");
		schedule->weekdays |= 1U << day;
	}
}

static const char *read_authorities(struct conf *conf, const char *const *path)
{
	CLEANUP(buf_fini) struct buf pem;

	buf_init(&pem, SCRIPT_MAX_CA_BYTES);
	int r = small_file_check_plain(*path);
	if (r == 0)
		r = small_file_read(*path, &pem);
	const char *text = buf_text(&pem);
	if (r < 0 || !text)
		conf_fault(conf, path,
			   "cannot read the CA file %s: %s; expected a readable regular file of at "
			   "most 64 KiB",
			   *path, err_text(r < 0 ? r : -EFBIG));
	else if (!strstr(text, "BEGIN CERTIFICATE") || strstr(text, "PRIVATE KEY"))
		conf_fault(conf, path, "%s: expected PEM certificates and no private key", *path);
	else
		return keep(conf, path, buf_span(&pem));
	return NULL;
}

static const char *join_resolvers(struct conf *conf, const struct addr *resolvers, size_t n)
{
	CLEANUP(buf_fini) struct buf list;
	char text[ADDR_TEXT_MAX];

	buf_init(&list, (n + 1) * ADDR_TEXT_MAX);
	for (size_t i = 0; i < n; i++) {
		if (addr_port(&resolvers[i]) == 0)
			conf_fault(conf, &resolvers[i], "expected an IP address and a port");
		buf_printf(&list, "%s%s", i ? "," : "", addr_text(&resolvers[i], text));
	}
	return list.len ? keep(conf, resolvers, buf_span(&list)) : NULL;
}

/* Returns the script settings that all observers share. */
static struct script check_clients(struct conf *conf, struct drill_clients *clients)
{
	struct script_place place;

	if (clients->url && !script_place_parse(clients->url, &place))
		conf_fault(conf, &clients->url,
			   "expected a URL such as https://NAME[:PORT][/PATH] or http://NAME");
	else if (clients->url && !clients->steered_name)
		clients->steered_name = keep(conf, &clients->url, span_str(place.host));
	return (struct script){
		.url = clients->url,
		.resolvers = join_resolvers(conf, clients->resolvers, clients->n_resolvers),
		.ca_pem = clients->ca ? read_authorities(conf, &clients->ca) : NULL,
		.expect = clients->expect,
		.skip_verify = clients->skip_verify,
		.bypass_cache = clients->bypass_cache,
		.timeout_ms = clients->timeout_ms,
		.max_age_ms = clients->max_age_ms,
	};
}

static void check_observers(struct conf *conf, struct drill *drill)
{
	const struct script common = check_clients(conf, &drill->clients);

	if (drill->n_observers > DRILL_MAX_OBSERVERS) {
		conf_fault(conf, &drill->observers, "expected 1 to %d observers",
			   DRILL_MAX_OBSERVERS);
		return;
	}
	for (size_t i = 0; i < drill->n_observers; i++) {
		struct drill_observer *observer = &drill->observers[i];

		check_name(conf, &observer->name);
		for (size_t k = 0; k < i; k++) {
			if (strcmp(drill->observers[k].name, observer->name) == 0)
				conf_fault(conf, &observer->name, "another observer has this name");
		}
		observer->script = common;
		observer->script.subnet = observer->subnet;
		observer->script.ipv6 = observer->ipv6;
		observer->script.n_clients = observer->clients;
		if (observer->n_resolvers)
			observer->script.resolvers =
				join_resolvers(conf, observer->resolvers, observer->n_resolvers);
	}
}

void drill_check(struct conf *conf, struct drill *drill)
{
	if (conf_n_errors(conf) > 0)
		return;
	check_name(conf, &drill->name);
	if (!drill->owner[0] || strlen(drill->owner) >= DRILL_TEXT_MAX)
		conf_fault(conf, &drill->owner, "expected 1 to %d bytes", DRILL_TEXT_MAX - 1);
	parse_numbers(conf, drill);
	check_target(conf, drill);
	check_fault(conf, drill);
	check_times(conf, drill);
	check_schedule(conf, &drill->schedule);
	check_observers(conf, drill);
	describe_target(drill);
}

bool drill_hits_origins(const struct drill *drill)
{
	return drill->fault.kind == DRILL_ORIGINS || drill->fault.kind == DRILL_ORIGIN_ERRORS ||
	       drill->fault.kind == DRILL_ORIGIN_HANG;
}

bool drill_is_gradual(const struct drill *drill)
{
	return drill->fault.kind == DRILL_BROWNOUT || drill_hits_origins(drill);
}

static void add_names(struct buf *out, const char *key, const char *const *names, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		buf_add_str(out, i ? "," : key);
		buf_add_percent(out, span_str(names[i]));
	}
}

void drill_add_fault_query(const struct drill *drill, struct buf *out)
{
	const struct drill_fault *fault = &drill->fault;

	buf_printf(out, "fault=%s%s", drill_kind_word(drill), fault->real ? "&real=1" : "");
	add_names(out, "&service=", &drill->target.service, drill->target.service != NULL);
	add_names(out, "&regions=", fault->from, fault->n_from);
	if (fault->kind == DRILL_PARTITION)
		buf_printf(out, "&direction=%s", drill_direction_word(drill));
	if (drill_hits_origins(drill))
		buf_printf(out, "&share_pct=%u", drill->target.share);
	if (fault->latency_ms)
		buf_printf(out, "&latency_ms=%lld", (long long)fault->latency_ms);
	if (fault->errors)
		buf_printf(out, "&error_pct=%u", fault->errors);
	if (fault->capacity_cut)
		buf_printf(out, "&capacity_cut_pct=%u", fault->capacity_cut);
}

void drill_add_target_query(const struct drill *drill, struct buf *out)
{
	add_names(out, "&region=", &drill->target.region, drill->target.region != NULL);
	add_names(out, "&members=", drill->target.members, drill->target.n_members);
}
