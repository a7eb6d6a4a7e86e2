/* SPDX-License-Identifier: Apache-2.0
 *
 * zone_check: `meridianctl zone check`, which has a GTM check a zone's delegation. Functions that
 * return an int return enum command_exit, and print their errors.
 */
#pragma once

#include "ctl/lib/command.h"

int zone_check_run(struct ctl *ctl, int argc, char **argv);
/* Waits for a new report, which the caller owns. */
int zone_check_fetch(struct ctl *ctl, const char *zone, json_t **ret_report);
void zone_check_print(struct buf *out, const json_t *report); /* without the result */
