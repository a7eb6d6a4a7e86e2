/* SPDX-License-Identifier: Apache-2.0
 *
 * event_log: keeps each issuer's events in a sorted array, and drops them by age and size. Events
 * mostly arrive and expire in order, which takes constant time.
 */
#include "cluster/events/event_log.h"

#include "cluster/events/events_priv.h"
#include "core/base/error.h"
#include "core/base/obj.h"

static size_t stored_event_bytes(const struct stored_event *stored)
{
	return sizeof(*stored) + stored->event.bytes.len + stored->event.certificate.len;
}

void event_log_fini(struct event_log *log)
{
	while (event_log_count(log))
		event_log_drop_oldest(log);
	free(log->all);
	*log = (struct event_log){ 0 };
}

struct stored_event *event_log_newest(const struct event_log *log)
{
	return event_log_count(log) ? log->all[log->end - 1] : NULL;
}

struct stored_event *event_log_oldest(const struct event_log *log)
{
	return event_log_count(log) ? log->all[log->first] : NULL;
}

/* Returns the index of the first event with a higher number, or `end`. */
static size_t index_after(const struct event_log *log, uint64_t number)
{
	size_t low = log->first, high = log->end;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (log->all[middle]->event.number <= number)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct stored_event *event_log_after(const struct event_log *log, uint64_t number)
{
	size_t at = index_after(log, number);

	return at < log->end ? log->all[at] : NULL;
}

/* Makes space for one more event at the end, reusing the space freed at the front. */
static int event_log_reserve(struct event_log *log)
{
	size_t n = event_log_count(log);

	if (log->end < log->cap)
		return 0;
	if (log->first > log->cap / 2) {
		memmove(log->all, log->all + log->first, n * sizeof(struct stored_event *));
	} else {
		size_t cap = MAX(2 * log->cap, (size_t)16);
		struct stored_event **all = calloc(cap, sizeof(struct stored_event *));

		if (!all)
			return err_new(-ENOMEM);
		if (n)
			memcpy(all, log->all + log->first, n * sizeof(struct stored_event *));
		free(log->all);
		log->all = all;
		log->cap = cap;
	}
	log->first = 0;
	log->end = n;
	return 0;
}

static struct span copy_event_bytes(uint8_t *at, struct span bytes)
{
	if (bytes.len)
		memcpy(at, bytes.at, bytes.len);
	return span_of(at, bytes.len);
}

int event_log_put(struct event_log *log, const struct signed_event *event, mono_t now,
		  struct stored_event **ret_stored)
{
	size_t at = index_after(log, event->number);

	if (at > log->first && log->all[at - 1]->event.number == event->number) {
		*ret_stored = log->all[at - 1];
		return 0;
	}
	int r = event_log_reserve(log);
	struct stored_event *stored =
		r == 0 ? malloc(sizeof(*stored) + event->bytes.len + event->certificate.len) : NULL;
	if (!stored)
		return err_new(-ENOMEM);
	*stored = (struct stored_event){ .event = *event, .stored_at = now };
	stored->event.bytes = copy_event_bytes(stored->bytes, event->bytes);
	stored->event.certificate =
		copy_event_bytes(stored->bytes + event->bytes.len, event->certificate);

	at = index_after(log, event->number); /* the array may have been compacted */
	memmove(&log->all[at + 1], &log->all[at], (log->end - at) * sizeof(struct stored_event *));
	log->all[at] = stored;
	log->end++;
	log->n_bytes += stored_event_bytes(stored);
	*ret_stored = stored;
	return 0;
}

void event_log_drop_oldest(struct event_log *log)
{
	MUST(event_log_count(log));
	struct stored_event *stored = log->all[log->first++];
	log->n_bytes -= stored_event_bytes(stored);
	free(stored);
}

/* The newest event is kept regardless of age, because it proves the issuer's position. */
static void drop_oldest_event(struct events *events, struct event_issuer *issuer)
{
	size_t before = issuer->log.n_bytes;

	if (event_log_oldest(&issuer->log)->event.number > issuer->dispatched)
		issuer->contiguous = issuer->dispatched; /* there is a gap now */
	event_log_drop_oldest(&issuer->log);
	events->stored_bytes -= before - issuer->log.n_bytes;
}

/* An unapplied event does not expire, because it cannot be fetched again. When memory is short,
 * issuers above their fair share lose events. */
void event_log_trim_all(struct events *events)
{
	const struct events_conf *conf = events->conf;
	size_t fair_bytes = conf->max_bytes / events->n_issuers;

	for (size_t i = 0; i < events->n_issuers; i++) {
		struct event_issuer *issuer = &events->issuers[i];

		while (event_log_count(&issuer->log) > 1) {
			const struct stored_event *oldest = event_log_oldest(&issuer->log);
			bool full = event_log_count(&issuer->log) > conf->max_events ||
				    (events->stored_bytes > conf->max_bytes &&
				     issuer->log.n_bytes > fair_bytes);
			bool old = mono_diff_ms(events->now, oldest->stored_at) > conf->window_ms &&
				   oldest->event.number <= issuer->done;

			if (!full && !old)
				break;
			drop_oldest_event(events, issuer);
		}
	}
}
