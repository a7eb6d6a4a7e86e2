/* SPDX-License-Identifier: Apache-2.0
 *
 * history: a point's place in its ring follows from its time, so a clock step needs no care.
 */
#include "daemon/history/history.h"

#include "core/base/obj.h"

/* They reach back 30 minutes, 3 hours, 30 hours and 7 days. */
const uint32_t history_steps_s[HISTORY_TIERS] = { 10, 60, 600, 3600 };

static void history_remove(struct history *history, struct history_series *series)
{
	TABLE_DELETE(history->series, series);
	free(series);
}

void history_fini(struct history *history)
{
	struct history_series *series, *next;

	TABLE_FOREACH (history->series, series, next)
		history_remove(history, series);
}

static bool history_insert(struct history *history, struct history_series *series)
{
	return TABLE_ADD(history->series, span_str(series->name), series);
}

struct history_series *history_series(struct history *history, struct span name)
{
	struct history_series *series, *idlest = history->series;

	name = span_first(name, MIN(span_find(name, 0), (size_t)HISTORY_NAME_BYTES - 1));
	TABLE_FIND(history->series, name, series);
	if (series)
		return series;
	if (TABLE_COUNT(history->series) >= HISTORY_MAX_SERIES) {
		for (series = history->series; series; series = series->hh.next)
			idlest = series->last_s < idlest->last_s ? series : idlest;
		history_remove(history, idlest);
	}
	series = calloc(1, sizeof(*series));
	if (series && name.len)
		memcpy(series->name, name.at, name.len);
	if (series && !history_insert(history, series))
		free(TAKE(series));
	return series;
}

struct history_point *history_point(struct history_series *series, size_t tier, uint32_t at_s)
{
	uint32_t step_s = history_steps_s[tier];
	struct history_point *point = &series->points[tier][at_s / step_s % HISTORY_POINTS];

	if (point->at_s != at_s - at_s % step_s)
		*point = (struct history_point){ .at_s = at_s - at_s % step_s };
	series->last_s = MAX(series->last_s, at_s);
	return point;
}

void history_add(struct history *history, struct span name, uint32_t at_s, const float *counts)
{
	struct history_series *series = history_series(history, name);

	for (size_t tier = 0; series && tier < HISTORY_TIERS; tier++) {
		struct history_point *point = history_point(series, tier, at_s);

		for (size_t i = 0; i < N_HISTORY_COUNTS; i++)
			point->counts[i] += counts[i];
	}
}

const struct history_point *history_find(const struct history_series *series, size_t tier,
					 uint32_t at_s)
{
	uint32_t step_s = history_steps_s[tier];
	const struct history_point *point = &series->points[tier][at_s / step_s % HISTORY_POINTS];

	return point->at_s == at_s - at_s % step_s ? point : NULL;
}

size_t history_tier(uint32_t since_s)
{
	size_t tier = 0;

	while (tier + 1 < HISTORY_TIERS && since_s > history_steps_s[tier] * (HISTORY_POINTS - 2))
		tier++;
	return tier;
}

struct history_peak history_find_peak(const struct history *history, uint32_t now_s)
{
	struct history_peak peak = { 0 };

	for (size_t tier = 0; tier < HISTORY_TIERS; tier++) {
		uint32_t step_s = history_steps_s[tier], covered_s = 0;
		uint32_t reach_s = MIN(step_s * (HISTORY_POINTS - 1), (uint32_t)HISTORY_MAX_S);

		for (uint32_t ago_s = 0; ago_s <= MIN(reach_s, now_s); ago_s += step_s) {
			uint32_t at_s = (now_s - ago_s) / step_s * step_s;
			bool is_known = false;
			double rps = 0;

			for (const struct history_series *each = history->series; each;
			     each = each->hh.next) {
				const struct history_point *point = history_find(each, tier, at_s);

				is_known |= point != NULL;
				rps += point ? (double)point->counts[HISTORY_REQUESTS] / step_s : 0;
			}
			covered_s += is_known ? step_s : 0;
			if (rps > peak.rps)
				peak = (struct history_peak){ at_s, tier, rps, peak.covered_s };
		}
		/* The first and the last point are incomplete. */
		peak.covered_s = MAX(peak.covered_s, covered_s - MIN(covered_s, 2 * step_s));
	}
	return peak;
}

void history_mark(struct history *history, const struct history_mark *mark)
{
	if (history->n_marks == HISTORY_MAX_MARKS)
		memmove(history->marks, history->marks + 1, --history->n_marks * sizeof(*mark));
	history->marks[history->n_marks++] = *mark;
}
