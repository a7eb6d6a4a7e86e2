/* SPDX-License-Identifier: Apache-2.0
 *
 * prediction: the sample bounds the effects on real traffic. Those on synthetic entries are limited
 * for each kind, so that many changes do not displace a warning.
 */
#include "cluster/rollout/prediction.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/base/json_fields.h"

static const char *const effect_kind_names[N_EFFECT_KINDS] = { "loss", "needs_edges", "warning",
							       "unknown", "change" };

/* A kind from a later release counts as a change. */
static enum effect_kind effect_kind_of(const json_t *effect)
{
	enum effect_kind kind = EFFECT_LOSS;

	while (kind < EFFECT_CHANGE && !has_text(effect, "kind", effect_kind_names[kind]))
		kind++;
	return kind;
}

static double count_at(const json_t *object, const char *key)
{
	double count = json_number_value(json_object_get(object, key));

	return count < 0 ? 0 : MIN(count, 1e15);
}

static json_t *count_effect(struct prediction *prediction, enum effect_kind kind,
			    const char *subject, const char *text, double weight)
{
	char key[2 * PREDICTION_TEXT_BYTES + 16];

	snprintf(key, sizeof(key), "%d %.*s\n%.*s", (int)kind, PREDICTION_TEXT_BYTES, subject,
		 PREDICTION_TEXT_BYTES, text);
	if (!prediction->effects)
		prediction->effects = json_object();
	json_t *effect = json_object_get(prediction->effects, key);
	if (effect) {
		json_real_set(json_object_get(effect, "count"), count_at(effect, "count") + weight);
		return effect;
	}
	if (weight <= 0 && prediction->n_effects[kind] >= PREDICTION_MAX_EFFECTS) {
		prediction->n_omitted++;
		return NULL;
	}
	prediction->n_effects[kind]++;
	effect = json_pack("{s:s, s:f}", "kind", effect_kind_names[kind], "count", weight);
	json_set_span(effect, "subject", span_first(span_str(subject), PREDICTION_TEXT_BYTES));
	json_set_span(effect, "effect", span_first(span_str(text), PREDICTION_TEXT_BYTES));
	if (json_object_set_new_nocheck(prediction->effects, key, effect) == 0)
		return effect;
	prediction->has_failed = true;
	return NULL;
}

void prediction_begin(struct prediction *prediction, double weight)
{
	prediction->weight = weight;
	prediction->total += weight;
	prediction->n_sampled += weight >= 1;
	prediction->n_synthetic += weight <= 0;
}

__attribute__((format(printf, 5, 0))) static void add_effect(struct prediction *prediction,
							     double share, enum effect_kind kind,
							     const char *subject, const char *fmt,
							     va_list args)
{
	char text[PREDICTION_TEXT_BYTES];

	vsnprintf(text, sizeof(text), fmt, args);
	(void)count_effect(prediction, kind, subject ? subject : "", text,
			   share * prediction->weight);
}

void prediction_add(struct prediction *prediction, enum effect_kind kind, const char *subject,
		    const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	add_effect(prediction, 1, kind, subject, fmt, args);
	va_end(args);
}

void prediction_add_share(struct prediction *prediction, double share, enum effect_kind kind,
			  const char *subject, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	add_effect(prediction, share, kind, subject, fmt, args);
	va_end(args);
}

void prediction_refuse(struct prediction *prediction, enum effect_kind kind, const char *subject,
		       const char *text)
{
	json_object_set_new(count_effect(prediction, kind, subject, text, 0), "without_traffic",
			    json_true());
}

/* Members mostly have the same synthetic entries, so those are not added up. */
void prediction_merge(struct prediction *prediction, const json_t *report, const char *member)
{
	prediction->total += count_at(report, "total");
	prediction->n_sampled += (size_t)count_at(report, "sampled");
	prediction->n_synthetic =
		MAX(prediction->n_synthetic, (size_t)count_at(report, "synthetic"));
	prediction->n_omitted = MAX(prediction->n_omitted, (size_t)count_at(report, "omitted"));
	JSON_EACH (theirs, json_object_get(report, "effects")) {
		enum effect_kind kind = effect_kind_of(theirs);

		if (kind == EFFECT_NEEDS_EDGES)
			kind = prediction->changes_edges ? EFFECT_UNKNOWN : EFFECT_LOSS;
		json_t *effect =
			count_effect(prediction, kind, string_at(theirs, "subject"),
				     string_at(theirs, "effect"), count_at(theirs, "count"));

		if (flag_at(theirs, "without_traffic"))
			json_object_set_new(effect, "without_traffic", json_true());
		if (!json_object_get(effect, "members"))
			json_object_set_new(effect, "members", json_array());
		json_array_append_new(json_object_get(effect, "members"), json_string(member));
		json_object_set(effect, "general", json_object_get(theirs, "general"));
	}
}

/* ---- the report ---- */

static bool effect_has_clients(const json_t *effect)
{
	return count_at(effect, "count") > 0 || flag_at(effect, "without_traffic");
}

static bool effect_stops(const json_t *effect)
{
	return effect_kind_of(effect) == EFFECT_LOSS && effect_has_clients(effect);
}

/* The removal of something unused comes after every change that clients would notice. */
static int effect_rank(const json_t *effect)
{
	enum effect_kind kind = effect_kind_of(effect);

	return (int)kind +
	       (effect_has_clients(effect) || kind == EFFECT_WARNING ? 0 : N_EFFECT_KINDS);
}

static int compare_effects(const void *left, const void *right)
{
	const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
	double more = count_at(b, "count") - count_at(a, "count");

	if (effect_rank(a) != effect_rank(b))
		return effect_rank(a) - effect_rank(b);
	return more > 0 ? 1 : more < 0 ? -1 : strcmp(string_at(a, "text"), string_at(b, "text"));
}

static json_t *effect_text(const struct prediction *prediction, const json_t *effect)
{
	const char *subject = string_at(effect, "subject"), *text = string_at(effect, "effect"),
		   *unit = prediction->unit;
	double count = count_at(effect, "count");
	char share[16] = "under 1%";

	if (count <= 0 && effect_has_clients(effect))
		return json_sprintf("%s: %s %s", subject, unit, text);
	if (count <= 0)
		return *subject
			       ? json_sprintf("%s: %s %s (no recent %s)", subject, unit, text, unit)
		       : flag_at(effect, "general") ? json_string(text)
						    : json_sprintf("%s (no recent %s)", text, unit);
	if (100 * count >= prediction->total)
		snprintf(share, sizeof(share), "%.0f%%",
			 100 * count / MAX(count, prediction->total));
	return *subject ? json_sprintf("%s: %s of %s %s", subject, share, unit, text)
			: json_sprintf("%s (%s of %s)", text, share, unit);
}

static json_int_t whole_count(double count)
{
	return count > 0 && count < 1 ? 1 : (json_int_t)(count + 0.5);
}

json_t *prediction_finish(struct prediction *prediction)
{
	CLEANUP(json_drop) json_t *effects = TAKE(prediction->effects);
	CLEANUP(free_drop)
	json_t **sorted = calloc(json_object_size(effects) + 1, sizeof(json_t *));
	const char *key;
	json_t *effect;
	size_t n = 0;

	if (!sorted || prediction->has_failed)
		return NULL;
	json_object_foreach (effects, key, effect) {
		json_object_update_new(effect, json_pack("{s:I, s:b, s:o}", "count",
							 whole_count(count_at(effect, "count")),
							 "stops", effect_stops(effect), "text",
							 effect_text(prediction, effect)));
		sorted[n++] = effect;
	}
	qsort(sorted, n, sizeof(json_t *), compare_effects);
	json_t *list = json_array();
	for (size_t i = 0; i < MIN(n, (size_t)PREDICTION_MAX_EFFECTS); i++)
		json_array_append(list, sorted[i]);
	size_t n_omitted = prediction->n_omitted + n - json_array_size(list);
	return json_pack("{s:s, s:I, s:I, s:I, s:I, s:o}", "unit", prediction->unit, "total",
			 whole_count(prediction->total), "sampled",
			 (json_int_t)prediction->n_sampled, "synthetic",
			 (json_int_t)prediction->n_synthetic, "omitted", (json_int_t)n_omitted,
			 "effects", list);
}

void prediction_append(json_t *report, enum effect_kind kind, const char *fmt, ...)
{
	json_t *effects = json_object_get(report, "effects");
	va_list args;

	va_start(args, fmt);
	CLEANUP(json_drop) json_t *text = json_vsprintf(fmt, args);
	va_end(args);
	JSON_EACH (effect, effects) {
		if (json_equal(json_object_get(effect, "text"), text))
			return;
	}
	if (json_array_size(effects) < 2 * (size_t)PREDICTION_MAX_EFFECTS)
		json_array_append_new(effects, json_pack("{s:s, s:s, s:O, s:i, s:b, s:O, s:b}",
							 "kind", effect_kind_names[kind], "subject",
							 "", "effect", text, "count", 0, "stops", 0,
							 "text", text, "general", 1));
}

void prediction_require(json_t *report, const char *key, json_t *error)
{
	if (!json_object_get(report, "requires"))
		json_object_set_new(report, "requires", json_object());
	json_object_set_new(json_object_get(report, "requires"), key, error);
}

const char *prediction_unmet(const json_t *report, const json_t *restart_needed)
{
	json_t *error = NULL;

	JSON_EACH (key, restart_needed)
		error = error
				?: json_object_get(json_object_get(report, "requires"),
						   json_string_value(key));
	return json_string_value(error);
}

const char *prediction_loss(const json_t *report)
{
	const json_t *worst = json_array_get(json_object_get(report, "effects"), 0);

	return effect_stops(worst) ? string_at(worst, "text") : NULL;
}

const char *prediction_needs_edges(const json_t *report)
{
	const json_t *worst = json_array_get(json_object_get(report, "effects"), 0);

	return effect_kind_of(worst) == EFFECT_NEEDS_EDGES && effect_has_clients(worst)
		       ? string_at(worst, "text")
		       : NULL;
}
