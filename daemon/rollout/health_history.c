/* SPDX-License-Identifier: Apache-2.0
 *
 * health_history: keeps one sample for each of the last 60 seconds.
 */
#include "daemon/rollout/health_history.h"

#include "cluster/rollout/stage_health_verdict.h"
#include "core/base/error.h"
#include "core/base/hash.h"
#include "core/base/json_fields.h"
#include "core/metrics/metrics.h"
#include "daemon/feature/feature_hooks.h"
#include "daemon/problems/problem_list.h"

#define HEALTH_HISTORY_KIND OBJ_KIND('h', 'h', 's', 't')

enum { N_SAMPLES = 60, N_RECENT = 3, SAMPLE_MS = 1000, MAX_WORSE_NAMES = 16 };
enum { MAX_PROBLEMS_OF_KIND = 16 };

/* The other kinds have a rule of their own, follow from the load or from other members, or are
 * expected until a rollout is complete. */
static const char *const judged_problem_kinds[] = {
	"audit",  "cache",  "certificate", "dependency", "descriptors", "disk", "invalid_entry",
	"memory", "reload", "sandbox",     "telemetry",  "xdp",         "zone"
};

struct marked_name {
	uint64_t hash;
	unsigned health;
};

struct health_history {
	uint32_t kind;
	const struct feature_env *env;
	struct loop_timer timer;
	struct health_sample samples[N_SAMPLES]; /* the newest first */
	size_t n_samples;
	struct health_sample before; /* frozen by the mark */
	uint64_t revision_id;        /* of `before` */
	struct view *marked_view;    /* a reference, or NULL */
	int64_t rollback_reloads;    /* the reload count that means the trial was undone; 0: none */
	struct marked_name *names;   /* owned; all steered names at the mark, sorted */
	size_t n_names;
};

static int64_t count_reloads(void)
{
	return metric_read("meridian_config_reloads_total", NULL);
}

/* False: memory ran out. The caller owns the sample in either case. */
static bool take_health_sample(const struct health_history *history, struct health_sample *sample)
{
	const struct feature_env *env = history->env;

	env->hooks->sample_health(env->arg, sample);
	sample->ms = (uint64_t)mono_diff_ms(loop_now(env->loop), MONO_ZERO);
	return !sample->is_incomplete;
}

/* The texts name no member, so that they can be compared. NULL: out of memory. */
static json_t *list_judged_problems(void)
{
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	list.is_standalone = true;
	problem_list_about(&list, "this member");
	problem_poll_sources(&list);
	CLEANUP(json_drop) json_t *all = problem_list_to_json(&list);
	json_t *by_kind = all ? json_object() : NULL;

	for (size_t i = 0; i < ARRAY_LEN(judged_problem_kinds); i++) {
		json_t *texts = json_array();

		JSON_EACH (problem, all) {
			if (has_text(problem, "kind", judged_problem_kinds[i]) &&
			    !has_text(problem, "severity", "info") &&
			    json_array_size(texts) < MAX_PROBLEMS_OF_KIND)
				json_array_append(texts, json_object_get(problem, "text"));
		}
		json_object_set_new(by_kind, judged_problem_kinds[i], texts);
	}
	return by_kind;
}

static void trim_health_history(struct health_history *history, size_t n)
{
	while (history->n_samples > n)
		health_sample_fini(&history->samples[--history->n_samples]);
}

/* The failures of a revision that was rolled back must not excuse those of the next one. */
static void forget_undone_trial(struct health_history *history)
{
	if (!history->rollback_reloads || count_reloads() < history->rollback_reloads)
		return;
	history->rollback_reloads = 0;
	trim_health_history(history, 0);
}

static void on_health_history_timer(void *arg)
{
	struct health_history *history = OBJ_CAST(struct health_history, arg, HEALTH_HISTORY_KIND);
	struct health_sample sample = { 0 };

	loop_timer_set(&history->timer, mono_add_ms(loop_now(history->env->loop), SAMPLE_MS));
	forget_undone_trial(history);
	if (!take_health_sample(history, &sample)) {
		health_sample_fini(&sample);
		return;
	}
	trim_health_history(history, N_SAMPLES - 1);
	memmove(&history->samples[1], history->samples, history->n_samples++ * sizeof(sample));
	history->samples[0] = sample;
}

static int compare_marked_names(const void *left, const void *right)
{
	const struct marked_name *a = left, *b = right;

	return (a->hash > b->hash) - (a->hash < b->hash);
}

static const char *steered_name_at(const struct health_history *history, size_t i,
				   struct marked_name *ret_state)
{
	const struct feature_env *env = history->env;
	const char *name = env->hooks->name_health
				   ? env->hooks->name_health(env->arg, i, &ret_state->health)
				   : NULL;

	ret_state->hash = name ? hash_fixed(span_str(name), 0) : 0;
	return name;
}

static void mark_steered_names(struct health_history *history)
{
	size_t n = 0;

	while (steered_name_at(history, n, &(struct marked_name){ 0 }))
		n++;
	free(history->names);
	history->names = calloc(n + 1, sizeof(*history->names));
	if (!history->names)
		return;
	for (history->n_names = 0; history->n_names < n; history->n_names++)
		(void)steered_name_at(history, history->n_names, &history->names[history->n_names]);
	qsort(history->names, n, sizeof(*history->names), compare_marked_names);
}

/* Without memory there is no baseline, and only the unchanged members are compared. */
void health_history_mark(struct health_history *history, uint64_t revision_id)
{
	CLEANUP(health_sample_fini) struct health_sample now = { 0 };
	struct view *view = *history->env->view;

	forget_undone_trial(history);
	history->rollback_reloads = count_reloads() + 2;
	view_unref(history->marked_view);
	history->marked_view = view ? view_ref(view) : NULL;
	mark_steered_names(history);
	if (history->revision_id == revision_id)
		return;
	history->revision_id = revision_id;
	health_sample_fini(&history->before);
	if (!take_health_sample(history, &now))
		return;
	now.problems = list_judged_problems();
	size_t n = history->n_samples;
	(void)stage_health_baseline(n ? &history->samples[n - 1] : &now,
				    n ? &history->samples[MIN(n, (size_t)N_RECENT) - 1] : &now,
				    &now, &history->before);
}

json_t *health_history_export(const struct health_history *history, uint64_t revision_id)
{
	if (history->revision_id != revision_id)
		return NULL;
	CLEANUP(json_drop) json_t *report = health_report_json(&history->before, &history->before);
	CLEANUP(free_drop) char *text = json_dumps(report, JSON_COMPACT);

	return json_string(text);
}

void health_history_import(struct health_history *history, uint64_t revision_id, struct span text)
{
	struct health_sample before, copy;

	if (!health_report_parse(text, &before, &copy))
		return;
	health_sample_fini(&copy);
	health_sample_fini(&history->before);
	history->before = before;
	history->revision_id = revision_id;
}

/* A sample has only the first services of a large configuration. The view has the health of all. */
static void add_unsampled_services(struct health_history *history, struct health_sample *now)
{
	const struct view *view = *history->env->view, *marked = history->marked_view;
	const struct view_member *self = view ? view_member_by_id(view, &view->self) : NULL;
	const struct view_member *old = marked ? view_member_by_id(marked, &marked->self) : NULL;

	if (!self || self->n_services <= HEALTH_MAX_ROWS_OF_KIND)
		return;
	for (size_t i = 0; i < self->n_services; i++) {
		const struct view_service *service = &self->services[i];
		const struct view_service *was =
			old ? view_service_by_name(old, service->name) : NULL;
		struct span name = span_str(service->name);

		if (service->health <= HEALTH_UP || health_sample_find(now, ROW_SERVICE, name))
			continue;
		struct health_row *row = health_sample_add(now, ROW_SERVICE, name);
		if (!row)
			return;
		row->health = row->worst = service->health;
		row = was ? health_sample_add(&history->before, ROW_SERVICE, name) : NULL;
		if (row)
			row->health = row->worst = was->health;
	}
}

static void add_missing_name_row(struct health_sample *sample, const char *name, unsigned health)
{
	size_t n_rows = sample->n_rows;
	struct health_row *row = health_sample_add(sample, ROW_STEERED_NAME, span_str(name));

	if (sample->n_rows > n_rows)
		row->health = row->worst = (enum health_state)health;
}

/* Likewise for steered names. Those that have become worse go first. The other unhealthy ones let
 * an unchanged member show that an outage is unrelated to the change. */
static void add_unsampled_names(struct health_history *history, struct health_sample *now)
{
	struct marked_name is;
	const char *name;

	for (size_t i = 0, n_worse = 0; history->names && n_worse < MAX_WORSE_NAMES &&
					(name = steered_name_at(history, i, &is));
	     i++) {
		const struct marked_name *was = bsearch(&is, history->names, history->n_names,
							sizeof(is), compare_marked_names);

		if (!was || is.health <= was->health)
			continue;
		add_missing_name_row(&history->before, name, was->health);
		add_missing_name_row(now, name, is.health);
		n_worse++;
	}
	for (size_t i = 0; (name = steered_name_at(history, i, &is)); i++) {
		if (is.health > HEALTH_UP)
			add_missing_name_row(now, name, is.health);
	}
}

static void on_rollout_health_route(struct admin_request *request, void *arg)
{
	struct health_history *history = OBJ_CAST(struct health_history, arg, HEALTH_HISTORY_KIND);
	CLEANUP(health_sample_fini) struct health_sample now = { 0 };
	bool is_complete = take_health_sample(history, &now);

	if (history->env->hooks->poll_changed_probes)
		is_complete &= history->env->hooks->poll_changed_probes(history->env->arg, &now);
	now.problems = list_judged_problems();
	add_unsampled_services(history, &now);
	add_unsampled_names(history, &now);
	admin_reply_json(request, is_complete ? health_report_json(&history->before, &now) : NULL);
}

int health_history_new(const struct feature_env *env, struct health_history **ret_history)
{
	struct health_history *history = OBJ_NEW(struct health_history, HEALTH_HISTORY_KIND);

	if (!history)
		return err_new(-ENOMEM);
	admin_route_add(env->admin, "/rollout/health", ADMIN_GET, on_rollout_health_route, history,
			"the counters and health states by which a rollout is judged");
	admin_route_share(env->admin, "/rollout/health", 0);
	history->env = env;
	loop_timer_init(&history->timer, env->loop, on_health_history_timer, history);
	loop_timer_set(&history->timer, loop_now(env->loop));
	*ret_history = history;
	return 0;
}

void health_history_free(struct health_history *history)
{
	if (!history)
		return;
	loop_timer_stop(&history->timer);
	trim_health_history(history, 0);
	health_sample_fini(&history->before);
	view_unref(history->marked_view);
	free(history->names);
	OBJ_FREE(history);
}
