/* SPDX-License-Identifier: Apache-2.0
 *
 * shorthand: fills in what a short file leaves out, before all other checks. These then see the
 * same structs as for a file that has everything written out. Errors are added to `conf`.
 */
#pragma once

#include "edge/conf/edge_conf.h"

/* The names of the node, listeners, pools and services; hosts; paths; and the pools of routes. */
void shorthand_expand(struct conf *conf, struct edge_conf *edge);
/* Its last step. Gives each `proxy` a `pool`, unless it has a `split` or an error. */
void implicit_pools_add(struct conf *conf, struct edge_conf *edge);
/* A copy that lives as long as `conf`. NULL: out of memory, which is reported at `place`. */
const char *shorthand_copy(struct conf *conf, const void *place, const char *text);
