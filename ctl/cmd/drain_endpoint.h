/* SPDX-License-Identifier: Apache-2.0
 *
 * drain_endpoint: `meridianctl drain endpoint` and `undrain endpoint`. The GTMs hold these drains.
 */
#pragma once

#include "ctl/cmd/override.h"

/* `wait_ms` is the time limit of --wait, or -1 without it. Returns enum command_exit. */
int drain_endpoint(struct ctl *ctl, const char *endpoint, const struct override *spec,
		   int64_t wait_ms);
