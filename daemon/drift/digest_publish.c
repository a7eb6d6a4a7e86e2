/* SPDX-License-Identifier: Apache-2.0
 *
 * digest_publish: once a second, the control thread copies what has changed in the configuration
 * and the zones. A background job then reads the files and packs the record. The job owns that
 * state until it returns.
 */

#include <ctype.h>

#include "cluster/records/drift_findings.h"
#include "core/base/error.h"
#include "core/base/whole_second.h"
#include "core/event/thread_pool.h"
#include "core/metrics/metrics.h"
#include "daemon/drift/config_digest.h"
#include "daemon/drift/drift_conf.h"
#include "daemon/feature/feature.h"
#include "daemon/feature/feature_hooks.h"
#include "daemon/problems/own_problems.h"

#define DRIFT_KIND OBJ_KIND('d', 'r', 'f', 't')

enum { PERIOD_MS = 1000 };

struct drift {
	uint32_t kind;
	const struct feature_env *env;
	struct loop_timer timer;
	struct metric_source gauges;
	struct thread_pool *reader;
	struct job job;
	bool is_reading, is_closed;
	bool is_current; /* `digest` and `zones` are complete, and of these versions: */
	uint64_t generation, zones_version;
	/* The job's: */
	struct config_digest digest;
	struct arena names;         /* of the zones */
	struct zone_summary *zones; /* in `names` */
	size_t n_zones;
	bool differs[ZONE_BUCKETS];
	uint64_t problems;
	uint8_t flags;  /* enum config_record_flag */
	bool must_pack; /* the zones, `differs`, `problems` or `flags` have changed */
	struct config_record head;
	struct buf record;
	bool is_published;
};

/* clang-format off */
static const struct metric_def drifted_def = { "meridian_cluster_drifted_members", METRIC_GAUGE, "Reports the number of live members that differ from their peers in a configuration section, a zone, DNSSEC keys or the running revision. If no version has a majority, the members on both sides of the difference are counted." };
/* clang-format on */

static void write_drift_gauges(struct metric_scrape *sheet, void *arg)
{
	const struct view *view = *OBJ_CAST(struct drift, arg, DRIFT_KIND)->env->view;
	CLEANUP(drift_report_fini) struct drift_report report = { 0 };

	if (!view || drift_compare(view, &report) < 0)
		return;
	for (size_t kind = 0; kind < N_DRIFT_KINDS; kind++) {
		unsigned n = 0;

		for (size_t i = 0; i < view->n_members; i++)
			n += report.kinds[i] >> kind & 1;
		metric_emit(sheet, &drifted_def, METRIC_LABELS("kind", drift_kind_names[kind]), n);
	}
}

/* ---- zones ---- */

/* In lower case and without the final dot. Empty without memory. */
static struct span copy_zone_name(struct drift *drift, const char *text)
{
	struct span name = span_first(span_str(text), UINT8_MAX);

	name.len -= name.len > 1 && span_ends(name, SPAN_LIT("."));
	char *copy = arena_copy_str(&drift->names, name);
	for (size_t i = 0; copy && i < name.len; i++)
		copy[i] = (char)tolower((unsigned char)copy[i]);
	return span_str(copy);
}

/* An ignored zone is published even if this GTM lacks it, so that it does not count as missing. */
static int ignore_zone(struct drift *drift, const char *entry)
{
	struct span name = copy_zone_name(drift, entry);
	size_t i = 0;

	if (!name.len)
		return err_new(-ENOMEM);
	while (i < drift->n_zones && !span_eq(drift->zones[i].name, name))
		i++;
	drift->n_zones += i == drift->n_zones;
	drift->zones[i] = (struct zone_summary){ .name = name, .flags = SUMMARY_IGNORED };
	return 0;
}

static int collect_zone_summaries(struct drift *drift, const struct conf *conf)
{
	const struct feature_env *env = drift->env;
	const struct drift_conf *settings = conf_section_get(conf, &drift_section);
	size_t n = drift->digest.n_zones;
	char name[UINT8_MAX + 1];
	int r = 0;

	arena_reset(&drift->names);
	drift->zones =
		arena_take(&drift->names, (n + settings->n_ignore + 1) * sizeof(*drift->zones));
	if (!drift->zones)
		return err_new(-ENOMEM);
	for (size_t i = 0; i < n; i++) {
		struct zone_summary *zone = &drift->zones[i];

		*zone = (struct zone_summary){ .steering = drift->digest.zone_settings[i] };
		env->hooks->describe_zone(env->arg, i, zone, name);
		zone->name = copy_zone_name(drift, name);
		if (!zone->name.len)
			return err_new(-ENOMEM);
	}
	drift->n_zones = n;
	for (size_t i = 0; r == 0 && i < settings->n_ignore; i++) {
		if (drift_entry_is_zone(settings->ignore[i]))
			r = ignore_zone(drift, settings->ignore[i]);
	}
	return err_pass(r);
}

/* ---- publishing ---- */

static int refresh_drift_inputs(struct drift *drift)
{
	const struct feature_env *env = drift->env;
	const struct conf *conf = reload_running_conf(env->reload);
	uint64_t generation = reload_generation(env->reload);
	uint64_t version = env->role == ROLE_GTM ? env->hooks->zones_version(env->arg) : 0;
	bool is_reloaded = !drift->is_current || generation != drift->generation;
	int r = 0;

	if (!is_reloaded && version == drift->zones_version)
		return 0;
	if (is_reloaded) {
		config_digest_fini(&drift->digest);
		r = config_digest_init(&drift->digest, conf, env->hooks->root_section, env->role);
	}
	if (r == 0 && env->role == ROLE_GTM)
		r = collect_zone_summaries(drift, conf);
	drift->generation = generation;
	drift->zones_version = version;
	drift->is_current = r == 0;
	drift->must_pack = true;
	return err_pass(r);
}

static void run_drift_job(struct job *job)
{
	struct drift *drift = CONTAINER_OF(job, struct drift, job);
	struct config_record head = config_digest_read(&drift->digest);

	if (!drift->must_pack && head.public_hash == drift->head.public_hash &&
	    memcmp(head.sections, drift->head.sections, sizeof(head.sections)) == 0)
		return;
	head.flags = drift->flags;
	head.problems = drift->problems;
	drift->head = head;
	drift->is_published = false;
	buf_reset(&drift->record);
	drift->must_pack = config_record_pack(&head, drift->zones, drift->n_zones, drift->differs,
					      &drift->record) < 0;
}

static void drift_free(struct drift *drift)
{
	config_digest_fini(&drift->digest);
	arena_fini(&drift->names);
	buf_fini(&drift->record);
	OBJ_FREE(drift);
}

/* After a failure, the next period tries again. */
static void on_drift_job_done(struct mail *mail, bool dropped)
{
	struct drift *drift = CONTAINER_OF(mail, struct drift, job.mail);

	drift->is_reading = false;
	if (drift->is_closed)
		drift_free(drift);
	else if (!dropped && !drift->must_pack && !drift->is_published)
		drift->is_published = cluster_report_record(*drift->env->cluster, RECORD_CONFIG,
							    buf_span(&drift->record)) == 0;
}

static void on_drift_timer(void *arg)
{
	struct drift *drift = OBJ_CAST(struct drift, arg, DRIFT_KIND);
	const struct feature_env *env = drift->env;
	bool differs[ZONE_BUCKETS];

	loop_timer_set(&drift->timer,
		       whole_second_before(mono_add_ms(loop_now(env->loop), PERIOD_MS)));
	if (drift->is_reading || refresh_drift_inputs(drift) < 0)
		return;
	if (env->role == ROLE_GTM && *env->view) {
		zone_buckets_compare(*env->view, drift->digest.group, differs);
		drift->must_pack |= memcmp(differs, drift->differs, sizeof(differs)) != 0;
		memcpy(drift->differs, differs, sizeof(differs));
	}
	/* A managed member reports this in its rollout record. */
	bool needs_restart = reload_n_restart_keys(env->reload) &&
			     !conf_is_managed(reload_running_conf(env->reload));
	uint8_t flags = (reload_has_failed(env->reload) ? CONFIG_RELOAD_FAILED : 0) |
			(needs_restart ? CONFIG_RESTART_NEEDED : 0);
	drift->must_pack |= flags != drift->flags || own_problems_digest() != drift->problems;
	drift->problems = own_problems_digest();
	drift->flags = flags;
	if (!drift->must_pack && !drift->digest.files && drift->is_published)
		return;
	drift->job = (struct job){ .run = run_drift_job, .mail = { .fn = on_drift_job_done } };
	drift->is_reading = thread_pool_submit(drift->reader, &drift->job) == 0;
}

/* ---- the feature ---- */

static int drift_open(const struct feature_env *env, void **ret_state)
{
	*ret_state = NULL;
	if (!env->cluster_conf)
		return 0;
	struct drift *drift = OBJ_NEW(struct drift, DRIFT_KIND);
	if (!drift)
		return err_new(-ENOMEM);
	drift->env = env;
	arena_init(&drift->digest.arena, 0);
	arena_init(&drift->names, SIZE_MAX / 2);
	buf_init(&drift->record, CONFIG_RECORD_MAX_BYTES);
	int r = thread_pool_new_cpu(env->mailbox, &drift->reader);
	if (r < 0) {
		drift_free(drift);
		return err_pass(r);
	}
	loop_timer_init(&drift->timer, env->loop, on_drift_timer, drift);
	drift->gauges = (struct metric_source){ .fn = write_drift_gauges, .arg = drift };
	metric_source_add(&drift->gauges);
	*ret_state = drift;
	return 0;
}

static int drift_joined(void *state)
{
	on_drift_timer(state);
	return 0;
}

static void drift_close(void *state)
{
	struct drift *drift = OBJ_CAST(struct drift, state, DRIFT_KIND);

	loop_timer_stop(&drift->timer);
	metric_source_remove(&drift->gauges);
	thread_pool_free(drift->reader);
	drift->is_closed = true;
	if (!drift->is_reading) /* otherwise the job's mail frees it */
		drift_free(drift);
}

extern const struct feature drift_feature;
const struct feature drift_feature = {
	.open = drift_open,
	.joined = drift_joined,
	.close = drift_close,
};
