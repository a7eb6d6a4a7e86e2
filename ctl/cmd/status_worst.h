/* SPDX-License-Identifier: Apache-2.0
 *
 * status_worst: finds the worst path and client of problems with requests. They are personal data,
 * so the members' list of problems, which needs no credentials, cannot contain them.
 */
#pragma once

#include "ctl/lib/command.h"

/* Adds `worst_path` and `worst_client`, as rows of /top, if the credentials allow it. */
void status_worst_add(struct ctl *ctl, json_t *problems, const json_t *overview);
/* Appends a line for each that the problem has. */
void status_worst_print(struct buf *out, const json_t *problem);
