/* SPDX-License-Identifier: Apache-2.0
 *
 * warn_pools: warnings for pool settings that have no effect beside the pool's other settings.
 */
#pragma once

#include "edge/conf/edge_conf.h"

void pools_warn(struct conf *conf, const struct edge_conf *edge);
