/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_ruleset: which rules a WAF asks, and in which order they are read.
 */
#pragma once

#include "edge/guard/waf_conf.h"
#include "edge/guard/waf_lib.h"
#include "edge/guard/warnings.h"

/* Errors: as waf_engine_new(). The control thread. */
int waf_ruleset_fill(const struct waf_lib *lib, RulesSet *set, const struct waf_conf *conf,
		     struct guard_warnings *warnings, const void **ret_place, char *reterr);
