/* SPDX-License-Identifier: Apache-2.0
 *
 * capacity_utilization: each measure is smoothed like the request rate, so that GTMs see them move
 * together.
 */
#include "edge/control/capacity_utilization.h"

#include <math.h>

#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/small_file.h"
#include "core/log/log.h"
#include "core/metrics/metrics.h"
#include "edge/log/request_rate.h"

enum {
	STEP_PERMILLE = 10,
	MAX_FILE_BYTES = 4096,
	MAX_MISSED = 5, /* reads that keep the last value: a file is empty while it is written */
};

/* This function and the next return an error message, or NULL. */
static const char *read_metric_file(struct custom_metric *metric, const char *path)
{
	CLEANUP(buf_fini) struct buf file;
	char *end;

	buf_init(&file, MAX_FILE_BYTES);
	int r = small_file_check_regular(path);
	if (r == 0)
		r = small_file_read(path, &file);
	const char *text = r == 0 ? buf_text(&file) : NULL;
	if (!text)
		return err_text(r < 0 ? r : -EFBIG);
	double value = strtod(text, &end);
	if (end == text || !isfinite(value))
		return "the file does not begin with a number";
	metric->value = value;
	return NULL;
}

static const char *read_internal_metric(struct custom_metric *metric,
					const struct node_metric *conf, double past_s)
{
	enum metric_kind kind;

	if (!metric_kind_of(conf->name, conf->labels, &kind))
		return "/metrics has no metric with this name and these labels";
	int64_t count = metric_read(conf->name, conf->labels);
	if (kind == METRIC_GAUGE)
		metric->value = (double)count;
	else if (metric->has_count)
		metric->value = (double)(count - metric->count) / past_s;
	metric->count = count;
	metric->has_count = true;
	return NULL;
}

static double sample_custom_metric(struct custom_metric *metric, const struct node_metric *conf,
				   double past_s)
{
	const char *which = conf->file ? conf->file : conf->name;
	uint64_t hash = hash_fixed(span_str(which), hash_fixed(span_str(conf->labels), 0));

	if (hash != metric->hash)
		*metric = (struct custom_metric){ .hash = hash };
	if (!conf->set)
		return 0;
	const char *why = conf->file ? read_metric_file(metric, conf->file)
				     : read_internal_metric(metric, conf, past_s);
	metric->n_missed = why ? metric->n_missed + 1 : 0;
	if (metric->n_missed == MAX_MISSED) {
		LOG_WARN("capacity.no_metric", kv_str("metric", which), kv_str("reason", why),
			 kv_str("then", "it counts as 0"));
		metric->value = 0;
	}
	return metric->value;
}

/* 0: not configured. */
static double capacity_limit_of(const struct node_capacity *capacity, size_t which)
{
	const double limits[N_CAPACITY_LIMITS] = {
		[CAPACITY_CONNECTIONS] = capacity->connections,
		[CAPACITY_CPU] = capacity->cpu_pct / 100.0,
		[CAPACITY_METRIC] = capacity->metric.limit,
	};

	return limits[which];
}

uint32_t utilization_update(struct utilization *util, const struct node_capacity *capacity,
			    const struct utilization_sample *now)
{
	double past_ns = (double)MAX(now->at.ns - util->last.at.ns, NS_PER_MS);
	const double values[N_CAPACITY_LIMITS] = {
		[CAPACITY_CONNECTIONS] = now->n_open,
		[CAPACITY_CPU] = (double)(now->cpu_ns - util->last.cpu_ns) / past_ns,
		[CAPACITY_METRIC] =
			sample_custom_metric(&util->metric, &capacity->metric, past_ns / 1e9),
	};
	double most_permille = 0;
	bool has_limit = false;

	util->last = *now;
	for (size_t i = 0; i < N_CAPACITY_LIMITS; i++) {
		double limit = capacity_limit_of(capacity, i);

		util->values[i] = request_rate_smooth(util->values[i], values[i]);
		if (limit <= 0) {
			util->shares[i] = 0;
			continue;
		}
		double share = fmin(fmax(values[i] / limit, 0), MEMBER_MAX_BUSY_PERMILLE / 1000.0);
		util->shares[i] = request_rate_smooth(util->shares[i], share);
		most_permille = fmax(most_permille, 1000 * util->shares[i]);
		has_limit = true;
	}
	if (fabs(most_permille - util->permille) > 0.9 * STEP_PERMILLE)
		util->permille = (uint32_t)lround(most_permille / STEP_PERMILLE) * STEP_PERMILLE;
	return has_limit ? MAX(util->permille, 1U) : 0;
}

json_t *utilization_to_json(const struct utilization *util, const struct node_capacity *capacity)
{
	static const char *const names[N_CAPACITY_LIMITS] = { "connections", "cpu", "metric" };
	json_t *json = json_object();

	for (size_t i = 0; i < N_CAPACITY_LIMITS; i++) {
		if (capacity_limit_of(capacity, i) > 0)
			json_object_set_new(json, names[i],
					    json_integer(lround(1000 * util->shares[i])));
	}
	return json;
}
