/* SPDX-License-Identifier: Apache-2.0
 *
 * metrics: counters, gauges and histograms that are written without a lock and read as Prometheus
 * text.
 *
 * A set is a table of definitions (from a .def file: name, kind, unit in the name, help). A block
 * is one thread's cells for one set and one choice of labels; only that thread writes it, with
 * relaxed atomics, on cache lines of its own. A reader sums the blocks of equal labels. Labels come
 * from the configuration, never from requests. Nothing is counted that is not declared.
 *
 * What is known anyway is not counted: a source says it when somebody asks.
 */
#pragma once

#include "core/base/buf.h"

enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM };

struct metric_def {
	/* With a label in braces behind it, if it is one of a family whose members are all known
	 * beforehand; they have the same help. tests/lint/metrics.py knows the rules for names. */
	const char *name;
	enum metric_kind kind;
	const char *help;
};

struct metric_block;

/* `labels`: rendered, `service="api",pool="app"`, copied; NULL for none. `defs` is borrowed for
 * ever. The block is seen by metrics_render() until it is freed; what its counters held stays in
 * the sums. Any thread. Errors: -ENOMEM. */
int metric_block_new(const struct metric_def *defs, size_t n_defs, const char *labels,
		     struct metric_block **ret_block);
/* The same with one label. */
int metric_block_new_for(const struct metric_def *defs, size_t n_defs, const char *label,
			 const char *value, struct metric_block **ret_block);
void metric_block_free(struct metric_block *block); /* NULL is fine */

/* Renders one of them, escaped; a comma goes before it if it is not the first. */
void metric_label(struct buf *labels, const char *name, const char *value);

/* `which` is the index in the set's table. The block's own thread. */
void metric_add(struct metric_block *block, size_t which, uint64_t n);
/* The same for a block that several threads write, and then only so: a locked instruction. */
void metric_add_shared(struct metric_block *block, size_t which, uint64_t n);
void metric_set(struct metric_block *block, size_t which, int64_t value);  /* gauges */
void metric_move(struct metric_block *block, size_t which, int64_t delta); /* gauges */
void metric_observe_us(struct metric_block *block, size_t which,
		       uint64_t us); /* histograms; shown in seconds */

/* A histogram with its labels: it outlives the blocks that write it. */
struct metric_series {
	struct metric_group *group; /* NULL: none */
	size_t which;
};
struct metric_series metric_series_of(const struct metric_block *block, size_t which);

struct metric_exemplar {
	uint8_t trace_id[16];
	uint64_t us;     /* that was observed */
	int64_t wall_us; /* when */
};
/* It stands for its bucket until the next comes. Any thread that may wait for a lock. */
void metric_exemplify(struct metric_series series, const struct metric_exemplar *exemplar);

struct metric_sheet;

/* Sources are added, asked and removed on the one thread that renders. */
struct metric_source {
	void (*fn)(struct metric_sheet *sheet, void *arg);
	void *arg;
	struct metric_source *next;
};
void metric_source_add(struct metric_source *source);    /* borrowed */
void metric_source_remove(struct metric_source *source); /* one that was not added is fine */

/* A source's word on a counter or a gauge. `labels`: METRIC_LABELS("pool", name), or NULL. */
void metric_say(struct metric_sheet *sheet, const struct metric_def *def, const char *const *labels,
		double value);
#define METRIC_LABELS(...) ((const char *const[]){ __VA_ARGS__, NULL })

/* The sum over all series of this name that have these labels, in this order, among theirs (NULL:
 * any); for a histogram the number of observations. Sources are not asked. Any thread. */
int64_t metric_read(const char *name, const char *labels);
/* Adds what a histogram has observed, under any labels, to `counts`: one for each of the rising
 * bounds, which should be among its own, and one for what is above. They may wrap. Any thread. */
void metric_read_buckets(const char *name, const uint64_t *bounds_us, size_t n_bounds,
			 uint32_t *counts);
/* False: nothing has been counted under this name and these labels. Any thread. */
bool metric_kind_of(const char *name, const char *labels, enum metric_kind *ret_kind);

/* Prometheus text format 0.0.4, sorted by name, HELP and TYPE once a name. */
void metrics_render(struct buf *out);
/* The same as OpenMetrics 1.0, which has the exemplars. */
void metrics_render_open(struct buf *out);
/* Forgets everything but blocks that are not freed: for the end of a process and between tests. */
void metrics_reset(void);
