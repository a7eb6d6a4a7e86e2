/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_failback: the admin route /failback, which shows and sets the active region of names with
 * `failback: manual`. The control thread.
 */
#pragma once

struct admin;
struct gtm_control;

void admin_failback_add_route(struct admin *admin, struct gtm_control *control);
