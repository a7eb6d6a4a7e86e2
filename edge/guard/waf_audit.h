/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_audit: a file with a JSON object in each line: what a WAF has found. Opened with its first
 * line, and again within a second after somebody has moved it away. Any thread that may wait for a
 * disk.
 */
#pragma once

#include "core/base/json.h"

struct waf_audit;

/* The path is copied. Errors: -ENOMEM. */
int waf_audit_new(const char *path, struct waf_audit **ret_audit);
void waf_audit_free(struct waf_audit *audit); /* NULL is fine */
/* A line that cannot be written is lost, and the log says so. */
void waf_audit_add(struct waf_audit *audit, const json_t *record);
