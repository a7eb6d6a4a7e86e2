/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_rule_files: finds a WAF's rule files and loads them in order.
 */
#pragma once

#include "edge/guard/guard_conf.h"
#include "edge/guard/waf_dlopen.h"
#include "edge/guard/warnings.h"

enum { WAF_RULES_INVALID = 1 };

/* WAF_RULES_INVALID: the rules are loaded, but one cannot work, and `warnings` has it for
 * conf_refuse(). Runs on the control thread. Errors: as waf_engine_new(). */
int waf_ruleset_new(const struct waf_lib *lib, RulesSet **ret_set, const struct waf_conf *conf,
		    struct guard_warnings *warnings, const void **ret_place, char *reterr);
