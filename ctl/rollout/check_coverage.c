/* SPDX-License-Identifier: Apache-2.0
 *
 * check_coverage: the coordinator reports `runs_checks` for itself and for each managed member.
 */
#include "ctl/rollout/check_coverage.h"

#include "daemon/rollout/rollout_yaml.h"

int check_coverage_require(const struct rollout_client *client, const struct conf *conf)
{
	if (!conf)
		return COMMAND_OK;
	const struct rollout_settings *settings = conf_root(conf);
	const char *old = flag_at(client->state, "runs_checks") ? NULL : client->coordinator;

	JSON_EACH (member, json_object_get(client->state, "members")) {
		enum member_role role = has_text(member, "role", "gtm") ? ROLE_GTM : ROLE_EDGE;

		if (!old && member_takes_part(member) &&
		    json_is_false(json_object_get(member, "runs_checks")) &&
		    check_list_applies_in(rollout_yaml_checks(conf, role),
					  string_at(member, "region")))
			old = string_at(member, "name");
	}
	if (!old || settings->requests.n + settings->queries.n == 0)
		return COMMAND_OK;
	command_warn(client->ctl,
		     "%s runs release 0.2.0, which would ignore the checks in rollout.yaml; "
		     "nothing has changed. Upgrade it, remove the checks, or use --force",
		     old);
	return COMMAND_FAILED;
}

static bool region_has_role(const json_t *members, const char *region, const char *role)
{
	JSON_EACH (member, members) {
		if (has_text(member, "role", role) && has_text(member, "region", region))
			return true;
	}
	return false;
}

static void report_unrun_checks(const struct rollout_client *client, const struct check_list *list,
				const char *key, const char *role)
{
	const json_t *members = json_object_get(client->result, "checks");
	size_t n_unrun = 0;

	for (size_t i = 0; i < list->n; i++) {
		const struct rollout_check *check = &list->at[i];
		bool is_run = false;

		JSON_EACH (member, members)
			is_run |= has_text(member, "role", role) &&
				  has_text(member, "result", "changes") &&
				  check_applies_in(check, string_at(member, "region"));
		n_unrun += !is_run;
		for (size_t k = 0; k < check->n_regions; k++) {
			if (!region_has_role(members, check->regions[k], role))
				command_warn(client->ctl, "warning: %s: the region %s has no %s",
					     check->label, check->regions[k], role);
		}
	}
	if (n_unrun)
		command_warn(
			client->ctl,
			"note: %zu of %zu %s in rollout.yaml will not run, because they apply to "
			"no member that changes",
			n_unrun, list->n, key);
}

void check_coverage_report(const struct rollout_client *client, const struct conf *conf)
{
	if (!conf || has_text(json_object_get(client->state, "rollout"), "state", "refused"))
		return;
	report_unrun_checks(client, rollout_yaml_checks(conf, ROLE_EDGE), "requests", "edge");
	report_unrun_checks(client, rollout_yaml_checks(conf, ROLE_GTM), "queries", "gtm");
}
