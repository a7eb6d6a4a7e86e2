/* SPDX-License-Identifier: Apache-2.0
 *
 * follow_publish: asks the GTMs which clients DNS has moved, and tells the workers
 * (edge/follow/follow.h). Control thread only.
 */
#pragma once

struct edge_control;
struct follow_publish;

struct follow_publish *follow_publish_new(struct edge_control *control); /* NULL: out of memory */
void follow_publish_tick(struct follow_publish *publish);                /* once a second */
/* Both accept NULL. Stop while the daemon's RPC exists, and free after the workers have ended. */
void follow_publish_stop(struct follow_publish *publish);
void follow_publish_free(struct follow_publish *publish);
