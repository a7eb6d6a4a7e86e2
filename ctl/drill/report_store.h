/* SPDX-License-Identifier: Apache-2.0
 *
 * report_store: a folder of reports, each as DATE.NAME.ID.json and .html, so that they sort by
 * time.
 */
#pragma once

#include "core/base/json.h"
#include "core/base/small_file.h"

/* Makes the folder and those above it, and looks that it can be written. Errors: -errno. */
int shelf_prepare(const char *folder);
/* Adds "earlier" and "page" (the path of the HTML) to the report, and writes both. Errors: -errno.
 */
int shelf_put(const char *folder, json_t *report);
/* The newest report with this name or id; `which` NULL: of all. NULL: there is none. */
json_t *shelf_find(const char *folder, const char *which);
json_t *shelf_read(const char *path); /* NULL: it is no report */
