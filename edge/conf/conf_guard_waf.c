/* SPDX-License-Identifier: Apache-2.0
 *
 * conf_guard_waf: `guards[].waf`.
 */
#include "edge/conf/conf_priv.h"

/* clang-format off */
static const struct conf_choice modes[] = {
	{ "off", WAF_OFF }, { "detect", WAF_DETECT }, { "block", WAF_BLOCK }, { NULL, 0 }
};
static const struct conf_choice beyond[] = { { "refuse", WAF_REFUSE }, { "pass", WAF_PASS }, { NULL, 0 } };
static const struct conf_key waf_keys[] = {
	CONF_STRING (struct waf_conf, name, CONF_OPTIONAL, "waf", "of the rule, for the log and the metrics"),
	CONF_CHOICE (struct waf_conf, mode, modes, "block", "`detect` refuses nobody, but counts and logs who would be; `off` in a route's guard frees it from its service's WAF"),
	CONF_BOOL   (struct waf_conf, core_rules, "true", "load the OWASP Core Rule Set (CRS), version 3.3 or 4"),
	CONF_PATH   (struct waf_conf, crs_directory, CONF_OPTIONAL, CONF_NO_INITIAL, "an unpacked CRS release, or its `rules` directory. Default: `/usr/share/modsecurity-crs/rules`, from Debian's package `modsecurity-crs`"),
	CONF_PATH   (struct waf_conf, crs_setup, CONF_OPTIONAL, CONF_NO_INITIAL, "the CRS's setup file. Default: `crs-setup.conf` in the release at `crs_directory`, or else `/etc/modsecurity/crs/crs-setup.conf`"),
	CONF_COUNT  (struct waf_conf, paranoia, 0, 4, "0", "how suspicious the core rules are, 1 the least; 0: as `crs_setup` says, or 1"),
	CONF_COUNT  (struct waf_conf, threshold, 0, 10000, "0", "from how many points on the core rules refuse a request; one sure sign of an attack has 5. 0: as their setup says, or 5"),
	CONF_LIST_OF(struct waf_conf, exclude, n_exclude, CONF_TYPE_COUNT, CONF_OPTIONAL, "ids of rules that are not to be asked"),
	CONF_LIST_OF(struct waf_conf, settings, n_settings, CONF_TYPE_PATH, CONF_OPTIONAL, "files of ModSecurity's language that are read before the core rules, for what sets them up; `*` stands for many"),
	CONF_LIST_OF(struct waf_conf, rules, n_rules, CONF_TYPE_PATH, CONF_OPTIONAL, "likewise behind them: rules of your own"),
	CONF_SIZE   (struct waf_conf, "max_body", max_body_bytes, 0, 64 << 20, "128KiB", "a request's body is held until it is whole, and looked at, up to here; 0: none is"),
	CONF_CHOICE (struct waf_conf, large_body, beyond, "refuse", "a larger one gets 413, or passes without being looked at"),
	CONF_COUNT  (struct waf_conf, max_waiting, 1, 100000, "256", "requests that are looked at, or wait for it, at a time"),
	CONF_CHOICE (struct waf_conf, when_busy, beyond, "refuse", "what is beyond that gets 503, or passes without being looked at"),
	CONF_PATH   (struct waf_conf, audit_log, CONF_OPTIONAL, CONF_NO_INITIAL, "file that gets a line of JSON for each request in which a rule has found something"),
	CONF_LIST_OF(struct waf_conf, masked, n_masked, CONF_TYPE_STRING, CONF_OPTIONAL, "what is found stays out of that file where one of these words is in it, or in the parameter's name; beside `password`, `token`, `cookie` and the like"),
	CONF_END
};
const struct conf_section waf_section = {
	.name = "guards[].waf", .struct_size = sizeof(struct waf_conf), .keys = waf_keys,
	.help = "Requests are looked at for attacks, by libmodsecurity 3. Of a service's and its route's WAF the route's counts.",
};
/* clang-format on */
