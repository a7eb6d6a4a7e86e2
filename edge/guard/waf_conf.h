/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_conf: `guards[].waf`: what a request says is looked at for attacks.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum waf_mode { WAF_OFF, WAF_DETECT, WAF_BLOCK };
enum waf_beyond { WAF_REFUSE, WAF_PASS }; /* what a bound does with who is past it */

struct waf_conf {
	bool set;
	const char *name; /* of the rule */
	int mode;         /* enum waf_mode */
	bool core_rules;
	const char *crs_directory, *crs_setup; /* NULL: the default location */
	uint32_t paranoia, threshold;          /* of the core rules; 0: as their own setup says */
	const char **settings; /* files, or patterns of files, read before the core rules */
	size_t n_settings;
	const char **rules; /* likewise, behind them */
	size_t n_rules;
	uint32_t *exclude; /* rules' ids */
	size_t n_exclude;
	uint64_t max_body_bytes; /* 0: no body is looked at */
	int large_body;          /* enum waf_beyond */
	uint32_t max_waiting;    /* requests at a time, over all workers */
	int when_busy;           /* enum waf_beyond */
	const char *audit_log;   /* NULL: none */
	const char **masked;     /* words, beside those that always are */
	size_t n_masked;
	const char *const *token_headers; /* derived: every `jwt.header`; masked too */
	size_t n_token_headers;
};
