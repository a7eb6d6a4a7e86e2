/* SPDX-License-Identifier: Apache-2.0
 *
 * decoded_path_routing: what `normalize_paths` adds to routing. Routes match the decoded path.
 * Everything that is derived from that path is percent-encoded again, so no later step decodes a
 * byte twice. Only normalized_path_request() may be called for a service without the setting.
 */
#pragma once

#include "edge/exchange/state_machine/api.h"

/* Sets x->path. Returns REASON_DONE, or why the request is refused. */
enum close_reason normalized_path_begin(struct exchange *x);

/* Returns the request that the route's `rewrite` starts from, or NULL if the arena is full. */
const struct http_head *normalized_path_request(const struct exchange *x);
