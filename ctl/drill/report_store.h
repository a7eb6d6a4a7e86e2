/* SPDX-License-Identifier: Apache-2.0
 *
 * report_store: the report directory. Files are DATE.NAME.ID.json and .html, and sort by time.
 */
#pragma once

#include "core/base/json.h"
#include "core/base/small_file.h"

/* Creates the directory and its parents, and checks that it is writable. Errors: -errno. */
int report_store_prepare(const char *dir);
/* Adds "earlier" and "page" (the HTML path) to the report; writes both files. Errors: -errno. */
int report_store_put(const char *dir, json_t *report);
/* Returns the newest report with this name or id (any, if `which` is NULL), or NULL. */
json_t *report_store_find(const char *dir, const char *which);
json_t *report_store_read(const char *path); /* NULL if the file is not a report */
