/* SPDX-License-Identifier: Apache-2.0
 *
 * bad_content: the purges of `drain --bad-content`. The edge purges its cache when such a drain
 * begins and when it ends, also if it was down at the time. Control thread only.
 */
#pragma once

#include "edge/purge/cluster_purge.h"
#include "edge/rescue/target_selection.h"

/* NULL: out of memory. */
struct bad_content *bad_content_new(const struct edge_env *env, struct local_purge *local,
				    struct cluster_purge *cluster);
void bad_content_free(struct bad_content *content); /* accepts NULL */
/* Call after the drains or `targets` (may be NULL) have changed, and periodically to retry. */
void bad_content_update(struct bad_content *content, const struct target_snapshot *targets);
