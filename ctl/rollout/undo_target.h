/* SPDX-License-Identifier: Apache-2.0
 *
 * undo_target: chooses the revision that `rollout undo` restores.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"

/* `number` is that of --to, or 0. Prints any error, and returns enum command_exit. */
int undo_target_find(struct rollout_client *client, const struct operator_key *key, uint32_t number,
		     struct revision *ret_head, struct revision *ret_target);
