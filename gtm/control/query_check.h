/* SPDX-License-Identifier: Apache-2.0
 *
 * query_check: sends one of the `queries` of rollout.yaml to this GTM's own listener, and compares
 * the answer. Control thread only.
 */
#pragma once

#include "daemon/rollout/check_runner.h"

extern const struct check_driver query_check_driver;
