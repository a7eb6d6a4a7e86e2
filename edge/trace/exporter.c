/* SPDX-License-Identifier: Apache-2.0
 *
 * exporter: polls the ring on a timer, so that workers need not wake it. A batch stays in the ring
 * while it is in flight, so a slow collector can fill only the ring.
 */
#include "edge/trace/exporter.h"

#include "core/base/error.h"
#include "core/base/obj.h"
#include "core/event/loop_thread.h"
#include "core/log/log.h"
#include "core/net/http_client.h"
#include "edge/trace/export_headers.h"
#include "edge/trace/otlp.h"

enum { LOOK_MS = 200, AFTER_FAILURE_MS = 1000, LAST_MS = 2000 };
enum { MAX_BATCH = 1024, MAX_BODY_BYTES = 4 << 20, MAX_ANSWER_BYTES = 4096 };

enum { SENT, FAILED, N_METRICS };
/* clang-format off */
static const struct metric_def metric_defs[N_METRICS] = {
	[SENT]   = { "meridian_edge_spans_sent_total", METRIC_COUNTER, "Counts trace spans that the collector accepted." },
	[FAILED] = { "meridian_edge_spans_dropped_total{cause=\"failed\"}", METRIC_COUNTER, "Counts trace spans that were dropped because the queue was full or the export failed, by cause." },
};
/* clang-format on */

#define EXPORTER_KIND OBJ_KIND('o', 't', 'l', 'p')

struct aim {
	struct mail mail;
	struct trace_exporter *exporter;
	const struct trace_conf *conf;
	struct snapshot *owner; /* a reference */
};

struct trace_exporter {
	uint32_t kind;
	const char *node, *region;
	struct loop_thread thread;
	struct mail end_mail;
	struct trace_ring ring;

	/* Only the exporter thread uses the rest. */
	struct aim *aim; /* owned; NULL: none yet */
	struct fetcher *fetcher;
	struct metric_block *metrics;
	struct loop_timer look, end;
	const struct trace_record *batch[MAX_BATCH];
	size_t n_batch; /* 0: no batch is in flight */
	bool is_failing, is_ending;
};

static void look_in(struct trace_exporter *exporter, int64_t wait_ms)
{
	loop_timer_set(&exporter->look, mono_add_ms(loop_now(exporter->thread.loop),
						    exporter->is_ending ? 0 : wait_ms));
}

static void batch_end(struct trace_exporter *exporter, size_t outcome, int64_t wait_ms)
{
	metric_add(exporter->metrics, outcome, exporter->n_batch);
	trace_ring_release(&exporter->ring, exporter->n_batch);
	exporter->n_batch = 0;
	exporter->is_failing = outcome == FAILED;
	look_in(exporter, wait_ms);
}

static void batch_fail(struct trace_exporter *exporter, const char *why, long status)
{
	const char *endpoint = exporter->aim->conf->endpoint;

	if (endpoint && !exporter->is_failing)
		LOG_WARN("tracing.failing", kv_str("endpoint", endpoint), kv_str("why", why),
			 kv_uint("status", (uint64_t)status),
			 kv_str("then", "spans are dropped until the collector accepts them"));
	batch_end(exporter, FAILED, AFTER_FAILURE_MS);
}

/* Runs only after the export, so that an exemplar points to a trace that exists. */
static void exemplify(const struct trace_record *record)
{
	struct metric_exemplar exemplar = { .us = (uint64_t)record->duration_us,
					    .wall_us = record->ended_us };

	memcpy(exemplar.trace_id, record->ids.trace, TRACE_ID_BYTES);
	if (record->timed_in.group)
		metric_exemplify(record->timed_in, &exemplar);
}

static void on_answer(const struct fetch_response *response, void *arg)
{
	struct trace_exporter *exporter = OBJ_CAST(struct trace_exporter, arg, EXPORTER_KIND);

	if (response->r < 0 || response->status / 100 != 2) {
		batch_fail(exporter, response->r < 0 ? response->error : "refused",
			   response->status);
		return;
	}
	if (exporter->is_failing)
		LOG_INFO("tracing.works", kv_uint("spans", exporter->n_batch));
	for (size_t i = 0; exporter->aim->conf->exemplars && i < exporter->n_batch; i++)
		exemplify(exporter->batch[i]);
	batch_end(exporter, SENT, exporter->n_batch == MAX_BATCH ? 0 : LOOK_MS);
}

/* Returns NULL if the request has started, and otherwise the cause of the failure. */
static const char *batch_post(struct trace_exporter *exporter, const struct trace_conf *conf,
			      const struct export_headers *headers)
{
	const struct otlp_sender sender = { conf->service_name, exporter->node, exporter->region };
	CLEANUP(buf_fini) struct buf body;
	struct http_fetch *fetch;

	buf_init(&body, MAX_BODY_BYTES);
	if (!conf->endpoint)
		return "a reload removed the endpoint";
	int r = otlp_write(&sender, exporter->batch, exporter->n_batch, &body);
	const struct fetch_request request = {
		.url = conf->endpoint,
		.method = "POST",
		.headers = (const char *const *)headers->lines,
		.body = buf_span(&body),
		.ca_file = conf->ca,
		.keep_authorities = !conf->ca,
		.timeout_ms = conf->timeout_ms,
		.max_body_bytes = MAX_ANSWER_BYTES,
		.cut_body = true,
	};
	if (r == 0)
		r = fetch_start(exporter->fetcher, &request, on_answer, exporter, &fetch);
	return r < 0 ? err_text(r) : NULL;
}

static void on_look(void *arg)
{
	struct trace_exporter *exporter = OBJ_CAST(struct trace_exporter, arg, EXPORTER_KIND);

	if (exporter->n_batch)
		return;
	if (exporter->aim)
		exporter->n_batch = trace_ring_peek(&exporter->ring, MAX_BATCH, exporter->batch);
	if (exporter->n_batch) {
		const struct trace_conf *conf = exporter->aim->conf;
		CLEANUP(export_headers_fini) struct export_headers headers;
		const char *why = export_headers_init(&headers, conf)
					  ? batch_post(exporter, conf, &headers)
					  : headers.error;
		if (why)
			batch_fail(exporter, why, 0);
	} else if (exporter->is_ending) {
		loop_stop(exporter->thread.loop);
	} else {
		look_in(exporter, LOOK_MS);
	}
}

/* ---- messages from the control thread ---- */

static void aim_free(struct aim *aim)
{
	if (aim)
		snapshot_unref(aim->owner);
	free(aim);
}

static void on_aim(struct mail *mail, bool dropped)
{
	struct aim *aim = CONTAINER_OF(mail, struct aim, mail);
	struct trace_exporter *exporter = aim->exporter;

	if (dropped) {
		aim_free(aim);
		return;
	}
	aim_free(exporter->aim);
	exporter->aim = aim;
	exporter->is_failing = false; /* log again if a reload did not fix the failure */
	look_in(exporter, 0);
}

int trace_exporter_aim(struct trace_exporter *exporter, const struct trace_conf *conf,
		       struct snapshot *owner)
{
	struct aim *aim = malloc(sizeof(*aim));

	if (!aim)
		return err_new(-ENOMEM);
	*aim = (struct aim){ { .fn = on_aim }, exporter, conf, snapshot_ref(owner) };
	mailbox_post(&exporter->thread.mailbox, &aim->mail);
	return 0;
}

static void on_ending(struct mail *mail, bool dropped)
{
	struct trace_exporter *exporter = CONTAINER_OF(mail, struct trace_exporter, end_mail);

	if (dropped)
		return;
	exporter->is_ending = true;
	loop_timer_set(&exporter->end, mono_add_ms(loop_now(exporter->thread.loop), LAST_MS));
	look_in(exporter, 0);
}

/* ---- life cycle ---- */

static void on_time_over(void *loop)
{
	loop_stop(loop);
}

static void on_ended(void *arg)
{
	struct trace_exporter *exporter = OBJ_CAST(struct trace_exporter, arg, EXPORTER_KIND);

	loop_timer_stop(&exporter->look);
	loop_timer_stop(&exporter->end);
	fetcher_free(exporter->fetcher);
	metric_block_free(exporter->metrics);
	aim_free(exporter->aim);
}

static int start(struct trace_exporter *exporter)
{
	struct loop *loop = exporter->thread.loop;

	loop_timer_init(&exporter->look, loop, on_look, exporter);
	loop_timer_init(&exporter->end, loop, on_time_over, loop);
	int r = fetcher_new(loop, &exporter->fetcher);
	if (r == 0)
		r = metric_block_new(metric_defs, N_METRICS, NULL, &exporter->metrics);
	if (r == 0)
		r = loop_thread_start(&exporter->thread);
	return err_pass(r);
}

int trace_exporter_new(const char *node, const char *region, struct trace_exporter **ret_exporter)
{
	struct trace_exporter *exporter = OBJ_NEW(struct trace_exporter, EXPORTER_KIND);

	if (!exporter)
		return err_new(-ENOMEM);
	exporter->node = node;
	exporter->region = region;
	exporter->end_mail.fn = on_ending;
	int r = loop_thread_init(&exporter->thread, "traces", on_ended, exporter);
	if (r == 0)
		r = start(exporter);
	if (r < 0) {
		trace_exporter_free(exporter);
		return err_pass(r);
	}
	*ret_exporter = exporter;
	return 0;
}

void trace_exporter_free(struct trace_exporter *exporter)
{
	if (!exporter)
		return;
	if (exporter->thread.started) {
		mailbox_post(&exporter->thread.mailbox, &exporter->end_mail);
		loop_thread_join(&exporter->thread);
	} else {
		loop_thread_stop(&exporter->thread);
	}
	loop_thread_fini(&exporter->thread);
	OBJ_FREE(exporter);
}

struct trace_ring *trace_exporter_ring(struct trace_exporter *exporter)
{
	return &exporter->ring;
}
