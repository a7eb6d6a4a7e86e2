/* SPDX-License-Identifier: Apache-2.0
 *
 * proxy_problems: failing origins are a warning. The errors that clients get have a line of their
 * own.
 */
#include "daemon/problems/proxy_problems.h"

#include <stdio.h>

#include "core/base/json_fields.h"
#include "core/log/dependency.h"

struct stable_cause {
	char text[PROBLEM_MAX_TEXT_BYTES];
};

static struct stable_cause stable_cause(const char *text)
{
	struct stable_cause cause;

	snprintf(cause.text, sizeof(cause.text), "%s", text);
	dependency_strip_timing(cause.text);
	return cause;
}

void proxy_problems_add_service(struct problem_list *list, const char *name, const char *health)
{
	if (strcmp(health, "down") == 0 || strcmp(health, "degraded") == 0)
		problem_add(list, PROBLEM_WARNING, "service",
			    "Edge {member} reports service %s as %s: see meridianctl pool list{at}",
			    name, health);
}

long long origin_unchecked_failures(const json_t *origin)
{
	long long n = number_at(json_object_get(origin, "load"), "consecutive_failures");

	return has_text(origin, "health", "unknown") && n >= ORIGIN_MIN_REPORTED_FAILURES ? n : 0;
}

void proxy_problems_add_failing_origin(struct problem_list *list, const char *pool,
				       const char *server)
{
	problem_add(list, PROBLEM_WARNING, "origin",
		    "Origin %s in pool %s failed its last %d requests", server, pool,
		    ORIGIN_MIN_REPORTED_FAILURES);
}

static void report_origin_down(struct problem_list *list, const char *pool, const json_t *origin)
{
	problem_add(list, PROBLEM_WARNING, "origin", "Origin %s in pool %s is down: %s",
		    string_at(origin, "server"), pool,
		    stable_cause(string_at(origin, "reason")).text);
}

static void report_origin(struct problem_list *list, const char *pool, const json_t *origin)
{
	const json_t *ejected = json_object_get(origin, "ejected");
	const char *server = string_at(origin, "server");

	if (flag_at(origin, "draining"))
		problem_add(list, PROBLEM_INFO, "drain", "Origin %s in pool %s is draining%s",
			    server, pool, has_text(origin, "health", "down") ? ", and down" : "");
	else if (has_text(origin, "health", "down"))
		report_origin_down(list, pool, origin);
	else if (json_is_object(ejected))
		problem_add(list, PROBLEM_WARNING, "origin", "Origin %s in pool %s is ejected: %s",
			    server, pool, string_at(ejected, "reason"));
	else if (origin_unchecked_failures(origin))
		proxy_problems_add_failing_origin(list, pool, server);
}

/* A pool whose origins are all drained is empty on purpose. */
static bool pool_is_down(const json_t *pool)
{
	const json_t *origins = json_object_get(pool, "origins");
	bool has_failed = json_array_size(origins) == 0;

	JSON_EACH (origin, origins) {
		if (flag_at(origin, "draining"))
			continue;
		if (!has_text(origin, "health", "down") && !origin_unchecked_failures(origin))
			return false;
		has_failed = true;
	}
	return has_failed;
}

void proxy_problems_add_pool(struct problem_list *list, const json_t *pool)
{
	const char *name = string_at(pool, "name");
	const char *error =
		json_string_value(json_object_get(json_object_get(pool, "discover"), "trouble"));

	if (pool_is_down(pool))
		problem_add(list, PROBLEM_WARNING, "pool_down", "Pool %s has no working origin",
			    name);
	if (flag_at(pool, "panics"))
		problem_add(list, PROBLEM_WARNING, "pool",
			    "Pool %s is in panic mode: too few origins are up, so all are used",
			    name);
	if (number_at(pool, "unresolved") > 0)
		problem_add(list, PROBLEM_WARNING, "pool",
			    "Pool %s has server names that do not resolve: %lld", name,
			    number_at(pool, "unresolved"));
	else if (json_array_size(json_object_get(pool, "origins")) == 0)
		problem_add(list, PROBLEM_WARNING, "pool", "Pool %s has no origins", name);
	if (error && error[0])
		problem_add(list, PROBLEM_WARNING, "pool",
			    "Pool %s may be out of date, because service discovery fails: %s", name,
			    stable_cause(error).text);
	JSON_EACH (origin, json_object_get(pool, "origins"))
		report_origin(list, name, origin);
}

void proxy_problems_add_acme(struct problem_list *list, const json_t *certificates)
{
	JSON_EACH (row, certificates) {
		bool is_absent =
			has_text(row, "state", "missing") || has_text(row, "state", "expired");
		const char *error = json_string_value(json_object_get(row, "problem"));

		if (!has_text(row, "state", "valid"))
			problem_add(
				list, is_absent ? PROBLEM_CRITICAL : PROBLEM_WARNING, "acme",
				"ACME certificate %s is %s: see meridianctl certificates{at}%s%s",
				string_at(row, "name"), string_at(row, "state"),
				error ? "; last error: " : "", error ?: "");
	}
}
