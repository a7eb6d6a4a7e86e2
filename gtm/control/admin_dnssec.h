/* SPDX-License-Identifier: Apache-2.0
 *
 * admin_dnssec: /dnssec: the zones that we sign, until when, with which keys, and what their
 * parents have to say of them.
 */
#pragma once

#include "gtm/control/control.h"

/* Errors: -ENOMEM. */
int dnssec_page(struct admin *admin, struct control *control);
