/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_drill: the edge's admin page /drill/settings (docs/internals/drills.md). The control
 * thread.
 */
#pragma once

struct control;

/* Registers the page. Errors: -ENOMEM. */
int drill_settings_page(struct control *control);
