/* SPDX-License-Identifier: Apache-2.0
 *
 * check_coverage: a check runs only on the members that the revision changes.
 */
#include "ctl/rollout/check_coverage.h"

#include "daemon/rollout/rollout_yaml.h"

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
