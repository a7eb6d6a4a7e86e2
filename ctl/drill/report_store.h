/* SPDX-License-Identifier: Apache-2.0
 *
 * report_store: the report directory. Files are DATE.NAME.ID.json and .html, and sort by time.
 */
#pragma once

#include "core/base/json.h"
#include "core/base/small_file.h"

/* Creates the directory and its parents, and checks that it is writable. Errors: -errno. */
int shelf_prepare(const char *folder);
/* Adds "earlier" and "page" (the HTML path) to the report; writes both files. Errors: -errno. */
int shelf_put(const char *folder, json_t *report);
/* Returns the newest report with this name or id (any, if `which` is NULL), or NULL. */
json_t *shelf_find(const char *folder, const char *which);
json_t *shelf_read(const char *path); /* NULL if the file is not a report */
