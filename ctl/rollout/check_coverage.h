/* SPDX-License-Identifier: Apache-2.0
 *
 * check_coverage: finds the checks of rollout.yaml that a rollout would not run. `conf` is that
 * file, without errors; with NULL, nothing is reported.
 */
#pragma once

#include "core/conf/conf.h"
#include "ctl/rollout/rollout_client.h"

/* After check_report_show(): reports the checks that apply to no changed member. */
void check_coverage_report(const struct rollout_client *client, const struct conf *conf);
