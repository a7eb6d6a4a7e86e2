/* SPDX-License-Identifier: Apache-2.0
 *
 * overview: the cluster at a glance, by region and by service: what the dashboard and meridianctl
 * show. Its size is bounded, whatever the number of edges. docs/reference/admin-api.md has
 * its keys. Pure.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"

/* Of a region, or of a *site*: one service in one region. */
enum condition {
	CONDITION_UP,
	CONDITION_DEGRADED,
	CONDITION_DRAINED,
	CONDITION_DOWN,
	N_CONDITIONS
};
/* {"state": …, "why": …}; `why` may be NULL. Owned by the caller. */
json_t *condition_to_json(enum condition condition, const char *why);

/* Beyond so many, services are left out: those that are up everywhere first. */
enum { OVERVIEW_MAX_SITES = 1024 };
/* Edges that are listed by name, in one region and in all. The least healthy come first. */
enum { OVERVIEW_MAX_REGION_EDGES = 12, OVERVIEW_MAX_EDGES = 256 };

/* `decided`: a GTM's part of an overview, which is laid over what the edges say; its parts may be
 * changed. Either may be NULL. Owned by the caller; NULL: out of memory. */
json_t *overview_new(const struct view *view, json_t *decided);
/* A sentence for whoever looks at it. */
void overview_warn(json_t *overview, const char *text);
