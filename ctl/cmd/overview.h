/* SPDX-License-Identifier: Apache-2.0
 *
 * overview: a member's /overview as tables, for status and top. Errors of all: -ENOMEM.
 */
#pragma once

#include "core/base/json.h"
#include "ctl/lib/table.h"

int glance_regions(struct buf *out, const json_t *overview); /* state and utilization */
int glance_traffic(struct buf *out, const json_t *overview); /* how its requests fare */
/* Which regions answer whose clients, behind an empty line; nothing, without a GTM. */
int glance_answers(struct buf *out, const json_t *overview);

/* "37%", or "-" where there is no capacity to compare with. */
void load_cell(struct grid *table, long long load, long long capacity);
