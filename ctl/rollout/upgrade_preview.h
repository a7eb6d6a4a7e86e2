/* SPDX-License-Identifier: Apache-2.0
 *
 * upgrade_preview: members of an earlier release accept values that this release refuses. A plan
 * finds those with the daemons that are installed beside meridianctl.
 */
#pragma once

#include "ctl/rollout/rollout_client.h"

/* Prints the findings as warnings, and sets "upgrade_findings" in the client's result if there is
 * such a member. */
void upgrade_preview_show(struct rollout_client *client, const struct bundle *bundle);
