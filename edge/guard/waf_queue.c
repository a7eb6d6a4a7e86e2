/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_queue: `guards[].waf`: the web application firewall inspects requests with ModSecurity rules.
 *
 * An inspection takes milliseconds of CPU, so it runs on another thread, on a copy of the request.
 * The client may therefore leave meanwhile. The number of pending copies is limited.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "edge/guard/rule.h"
#include "edge/guard/waf_audit_log.h"
#include "edge/guard/waf_engine.h"

#define WAF_JOB_KIND OBJ_KIND('w', 'a', 'f', 'j')

/* HEAD_COST is the fixed cost of a request, in bytes of inspected content. */
enum { MAX_HEAD_BYTES = 1 << 20, HEAD_COST = 256 };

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

struct waf {
	struct guard_rule rule;
	atomic_uint n_refs; /* the guard, and jobs that may outlive it */
	const struct guard_label *label;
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
	struct job job;
	struct waf *waf;           /* a reference */
	struct guard_request *req; /* NULL: the client has left; only the worker uses it */
	struct arena arena;
	struct http_head request; /* in the arena */
	struct addr client, server;
	char *id; /* in the arena */
	int64_t wall_s;
	bool has_body;
	uint8_t *body; /* owned */
	size_t body_bytes;
	bool failed;
	struct waf_result result;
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

/* ---- a job ---- */

static void waf_job_free(struct waf_job *job)
{
	atomic_fetch_sub_explicit(&job->waf->n_waiting, 1, memory_order_relaxed);
	waf_result_fini(&job->result);
	free(job->body);
	arena_fini(&job->arena);
	waf_unref(job->waf);
	OBJ_FREE(job);
}

static void waf_job_audit(struct waf_job *job)
{
	const struct redact_conf defaults = { 0 };
	const struct redact redact = redact_of(&defaults);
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
	json_set_span(record, "path", redact_text(&redact, request->path, &job->arena));
	json_object_set_new(record, "rule", json_string(job->waf->name));
	json_object_set_new(record, "outcome",
			    json_string(!job->result.status           ? "passed"
					: job->waf->mode == WAF_BLOCK ? "refused"
								      : "spared"));
	json_object_set_new(record, "matches", json_incref(job->result.matches));
	waf_audit_add(job->waf->audit, record);
}

/* Runs on a pool thread. */
static void waf_job_run(struct job *base)
{
	struct waf_job *job = CONTAINER_OF(base, struct waf_job, job);
	const struct waf_input input = {
		.request = &job->request,
		.id = job->id,
		.client = &job->client,
		.server = &job->server,
		.has_body = job->has_body,
		.body = span_of(job->body, job->body_bytes),
		.arena = &job->arena,
	};

	job->failed = waf_engine_inspect(job->waf->engine, &input, &job->result) < 0;
	if (job->result.matches && job->waf->audit)
		waf_job_audit(job);
}

static enum guard_outcome waf_apply_result(struct waf_job *job)
{
	struct guard_request *req = job->req;
	const struct waf_result *result = &job->result;

	if (job->failed)
		return guard_refuse(req, job->waf->label, REASON_MEMORY);
	if (!result->status)
		return GUARD_PASSED;
	enum guard_outcome outcome = guard_refuse(req, job->waf->label, REASON_GUARD_WAF);
	if (outcome != GUARD_REFUSED)
		return outcome;
	req->refusal.status = result->status;
	if (result->location) {
		struct span location = arena_copy(req->arena, span_str(result->location));
		if (location.at)
			guard_set_header(req, SPAN_LIT("Location"), location);
	}
	return outcome;
}

static void on_waf_job_done(struct mail *mail, bool dropped)
{
	struct waf_job *job = CONTAINER_OF(mail, struct waf_job, job.mail);
	struct guard_request *req = job->req;

	if (dropped || !req) {
		waf_job_free(job);
		return;
	}
	enum guard_outcome outcome = waf_apply_result(job);
	waf_job_free(job);
	guard_resume(req, outcome);
}

static struct waf_job *waf_job_new(struct waf *waf, struct guard_request *req)
{
	const struct request_info *info = req->info;
	struct waf_job *job = OBJ_NEW(struct waf_job, WAF_JOB_KIND);

	if (!job)
		return NULL;
	job->job = (struct job){ .run = waf_job_run,
				 .mail = { .fn = on_waf_job_done },
				 .client = guard_client_hash(req),
				 .cost = HEAD_COST + info->request->target.len };
	for (size_t i = 0; i < info->request->n_headers; i++)
		job->job.cost += info->request->headers[i].value.len;
	job->waf = waf;
	atomic_fetch_add_explicit(&waf->n_refs, 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&waf->n_waiting, 1, memory_order_relaxed);
	job->req = req;
	job->wall_s = info->wall_s;
	job->client = *info->client;
	if (info->conn)
		job->server = *conn_info_local_addr(info->conn);
	arena_init(&job->arena, MAX_HEAD_BYTES);
	job->id = arena_copy_str(&job->arena, info->request_id);
	job->has_body = req->body || info->request->body == HTTP_BODY_NONE;
	if (req->body && req->body->n_bytes) {
		job->body_bytes = (size_t)req->body->n_bytes;
		job->job.cost += job->body_bytes;
		job->body = malloc(job->body_bytes);
		if (job->body)
			body_buffer_read(req->body, job->body);
	}
	if (!job->id || (job->body_bytes && !job->body) ||
	    http_head_copy(info->request, &job->arena, &job->request) < 0) {
		waf_job_free(job);
		return NULL;
	}
	return job;
}

/* ---- the rule ---- */

static enum guard_outcome waf_overloaded(const struct waf *waf, struct guard_request *req)
{
	if (waf->when_busy == WAF_REFUSE)
		return guard_refuse(req, waf->label, REASON_GUARD_BUSY);
	metric_add_shared(waf->metrics, WAF_METRIC_SKIPPED, 1);
	return GUARD_PASSED;
}

static enum guard_outcome waf_start_job(struct waf *waf, struct guard_request *req)
{
	if (atomic_load_explicit(&waf->n_waiting, memory_order_relaxed) >= waf->max_waiting)
		return waf_overloaded(waf, req);
	struct waf_job *job = waf_job_new(waf, req);
	if (!job)
		return guard_refuse(req, waf->label, REASON_MEMORY);
	if (thread_pool_submit(req->worker->waf_pool, &job->job) < 0) {
		waf_job_free(job);
		return waf_overloaded(waf, req);
	}
	if (!job->has_body)
		metric_add_shared(waf->metrics, WAF_METRIC_SKIPPED, 1);
	req->waiting = job;
	return GUARD_WAITS;
}

static enum guard_outcome waf_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct waf *waf = CONTAINER_OF(rule, struct waf, rule);
	const struct http_head *request = req->info->request;

	if (waf->mode == WAF_OFF)
		return GUARD_PASSED;
	/* A gRPC request may stream for a long time, and its response may start before it ends. */
	if (request->body == HTTP_BODY_NONE || !waf->max_body_bytes || req->body ||
	    (waf->large_body == WAF_PASS && http_head_is_grpc(request)))
		return waf_start_job(waf, req);
	if (!req->body_is_large &&
	    !(request->has_length && request->body_length > waf->max_body_bytes)) {
		req->max_body_bytes = waf->max_body_bytes;
		req->accepts_large = true;
		return GUARD_WANTS_BODY;
	}
	if (waf->large_body == WAF_REFUSE &&
	    guard_refuse(req, waf->label, REASON_CLIENT_BODY_LARGE) == GUARD_REFUSED)
		return GUARD_REFUSED;
	return waf_start_job(waf, req);
}

static void waf_cancel(struct guard_rule *rule, struct guard_request *req)
{
	struct waf_job *job = OBJ_CAST(struct waf_job, req->waiting, WAF_JOB_KIND);

	(void)rule;
	job->req = NULL; /* on_waf_job_done() frees it */
}

static void waf_free(struct guard_rule *rule)
{
	waf_unref(CONTAINER_OF(rule, struct waf, rule));
}

static const struct guard_kind waf_kind = {
	.name = "waf", .admit = waf_admit, .cancel = waf_cancel, .free = waf_free, .last_wins = true
};

/* ---- configuration ---- */

static int waf_init(struct waf *waf, struct guard_builder *builder, const struct waf_conf *conf)
{
	waf->label = guard_label_new(builder, conf->name, conf->mode != WAF_BLOCK);
	waf->name = waf->label ? strdup(waf->label->name) : NULL;
	if (!waf->name)
		return err_new(-ENOMEM);
	int r = guard_metrics_new(builder, conf->name, metric_defs, WAF_METRIC_N, &waf->metrics);
	if (r == 0 && conf->mode != WAF_OFF)
		r = waf_engine_new(conf, &waf->engine, builder->warnings, &builder->place,
				   builder->error);
	if (r == 0 && conf->audit_log)
		r = waf_audit_new(conf->audit_log, &waf->audit);
	return err_pass(r);
}

int waf_rules_make(struct guard_builder *builder)
{
	const struct waf_conf *conf = &builder->conf->waf;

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
	int r = waf_init(waf, builder, conf);
	if (r < 0) {
		waf_unref(waf);
		return err_pass(r);
	}
	return err_pass(guard_add(builder, &waf->rule));
}
