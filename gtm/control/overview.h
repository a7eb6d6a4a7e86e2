/* SPDX-License-Identifier: Apache-2.0
 *
 * overview: a GTM's part of an overview (daemon/dashboard/overview.h): its regions, its
 * verdict on each site, where that sends clients, and what operators have said. The control
 * thread's.
 */
#pragma once

#include "gtm/control/control.h"

/* For struct dashboard_setup. Owned by the caller; NULL: out of memory. */
json_t *gtm_overview(void *control);
