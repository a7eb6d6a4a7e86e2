/* SPDX-License-Identifier: Apache-2.0
 *
 * ixfr_history: keeps the changes of a zone's last reloads, from which IXFR is served.
 */
#include "core/base/error.h"
#include "gtm/conf/transfers.h"

enum { MAX_HISTORY_BYTES = 16 << 20 /* per zone */ };

static void drop_oldest_diff(struct xfr_history *history)
{
	zone_diff_unref(history->diffs[0]);
	history->n--;
	memmove(history->diffs, history->diffs + 1, history->n * sizeof(struct zone_diff *));
}

static void drop_all_diffs(struct xfr_history *history)
{
	while (history->n)
		drop_oldest_diff(history);
}

void gtm_transfers_fini(struct gtm_transfers *transfers)
{
	const struct xfr_rules *rules = &transfers->out;

	for (size_t i = 0; i < rules->n; i++) {
		if (rules->rules[i].history)
			drop_all_diffs(rules->rules[i].history);
	}
}

static size_t history_bytes(const struct xfr_history *history)
{
	size_t bytes = 0;

	for (size_t i = 0; i < history->n; i++)
		bytes += history->diffs[i]->removed.len + history->diffs[i]->added.len;
	return bytes;
}

static void record_diff(struct xfr_history *history, const struct zone *before,
			const struct zone *now)
{
	uint32_t from = zone_serial(before);
	struct zone_diff *diff;

	if (history->n && history->diffs[history->n - 1]->to != from)
		drop_all_diffs(history); /* the zone has changed since, without a reload */
	int r = zone_serial_is_newer(zone_serial(now), from)
			? zone_diff_new(before, now, MAX_HISTORY_BYTES, &diff)
			: -EINVAL;

	if (r < 0) { /* a gap makes the older diffs useless */
		drop_all_diffs(history);
		return;
	}
	if (history->n == XFR_MAX_DIFFS)
		drop_oldest_diff(history);
	history->diffs[history->n++] = diff;
	while (history_bytes(history) > MAX_HISTORY_BYTES)
		drop_oldest_diff(history);
}

static const struct zone *find_zone_by_apex(const struct zone_set *zones, struct span name)
{
	const struct zone *zone = zone_set_find(zones, name);

	return zone && span_eq(zone_name(zone), name) ? zone : NULL;
}

/* True if the old history still applies. If a zone changes but its serial does not, secondaries
 * with that serial may have either version, and no diff is right for all of them. */
static bool history_continues(struct xfr_history *now, const struct xfr_history *before,
			      const struct zone *old_zone, const struct zone *new_zone)
{
	if (zone_serial(old_zone) != zone_serial(new_zone))
		return !before->is_ambiguous;
	now->is_ambiguous = before->is_ambiguous || !zone_is_same(old_zone, new_zone);
	return !now->is_ambiguous;
}

void gtm_transfers_record_diffs(const struct xfr_zones *now, const struct xfr_zones *before)
{
	for (size_t i = 0; i < now->rules->n; i++) {
		const struct xfr_rule *rule = &now->rules->rules[i];
		const struct xfr_rule *old = xfr_rule_find(before->rules, rule->zone);
		const struct zone *old_zone = find_zone_by_apex(before->zones, rule->zone);
		const struct zone *new_zone = find_zone_by_apex(now->zones, rule->zone);
		if (!old || !old_zone || !new_zone || zone_is_absent(old_zone) ||
		    zone_is_absent(new_zone))
			continue;
		old_zone = zone_static(old_zone);
		new_zone = zone_static(new_zone);
		if (!history_continues(rule->history, old->history, old_zone, new_zone))
			continue;
		for (size_t k = 0; k < old->history->n; k++)
			rule->history->diffs[k] = zone_diff_ref(old->history->diffs[k]);
		rule->history->n = old->history->n;
		if (zone_serial(old_zone) != zone_serial(new_zone))
			record_diff(rule->history, old_zone, new_zone);
	}
}
