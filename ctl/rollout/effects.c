/* SPDX-License-Identifier: Apache-2.0
 *
 * effects: a share is that of all the traffic of the role's members that reported.
 */
#include "ctl/rollout/effects.h"

#include "cluster/rollout/caa_check.h"
#include "cluster/rollout/prediction.h"
#include "core/event/sampler.h"
#include "ctl/lib/text_table.h"
#include "ctl/rollout/check_report.h"

struct effects_role {
	const char *name, *label, *unit, *not_evaluated;
};

static const char *why_unpredicted(const json_t *check)
{
	if (json_object_get(check, "reason"))
		return string_at(check, "reason");
	if (has_text(check, "result", "invalid"))
		return "invalid configuration";
	if (!json_object_get(check, "reported"))
		return "too many members to ask";
	if (!flag_at(check, "reported"))
		return "no response within 10 s";
	/* A failed load replaces the report of the check. */
	return "cannot load the revision";
}

static void check_all_caa(const json_t *checks)
{
	JSON_EACH (edge, checks) {
		json_t *report = json_object_get(edge, "prediction");
		bool has_gtm = false;

		JSON_EACH (gtm, has_text(edge, "role", "edge") ? checks : NULL) {
			json_t *theirs = json_object_get(gtm, "prediction");

			if (!json_object_get(theirs, "caa"))
				continue;
			has_gtm = true;
			caa_check(report, theirs);
		}
		if (!has_gtm)
			caa_check(report, NULL);
	}
}

/* NULL: the revision changes no member of the role. */
static json_t *sum_predictions(const json_t *checks, const struct effects_role *role,
			       bool changes_edges)
{
	struct prediction sum = { .unit = role->unit, .changes_edges = changes_edges };
	json_t *members = json_array(), *missing = json_array(), *keys = json_array();
	bool is_changed = false;

	JSON_EACH (check, checks) {
		const json_t *report = json_object_get(check, "prediction");
		const char *name = string_at(check, "name");

		if (!has_text(check, "role", role->name) || has_text(check, "reason", "unmanaged"))
			continue;
		is_changed |= has_text(check, "result", "changes");
		if (report) {
			prediction_merge(&sum, report, name);
			JSON_EACH (key, json_object_get(report, "not_evaluated"))
				check_report_add_finding(keys, json_string_value(key) ?: "", name);
			json_array_append_new(members, json_string(name));
		} else if (!has_text(check, "result", "unchanged")) {
			check_report_add_finding(missing, why_unpredicted(check), name);
		}
		json_object_del(check, "prediction");
	}
	CLEANUP(json_drop) json_t *json = prediction_finish(&sum);
	json_object_set_new(json, "members", members);
	json_object_set_new(json, "not_evaluated", keys);
	json_object_set_new(json, "not_included", missing);
	return is_changed ? TAKE(json) : NULL;
}

static void print_effects(struct buf *out, const json_t *sum, const struct effects_role *role)
{
	const json_t *effects = json_object_get(sum, "effects");
	size_t n_members = json_array_size(json_object_get(sum, "members"));

	buf_printf(out,
		   "predicted effect on %zu %s%s (%s: %lld sampled in the last %d minutes, %lld "
		   "synthetic):\n",
		   n_members, role->label, n_members == 1 ? "" : "s", role->unit,
		   number_at(sum, "sampled"), SAMPLER_WINDOW_S / 60, number_at(sum, "synthetic"));
	JSON_EACH (effect, effects) {
		const json_t *members = json_object_get(effect, "members");

		buf_printf(out, "  %-8s",
			   flag_at(effect, "stops")           ? "LOSS"
			   : has_text(effect, "kind", "loss") ? "unused"
							      : string_at(effect, "kind"));
		text_add_after(out, " ", string_at(effect, "text"));
		if (json_array_size(members) < n_members)
			check_report_print_members(out, members);
		buf_add_byte(out, '\n');
	}
	if (number_at(sum, "omitted"))
		buf_printf(out, "  and %lld more\n", number_at(sum, "omitted"));
	if (n_members && !json_array_size(effects))
		buf_add_str(out, "  no difference found\n");
	buf_add_str(out, "  not evaluated:");
	JSON_EACH (key, json_object_get(sum, "not_evaluated")) {
		text_add_after(out, " ", string_at(key, "text"));
		if (json_array_size(json_object_get(key, "members")) < n_members)
			check_report_print_members(out, json_object_get(key, "members"));
		buf_add_byte(out, ',');
	}
	buf_printf(out, " %s\n", role->not_evaluated);
	check_report_print_findings(out, "  not included: ", json_object_get(sum, "not_included"));
}

void effects_show(struct rollout_client *client)
{
	static const struct effects_role roles[] = {
		{ "edge", "edge", "requests",
		  "origins' behaviour, the contents of credential, WAF and page files" },
		{ "gtm", "GTM", "queries", "future probe results" }
	};
	json_t *sums = json_object();
	bool loses_traffic = false;

	check_all_caa(json_object_get(client->result, "checks"));
	for (size_t i = 0; i < ARRAY_LEN(roles); i++) {
		json_t *sum = sum_predictions(json_object_get(client->result, "checks"), &roles[i],
					      json_object_get(sums, "edge") != NULL);

		if (!sum)
			continue;
		loses_traffic |= prediction_loss(sum) != NULL;
		if (!client->ctl->as_json)
			print_effects(&client->ctl->out, sum, &roles[i]);
		json_object_set_new(sums, roles[i].name, sum);
	}
	JSON_EACH (check, json_object_get(client->result, "checks"))
		loses_traffic |= flag_at(check, "predicts_loss") && !flag_at(check, "reported");
	json_object_update_new(client->result, json_pack("{s:o, s:b}", "prediction", sums,
							 "loses_traffic", loses_traffic));
}
