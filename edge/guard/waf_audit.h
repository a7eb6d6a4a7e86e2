/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_audit: the WAF's audit log, with one JSON object per line. The file is opened for the first
 * record, and reopened within a second after rotation. Any thread that may block on the disk.
 */
#pragma once

#include "core/base/json.h"

struct waf_audit;

/* The path is copied. Errors: -ENOMEM. */
int waf_audit_new(const char *path, struct waf_audit **ret_audit);
void waf_audit_free(struct waf_audit *audit); /* NULL is fine */
/* A record that cannot be written is dropped, and an error is logged. */
void waf_audit_add(struct waf_audit *audit, const json_t *record);
