/* SPDX-License-Identifier: Apache-2.0
 *
 * steer_clock: the present, as an input for the steering code, which reads no clock.
 */
#pragma once

#include "core/event/loop.h"
#include "gtm/proximity/rtt_ranking_exploration.h"

static inline struct steer_time steer_clock_read(struct loop *loop)
{
	return (struct steer_time){ loop_now(loop), wall_read_us() / 1000 };
}
