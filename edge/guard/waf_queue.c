/* SPDX-License-Identifier: Apache-2.0
 *
 * waf_queue: `guards[].waf`: the web application firewall inspects requests with ModSecurity rules.
 *
 * An inspection takes milliseconds of CPU, so it runs on another thread, on a copy of the request.
 * The client may therefore leave meanwhile. The number of pending copies is limited. That thread
 * also writes the audit log, even for a request that is not inspected, because a write may block.
 */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "core/base/error.h"
#include "core/base/json.h"
#include "core/base/obj.h"
#include "core/log/log.h"
#include "edge/guard/rule.h"
#include "edge/guard/waf_audit_log.h"
#include "edge/guard/waf_engine.h"
#include "edge/guard/waf_upload.h"

#define WAF_JOB_KIND OBJ_KIND('w', 'a', 'f', 'j')

/* HEAD_COST is the fixed cost of a request, in bytes of inspected content. */
enum { MAX_HEAD_BYTES = 1 << 20, HEAD_COST = 256 };
enum {
	UPLOAD_STEP_BYTES = 256 * 1024, /* an upload is checked each time that it grows by this */
	MAX_UNLOGGED = 1024,            /* pending jobs that only write to the audit log */
};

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
	uint64_t max_body_bytes, max_upload_bytes;
	uint32_t max_waiting;
	atomic_uint n_waiting, n_unlogged;
};

/* In the request's arena, while its body arrives. */
struct waf_upload_wait {
	struct guard_cleanup cleanup;
	struct waf_upload upload;
	struct body_cursor cursor;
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
	bool only_logs;
	enum close_reason reason; /* of its refusal, also in a dry run; REASON_DONE: none yet */
	bool has_body;
	uint8_t *body; /* owned */
	size_t body_bytes;
	uint64_t body_length; /* as received */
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

static atomic_uint *waf_job_counter(const struct waf_job *job)
{
	return job->only_logs ? &job->waf->n_unlogged : &job->waf->n_waiting;
}

static void waf_job_free(struct waf_job *job)
{
	atomic_fetch_sub_explicit(waf_job_counter(job), 1, memory_order_relaxed);
	waf_result_fini(&job->result);
	free(job->body);
	arena_fini(&job->arena);
	waf_unref(job->waf);
	OBJ_FREE(job);
}

static void waf_job_audit(struct waf_job *job)
{
	const struct redact *redact = waf_engine_redact(job->waf->engine);
	const struct addr client = redact_addr(redact, &job->client);
	const struct http_head *request = &job->request;
	CLEANUP(json_drop) json_t *record = json_object();
	char text[IP_TEXT_MAX];
	struct tm parts;

	if (gmtime_r(&job->wall_s, &parts) &&
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &parts) > 0)
		json_object_set_new(record, "time", json_string(text));
	if (*job->id)
		json_set_span(record, "request", span_str(job->id));
	json_object_set_new(record, "client", json_string(addr_ip_text(&client, text)));
	json_set_span(record, "host", request->host);
	json_set_span(record, "method", request->method_text);
	json_set_span(record, "path", redact_text(redact, request->path, &job->arena));
	json_object_set_new(record, "rule", json_string(job->waf->name));
	json_object_set_new(record, "outcome",
			    json_string(job->reason == REASON_DONE    ? "passed"
					: job->waf->mode == WAF_BLOCK ? "refused"
								      : "spared"));
	if (job->reason != REASON_DONE)
		json_object_set_new(record, "reason", json_string(reason_name(job->reason)));
	json_object_set_new(record, "matches", json_incref(job->result.matches) ?: json_array());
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
		.body_length = job->body_length,
		.arena = &job->arena,
	};

	job->failed =
		!job->only_logs && waf_engine_inspect(job->waf->engine, &input, &job->result) < 0;
	if (job->reason == REASON_DONE && (job->failed || job->result.status))
		job->reason = job->failed ? REASON_MEMORY : REASON_GUARD_WAF;
	if ((job->result.matches || job->reason != REASON_DONE) && job->waf->audit)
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

static struct waf_job *waf_job_new(struct waf *waf, struct guard_request *req,
				   enum close_reason reason, bool only_logs)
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
	job->reason = reason;
	job->only_logs = only_logs;
	atomic_fetch_add_explicit(waf_job_counter(job), 1, memory_order_relaxed);
	job->req = only_logs ? NULL : req;
	job->wall_s = info->wall_s;
	job->client = *info->client;
	if (info->conn)
		job->server = *conn_info_local_addr(info->conn);
	arena_init(&job->arena, MAX_HEAD_BYTES);
	job->id = arena_copy_str(&job->arena, info->request_id);
	if (!job->id || http_head_copy(info->request, &job->arena, &job->request) < 0) {
		waf_job_free(job);
		return NULL;
	}
	return job;
}

/* Takes the upload's copy, or else copies the body if it is complete and small. */
static bool waf_job_add_body(struct waf_job *job, struct waf_upload *upload)
{
	const struct body_buffer *body = job->req->body;

	job->has_body =
		upload || job->request.body == HTTP_BODY_NONE ||
		(body && !job->req->body_is_large && body->n_bytes <= job->waf->max_body_bytes);
	if (!job->has_body || !body || !body->n_bytes)
		return true;
	job->body_length = body->n_bytes;
	job->body_bytes = upload ? upload->kept.len : (size_t)body->n_bytes;
	job->job.cost += job->body_bytes;
	job->body = upload ? TAKE(upload->kept.at) : malloc(job->body_bytes);
	if (job->body && !upload)
		body_buffer_read(body, job->body);
	return job->body || !job->body_bytes;
}

/* ---- the rule ---- */

static void waf_log_uninspected(struct waf *waf, struct guard_request *req,
				enum close_reason reason)
{
	if (!waf->audit || reason == REASON_DONE)
		return;
	struct waf_job *job =
		atomic_load_explicit(&waf->n_unlogged, memory_order_relaxed) < MAX_UNLOGGED
			? waf_job_new(waf, req, reason, true)
			: NULL;
	if (job) {
		job->job.cost = 0; /* it does not wait for its client's inspections */
		if (thread_pool_submit(req->worker->waf_pool, &job->job) == 0)
			return;
		waf_job_free(job);
	}
	LOG_ERROR("waf.audit_dropped", kv_str("rule", waf->name),
		  kv_str("msg",
			 "refusals arrive faster than the WAF can log them, so its audit log "
			 "is incomplete; the access log has them all"));
}

static enum guard_outcome waf_refuse_uninspected(struct waf *waf, struct guard_request *req,
						 enum close_reason reason)
{
	waf_log_uninspected(waf, req, reason);
	return guard_refuse(req, waf->label, reason);
}

/* `spared`, here and below: why a dry run would already have refused it, or REASON_DONE. */
static enum guard_outcome waf_overloaded(struct waf *waf, struct guard_request *req,
					 enum close_reason spared)
{
	if (waf->when_busy == WAF_REFUSE && spared == REASON_DONE)
		return waf_refuse_uninspected(waf, req, REASON_GUARD_BUSY);
	waf_log_uninspected(waf, req, spared);
	metric_add_shared(waf->metrics, WAF_METRIC_SKIPPED, 1);
	return GUARD_PASSED;
}

static enum guard_outcome waf_start_job(struct waf *waf, struct guard_request *req,
					struct waf_upload *upload, enum close_reason spared)
{
	if (atomic_load_explicit(&waf->n_waiting, memory_order_relaxed) >= waf->max_waiting)
		return waf_overloaded(waf, req, spared);
	struct waf_job *job = waf_job_new(waf, req, spared, false);
	if (job && !waf_job_add_body(job, upload))
		waf_job_free(TAKE(job));
	if (!job)
		return waf_refuse_uninspected(waf, req, REASON_MEMORY);
	if (thread_pool_submit(req->worker->waf_pool, &job->job) < 0) {
		waf_job_free(job);
		return waf_overloaded(waf, req, spared);
	}
	if (!job->has_body)
		metric_add_shared(waf->metrics, WAF_METRIC_SKIPPED, 1);
	req->waiting = job;
	return GUARD_WAITS;
}

/* The body cannot be inspected. Unless that refuses the request, its URL and headers are. */
static enum guard_outcome waf_skip_body(struct waf *waf, struct guard_request *req,
					enum close_reason reason)
{
	if (waf->large_body == WAF_PASS ||
	    (reason == REASON_GUARD_BUSY && waf->when_busy == WAF_PASS))
		return waf_start_job(waf, req, NULL, REASON_DONE);
	if (guard_refuse(req, waf->label, reason) != GUARD_REFUSED)
		return waf_start_job(waf, req, NULL, reason);
	waf_log_uninspected(waf, req, reason);
	return GUARD_REFUSED;
}

static enum guard_outcome waf_want_body(struct guard_request *req, uint64_t max_bytes)
{
	req->max_body_bytes = max_bytes;
	req->accepts_large = true;
	return GUARD_WANTS_BODY;
}

static void waf_upload_wait_end(struct guard_cleanup *cleanup)
{
	waf_upload_fini(&CONTAINER_OF(cleanup, struct waf_upload_wait, cleanup)->upload);
}

/* NULL: the body is no upload, or uploads have no limit of their own. */
static struct waf_upload_wait *waf_upload_wait_new(const struct waf *waf, struct guard_request *req)
{
	struct waf_upload upload;

	if (waf->max_upload_bytes <= waf->max_body_bytes ||
	    !waf_upload_init(&upload, req->info->request, (size_t)waf->max_body_bytes))
		return NULL;
	struct waf_upload_wait *wait = ARENA_NEW(req->arena, struct waf_upload_wait);
	if (wait) {
		*wait = (struct waf_upload_wait){ .cleanup.end = waf_upload_wait_end,
						  .upload = upload };
		guard_add_cleanup(req, &wait->cleanup);
	}
	return wait;
}

/* Uploads that filled the worker's buffers would wait for each other, and stall other requests. */
static enum guard_outcome waf_admit_upload(struct waf *waf, struct guard_request *req,
					   struct waf_upload_wait *wait)
{
	struct span bytes;

	while ((bytes = body_buffer_peek(req->body, &wait->cursor)).len) {
		if (!waf_upload_add(&wait->upload, bytes))
			return waf_skip_body(waf, req, REASON_CLIENT_BODY_LARGE);
	}
	if (!req->body_is_large)
		return waf_start_job(waf, req, &wait->upload, REASON_DONE);
	if (req->max_body_bytes == waf->max_upload_bytes)
		return waf_skip_body(waf, req, REASON_CLIENT_BODY_LARGE);
	if (slab_is_tight(req->body->slab))
		return waf_skip_body(waf, req, REASON_GUARD_BUSY);
	return waf_want_body(req,
			     MIN(req->max_body_bytes + UPLOAD_STEP_BYTES, waf->max_upload_bytes));
}

static enum guard_outcome waf_begin_body(struct waf *waf, struct guard_request *req)
{
	const struct http_head *request = req->info->request;
	struct waf_upload_wait *wait = waf_upload_wait_new(waf, req);

	req->waiting = wait;
	if (!request->has_length || request->body_length <= waf->max_body_bytes)
		return waf_want_body(req, waf->max_body_bytes);
	if (!wait || request->body_length > waf->max_upload_bytes)
		return waf_skip_body(waf, req, REASON_CLIENT_BODY_LARGE);
	if (wait->upload.state == UPLOAD_WHOLE_BODY) /* it has nothing to inspect or to count */
		return waf_start_job(waf, req, NULL, REASON_DONE);
	return waf_want_body(req, waf->max_body_bytes);
}

static enum guard_outcome waf_admit(struct guard_rule *rule, struct guard_request *req)
{
	struct waf *waf = CONTAINER_OF(rule, struct waf, rule);
	const struct http_head *request = req->info->request;

	if (waf->mode == WAF_OFF)
		return GUARD_PASSED;
	/* A gRPC request may stream for a long time, and its response may start before it ends. */
	if (request->body == HTTP_BODY_NONE || !waf->max_body_bytes ||
	    (waf->large_body == WAF_PASS && http_head_is_grpc(request)))
		return waf_start_job(waf, req, NULL, REASON_DONE);
	if (!req->body)
		return waf_begin_body(waf, req);
	if (!req->body_is_large && req->body->n_bytes <= waf->max_body_bytes)
		return waf_start_job(waf, req, NULL, REASON_DONE);
	return req->waiting ? waf_admit_upload(waf, req, req->waiting)
			    : waf_skip_body(waf, req, REASON_CLIENT_BODY_LARGE);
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
	waf->max_upload_bytes = conf->max_upload_bytes;
	waf->max_waiting = conf->max_waiting;
	int r = waf_init(waf, builder, conf);
	if (r < 0) {
		waf_unref(waf);
		return err_pass(r);
	}
	return err_pass(guard_add(builder, &waf->rule));
}
