/* SPDX-License-Identifier: Apache-2.0
 *
 * event_log: the stored events of one issuer, ordered by number. One thread at a time.
 */
#pragma once

#include "cluster/events/purge_message.h"
#include "core/base/clock.h"

struct stored_event {
	struct signed_event event; /* event.bytes points to `bytes` */
	mono_t stored_at;
	void *token; /* local events: identifies the waiting caller; NULL: none */
	uint8_t bytes[];
};

struct event_log {
	struct stored_event **all; /* owned: from `first` to `end` */
	size_t first, end, cap;
	size_t n_bytes;
};

void event_log_fini(struct event_log *log);
static inline size_t event_log_count(const struct event_log *log)
{
	return log->end - log->first;
}
/* The result is borrowed until it is dropped. NULL: there is no such event. */
struct stored_event *event_log_newest(const struct event_log *log);
struct stored_event *event_log_oldest(const struct event_log *log);
/* Returns the first event with a higher number. */
struct stored_event *event_log_after(const struct event_log *log, uint64_t number);
/* Stores a copy, or returns the stored event with that number unchanged. Errors: -ENOMEM. */
int event_log_put(struct event_log *log, const struct signed_event *event, mono_t now,
		  struct stored_event **ret_stored);
void event_log_drop_oldest(struct event_log *log);
