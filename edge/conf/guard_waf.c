/* SPDX-License-Identifier: Apache-2.0
 *
 * guard_waf: keys and validation of a guard's `waf`.
 */
#include "core/conf/path_warnings.h"
#include "edge/conf/conf_priv.h"
#include "edge/conf/waf_confine.h"

/* clang-format off */
static const struct conf_choice modes[] = {
	{ "off", WAF_OFF }, { "detect", WAF_DETECT }, { "block", WAF_BLOCK }, { NULL, 0 }
};
static const struct conf_choice overflow_choices[] = { { "refuse", WAF_REFUSE }, { "pass", WAF_PASS }, { NULL, 0 } };
static const struct conf_key waf_keys[] = {
	CONF_STRING (struct waf_conf, name, CONF_OPTIONAL, "waf", "The rule's name in the access log's `guard` field and in the `rule` label of metrics."),
	CONF_CHOICE (struct waf_conf, mode, modes, "block", "`block` refuses attacks. `detect` is a dry run that only logs and counts them. `off`, in a route's guard, disables the service's WAF for that route."),
	CONF_BOOL   (struct waf_conf, core_rules, "true", "Loads the OWASP Core Rule Set (CRS), version 3.3 or 4."),
	CONF_PATH   (struct waf_conf, crs_directory, CONF_OPTIONAL, CONF_NO_INITIAL, "An unpacked CRS release, or its `rules` directory. Without it, the edge uses `/usr/share/modsecurity-crs/rules` from Debian's package `modsecurity-crs`."),
	CONF_PATH   (struct waf_conf, crs_setup, CONF_OPTIONAL, CONF_NO_INITIAL, "The CRS setup file. Without it, the edge uses `crs-setup.conf` in the release at `crs_directory`, or else `/etc/modsecurity/crs/crs-setup.conf`."),
	CONF_COUNT  (struct waf_conf, paranoia, 0, 4, "0", "The CRS paranoia level. Higher levels detect more attacks and cause more false positives. 0 uses the level in the setup file, or else 1."),
	CONF_COUNT  (struct waf_conf, threshold, 0, 10000, "0", "The inbound anomaly score at which the CRS refuses a request. One critical match scores 5. 0 uses the threshold in the setup file, or else 5."),
	CONF_LIST_OF(struct waf_conf, exclude, n_exclude, CONF_TYPE_COUNT, CONF_OPTIONAL, "The IDs of rules to disable, usually because they cause false positives."),
	CONF_LIST_OF(struct waf_conf, settings, n_settings, CONF_TYPE_PATH, CONF_OPTIONAL, "ModSecurity files that are loaded before the CRS rules, to configure them or add to their anomaly score. A path may contain `*`."),
	CONF_LIST_OF(struct waf_conf, rules, n_rules, CONF_TYPE_PATH, CONF_OPTIONAL, "ModSecurity files with custom rules, which are loaded after the CRS rules. A path may contain `*`."),
	CONF_SIZE   (struct waf_conf, "max_body", max_body_bytes, 0, 64 << 20, "128KiB", "The largest request body that the WAF inspects, not counting the files of an upload within `max_upload`. 0 disables body inspection."),
	CONF_SIZE   (struct waf_conf, "max_upload", max_upload_bytes, 0, 1 << 30, "12800KiB", "The largest upload: a `multipart/form-data` body including its files, or a body that is one file. With 0, files count towards `max_body`."),
	CONF_CHOICE (struct waf_conf, large_body, overflow_choices, "refuse", "What happens to a request whose body exceeds `max_body` or `max_upload`. `refuse` responds with 413, and `pass` inspects only the URL and the headers."),
	CONF_COUNT  (struct waf_conf, max_waiting, 1, 100000, "256", "The maximum number of requests that are being inspected or are queued for inspection."),
	CONF_CHOICE (struct waf_conf, when_busy, overflow_choices, "refuse", "What happens to a request beyond `max_waiting`, or to an upload while half of `limits.buffers` is in use. `refuse` responds with 503 (fail closed), and `pass` skips inspection (fail open)."),
	CONF_OUTPUT_PATH(struct waf_conf, audit_log, CONF_OPTIONAL, CONF_NO_INITIAL, "A file that receives one JSON line for each request that matched a rule, or that the WAF refuses or would refuse."),
	CONF_LIST_OF(struct waf_conf, masked, n_masked, CONF_TYPE_STRING, CONF_OPTIONAL, "More words that mark a secret, like `access_log.secrets`, but an entry matches anywhere in a name. All logs mask such a value, and the audit log also masks matched data that contains the word."),
	CONF_END
};
const struct conf_section waf_section = {
	.name = "guards[].waf", .struct_size = sizeof(struct waf_conf), .keys = waf_keys,
	.help = "A web application firewall (WAF) that inspects requests with ModSecurity 3. If both a service and its route have a WAF, only the route's runs.",
};
/* clang-format on */

static void waf_ignored_warn(struct conf *conf, const struct waf_conf *waf)
{
	if (!waf->core_rules) {
		guard_ignored_warn(conf, &waf->crs_directory, "crs_directory", "`core_rules`");
		guard_ignored_warn(conf, &waf->crs_setup, "crs_setup", "`core_rules`");
		guard_ignored_warn(conf, &waf->paranoia, "paranoia", "`core_rules`");
		guard_ignored_warn(conf, &waf->threshold, "threshold", "`core_rules`");
	}
	if (waf->max_upload_bytes &&
	    (!waf->max_body_bytes || waf->max_upload_bytes <= waf->max_body_bytes))
		guard_ignored_warn(conf, &waf->max_upload_bytes, "max_upload",
				   "a smaller `max_body` above 0");
	path_output_warn(conf, &waf->audit_log, "audit_log");
}

void guard_waf_check(struct conf *conf, struct waf_conf *waf, struct name_set **rules)
{
	if (!waf->set)
		return;
	unique_name_check(conf, rules, &waf->name, "rule");
	if (waf->mode == WAF_OFF)
		return;
	waf_ignored_warn(conf, waf);
	waf_confine(conf, waf);
	if (!waf->core_rules && !waf->n_rules)
		conf_error(conf, waf, "with `core_rules: false` the WAF has no rules: set `rules`");
	for (size_t i = 0; i < waf->n_masked; i++) {
		if (waf->masked[i] && !*waf->masked[i])
			conf_error(conf, &waf->masked[i], "expected a word, found an empty string");
	}
}
