/* SPDX-License-Identifier: Apache-2.0
 *
 * rollout_follow: waits for a rollout, and shows its progress. The rollout does not depend on this
 * process. Both functions leave the rollout's entry under "rollout" in the client's state and
 * result. They print any error, and return enum command_exit; a failed rollout is not an error.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"

/* Until the members have checked the revision. */
int rollout_follow_check(struct rollout_client *client, uint64_t id);
/* Until the rollout has ended, and every live member runs the resulting revision. Members get
 * `timeout_ms` for that. `awaits_dead`: also those that took part in it, and have died since. */
int rollout_follow_to_end(struct rollout_client *client, uint64_t id, int64_t timeout_ms,
			  bool awaits_dead);

enum { STAGE_TEXT_MAX = 128 };
/* Which members an unfinished rollout has reached: "canary edge-1". Returns `text`. */
const char *rollout_stage_text(const json_t *entry, char text[STAGE_TEXT_MAX]);
/* The same for an item of the entry's `stages`. */
const char *rollout_passed_stage_text(const json_t *stage, char text[STAGE_TEXT_MAX]);
