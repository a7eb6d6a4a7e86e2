/* SPDX-License-Identifier: Apache-2.0
 *
 * health_sample: rows are matched by kind and name, so they stay comparable across a reload and
 * between members.
 */
#include "cluster/rollout/health_sample.h"

#include <stdio.h>

#include "core/base/error.h"
#include "core/base/hash.h"

enum { ROWS_STEP = 16, RESERVED_ROWS = 16, NAME_HASH_BYTES = 10 /* "~", 8 digits and the NUL */ };
#define MAX_COUNT (INT64_C(1) << 53)

static const char *const kind_names[N_HEALTH_ROW_KINDS] = {
	[ROW_SERVICE] = "service",
	[ROW_POOL] = "pool",
	[ROW_ZONE] = "zone",
	[ROW_STEERED_NAME] = "name",
	[ROW_REGION] = "region",
	[ROW_PORT] = "port",
	[ROW_HTTP] = "http",
	[ROW_TLS] = "tls",
	[ROW_TCP] = "tcp",
	[ROW_DNS] = "dns",
	[ROW_OUTCOMES] = "outcomes",
	[ROW_STEERED_SERVICE] = "steered_service",
	[ROW_FAILED_PROBE] = "failed_probe",
	[ROW_SERVICE_PROBES] = "service_probes",
};

void health_sample_fini(struct health_sample *sample)
{
	free(sample->rows);
	json_decref(sample->problems);
	*sample = (struct health_sample){ 0 };
}

/* A name that it has produced stays as it is. */
static void health_row_name(struct span name, char ret_name[HEALTH_NAME_BYTES])
{
	size_t len = 0;

	while (len < name.len && len < HEALTH_NAME_BYTES - 1 && name.at[len] >= ' ' &&
	       name.at[len] <= '~') {
		ret_name[len] = (char)name.at[len];
		len++;
	}
	ret_name[len] = '\0';
	if (len < name.len)
		snprintf(ret_name + MIN(len, (size_t)HEALTH_NAME_BYTES - NAME_HASH_BYTES),
			 NAME_HASH_BYTES, "~%08x", (unsigned)hash_fixed(name, 0));
}

/* Returns true if the row exists. Otherwise *ret_at is where it belongs. */
static bool health_row_search(const struct health_sample *sample, const struct health_row *key,
			      size_t *ret_at)
{
	size_t low = 0, high = sample->n_rows;

	while (low < high) {
		size_t at = low + (high - low) / 2;
		const struct health_row *row = &sample->rows[at];
		int order = row->kind == key->kind ? strcmp(row->name, key->name)
						   : (int)row->kind - (int)key->kind;

		if (order == 0) {
			*ret_at = at;
			return true;
		}
		if (order < 0)
			low = at + 1;
		else
			high = at;
	}
	*ret_at = low;
	return false;
}

struct health_row *health_sample_find(const struct health_sample *sample, enum health_row_kind kind,
				      struct span name)
{
	struct health_row key = { .kind = kind };
	size_t at;

	health_row_name(name, key.name);
	return health_row_search(sample, &key, &at) ? &sample->rows[at] : NULL;
}

struct health_row *health_sample_add(struct health_sample *sample, enum health_row_kind kind,
				     struct span name)
{
	struct health_row row = { .kind = kind, .health = HEALTH_UP, .worst = HEALTH_UP };
	size_t at;

	health_row_name(name, row.name);
	if (health_row_search(sample, &row, &at))
		return &sample->rows[at];
	if (sample->n_rows == HEALTH_MAX_ROWS)
		return NULL;
	if (sample->n_rows % ROWS_STEP == 0) {
		struct health_row *rows =
			reallocarray(sample->rows, sample->n_rows + ROWS_STEP, sizeof(row));

		if (!rows) {
			sample->is_incomplete = true;
			return NULL;
		}
		sample->rows = rows;
	}
	memmove(&sample->rows[at + 1], &sample->rows[at], (sample->n_rows++ - at) * sizeof(row));
	sample->rows[at] = row;
	return &sample->rows[at];
}

struct health_row *health_sample_add_spare(struct health_sample *sample, enum health_row_kind kind,
					   struct span name)
{
	return sample->n_rows < HEALTH_MAX_ROWS - RESERVED_ROWS
		       ? health_sample_add(sample, kind, name)
		       : health_sample_find(sample, kind, name);
}

void health_sample_add_port(struct health_sample *sample, uint16_t port)
{
	char text[sizeof("65535")];

	snprintf(text, sizeof(text), "%u", port);
	(void)health_sample_add(sample, ROW_PORT, span_str(text));
}

static void health_counts_subtract(struct health_counts *counts, const struct health_counts *base)
{
	if (counts->total < base->total)
		return;
	counts->total -= base->total;
	for (size_t i = 0; i < HEALTH_N_CLASSES; i++)
		counts->failed[i] -= MIN(counts->failed[i], base->failed[i]);
}

int health_sample_since(const struct health_sample *now, const struct health_sample *base,
			struct health_sample *ret_period)
{
	struct health_sample period = { .ms = now->ms - MIN(now->ms, base->ms),
					.is_draining = now->is_draining,
					.changed_probes = now->changed_probes,
					.problems = json_incref(now->problems) };

	for (size_t i = 0; i < now->n_rows; i++) {
		const struct health_row *from = &now->rows[i];
		const struct health_row *old =
			health_sample_find(base, from->kind, span_str(from->name));
		struct health_row *row =
			health_sample_add(&period, from->kind, span_str(from->name));

		if (!row) {
			health_sample_fini(&period);
			return err_new(-ENOMEM);
		}
		*row = *from;
		if (old)
			health_counts_subtract(&row->counts, &old->counts);
		if (row->kind == ROW_OUTCOMES)
			row->counts.failed[N_OVERDUE] = from->counts.failed[N_OVERDUE];
	}
	*ret_period = period;
	return 0;
}

/* ---- JSON ---- */

static json_t *health_sample_json(const struct health_sample *sample)
{
	CLEANUP(json_drop) json_t *rows = json_array();

	for (size_t i = 0; i < sample->n_rows; i++) {
		const struct health_row *row = &sample->rows[i];
		const uint64_t *failed = row->counts.failed;
		json_t *item = json_pack(
			"[s, s, s, s, I, I, I, I, I]", kind_names[row->kind], row->name,
			health_state_name(row->health), health_state_name(row->worst),
			(json_int_t)row->counts.total, (json_int_t)failed[0], (json_int_t)failed[1],
			(json_int_t)failed[2], (json_int_t)failed[3]);

		if (json_array_append_new(rows, item) < 0)
			return NULL;
	}
	return json_pack("{s:I, s:b, s:O, s:[i, s], s:O*}", "ms", (json_int_t)sample->ms,
			 "draining", sample->is_draining, "rows", rows, "changed_probes",
			 (int)sample->changed_probes.state, sample->changed_probes.text, "problems",
			 sample->problems);
}

json_t *health_report_json(const struct health_sample *before, const struct health_sample *now)
{
	return json_pack("{s:o, s:o}", "before", health_sample_json(before), "now",
			 health_sample_json(now));
}

static bool health_count_parse(const json_t *json, uint64_t *ret_count)
{
	json_int_t value = json_integer_value(json);

	*ret_count = (uint64_t)value;
	return json_is_integer(json) && value >= 0 && value <= MAX_COUNT;
}

static bool health_state_parse(const char *text, enum health_state *ret_state)
{
	for (*ret_state = HEALTH_UNKNOWN; *ret_state <= HEALTH_DOWN; ++*ret_state) {
		if (strcmp(text, health_state_name(*ret_state)) == 0)
			return true;
	}
	return false;
}

/* A later release may add kinds, and fields at the end. */
static bool health_row_parse(json_t *item, struct health_sample *sample)
{
	const char *kind_name, *name, *health, *worst;
	enum health_row_kind kind = 0;
	size_t n_rows = sample->n_rows, at = 4;

	if (json_unpack(item, "[s, s, s, s]", &kind_name, &name, &health, &worst) < 0)
		return false;
	while (kind < N_HEALTH_ROW_KINDS && strcmp(kind_name, kind_names[kind]) != 0)
		kind++;
	if (kind == N_HEALTH_ROW_KINDS)
		return true;
	struct health_row *row = health_sample_add(sample, kind, span_str(name));
	bool ok = row && sample->n_rows > n_rows && strcmp(row->name, name) == 0 &&
		  (kind >= ROW_HTTP) == (name[0] == '\0') &&
		  health_state_parse(health, &row->health) &&
		  health_state_parse(worst, &row->worst) &&
		  health_count_parse(json_array_get(item, at++), &row->counts.total);
	for (size_t i = 0; ok && i < HEALTH_N_CLASSES; i++)
		ok = health_count_parse(json_array_get(item, at++), &row->counts.failed[i]);
	return ok;
}

static void changed_probes_parse(json_t *json, struct changed_probes *probes)
{
	const char *text;
	json_int_t state;

	if (json_unpack(json, "[I, s]", &state, &text) < 0 || state < 0 ||
	    state > CHANGED_PROBES_FAILING)
		return;
	probes->state = (enum changed_probes_state)state;
	if (strlen(text) < sizeof(probes->text))
		memcpy(probes->text, text, strlen(text) + 1);
}

static bool health_sample_parse(const json_t *json, struct health_sample *sample)
{
	const json_t *rows = json_object_get(json, "rows");
	const json_t *draining = json_object_get(json, "draining");
	bool ok = json_is_array(rows) && json_is_boolean(draining) &&
		  health_count_parse(json_object_get(json, "ms"), &sample->ms);

	sample->is_draining = json_is_true(draining);
	sample->problems = json_incref(json_object_get(json, "problems"));
	changed_probes_parse(json_object_get(json, "changed_probes"), &sample->changed_probes);
	for (size_t i = 0; ok && i < json_array_size(rows); i++)
		ok = health_row_parse(json_array_get(rows, i), sample);
	return ok;
}

bool health_report_parse(struct span text, struct health_sample *ret_before,
			 struct health_sample *ret_now)
{
	char why[160];
	CLEANUP(json_drop)
	json_t *root = json_from(text, HEALTH_REPORT_MAX_BYTES, why, sizeof(why));

	*ret_before = *ret_now = (struct health_sample){ 0 };
	if (health_sample_parse(json_object_get(root, "before"), ret_before) &&
	    health_sample_parse(json_object_get(root, "now"), ret_now))
		return true;
	health_sample_fini(ret_before);
	health_sample_fini(ret_now);
	return false;
}
