/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_override: /override, where operators say what a region is to get, whatever the signs say.
 * Control thread.
 */
#pragma once

#include "gtm/control/control.h"

/* Errors: those of admin_page(). */
int override_page(struct admin *admin, struct control *control);
