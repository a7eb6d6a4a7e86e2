/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_drill: the GTM's admin page /drill/settings (docs/internals/drills.md). The control
 * thread.
 */
#pragma once

#include "core/admin/admin.h"

/* `arg` is the struct control. */
void drill_settings_answer(struct admin_request *request, void *arg);
