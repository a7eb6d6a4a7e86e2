/* SPDX-License-Identifier: Apache-2.0
 *
 * check_coverage: finds the checks of rollout.yaml that a rollout would not run. `conf` is that
 * file, without errors; with NULL, the functions do nothing.
 */
#pragma once

#include "core/conf/conf.h"
#include "ctl/rollout/rollout_client.h"

/* Fails if the coordinator, or a live member with checks, runs a release that would ignore them.
 * Returns enum command_exit. */
int check_coverage_require(const struct rollout_client *client, const struct conf *conf);
/* After check_report_show(): reports the checks that apply to no changed member. */
void check_coverage_report(const struct rollout_client *client, const struct conf *conf);
