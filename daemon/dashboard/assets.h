/* SPDX-License-Identifier: Apache-2.0
 *
 * assets: what a browser loads of the dashboard: the folder page/, which travels in the program.
 */
#pragma once

#include "core/admin/admin.h"

int dashboard_files_open(struct admin *admin); /* Errors: -ENOMEM. */
