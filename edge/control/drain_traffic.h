/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_traffic: counts or ends the traffic that is still open on the workers. Control thread only.
 */
#pragma once

#include "edge/purge/upgrade_link.h"
#include "edge/rescue/target_selection.h"

/* Ends the streams of a service; "": all, and TCP connections. Repeat it every second. */
void drain_traffic_end(const struct edge_env *env, struct upgrade_link *link, const char *service);
/* The same for each drain of this region that the GTMs report to be past its deadline. */
void drain_traffic_follow_region(const struct edge_env *env, struct upgrade_link *link,
				 const struct target_snapshot *targets);
/* GET /drain?traffic=count|clients[&service=]. */
void drain_traffic_serve(struct admin_request *request, const struct edge_env *env,
			 struct upgrade_link *link);
/* See traffic_census.idle_since. */
void drain_traffic_end_idle(const struct edge_env *env, struct upgrade_link *link, mono_t since);
/* Serves the new process's call (upgrade_link.h). */
void drain_traffic_serve_link(const struct edge_env *env, struct upgrade_link *link, json_int_t id,
			      const json_t *call);
