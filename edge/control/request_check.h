/* SPDX-License-Identifier: Apache-2.0
 *
 * request_check: sends one of the `requests` of rollout.yaml to this edge's own listener, and
 * compares the response. Control thread only.
 */
#pragma once

#include "daemon/rollout/check_runner.h"

extern const struct check_driver request_check_driver;
