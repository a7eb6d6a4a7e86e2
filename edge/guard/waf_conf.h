/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_conf: `guards[].waf`: the web application firewall.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum waf_mode { WAF_OFF, WAF_DETECT, WAF_BLOCK };
enum waf_beyond { WAF_REFUSE, WAF_PASS }; /* for requests beyond a limit */

struct waf_conf {
	bool set;
	const char *name; /* of the rule */
	int mode;         /* enum waf_mode */
	bool core_rules;
	const char *crs_directory, *crs_setup; /* NULL: the default location */
	uint32_t paranoia, threshold;          /* for the core rules; 0: from their setup file */
	const char **settings;                 /* files or globs, loaded before the core rules */
	size_t n_settings;
	const char **rules; /* files or globs, loaded after them */
	size_t n_rules;
	uint32_t *exclude; /* rule ids */
	size_t n_exclude;
	uint64_t max_body_bytes; /* 0: bodies are not inspected */
	int large_body;          /* enum waf_overflow */
	uint32_t max_waiting;    /* pending requests, across all workers */
	int when_busy;           /* enum waf_overflow */
	const char *audit_log;   /* NULL: none */
	const char **masked;     /* keywords to redact, besides the built-in ones */
	size_t n_masked;
	const char *const *token_headers; /* derived: every `jwt.header`; masked too */
	size_t n_token_headers;
};
