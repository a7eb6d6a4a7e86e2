/* SPDX-License-Identifier: Apache-2.0
 *
 * follow_publish: asks the GTMs which clients DNS has moved, and tells the workers
 * (edge/follow/follow.h). Control thread only.
 */
#pragma once

#include "edge/conf/edge_env.h"

/* NULL: out of memory. */
struct follow_publish *follow_publish_new(const struct edge_env *env,
					  const _Atomic int64_t *n_open);
void follow_publish_tick(struct follow_publish *publish); /* once a second */
/* Both accept NULL. Stop while the daemon's RPC exists, and free after the workers have ended. */
void follow_publish_stop(struct follow_publish *publish);
void follow_publish_free(struct follow_publish *publish);
