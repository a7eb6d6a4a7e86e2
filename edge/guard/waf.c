/* SPDX-License-Identifier: Apache-2.0
 *
 * waf: `guards[].waf`: the web application firewall inspects requests with ModSecurity rules.
 *
 * An inspection takes milliseconds of CPU, so it runs on another thread, on a copy of the request.
 * The client may therefore leave meanwhile. The number of pending copies is limited.
 */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "core/base/clock.h"
#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "core/log/log_file.h"
#include "edge/guard/rule.h"
#include "edge/guard/waf_engine.h"

#define WAF_AUDIT_KIND OBJ_KIND('w', 'a', 'u', 'd')
#define WAF_JOB_KIND   OBJ_KIND('w', 'a', 'f', 'j')

/* HEAD_COST is the fixed cost of a request, in bytes of inspected content. */
enum { MAX_HEAD_BYTES = 1 << 20, HEAD_COST = 256 };
enum { MAX_LINE_BYTES = 256 * 1024, LOOK_AGAIN_MS = 1000 };

/* clang-format off */
enum waf_metric {
#define X(ID, kind, name, help) WAF_METRIC_##ID,
#include "edge/guard/waf_metrics.def"
#undef X
	WAF_METRIC_N
};

static const struct metric_def metric_defs[] = {
#define X(ID, kind, name, help) { name, METRIC_##kind, help },
#include "edge/guard/waf_metrics.def"
#undef X
};
/* clang-format on */

/* ---- the audit log ---- */

/* One JSON object per line, in one appending write, so that several processes can share the file.
 * It is opened for the first record, and reopened within a second after rotation. */
struct waf_audit {
	uint32_t kind;
	char *path;
	pthread_mutex_t lock; /* guards the next fields */
	struct log_file file; /* .fd is -1 while closed */
	mono_t look_at;       /* the next check for rotation */
};

static void waf_audit_free(struct waf_audit *audit)
{
	if (!audit)
		return;
	log_file_close(&audit->file);
	pthread_mutex_destroy(&audit->lock);
	free(audit->path);
	OBJ_FREE(audit);
}

static int waf_audit_new(const char *path, struct waf_audit **ret_audit)
{
	struct waf_audit *audit = OBJ_NEW(struct waf_audit, WAF_AUDIT_KIND);

	if (!audit)
		return err_new(-ENOMEM);
	audit->file.fd = -1;
	pthread_mutex_init(&audit->lock, NULL);
	audit->path = strdup(path);
	if (!audit->path) {
		waf_audit_free(audit);
		return err_new(-ENOMEM);
	}
	*ret_audit = audit;
	return 0;
}

static bool is_same_file(const struct waf_audit *audit)
{
	struct stat there, ours;

	return stat(audit->path, &there) == 0 && fstat(audit->file.fd, &ours) == 0 &&
	       there.st_ino == ours.st_ino && there.st_dev == ours.st_dev;
}

/* The caller holds the lock. */
static void look(struct waf_audit *audit)
{
	struct log_file file;
	mono_t now = mono_read();

	if (audit->file.fd >= 0 && mono_diff_ms(audit->look_at, now) > 0)
		return;
	audit->look_at = mono_add_ms(now, LOOK_AGAIN_MS);
	if (audit->file.fd >= 0 && is_same_file(audit))
		return;
	int r = log_file_open(audit->path, 0, &file);
	if (r < 0) { /* keeps writing to the old file */
		LOG_ERROR("waf.audit", kv_str("file", audit->path), kv_err(r));
		return;
	}
	log_file_close(&audit->file);
	audit->file = file;
}

/* May block on the disk. A record that cannot be written is dropped, and an error is logged. */
static void waf_audit_add(struct waf_audit *audit, const json_t *record)
{
	struct buf line;

	buf_init(&line, MAX_LINE_BYTES);
	json_into(&line, record);
	buf_add_byte(&line, '\n');
	pthread_mutex_lock(&audit->lock);
	look(audit);
	if (audit->file.fd >= 0) {
		struct span lines = span_of(line.at, line.len);
		int r = line.failed ? err_new(-EFBIG) : log_file_write(&audit->file, &lines);
		if (r < 0)
			LOG_ERROR("waf.audit", kv_str("file", audit->path), kv_err(r));
	}
	pthread_mutex_unlock(&audit->lock);
	buf_fini(&line);
}

struct waf {
	struct guard_rule rule;
	atomic_uint n_refs; /* the guard, and jobs that may outlive it */
	const struct guard_mark *mark;
	struct metric_block *metrics;
	struct waf_engine *engine; /* owned; NULL: mode is off */
	struct waf_audit *audit;   /* owned; NULL: none */
	char *name;                /* of the label; owned */
	int mode, large_body, when_busy;
	uint64_t max_body_bytes;
	uint32_t max_waiting;
	atomic_uint n_waiting;
};

struct waf_job {
	uint32_t kind;
	struct errand errand;
	struct waf *waf;           /* a reference */
	struct guard_visit *visit; /* NULL: the client has left; only the worker uses it */
	struct arena arena;
	struct http_head request; /* in the arena */
	struct addr client, server;
	char *id; /* in the arena */
	int64_t wall_s;
	bool has_body;
	uint8_t *body; /* owned */
	size_t body_bytes;
	bool failed;
	struct waf_answer answer;
};

static void waf_unref(struct waf *waf)
{
	if (atomic_fetch_sub_explicit(&waf->n_refs, 1, memory_order_acq_rel) > 1)
		return;
	waf_engine_free(waf->engine);
	waf_audit_free(waf->audit);
	metric_block_free(waf->metrics);
	free(waf->name);
	free(waf);
}

/* ---- a job -------------------------------------------------------------------------------------
 */

static void job_free(struct waf_job *job)
{
	atomic_fetch_sub_explicit(&job->waf->n_waiting, 1, memory_order_relaxed);
	waf_answer_fini(&job->answer);
	free(job->body);
	arena_fini(&job->arena);
	waf_unref(job->waf);
	OBJ_FREE(job);
}

static void job_write(struct waf_job *job)
{
	const struct scrub_conf usual = { 0 };
	const struct scrub scrub = scrub_of(&usual);
	const struct http_head *request = &job->request;
	CLEANUP(json_drop) json_t *record = json_object();
	char text[IP_TEXT_MAX];
	struct tm parts;

	if (gmtime_r(&job->wall_s, &parts) &&
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &parts) > 0)
		json_object_set_new(record, "time", json_string(text));
	if (*job->id)
		json_set_span(record, "request", span_str(job->id));
	json_object_set_new(record, "client", json_string(addr_ip_text(&job->client, text)));
	json_set_span(record, "host", request->host);
	json_set_span(record, "method", request->method_text);
	json_set_span(record, "path", scrub_text(&scrub, request->path, &job->arena));
	json_object_set_new(record, "rule", json_string(job->waf->name));
	json_object_set_new(record, "outcome",
			    json_string(!job->answer.status           ? "passed"
					: job->waf->mode == WAF_BLOCK ? "refused"
								      : "spared"));
	json_object_set_new(record, "matches", json_incref(job->answer.matches));
	waf_audit_add(job->waf->audit, record);
}

/* Runs on a pool thread. */
static void job_run(struct errand *errand)
{
	struct waf_job *job = CONTAINER_OF(errand, struct waf_job, errand);
	const struct waf_question question = {
		.request = &job->request,
		.id = job->id,
		.client = &job->client,
		.server = &job->server,
		.has_body = job->has_body,
		.body = span_of(job->body, job->body_bytes),
		.arena = &job->arena,
	};

	job->failed = waf_engine_ask(job->waf->engine, &question, &job->answer) < 0;
	if (job->answer.matches && job->waf->audit)
		job_write(job);
}

static enum guard_outcome answer_take(struct waf_job *job)
{
	struct guard_visit *visit = job->visit;
	const struct waf_answer *answer = &job->answer;

	if (job->failed)
		return guard_refuse(visit, job->waf->mark, REASON_MEMORY);
	if (!answer->status)
		return GUARD_PASSED;
	enum guard_outcome outcome = guard_refuse(visit, job->waf->mark, REASON_GUARD_WAF);
	if (outcome != GUARD_REFUSED)
		return outcome;
	visit->refusal.status = answer->status;
	if (answer->location) {
		struct span location = arena_copy(visit->arena, span_str(answer->location));
		if (location.at)
			guard_say(visit, SPAN_LIT("Location"), location);
	}
	return outcome;
}

static void on_mail(struct mail *mail, bool dropped)
{
	struct waf_job *job = CONTAINER_OF(mail, struct waf_job, errand.mail);
	struct guard_visit *visit = job->visit;

	if (dropped || !visit) {
		job_free(job);
		return;
	}
	enum guard_outcome outcome = answer_take(job);
	job_free(job);
	guard_resume(visit, outcome);
}

static struct waf_job *job_new(struct waf *waf, struct guard_visit *visit)
{
	const struct facts *facts = visit->facts;
	struct waf_job *job = OBJ_NEW(struct waf_job, WAF_JOB_KIND);

	if (!job)
		return NULL;
	job->errand = (struct errand){ .run = job_run,
				       .mail = { .fn = on_mail },
				       .client = guard_client(visit),
				       .cost = HEAD_COST + facts->request->target.len };
	for (size_t i = 0; i < facts->request->n_fields; i++)
		job->errand.cost += facts->request->fields[i].value.len;
	job->waf = waf;
	atomic_fetch_add_explicit(&waf->n_refs, 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&waf->n_waiting, 1, memory_order_relaxed);
	job->visit = visit;
	job->wall_s = facts->wall_s;
	job->client = *facts->client;
	if (facts->conn)
		job->server = *conn_local(facts->conn);
	arena_init(&job->arena, MAX_HEAD_BYTES);
	job->id = arena_copy_str(&job->arena, facts->request_id);
	job->has_body = visit->body || facts->request->body == HTTP_BODY_NONE;
	if (visit->body && visit->body->n_bytes) {
		job->body_bytes = (size_t)visit->body->n_bytes;
		job->errand.cost += job->body_bytes;
		job->body = malloc(job->body_bytes);
		if (job->body)
			body_buffer_read(visit->body, job->body);
	}
	if (!job->id || (job->body_bytes && !job->body) ||
	    http_head_copy(facts->request, &job->arena, &job->request) < 0) {
		job_free(job);
		return NULL;
	}
	return job;
}

/* ---- the rule ----------------------------------------------------------------------------------
 */

static enum guard_outcome busy(const struct waf *waf, struct guard_visit *visit)
{
	if (waf->when_busy == WAF_REFUSE)
		return guard_refuse(visit, waf->mark, REASON_GUARD_BUSY);
	metric_add_shared(waf->metrics, WAF_METRIC_UNSEEN, 1);
	return GUARD_PASSED;
}

static enum guard_outcome inspect(struct waf *waf, struct guard_visit *visit)
{
	if (atomic_load_explicit(&waf->n_waiting, memory_order_relaxed) >= waf->max_waiting)
		return busy(waf, visit);
	struct waf_job *job = job_new(waf, visit);
	if (!job)
		return guard_refuse(visit, waf->mark, REASON_MEMORY);
	if (errands_send(visit->site->inspect, &job->errand) < 0) {
		job_free(job);
		return busy(waf, visit);
	}
	if (!job->has_body)
		metric_add_shared(waf->metrics, WAF_METRIC_UNSEEN, 1);
	visit->waiting = job;
	return GUARD_WAITS;
}

static enum guard_outcome waf_admit(struct guard_rule *rule, struct guard_visit *visit)
{
	struct waf *waf = CONTAINER_OF(rule, struct waf, rule);
	const struct http_head *request = visit->facts->request;

	if (waf->mode == WAF_OFF)
		return GUARD_PASSED;
	/* A gRPC request may stream for a long time, and its response may start before it ends. */
	if (request->body == HTTP_BODY_NONE || !waf->max_body_bytes || visit->body ||
	    (waf->large_body == WAF_PASS && http_head_is_grpc(request)))
		return inspect(waf, visit);
	if (!visit->body_is_large &&
	    !(request->has_length && request->body_length > waf->max_body_bytes)) {
		visit->max_body_bytes = waf->max_body_bytes;
		visit->takes_large = true;
		return GUARD_WANTS_BODY;
	}
	if (waf->large_body == WAF_REFUSE &&
	    guard_refuse(visit, waf->mark, REASON_CLIENT_BODY_LARGE) == GUARD_REFUSED)
		return GUARD_REFUSED;
	return inspect(waf, visit);
}

static void waf_cancel(struct guard_rule *rule, struct guard_visit *visit)
{
	struct waf_job *job = OBJ_CAST(struct waf_job, visit->waiting, WAF_JOB_KIND);

	(void)rule;
	job->visit = NULL; /* on_waf_job_done() frees it */
}

static void waf_free(struct guard_rule *rule)
{
	waf_unref(CONTAINER_OF(rule, struct waf, rule));
}

static const struct guard_kind waf_kind = { .word = "waf",
					    .admit = waf_admit,
					    .cancel = waf_cancel,
					    .free = waf_free,
					    .last_counts = true };

/* ---- configuration ---- */

static int waf_fill(struct waf *waf, struct guard_make *make, const struct waf_conf *conf)
{
	waf->mark = guard_mark(make, conf->name, conf->mode != WAF_BLOCK);
	waf->name = waf->mark ? strdup(waf->mark->name) : NULL;
	if (!waf->name)
		return err_new(-ENOMEM);
	int r = guard_metrics_new(make, conf->name, metric_defs, WAF_METRIC_N, &waf->metrics);
	if (r == 0 && conf->mode != WAF_OFF)
		r = waf_engine_new(conf, &waf->engine, make->warnings, &make->place, make->text);
	if (r == 0 && conf->audit_log)
		r = waf_audit_new(conf->audit_log, &waf->audit);
	return err_pass(r);
}

int waf_rules_make(struct guard_make *make)
{
	const struct waf_conf *conf = &make->conf->waf;

	if (!conf->set)
		return 0;
	struct waf *waf = calloc(1, sizeof(*waf));
	if (!waf)
		return err_new(-ENOMEM);
	waf->rule = (struct guard_rule){ &waf_kind, GUARD_STAGE_INSPECT };
	waf->n_refs = 1;
	waf->mode = conf->mode;
	waf->large_body = conf->large_body;
	waf->when_busy = conf->when_busy;
	waf->max_body_bytes = conf->max_body_bytes;
	waf->max_waiting = conf->max_waiting;
	int r = waf_fill(waf, make, conf);
	if (r < 0) {
		waf_unref(waf);
		return err_pass(r);
	}
	return err_pass(guard_add(make, &waf->rule));
}
