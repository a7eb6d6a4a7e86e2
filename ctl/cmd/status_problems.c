/* SPDX-License-Identifier: Apache-2.0
 *
 * status_problems: orders problems by impact: cluster, regions, members, origins, certificates.
 */
#include "ctl/cmd/status_problems.h"

#include <stdarg.h>

#include "ctl/cmd/override.h"
#include "ctl/lib/text_table.h"
#include "daemon/dashboard/overview_json.h"

enum { LINE_BYTES = 1024, MAX_OF_A_KIND = 10, MIN_FAILURES = 3 };

struct problems {
	struct buf lines;
	size_t n;
	size_t n_of_kind, max_of_kind; /* of the kind that is being added */
};

__attribute__((format(printf, 2, 3))) static void add_problem(struct problems *problems,
							      const char *fmt, ...)
{
	char text[LINE_BYTES];
	va_list args;

	problems->n++;
	if (++problems->n_of_kind > problems->max_of_kind)
		return;
	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	text_add_after(&problems->lines, "! ", text);
	buf_add_byte(&problems->lines, '\n');
}

static void end_problem_kind(struct problems *problems, const char *kind)
{
	if (problems->n_of_kind > problems->max_of_kind)
		buf_printf(&problems->lines,
			   "! ... and %zu more about %s: status --all lists them\n",
			   problems->n_of_kind - problems->max_of_kind, kind);
	problems->n_of_kind = 0;
}

static void report_override(struct problems *problems, const json_t *override)
{
	CLEANUP(buf_fini) struct buf text;

	buf_init(&text, LINE_BYTES);
	override_describe(&text, override);
	add_problem(problems, "%.*s", SPAN_FMT(buf_span(&text)));
}

static void report_drift(struct problems *problems, const json_t *overview)
{
	JSON_EACH (finding, json_object_get(overview, "drift"))
		add_problem(problems, "%s", string_at(finding, "text"));
	end_problem_kind(problems, "drift");
	if (number_at(overview, "drift_left_out") > 0)
		add_problem(problems, "Drift: %lld more findings are not listed",
			    number_at(overview, "drift_left_out"));
	end_problem_kind(problems, "drift");
}

static void report_notices(struct problems *problems, const json_t *overview)
{
	const json_t *drills = json_object_get(overview, "drills"), *item;
	const json_t *drill = json_object_get(drills, "drill");
	const json_t *incident = json_object_get(drills, "incident");
	const char *name;
	size_t i;

	if (json_is_object(incident))
		add_problem(problems, "An incident is open: %s", string_at(incident, "reason"));
	if (json_is_object(drill))
		add_problem(problems, "Drill %s is running, started by %s: %s of %s",
			    string_at(drill, "name"), string_at(drill, "owner"),
			    string_at(drill, "fault"), string_at(drill, "target"));
	json_object_foreach (json_object_get(overview, "services"), name, item) {
		if (flag_at(item, "fail_open"))
			add_problem(problems,
				    "No region is up for service %s: DNS answers as if all were up "
				    "(fail open)",
				    name);
	}
	end_problem_kind(problems, "services");
	json_array_foreach(json_object_get(overview, "overrides"), i, item)
		report_override(problems, item);
	end_problem_kind(problems, "overrides");
	json_array_foreach(json_object_get(overview, "warnings"), i, item)
	{
		/* A standalone daemon is a valid setup. */
		if (json_is_string(item) && !strstr(json_string_value(item), "is in no cluster"))
			add_problem(problems, "%s", json_string_value(item));
	}
	end_problem_kind(problems, "the cluster");
	report_drift(problems, overview);
}

static const json_t *service_in_region(const json_t *service, const char *region)
{
	return json_object_get(json_object_get(service, "regions"), region);
}

/* The override has its own line, which says more. */
static bool is_overridden(const json_t *site)
{
	return strstr(string_at(site, "why"), "an operator") != NULL;
}

/* False: some service differs from the others, so each needs its own line. */
static bool is_uniform(json_t *services, const char *name, const json_t *region)
{
	const json_t *service;
	const char *key;
	size_t n = 0, n_up = 0, n_alike = 0;

	json_object_foreach (services, key, service) {
		const json_t *site = service_in_region(service, name);

		n += site != NULL;
		n_up += has_text(site, "state", "up");
		n_alike += site && has_text(site, "why", string_at(region, "why"));
	}
	return n_up == n || n_alike == n;
}

static void report_regions(struct problems *problems, const json_t *overview)
{
	json_t *services = json_object_get(overview, "services");
	const json_t *region, *service;
	const char *name, *key;

	json_object_foreach (json_object_get(overview, "regions"), name, region) {
		if (has_text(region, "state", "up"))
			continue;
		bool one_line = is_uniform(services, name, region);

		if ((one_line || has_text(region, "state", "down")) && !is_overridden(region))
			add_problem(problems, "Region %s is %s: %s", name,
				    string_at(region, "state"), string_at(region, "why"));
		if (one_line)
			continue;
		json_object_foreach (services, key, service) {
			const json_t *site = service_in_region(service, name);

			if (site && !has_text(site, "state", "up") && !is_overridden(site))
				add_problem(problems, "Service %s is %s in region %s: %s", key,
					    string_at(site, "state"), name, string_at(site, "why"));
		}
	}
	end_problem_kind(problems, "regions");
}

/* Returns NULL if the member itself is healthy, or has left, which is deliberate. */
static const char *member_problem(const json_t *member)
{
	if (has_text(member, "state", "left"))
		return NULL;
	if (has_text(member, "state", "dead"))
		return "is dead; if it will not return, remove it with meridianctl forget";
	if (has_text(member, "state", "suspect"))
		return "is suspect: it has stopped answering gossip";
	if (flag_at(member, "stale"))
		return "is stale: its health reports have stopped";
	if (flag_at(member, "remembered"))
		return "is unconfirmed: it is known only from saved state";
	return flag_at(member, "draining") ? "is draining" : NULL;
}

/* 0: nothing is wrong. A service stays up while enough of its origins are. */
static int severity_of(const json_t *service)
{
	if (has_text(service, "health", "down"))
		return 3;
	if (has_text(service, "health", "degraded"))
		return 2;
	return number_at(service, "origins_up") < number_at(service, "origins");
}

/* One line for an edge, which names its worst service. */
static void report_edge_services(struct problems *problems, const json_t *edge, const char *name)
{
	const json_t *worst = NULL;
	bool is_member = json_object_get(edge, "state"); /* not a standalone edge */
	char origins[80] = "", others[64] = "";
	size_t n = 0;

	JSON_EACH (service, json_object_get(edge, "services")) {
		n += severity_of(service) > 0;
		if (severity_of(service) > severity_of(worst))
			worst = service;
	}
	if (!worst)
		return;
	if (number_at(worst, "origins") > number_at(worst, "origins_up"))
		snprintf(origins, sizeof(origins), ", with %lld of %lld origins down",
			 number_at(worst, "origins") - number_at(worst, "origins_up"),
			 number_at(worst, "origins"));
	if (n > 1)
		snprintf(others, sizeof(others), " (%zu services affected)", n);
	add_problem(problems, "Edge %s reports service %s as %s%s%s: see meridianctl pool list%s%s",
		    name, string_at(worst, "name"), string_at(worst, "health"), origins, others,
		    is_member ? " --at " : "", is_member ? name : "");
}

static void report_members(struct problems *problems, const json_t *view, const json_t *overview)
{
	const json_t *members = json_object_get(view, "members"), *state;
	/* An edge of a large region has no GTM in its view. */
	json_t *gtms = flag_at(view, "regional") ? json_object_get(overview, "gtms") : NULL;
	const char *name;

	json_object_foreach (gtms, name, state) {
		if (span_eq(span_str(json_string_value(state)), SPAN_LIT("dead")))
			add_problem(problems, "GTM %s is dead", name);
	}
	JSON_EACH (member, members) {
		if (member_problem(member))
			add_problem(problems, "%s %s in region %s %s",
				    has_role(member, "edge") ? "Edge" : "GTM",
				    string_at(member, "name"), string_at(member, "region"),
				    member_problem(member));
	}
	end_problem_kind(problems, "members");
	JSON_EACH (member, members) {
		if (has_text(member, "state", "alive"))
			report_edge_services(problems, member, string_at(member, "name"));
	}
	end_problem_kind(problems, "edges");
}

/* ---- the edge that answered ---- */

long long origin_unchecked_failures(const json_t *origin)
{
	long long n = number_at(json_object_get(origin, "load"), "consecutive_failures");

	return has_text(origin, "health", "unknown") && n >= MIN_FAILURES ? n : 0;
}

static void report_origin(struct problems *problems, const char *pool, const json_t *origin)
{
	const json_t *ejected = json_object_get(origin, "ejected");
	const char *server = string_at(origin, "server");

	if (has_text(origin, "health", "down"))
		add_problem(problems, "Origin %s in pool %s is down: %s", server, pool,
			    string_at(origin, "reason"));
	else if (json_is_object(ejected))
		add_problem(problems, "Origin %s in pool %s is ejected: %s", server, pool,
			    string_at(ejected, "reason"));
	else if (flag_at(origin, "draining"))
		add_problem(problems, "Origin %s in pool %s is draining", server, pool);
	else if (origin_unchecked_failures(origin))
		add_problem(problems, "Origin %s in pool %s failed its last %lld requests", server,
			    pool, origin_unchecked_failures(origin));
}

static void report_pool(struct problems *problems, const json_t *pool)
{
	const char *name = string_at(pool, "name");
	const char *error =
		json_string_value(json_object_get(json_object_get(pool, "discover"), "trouble"));

	if (flag_at(pool, "panics"))
		add_problem(problems,
			    "Pool %s is in panic mode: too few origins are up, so all are used",
			    name);
	if (number_at(pool, "unresolved") > 0)
		add_problem(problems, "Pool %s has server names that do not resolve: %lld", name,
			    number_at(pool, "unresolved"));
	if (error && error[0])
		add_problem(problems,
			    "Pool %s may be out of date, because service discovery fails: %s", name,
			    error);
}

static void report_pools(struct problems *problems, const json_t *pools)
{
	JSON_EACH (pool, pools)
		report_pool(problems, pool);
	end_problem_kind(problems, "pools");
	JSON_EACH (pool, pools) {
		JSON_EACH (origin, json_object_get(pool, "origins"))
			report_origin(problems, string_at(pool, "name"), origin);
	}
	end_problem_kind(problems, "origins");
}

static void report_certificates(struct problems *problems, const json_t *certificates)
{
	JSON_EACH (row, json_object_get(certificates, "served")) {
		if (number_at(row, "expires_at") <= number_at(certificates, "now"))
			add_problem(problems, "Certificate %s has expired", string_at(row, "name"));
	}
	JSON_EACH (row, json_object_get(certificates, "acme")) {
		if (!has_text(row, "state", "valid"))
			add_problem(problems,
				    "ACME certificate %s is %s: see meridianctl certificates",
				    string_at(row, "name"), string_at(row, "state"));
	}
	end_problem_kind(problems, "certificates");
}

static void report_standalone(struct problems *problems, const json_t *status)
{
	if (flag_at(status, "draining"))
		add_problem(problems, "Edge %s is draining", string_at(status, "node"));
	report_edge_services(problems, status, string_at(status, "node"));
	end_problem_kind(problems, "edges");
}

/* ---- reloads and AF_XDP of the member that answered ---- */

/* `line`: a newline, the name of a metric without labels, and a space. -1: it is absent. */
static long metric_value(const char *metrics, const char *line)
{
	const char *at = strstr(metrics, line);

	return at ? strtol(at + strlen(line), NULL, 10) : -1;
}

/* The event of a failed certificate reload, unless certificates have been loaded since. */
static const json_t *certificate_failure(const json_t *events)
{
	const json_t *failure = NULL;

	JSON_EACH (event, events) {
		if (has_text(event, "event", "certificates.kept"))
			failure = json_object_get(event, "fields");
		else if (has_text(event, "event", "certificates.loaded") ||
			 has_text(event, "event", "config.loaded"))
			failure = NULL;
	}
	return failure;
}

/* The overview lacks the warning for a standalone or older member, and until gossip has spread it.
 */
static void report_own_reload(struct problems *problems, const json_t *status,
			      const json_t *overview, enum config_record_flag flag)
{
	char text[RELOAD_WARNING_BYTES];

	overview_reload_warning(flag, string_at(status, "node"), json_object_get(status, "view"),
				text);
	JSON_EACH (warning, json_object_get(overview, "warnings")) {
		if (span_eq(span_str(json_string_value(warning)), span_str(text)))
			return;
	}
	add_problem(problems, "%s", text);
}

/* The drift report covers the members that rollouts manage. */
static bool drift_reports_restart(const json_t *overview, const char *node)
{
	JSON_EACH (finding, json_object_get(overview, "drift")) {
		JSON_EACH (member, json_object_get(finding, "members")) {
			if (has_text(finding, "how", "needs_restart") &&
			    span_eq(span_str(json_string_value(member)), span_str(node)))
				return true;
		}
	}
	return false;
}

static void report_reloads(struct problems *problems, const json_t *status, const json_t *overview)
{
	const char *node = string_at(status, "node"), *metrics = string_at(status, "metrics");
	const json_t *failure =
		certificate_failure(json_object_get(json_object_get(status, "timeline"), "events"));

	if (metric_value(metrics, "\nmeridian_config_last_reload_successful ") == 0)
		report_own_reload(problems, status, overview, CONFIG_RELOAD_FAILED);
	if (metric_value(metrics, "\nmeridian_config_restart_needed ") > 0 &&
	    !drift_reports_restart(overview, node))
		report_own_reload(problems, status, overview, CONFIG_RESTART_NEEDED);
	if (failure)
		add_problem(problems,
			    "The last certificate reload of %s failed, so it uses its previous "
			    "certificates: %s",
			    node,
			    string_at(failure,
				      json_object_get(failure, "reason") ? "reason" : "error"));
	end_problem_kind(problems, "reloads");
}

static void report_xdp_fallbacks(struct problems *problems, const json_t *status)
{
	static const char series[] = "\nmeridian_gtm_xdp_up{interface=\"";
	const char *at = string_at(status, "metrics");

	while ((at = strstr(at, series))) {
		at += strlen(series);
		if (metric_value(at, "} ") == 0)
			add_problem(problems,
				    "GTM %s uses sockets instead of AF_XDP on %.*s: see "
				    "xdp.fallback in its log",
				    string_at(status, "node"), (int)strcspn(at, "\""), at);
	}
	end_problem_kind(problems, "interfaces");
}

static void print_problem_lines(struct buf *out, struct problems *problems)
{
	buf_add(out, buf_span(&problems->lines));
	out->failed |= problems->lines.failed;
	buf_fini(&problems->lines);
}

void problems_print(struct buf *out, const json_t *status, const json_t *overview, bool lists_all)
{
	struct problems problems = { .max_of_kind = lists_all ? SIZE_MAX : MAX_OF_A_KIND };
	const json_t *view = json_object_get(status, "view");

	buf_init(&problems.lines, COMMAND_MAX_OUTPUT_BYTES);
	if (!overview)
		add_problem(&problems,
			    "The state of the regions is unknown: the request for it failed");
	report_regions(&problems, overview);
	report_notices(&problems, overview);
	if (view)
		report_members(&problems, view, overview);
	else
		report_standalone(&problems, status);
	report_reloads(&problems, status, overview);
	report_xdp_fallbacks(&problems, status);
	report_pools(&problems, json_object_get(status, "pools"));
	report_certificates(&problems, json_object_get(status, "certificates"));
	if (problems.n == 0)
		buf_add_str(out, "OK: no problems found\n");
	else
		buf_printf(out, "ATTENTION: %zu problem%s\n", problems.n,
			   problems.n == 1 ? "" : "s");
	print_problem_lines(out, &problems);
}

void problems_print_notices(struct buf *out, const json_t *overview)
{
	struct problems problems = { .max_of_kind = MAX_OF_A_KIND };

	buf_init(&problems.lines, COMMAND_MAX_OUTPUT_BYTES);
	report_notices(&problems, overview);
	print_problem_lines(out, &problems);
}
