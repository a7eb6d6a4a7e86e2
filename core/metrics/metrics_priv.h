/* SPDX-License-Identifier: Apache-2.0
 *
 * metrics_priv: shared by the registry (metrics.c) and the text output (prometheus_text.c).
 */
#pragma once

#include "core/metrics/metrics.h"

/* A histogram's cells: a bucket for each bound, the +Inf bucket, and the sum. */
enum { N_BOUNDS = 24, SUM_CELL = N_BOUNDS + 1, HISTOGRAM_CELLS = N_BOUNDS + 2 };
enum { MAX_LABELS_BYTES = 4096 };

extern const uint64_t metric_bounds_us[N_BOUNDS];

static inline size_t kind_cells(enum metric_kind kind)
{
	return kind == METRIC_HISTOGRAM ? HISTOGRAM_CELLS : 1;
}

static inline struct span def_name(const struct metric_def *def)
{
	return span_of(def->name, strcspn(def->name, "{"));
}

/* The label in the name's braces; empty if there is none. */
static inline struct span def_label(const struct metric_def *def)
{
	const char *brace = strchr(def->name, '{');

	return brace ? span_of(brace + 1, strlen(brace) - 2) : SPAN_NONE;
}

/* Copies the current values of all series. */
void metrics_gather(struct metric_scrape *scrape);
/* Copies one series. `exemplars`: one per cell, or NULL. */
void metric_scrape_add(struct metric_scrape *scrape, const struct metric_def *def,
		       const char *labels, const uint64_t *cells,
		       const struct metric_exemplar *exemplars);
