/* SPDX-License-Identifier: Apache-2.0
 *
 * overview_tables: prints a member's /overview as tables, for status and top. Errors: -ENOMEM.
 */
#pragma once

#include "core/base/json.h"
#include "ctl/lib/text_table.h"

int overview_print_regions(struct buf *out, const json_t *overview); /* state and utilization */
int overview_print_traffic(struct buf *out,
			   const json_t *overview); /* cache hits, errors, latency */
/* Prints an empty line, then the regions that each region's clients get. Needs data from a GTM. */
int overview_print_flows(struct buf *out, const json_t *overview);
/* Each service's primary, and each region's writes. Prints nothing without a `primary`. */
int overview_print_primaries(struct buf *out, const json_t *overview);

/* Adds "37%", or "-" if the capacity is unknown. */
void load_cell(struct grid *table, long long load, long long capacity);
/* A missing measurement is shown as "-", not as zero. */
void measure_cell(struct grid *table, const json_t *number, double factor, const char *unit);
