/* SPDX-License-Identifier: Apache-2.0
 *
 * event_log: the events of one owner that are kept, in the order of their numbers. One thread at a
 * time.
 */
#pragma once

#include "cluster/events/event.h"
#include "core/base/clock.h"

struct kept_event {
	struct signed_event said; /* said.bytes is `bytes` */
	mono_t at;                /* since when we have it */
	void *token;              /* of our own: whose it is; NULL: nobody waits */
	uint8_t bytes[];
};

struct event_log {
	struct kept_event **all; /* owned: from `first` to `end` */
	size_t first, end, cap;
	size_t n_bytes;
};

void event_log_fini(struct event_log *log);
static inline size_t event_log_count(const struct event_log *log)
{
	return log->end - log->first;
}
/* Borrowed until it is dropped. NULL: there is none. */
struct kept_event *event_log_newest(const struct event_log *log);
struct kept_event *event_log_oldest(const struct event_log *log);
/* The first one whose number is higher. */
struct kept_event *event_log_behind(const struct event_log *log, uint64_t number);
/* Copies it in. One with that number is there: that one, as it is. Errors: -ENOMEM. */
int event_log_put(struct event_log *log, const struct signed_event *event, mono_t now,
		  struct kept_event **ret_kept);
void event_log_drop_oldest(struct event_log *log);
