/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_traffic: counts or ends the traffic that is still open on the workers. Control thread only.
 */
#pragma once

#include "core/base/clock.h"
#include "core/base/json.h"

struct admin_request;
struct edge_control;

/* Ends the streams of a service; "": all, and TCP connections. Repeat it every second. */
void drain_traffic_end(struct edge_control *control, const char *service);
/* The same for each drain of this region that the GTMs report to be past its deadline. */
void drain_traffic_follow_region(struct edge_control *control);
/* GET /drain?traffic=count|clients[&service=]. */
void drain_traffic_serve(struct admin_request *request, struct edge_control *control);
/* See traffic_census.idle_since. */
void drain_traffic_end_idle(struct edge_control *control, mono_t since);
/* Serves the new process's call (upgrade_link.h). */
void drain_traffic_serve_link(struct edge_control *control, json_int_t id, const json_t *call);
