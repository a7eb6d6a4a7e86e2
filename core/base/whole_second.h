/* SPDX-License-Identifier: Apache-2.0
 *
 * whole_second: periodic timers that expire on whole seconds share one wake-up. In an idle daemon,
 * waking with cold CPU caches costs more than most timers' work.
 */
#pragma once

#include "core/base/clock.h"

/* For a period that must not grow. */
static inline mono_t whole_second_before(mono_t at)
{
	return (mono_t){ at.ns - at.ns % ((int64_t)MS_PER_S * NS_PER_MS) };
}

/* For a period that must not shrink to almost nothing after a late run. */
static inline mono_t whole_second_near(mono_t at)
{
	return whole_second_before(mono_add_ms(at, MS_PER_S / 2));
}
