/* SPDX-License-Identifier: Apache-2.0
 *
 * effects: shows what the members predict that a revision would do to their traffic.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"

/* Moves each member's "prediction" from the "checks" in the client's result into a sum for each
 * role, which it prints and stores as "prediction". Also sets "loses_traffic". */
void effects_show(struct rollout_client *client);
