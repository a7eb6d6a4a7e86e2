/* SPDX-License-Identifier: Apache-2.0
 *
 * route_paths: a route's path is written as in a URL, and compared with the decoded request path.
 */
#pragma once

#include "core/conf/conf.h"
#include "edge/route/route_lookup.h"

/* Derives the forms of the path that the lookup uses. Call it after the path has been checked. */
void route_path_derive(struct conf *conf, struct route_conf *route);
