/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_history: an immutable list, newest first, whose tail the versions share. When it reaches
 * twice the limit, its newer half is copied, so the amortised cost of a diff is constant.
 */
#include "gtm/zone/ixfr_history.h"

#include "gtm/zone/zone_priv.h"

static const size_t kept_bytes = (size_t)ZONE_HISTORY_MIB << 20;

struct zone_history {
	_Atomic uint32_t n_refs;
	struct zone_history *older; /* a reference, or NULL */
	struct zone_diff *diff;     /* a reference */
	size_t bytes;               /* including the older diffs */
};

static struct zone_history *zone_history_ref(struct zone_history *history)
{
	if (history)
		atomic_fetch_add_explicit(&history->n_refs, 1, memory_order_relaxed);
	return history;
}

void zone_history_unref(struct zone_history *history)
{
	while (history &&
	       atomic_fetch_sub_explicit(&history->n_refs, 1, memory_order_acq_rel) == 1) {
		struct zone_history *older = history->older;
		zone_diff_unref(history->diff);
		free(history);
		history = older;
	}
}

/* Takes the reference to `older`. Returns NULL if memory runs out. */
static struct zone_history *push_diff(struct zone_history *older, struct zone_diff *diff)
{
	struct zone_history *history = calloc(1, sizeof(*history));

	if (!history) {
		zone_history_unref(older);
		return NULL;
	}
	history->n_refs = 1;
	history->older = older;
	history->diff = zone_diff_ref(diff);
	history->bytes = sizeof(*history) + sizeof(*diff) + diff->removed.cap + diff->added.cap +
			 (older ? older->bytes : 0);
	return history;
}

/* Lists the newest `n` diffs, oldest first. */
static struct zone_diff **list_newest_diffs(const struct zone_history *history, size_t n)
{
	struct zone_diff **diffs = calloc(n, sizeof(struct zone_diff *));

	for (; diffs && n > 0; history = history->older)
		diffs[--n] = history->diff;
	return diffs;
}

/* Returns a reference to the part that is kept. */
static struct zone_history *trim_history(struct zone_history *history)
{
	struct zone_history *trimmed = NULL;
	size_t n = 1;

	if (!history || history->bytes <= 2 * kept_bytes)
		return zone_history_ref(history);
	for (const struct zone_history *at = history->older;
	     at && history->bytes - at->bytes < kept_bytes; at = at->older)
		n++;
	struct zone_diff **diffs = list_newest_diffs(history, n);
	for (size_t i = 0; diffs && i < n; i++)
		trimmed = push_diff(trimmed, diffs[i]);
	free(diffs);
	return trimmed;
}

typedef int (*zone_diff_fn)(const struct zone *old_zone, const struct zone *new_zone,
			    size_t max_bytes, struct zone_diff **ret_diff);

/* If a zone changes but its serial does not rise, a secondary may have another version for any
 * serial up to the highest one, and no diff is right for it. Updates reach those serials again. */
static void continue_history_by(struct zone *zone, const struct zone *before, zone_diff_fn diff_fn)
{
	struct zone_diff *diff;

	zone_history_unref(TAKE(zone->history));
	zone->reused_until = before->is_serial_reused ? before->reused_until : before->serial;
	zone->is_serial_reused = !zone_serial_is_newer(zone->serial, zone->reused_until) &&
				 (before->is_serial_reused || !zone_is_same(zone, before));
	if (zone->is_serial_reused || before->is_serial_reused)
		return;
	if (zone->serial == before->serial) {
		zone->history = zone_history_ref(before->history);
	} else if (diff_fn(before, zone, kept_bytes, &diff) == 0) {
		zone->history = push_diff(trim_history(before->history), diff);
		zone_diff_unref(diff);
	}
}

void zone_history_continue(struct zone *zone, const struct zone *before)
{
	continue_history_by(zone->static_zone ? zone->static_zone : zone, zone_static(before),
			    zone_diff_new);
}

void zone_history_continue_update(struct zone *zone, const struct zone *before)
{
	continue_history_by(zone, before, zone_diff_of_update);
}

struct zone_diff **zone_history_since(const struct zone *zone, uint32_t serial, size_t *ret_n)
{
	size_t n = 1;

	for (const struct zone_history *at = zone->history; at; at = at->older, n++) {
		if (at->diff->from == serial) {
			*ret_n = n;
			return list_newest_diffs(zone->history, n);
		}
	}
	return NULL;
}

void zone_history_note_sent(const struct zone *zone)
{
	zone->block_owner->was_sent = true;
}

bool zone_history_was_sent(const struct zone *zone)
{
	return zone->block_owner->was_sent;
}
