/* SPDX-License-Identifier: Apache-2.0
 *
 * event_timeline: a queue of JSON lines as the log composed them, escaped and redacted. They are
 * parsed on request, outside the lock.
 */
#include "core/log/event_timeline.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>

#include <bsd/sys/queue.h>

enum { MERGE_WINDOW_US = 60 * 1000000, MAX_TEXT_BYTES = 2 * TIMELINE_MAX_BYTES };

/* Prefixes of event names. Every occurrence is kept. */
/* clang-format off */
static const char *const kept_events[] = {
	"acme.",          "certificates.",   "cluster.evicted",    "cluster.keyring",
	"cluster.member", "cluster.post",    "cluster.started",    "config.",
	"dnssec.key",     "drill.",          "edge.drain",         "edge.phase",
	"gtm.serving",    "origin.down",     "origin.ejected",     "origin.returned",
	"origin.up",      "pool.",           "steer.edge_",        "steer.fail_",
	"steer.override", "steer.region_",   "steer.address_down", "steer.address_up",
	"steer.http3_",   "cluster.report_", "takeover.given",     "primary.changed",
	"steer.stale",
};
/* clang-format on */
/* Repeats of these are merged, as are those of other errors. A ramp logs a step every second. */
static const char *const merged_events[] = { "admin.change", "cluster.alone", "steer.admits" };

struct timeline_entry {
	TAILQ_ENTRY(timeline_entry) link;
	int64_t at_us;
	uint64_t subject, n_times;
	size_t len;
	char line[];
};

static struct {
	_Atomic bool is_open;
	pthread_mutex_t lock; /* protects what follows */
	TAILQ_HEAD(, timeline_entry) entries;
	size_t n, n_bytes;
	int64_t last_us;
} timeline = { .lock = PTHREAD_MUTEX_INITIALIZER,
	       .entries = TAILQ_HEAD_INITIALIZER(timeline.entries) };

static bool event_has_prefix(const char *event, const char *const *prefixes, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (strncmp(event, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	}
	return false;
}

bool timeline_wants(enum log_level level, const char *event)
{
	return timeline_is_open() && level != LOG_LEVEL_DEBUG &&
	       (level == LOG_LEVEL_ERROR ||
		event_has_prefix(event, kept_events, ARRAY_LEN(kept_events)) ||
		event_has_prefix(event, merged_events, ARRAY_LEN(merged_events)));
}

static void timeline_remove(struct timeline_entry *entry)
{
	TAILQ_REMOVE(&timeline.entries, entry, link);
	timeline.n--;
	timeline.n_bytes -= entry->len;
	free(entry);
}

static void timeline_trim(size_t max)
{
	struct timeline_entry *entry, *next;

	TAILQ_FOREACH_SAFE (entry, &timeline.entries, link, next) {
		if (timeline.n <= max && timeline.n_bytes <= TIMELINE_MAX_BYTES)
			return;
		timeline_remove(entry);
	}
}

static void merge_repeats(struct timeline_entry *last)
{
	struct timeline_entry *entry;

	TAILQ_FOREACH (entry, &timeline.entries, link) {
		if (entry->subject == last->subject &&
		    last->at_us - entry->at_us <= MERGE_WINDOW_US) {
			last->n_times += entry->n_times;
			timeline_remove(entry);
			return;
		}
	}
}

void timeline_add(const char *event, uint64_t subject, struct span line, int64_t wall_us)
{
	struct timeline_entry *entry = malloc(sizeof(*entry) + line.len);

	if (!entry)
		return;
	*entry = (struct timeline_entry){ .subject = subject, .n_times = 1, .len = line.len };
	memcpy(entry->line, line.at, line.len);
	pthread_mutex_lock(&timeline.lock);
	entry->at_us = timeline.last_us = MAX(wall_us, timeline.last_us + 1);
	if (!event_has_prefix(event, kept_events, ARRAY_LEN(kept_events)))
		merge_repeats(entry);
	TAILQ_INSERT_TAIL(&timeline.entries, entry, link);
	timeline.n++;
	timeline.n_bytes += entry->len;
	timeline_trim(TIMELINE_MAX_EVENTS);
	pthread_mutex_unlock(&timeline.lock);
}

/* One JSON object a line. */
static void copy_lines(int64_t after_us, size_t max, struct buf *out)
{
	const struct timeline_entry *entry;

	pthread_mutex_lock(&timeline.lock);
	size_t n_left = timeline.n;
	TAILQ_FOREACH (entry, &timeline.entries, link) {
		if (n_left-- > max || entry->at_us <= after_us)
			continue;
		buf_printf(out, "{\"at_us\":%" PRId64 ",", entry->at_us);
		if (entry->n_times > 1)
			buf_printf(out, "\"times\":%" PRIu64 ",", entry->n_times);
		buf_printf(out, "\"fields\":%.*s}\n", (int)entry->len, entry->line);
	}
	pthread_mutex_unlock(&timeline.lock);
}

static json_t *timeline_parse_event(struct span line)
{
	static const char *const top_keys[] = { "level", "event" };
	json_t *event = json_loadb((const char *)line.at, line.len, 0, NULL);
	json_t *fields = json_object_get(event, "fields");

	for (size_t i = 0; i < ARRAY_LEN(top_keys); i++) {
		json_object_set(event, top_keys[i], json_object_get(fields, top_keys[i]));
		json_object_del(fields, top_keys[i]);
	}
	json_object_del(fields, "ts");
	return event;
}

json_t *timeline_to_json(int64_t after_us, size_t max)
{
	CLEANUP(buf_fini) struct buf text;
	json_t *events = json_array();

	buf_init(&text, MAX_TEXT_BYTES);
	copy_lines(after_us, max, &text);
	for (struct span rest = buf_span(&text); rest.len > 0 && !text.failed;) {
		size_t len = span_find(rest, '\n');

		json_array_append_new(events, timeline_parse_event(span_first(rest, len)));
		rest = span_from(rest, len + 1);
	}
	return events;
}

void timeline_open(void)
{
	atomic_store(&timeline.is_open, true);
}

bool timeline_is_open(void)
{
	return atomic_load_explicit(&timeline.is_open, memory_order_relaxed);
}

void timeline_close(void)
{
	atomic_store(&timeline.is_open, false);
	pthread_mutex_lock(&timeline.lock);
	timeline_trim(0);
	timeline.last_us = 0;
	pthread_mutex_unlock(&timeline.lock);
}
