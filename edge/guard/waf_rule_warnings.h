/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_rule_warnings: finds what libmodsecurity loads without complaint and never acts on. It
 * searches lines for words and does not parse them. Pure.
 */
#pragma once

#include "core/base/span.h"
#include "edge/guard/guard_conf.h"
#include "edge/guard/warnings.h"

enum waf_crs { WAF_CRS_UNKNOWN, WAF_CRS_3, WAF_CRS_4 };

enum waf_file {
	WAF_FILE_CRS,    /* part of the CRS, or a plugin */
	WAF_FILE_BEFORE, /* the operator's, loaded before the CRS */
	WAF_FILE_AFTER,  /* the operator's, loaded after it */
};

struct waf_scan {
	const struct waf_conf *conf;
	struct guard_warnings *warnings;
	enum waf_crs crs;
	bool *is_excluded_found; /* one for each of conf->exclude */
	bool has_include;        /* so not every rule was seen */
	/* The first rule that should refuse requests and cannot. */
	struct guard_warning invalid; /* .place is NULL: none */
};

/* From SecComponentSignature in the CRS's initialization file. *ret_version points into `text`, and
 * is empty when there is no signature. */
enum waf_crs waf_scan_version(struct span text, struct span *ret_version);
/* `place`: the configuration value that names the file. */
void waf_scan_file(struct waf_scan *scan, enum waf_file kind, const void *place, const char *path,
		   struct span text);
__attribute__((format(printf, 3, 4))) void waf_scan_refuse(struct waf_scan *scan, const void *place,
							   const char *format, ...);
/* After the last file: warns about ids in `exclude` that no rule has. */
void waf_scan_end(const struct waf_scan *scan);
