/* SPDX-License-Identifier: Apache-2.0
 *
 * memory_check: compares the configured memory with what the host and the cgroup allow. A cache
 * fills slowly, so no rollout stage would notice one that is too large. Any thread.
 */
#pragma once

#include "edge/conf/edge_conf.h"

enum { MEMORY_CHECK_TEXT = 320 };

/* Returns NULL if the configuration fits. Otherwise writes a sentence to `ret_text`, and returns
 * the largest setting. */
const void *memory_check(const struct conf *conf, const struct edge_conf *edge,
			 char ret_text[MEMORY_CHECK_TEXT]);
