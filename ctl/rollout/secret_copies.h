/* SPDX-License-Identifier: Apache-2.0
 *
 * secret_copies: a revision has a copy of each named secret, encrypted for operator keys, so a
 * secret outlives all its holders. No member can read a copy. `head` has the files of the cluster's
 * revision. Both functions need an operator key.
 */
#pragma once

#include "core/conf/secret_ref.h"
#include "ctl/rollout/rollout_client.h"

/* Delivers each secret that the live members of its role and regions lack, if this key has a copy.
 * A failure is only printed. */
void secret_copies_deliver(struct rollout_client *client, const struct bundle *head);

/* Adds the head's copies to the bundle in `bytes`, which has none, and the missing ones for this
 * key. `salted` is the value of a secret that the head may lack, or empty. A bundle that equals the
 * head's stays equal, unless `force` is set or a secret has no copy at all. Prints any error, and
 * returns enum command_exit. */
int secret_copies_add(struct rollout_client *client, const struct bundle *head, struct span salted,
		      bool force, struct buf *bytes);
