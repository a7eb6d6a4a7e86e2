/* SPDX-License-Identifier: Apache-2.0
 *
 * status_problems: the rules and texts are those of daemon/problems.
 */
#include "ctl/cmd/status_problems.h"

#include "ctl/cmd/status_worst.h"
#include "ctl/lib/text_table.h"
#include "daemon/problems/cluster_problems.h"
#include "daemon/problems/expiry.h"
#include "daemon/problems/proxy_problems.h"

enum { MAX_OF_A_KIND = 10 };

/* ---- older daemons ---- */

/* `json` is a member of a view, or the status of a standalone daemon. */
static void derive_member_problems(struct problem_list *list, const json_t *json, const char *name)
{
	struct view_member member = {
		.name = name,
		.region = string_at(json, "region"),
		.roles = has_role(json, "gtm") ? ROLE_GTM : ROLE_EDGE,
		.state = MEMBER_LEFT,
		.staleness = flag_at(json, "stale") ? REPORT_STALE : REPORT_FRESH,
		.is_cached = flag_at(json, "remembered"),
		.draining = flag_at(json, "draining"),
	};

	while (member.state != MEMBER_ALIVE &&
	       !has_text(json, "state", member_state_name(member.state)))
		member.state--;
	cluster_problems_add_member(list, &member);
	if (member.state != MEMBER_ALIVE)
		return;
	JSON_EACH (service, json_object_get(json, "services"))
		proxy_problems_add_service(list, string_at(service, "name"),
					   string_at(service, "health"));
}

static void derive_status_problems(struct problem_list *list, const json_t *status)
{
	const json_t *view = json_object_get(status, "view");
	const json_t *certificates = json_object_get(status, "certificates");

	list->is_standalone = !view;
	if (!view)
		derive_member_problems(list, status, string_at(status, "node"));
	JSON_EACH (member, json_object_get(view, "members"))
		derive_member_problems(list, member, string_at(member, "name"));
	problem_list_about(list, string_at(status, "node"));
	JSON_EACH (pool, json_object_get(status, "pools"))
		proxy_problems_add_pool(list, pool);
	proxy_problems_add_acme(list, json_object_get(certificates, "acme"));
	JSON_EACH (row, json_object_get(certificates, "served")) {
		const struct expiry expiry = { "certificate", "renew it",
					       number_at(row, "issued_at"),
					       number_at(row, "expires_at"),
					       .now_s = number_at(certificates, "now") };

		expiry_report(list, &expiry, "Certificate %s", string_at(row, "name"));
	}
}

json_t *status_problems_get(const json_t *status, const json_t *overview)
{
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	if (json_is_array(json_object_get(overview, "problems")))
		return json_incref(json_object_get(overview, "problems"));
	if (!overview)
		problem_add(&list, PROBLEM_WARNING, "incomplete",
			    "The state of the regions is unknown: the request for it failed");
	else if (status)
		problem_add(&list, PROBLEM_INFO, "incomplete",
			    "This list is incomplete: a release before 0.3.0 does not report all "
			    "problems; upgrade the daemon");
	cluster_problems_add_overview(&list, overview, SIZE_MAX);
	derive_status_problems(&list, status);
	return problem_list_to_json(&list);
}

/* ---- printing ---- */

void status_problems_print_verdict(struct buf *out, const json_t *problems)
{
	size_t n = json_array_size(problems);

	if (!problems)
		out->failed = true;
	else if (n == 0)
		buf_add_str(out, "OK: no problems found\n");
	else
		buf_printf(out, "ATTENTION: %zu problem%s\n", n, n == 1 ? "" : "s");
}

void status_problems_print(struct buf *out, const json_t *problems, bool lists_all)
{
	CLEANUP(json_drop) json_t *counts = json_object();
	const json_t *count;
	const char *kind;

	JSON_EACH (problem, problems) {
		kind = string_at(problem, "kind");
		if (!lists_all)
			json_object_set_new(counts, kind,
					    json_integer(number_at(counts, kind) + 1));
		if (number_at(counts, kind) > MAX_OF_A_KIND)
			continue;
		text_add_after(out, "! ", string_at(problem, "text"));
		buf_add_str(out,
			    has_text(problem, "severity", "critical") ? " [critical]\n" : "\n");
		status_worst_print(out, problem);
	}
	json_object_foreach (counts, kind, count) {
		if (json_integer_value(count) <= MAX_OF_A_KIND)
			continue;
		buf_printf(out, "! ... and %lld more", number_at(counts, kind) - MAX_OF_A_KIND);
		text_add_after(out, " of the kind ", kind);
		buf_add_str(out, ": status --all lists them\n");
	}
}
