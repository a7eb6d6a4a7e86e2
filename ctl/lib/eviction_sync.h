/* SPDX-License-Identifier: Apache-2.0
 *
 * eviction_sync: keeps the file `evictions` beside the operator key and the cluster's lists equal.
 * The operator thus distrusts hosts that a colleague has evicted, and a restored cluster gets back
 * the evictions that are newer than its backup.
 */
#pragma once

#include "cluster/identity/eviction_list_format.h"
#include "ctl/lib/command.h"

/* Like evictions_merge(), for the lists in a member's GET /evictions. `answer` may be NULL. */
int eviction_merge_answer(struct evictions *lists, const struct verify_key *ca,
			  const json_t *answer);

/* `digest` is the connected member's, from COMMAND_NAME_PATH; empty: it sent none. Blocks. A
 * failure is at most a warning, and the next command tries again. */
void eviction_sync(struct ctl *ctl, const struct api_endpoint *endpoint, const char *digest);
