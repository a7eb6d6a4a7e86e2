/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_mismatch_warnings: mismatches between a GTM's configuration and what the edges report, each
 * of which keeps an edge or a service out of DNS. Pure; any thread.
 */
#pragma once

#include "cluster/model/view.h"
#include "core/base/json.h"
#include "gtm/policy/steer_conf.h"

/* Of each kind. One more warning counts the rest. */
enum { STEER_MAX_WARNINGS = 10 };

bool steer_service_is_reported(const struct view *view, const char *service); /* by any edge */
/* An array of messages, owned by the caller. `view` may be NULL. NULL: out of memory. */
json_t *steer_warnings(const struct steer_conf *conf, const struct view *view);
/* The same as lines of "PREFIX: warning: message". The object `missing_services`, which may be
 * NULL, gets the message about each service that no edge reports, by its name. */
void steer_warnings_print(const struct steer_conf *conf, const struct view *view,
			  const char *prefix, struct buf *out, json_t *missing_services);
