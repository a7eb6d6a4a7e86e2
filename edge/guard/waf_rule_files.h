/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_rule_files: finds a WAF's rule files and loads them in order.
 */
#pragma once

#include "edge/guard/guard_conf.h"
#include "edge/guard/waf_dlopen.h"
#include "edge/guard/warnings.h"

/* Runs on the control thread. Errors: as waf_engine_new(). */
int waf_ruleset_new(const struct waf_lib *lib, RulesSet **ret_set, const struct waf_conf *conf,
		    struct guard_warnings *warnings, const void **ret_place, char *reterr);
