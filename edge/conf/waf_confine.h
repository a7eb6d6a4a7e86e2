/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_confine: applies a bundle's path rules to the ModSecurity files that it names. The library
 * opens files itself, so the rules are scanned before it sees them. Blocks on the disk.
 */
#pragma once

#include "core/conf/conf.h"
#include "edge/guard/guard_conf.h"

/* Adds errors to `conf`. Files that the local configuration names are not restricted. */
void waf_confine(struct conf *conf, const struct waf_conf *waf);

struct waf_use {
	enum { WAF_USE_FORBIDDEN, WAF_USE_INCLUDE, WAF_USE_DATA } kind;
	struct span text; /* the directive or the path, within the scanned text */
	size_t line;
};
/* Reports what the rules would use on the host, until `fn` returns false. It errs towards
 * reporting. Pure. */
void waf_find_uses(struct span text, bool (*fn)(const struct waf_use *use, void *arg), void *arg);
