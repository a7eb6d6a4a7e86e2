/* SPDX-License-Identifier: Apache-2.0
 *
 * files: what a browser loads of the dashboard: the folder page/, which travels in the program.
 */
#pragma once

#include "core/admin.h"

int dashboard_files_open(struct admin *admin); /* Errors: -ENOMEM. */
