/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering_sample: a request yields one sample for its origin, and another before that if it
 * stalls. Waiting begins when the request is complete. It ends with the response head or, if that
 * announces a length, with the first body byte. It begins again when the origin pauses in a body,
 * if earlier bodies of that URL came to an end. Uploads, endless streams and tunnels therefore
 * never stall.
 */
#include "edge/exchange/telemetry/error_steering_sample.h"

#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/grpc_status.h"
#include "edge/outcome/outcome_recorder.h"

enum {
	ABANDONED_MS = 750,   /* a client that leaves sooner has not timed out */
	FIRST_CHECK_MS = 100, /* after the head; its first body bytes have been sent by then */
	PEAK_FACTOR = 2,      /* a path may take this many times its longest recent time */
	SLOW_DIVISOR = 3,     /* a response may be slow from this part of `stall_timeout` on */
};

struct outcome_tracker {
	struct outcome_sample sample;
	struct loop_timer stall, progress;
	mono_t waits_since;    /* MONO_NEVER: the request is not complete */
	int64_t header_ms;     /* from then until the response head */
	bool awaits_body;      /* a successful header has announced one */
	mono_t paused_since;   /* in the body; MONO_NEVER: the body is not watched */
	uint64_t paused_bytes; /* sent until then */
	bool is_download;      /* a successful response that is not declared as a stream */
	bool is_overdue;       /* it is counted in EDGE_METRIC_REQUESTS_OVERDUE */
	bool has_stalled, is_recorded, client_closed;
};

/* ---- the keys of a sample ---- */

static struct outcome_sample build_outcome_sample(const struct exchange *x,
						  enum outcome_class class)
{
	const struct http_head *request = x->request;
	struct span ip = addr_ip(x->client.addr);
	net_key network = ip.len ? net_of_ip(ip) : 0;
	uint32_t service = error_service_key(x->service->conf->name);
	uint64_t pattern = path_times_pattern(request->path, request->query, service);

	return (struct outcome_sample){
		.service = service,
		.class = class,
		.pool = x->pool,
		.is_unsteered = !x->service->conf->error_steering,
		.request = { .network = (uint32_t)hash_fixed(span_of(&network, sizeof(network)),
							     brownout_drill_client(x)),
			     .path = MAX((uint32_t)hash_fixed(request->path, 0), 1U),
			     .pattern = (uint32_t)pattern },
	};
}

/* 0: the request is not sampled. */
static float sampled_weight(struct exchange *x, enum outcome_class class)
{
	if (!x->ctx->outcomes || !x->route)
		return 0;
	struct outcome_rate *rate =
		&x->config->outcome_rates[exchange_service_at(x) * N_OUTCOME_CLASSES + class];
	float weight = outcome_recorder_selects(x->ctx->outcomes, rate, &x->ctx->rng);
	return weight > 0 && !exchange_is_probe(x) ? weight : 0;
}

/* ---- results ---- */

/* 501 and 505 reject the request itself. */
static bool is_failure_status(unsigned status)
{
	return status >= 500 && status != 501 && status != 505;
}

/* A request that began before a reload says nothing about the new configuration. */
static void send_outcome_sample(const struct exchange *x, struct outcome_sample sample)
{
	if (x->config != x->ctx->config)
		sample.weight = 0;
	if (!x->is_rescued_out)
		outcome_recorder_add(x->ctx->outcomes, &sample);
}

static void record_outcome(struct exchange *x, bool failed)
{
	struct outcome_tracker *outcome = x->outcome;

	loop_timer_stop(&outcome->stall);
	outcome->sample.request.failed = failed;
	outcome->sample.evidence = outcome->has_stalled ? OUTCOME_AFTER_STALL : OUTCOME_FINAL;
	if (!outcome->is_recorded)
		send_outcome_sample(x, outcome->sample);
	outcome->is_recorded = true;
}

static void record_failure(struct exchange *x, bool is_broken)
{
	x->outcome->sample.request.is_broken = is_broken;
	record_outcome(x, true);
}

static int64_t outcome_waited_ms(const struct exchange *x)
{
	mono_t now = loop_now(x->ctx->loop);

	return mono_diff_ms(now, mono_min(x->outcome->waits_since, now));
}

static int64_t outcome_peak_ms(const struct exchange *x)
{
	return path_times_peak_ms(&x->ctx->outcomes->shared->times,
				  x->outcome->sample.request.pattern);
}

/* A late response shows that its path is slow only if the client still waited for it. */
static void record_success(struct exchange *x, int64_t took_ms)
{
	if ((!x->outcome->client_closed || took_ms < ABANDONED_MS) && !x->is_rescued_out)
		path_times_add(&x->ctx->outcomes->shared->times, x->outcome->sample.request.pattern,
			       took_ms);
	x->outcome->sample.took_ms = (uint32_t)MIN(took_ms, (int64_t)INT32_MAX);
	record_outcome(x, false);
}

static bool outcome_is_waiting(const struct exchange *x)
{
	return !x->head_sent || !x->response_bytes;
}

static void record_stall(struct exchange *x)
{
	struct outcome_sample sample = x->outcome->sample;

	if (x->outcome->has_stalled)
		return;
	x->outcome->has_stalled = sample.request.failed = true;
	sample.evidence = OUTCOME_STALL;
	sample.is_unsteered |= x->outcome->is_recorded; /* without a length, it may be a stream */
	send_outcome_sample(x, sample);
}

static void on_stall_timer(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (outcome_is_waiting(x) && !x->is_rescued_out)
		record_stall(x);
}

/* Server-sent events, and RFC 7240's `Prefer: wait`. */
static bool expects_to_wait(const struct http_head *request)
{
	for (size_t i = 0; i < request->n_headers; i++) {
		const struct http_header *header = &request->headers[i];

		if ((span_ieq(header->name, SPAN_LIT("Accept")) &&
		     span_starts(header->value, SPAN_LIT("text/event-stream"))) ||
		    (span_ieq(header->name, SPAN_LIT("Prefer")) &&
		     memmem(header->value.at, header->value.len, "wait", 4)))
			return true;
	}
	return false;
}

static bool may_stall(const struct exchange *x)
{
	return x->service->conf->stall_timeout_ms && !expects_to_wait(x->request);
}

/* ---- overdue requests, and pauses in the body ---- */

static int64_t overdue_after_ms(int64_t peak_ms)
{
	return MAX((int64_t)ABANDONED_MS, PEAK_FACTOR * peak_ms);
}

static void set_overdue(struct exchange *x, bool is_overdue)
{
	metric_move(exchange_service_metrics(x), EDGE_METRIC_REQUESTS_OVERDUE,
		    is_overdue - x->outcome->is_overdue);
	x->outcome->is_overdue = is_overdue;
}

/* The key of a URL's time from the head to the end of the body. */
static uint32_t body_time_key(const struct exchange *x)
{
	return ~x->outcome->sample.request.pattern;
}

static int64_t body_peak_ms(const struct exchange *x)
{
	return path_times_peak_ms(&x->ctx->outcomes->shared->times, body_time_key(x));
}

/* Returns how long the origin has paused, or 0 while that is usual for the URL. */
static int64_t check_body_pause(struct exchange *x)
{
	struct outcome_tracker *outcome = x->outcome;
	mono_t now = loop_now(x->ctx->loop);

	if (!mono_before(outcome->paused_since, MONO_NEVER))
		return 0;
	if (outcome->paused_bytes != x->response_bytes || !exchange_awaits_source(x))
		outcome->paused_since = now;
	outcome->paused_bytes = x->response_bytes;
	int64_t paused_ms = mono_diff_ms(now, outcome->paused_since);
	return paused_ms >= overdue_after_ms(body_peak_ms(x)) ? paused_ms : 0;
}

/* Runs once before the head, and repeatedly during a watched body. */
static void on_progress_timer(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);
	int64_t paused_ms = check_body_pause(x);

	set_overdue(x, !x->head_sent || paused_ms);
	if (paused_ms >= x->service->conf->stall_timeout_ms)
		record_stall(x);
	if (x->head_sent)
		loop_timer_set(&x->outcome->progress,
			       mono_add_ms(loop_now(x->ctx->loop), ABANDONED_MS));
}

static void stop_progress_timer(struct exchange *x)
{
	loop_timer_stop(&x->outcome->progress);
	set_overdue(x, false);
}

static void watch_body(struct exchange *x, const struct http_head *head)
{
	struct outcome_tracker *outcome = x->outcome;
	const struct http_header *type = http_head_find(head, HTTP_NAME_CONTENT_TYPE);

	outcome->is_download = head->status / 100 == 2 && !x->is_head_only && !x->upgrade.len &&
			       mono_before(outcome->waits_since, MONO_NEVER) && may_stall(x) &&
			       !http_head_is_grpc(head) &&
			       !(type && span_starts(type->value, SPAN_LIT("text/event-stream")));
	if (!outcome->is_download || body_peak_ms(x) == PATH_TIME_UNKNOWN)
		return;
	outcome->paused_since = loop_now(x->ctx->loop);
	loop_timer_set(&outcome->progress, mono_add_ms(outcome->paused_since, FIRST_CHECK_MS));
}

/* ---- events ---- */

/* A path that was never answered may be a long poll: it fails only when its client gives up. */
static void begin_waiting(struct exchange *x)
{
	struct outcome_tracker *outcome = x->outcome;
	int64_t usual_ms = outcome_peak_ms(x);

	outcome->waits_since = loop_now(x->ctx->loop);
	if (!may_stall(x))
		return;
	outcome->sample.min_slow_ms = (uint32_t)(x->service->conf->stall_timeout_ms / SLOW_DIVISOR);
	loop_timer_set(&outcome->progress,
		       mono_add_ms(outcome->waits_since, overdue_after_ms(usual_ms)));
	if (usual_ms != PATH_TIME_UNKNOWN)
		loop_timer_set(&outcome->stall, mono_add_ms(outcome->waits_since,
							    MAX(x->service->conf->stall_timeout_ms,
								PEAK_FACTOR * usual_ms)));
}

void outcome_on_origin(struct exchange *x)
{
	if (x->needs_origin || x->is_rescued_out)
		return;
	x->needs_origin = true;
	float weight = sampled_weight(x, OUTCOME_ORIGIN);
	if (weight == 0 || !(x->outcome = ARENA_NEW(x->arena, struct outcome_tracker)))
		return;
	x->outcome->sample = build_outcome_sample(x, OUTCOME_ORIGIN);
	x->outcome->sample.weight = weight;
	x->outcome->waits_since = x->outcome->paused_since = MONO_NEVER;
	loop_timer_init(&x->outcome->progress, x->ctx->loop, on_progress_timer, x);
	loop_timer_init(&x->outcome->stall, x->ctx->loop, on_stall_timer, x);
	if (x->is_buffered || x->request->body == HTTP_BODY_NONE)
		begin_waiting(x);
}

void outcome_on_origin_failure(struct exchange *x)
{
	if (x->outcome)
		record_outcome(x, true);
}

void outcome_on_stale_if_error(struct exchange *x)
{
	if (!x->outcome || x->outcome->is_recorded || x->outcome->has_stalled)
		return;
	struct outcome_sample sample = x->outcome->sample;

	sample.request.failed = sample.is_unsteered = true;
	send_outcome_sample(x, sample);
	x->outcome->sample.weight = 0; /* the success that follows is for steering alone */
}

void outcome_on_request_end(struct exchange *x)
{
	if (x->outcome && !x->head_sent && !mono_before(x->outcome->waits_since, MONO_NEVER))
		begin_waiting(x);
}

void outcome_on_client_close(struct exchange *x)
{
	if (!x->outcome)
		return;
	x->outcome->client_closed = true;
	bool is_paused = check_body_pause(x) > 0;
	if (is_paused && x->outcome->is_recorded && !x->outcome->sample.request.failed) {
		record_stall(x);
	} else if (is_paused || (outcome_is_waiting(x) && may_stall(x) &&
				 outcome_waited_ms(x) >= overdue_after_ms(outcome_peak_ms(x)))) {
		x->outcome->sample.is_abandoned = true;
		record_outcome(x, true);
	}
}

/* The edge's own refusal of a gRPC call has status 200. */
static unsigned outcome_status(const struct exchange *x, const struct http_head *head, bool end)
{
	if (x->is_local && x->reason != REASON_DONE)
		return reason_status(x->reason);
	return end ? grpc_effective_status(head) : head->status;
}

/* A configured response and a drill's are intended; only-if-cached is the client's choice. */
static void sample_edge_response(struct exchange *x, unsigned status)
{
	struct outcome_sample sample = build_outcome_sample(x, OUTCOME_EDGE);

	sample.request.failed = x->is_local && !x->needs_origin && !x->needs_peer &&
				is_failure_status(status) && x->reason != REASON_DONE &&
				x->reason != REASON_DRILL && x->reason != REASON_NOT_CACHED;
	if (!sample.request.failed && (x->is_local || is_failure_status(status)))
		sample.request.path = sample.request.pattern = 0;
	outcome_recorder_add(x->ctx->outcomes, &sample);
}

int outcome_on_head(struct exchange *x, const struct http_head *head)
{
	bool end = x->is_head_only;

	if (!x->is_rescued_out && sampled_weight(x, OUTCOME_EDGE) > 0)
		sample_edge_response(x, outcome_status(x, head, end));
	if (!x->outcome)
		return 0;
	x->outcome->header_ms = outcome_waited_ms(x);
	stop_progress_timer(x);
	watch_body(x, head);
	if (is_failure_status(outcome_status(x, head, end)))
		record_failure(x, head->status < 500);
	else if (end || !head->has_length || x->is_local)
		record_success(x, x->outcome->header_ms);
	else
		x->outcome->awaits_body = true;
	return 0;
}

/* A response without a length may be a stream, so its head has counted as a success. Streams end
 * when an origin restarts, so only an early end is a failure. It is a second sample. */
static bool stream_has_broken_early(const struct exchange *x)
{
	return x->reason == REASON_ORIGIN_CLOSED && x->outcome->is_recorded &&
	       !x->outcome->sample.request.failed && may_stall(x) &&
	       outcome_waited_ms(x) - x->outcome->header_ms < x->service->conf->stall_timeout_ms;
}

void outcome_on_finish(struct exchange *x)
{
	if (!x->outcome)
		return;
	if (x->reason == REASON_CLIENT_GONE)
		outcome_on_client_close(x);
	if (x->outcome->awaits_body && is_failure_status(reason_status(x->reason))) {
		record_failure(x, true);
	} else if (x->outcome->awaits_body && !outcome_is_waiting(x)) {
		/* Any stall was in the body. */
		record_success(x, x->outcome->has_stalled ? outcome_waited_ms(x)
							  : x->outcome->header_ms);
	} else if (stream_has_broken_early(x)) {
		x->outcome->is_recorded = false;
		record_failure(x, true);
	}
	if (x->outcome->is_download && x->reason == REASON_DONE && !x->outcome->sample.is_abandoned)
		path_times_add(&x->ctx->outcomes->shared->times, body_time_key(x),
			       outcome_waited_ms(x) - x->outcome->header_ms);
	loop_timer_stop(&x->outcome->stall);
	stop_progress_timer(x);
}
