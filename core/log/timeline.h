/* SPDX-License-Identifier: Apache-2.0
 *
 * timeline: the last things that happened to this process and that an operator would tell the next
 * one: members, steering, changes, drills, certificates, and every error. The log feeds it,
 * whatever its level, so nobody else has to. In memory alone. Any thread.
 */
#pragma once

#include "core/base/json.h"
#include "core/log/log.h"

enum { TIMELINE_MAX_EVENTS = 512, TIMELINE_MAX_BYTES = 512 << 10 };

void timeline_open(void);
void timeline_close(void); /* forgets all */
bool timeline_is_open(void);

/* For the log. `line`: the event as a JSON object. `subject`: the same for events that differ in
 * their numbers at most; of those that come in runs, the last one is kept. */
bool timeline_wants(enum log_level level, const char *event);
void timeline_add(const char *event, uint64_t subject, struct span line, int64_t wall_us);

/* The last `max` of those after `after_us`, the oldest first: {at_us, level, event, fields[,
 * times]}. at_us is the wall time, but always later than the one before. Owned by the caller. */
json_t *timeline_to_json(int64_t after_us, size_t max);
