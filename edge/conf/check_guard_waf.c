/* SPDX-License-Identifier: Apache-2.0
 *
 * check_guard_waf: `guards[].waf`. Whether its rules compile is seen when it is made.
 */
#include "core/conf/path_check.h"
#include "edge/conf/check_priv.h"

static void ignored_check(struct conf *conf, const struct waf_conf *waf)
{
	if (!waf->core_rules) {
		guard_ignored_warn(conf, &waf->crs_directory, "crs_directory", "`core_rules`");
		guard_ignored_warn(conf, &waf->crs_setup, "crs_setup", "`core_rules`");
		guard_ignored_warn(conf, &waf->paranoia, "paranoia", "`core_rules`");
		guard_ignored_warn(conf, &waf->threshold, "threshold", "`core_rules`");
	}
	if (!waf->max_body_bytes && waf->large_body == WAF_REFUSE)
		guard_ignored_warn(conf, &waf->large_body, "large_body", "a `max_body` above 0");
	if (!waf->audit_log)
		guard_ignored_warn(conf, &waf->masked, "masked", "`audit_log`");
	path_output_warn(conf, &waf->audit_log, "audit_log");
}

void guard_waf_check(struct conf *conf, const struct waf_conf *waf, struct name **rules)
{
	if (!waf->set)
		return;
	name_check(conf, rules, &waf->name, "rule");
	if (waf->mode == WAF_OFF)
		return;
	ignored_check(conf, waf);
	if (!waf->core_rules && !waf->n_rules)
		conf_fault(conf, waf, "with `core_rules: false` the WAF has no rules: set `rules`");
	for (size_t i = 0; i < waf->n_masked; i++) {
		if (waf->masked[i] && !*waf->masked[i])
			conf_fault(conf, &waf->masked[i], "expected a word, found an empty string");
	}
}
