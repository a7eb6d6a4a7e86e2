/* SPDX-License-Identifier: Apache-2.0
 *
 * error_steering_sample: a request yields one sample for its origin, and another before that if it
 * stalls. Waiting begins when the request is complete. It ends with the response head or, if that
 * announces a length, with the first body byte. It begins again when the origin pauses in a body,
 * if earlier bodies of that URL came to an end. Uploads, endless streams and tunnels therefore
 * never stall.
 */
#include "edge/exchange/telemetry/error_steering_sample.h"

#include <stdio.h>

#include "cluster/latency/rtt_digest_codec.h"
#include "cluster/model/thresholds.h"
#include "core/base/hash.h"
#include "core/base/obj.h"
#include "core/base/url_pattern.h"
#include "edge/exchange/route/drill_brownout.h"
#include "edge/exchange/telemetry/fatal_request.h"
#include "edge/http/edge_metrics_list.h"
#include "edge/http/grpc_status.h"
#include "edge/outcome/repeat_budget.h"
#include "edge/rescue/rescue_header.h"
#include "edge/rescue/target_selection.h"

enum { FIRST_CHECK_MS = 100 }; /* after the head; its first body bytes have been sent by then */

struct outcome_tracker {
	struct outcome_sample sample;
	struct loop_timer stall, progress;
	mono_t waits_since; /* MONO_NEVER: the request is not complete */
	int64_t header_ms;  /* from then until the response head */
	enum { BODY_NONE, BODY_SIZED, BODY_STREAM } body; /* after a head that is no failure */
	mono_t paused_since;   /* in the body; MONO_NEVER: the body is not watched */
	uint64_t paused_bytes; /* sent until then */
	bool is_download;      /* a successful response that is not declared as a stream */
	bool is_overdue;       /* it is counted in EDGE_METRIC_REQUESTS_OVERDUE */
	bool is_repeating;     /* `sample` waits for the result, or with `is_racing` may get one */
	bool is_racing;        /* the first attempt is only late */
	bool is_grpc, is_recorded, client_closed;
};

/* ---- the keys of a sample ---- */

static uint32_t needed_pool_key(const struct exchange *x)
{
	if (x->auth && x->reason == REASON_AUTH_UNAVAILABLE)
		return error_service_key(x->config->pools[x->pool].conf->name);
	if (x->route->conf->proxy.set && (x->needs_origin || x->needs_peer || x->is_rescued_out))
		return error_service_key(x->config->pools[x->pool].conf->name);
	return 0;
}

static struct outcome_sample build_outcome_sample(const struct exchange *x,
						  enum outcome_class class, float weight)
{
	struct span ip = addr_ip(x->client.addr);
	net_key network = ip.len ? net_of_ip(ip) : 0;

	return (struct outcome_sample){
		.service = error_service_key(x->service->conf->name),
		.class = class,
		.network = error_network_key(
			hash_fixed(span_of(&network, sizeof(network)), brownout_drill_client(x))),
		.is_drill_client = brownout_drill_client(x) != 0,
		.pool = needed_pool_key(x),
		.weight = weight,
	};
}

struct order_keys outcome_keys(const struct exchange *x)
{
	const struct http_head *request = x->request;
	uint32_t service = error_service_key(x->service->conf->name);
	uint64_t seed = hash_fixed(request->host, (uint64_t)service << 8 | request->method);

	return (struct order_keys){
		service,
		error_kind_key(path_times_pattern(request->path, request->query, seed)),
		error_kind_key(path_times_directory(request->path, seed)),
	};
}

static void set_sample_label(struct outcome_sample *sample, const struct http_head *request)
{
	struct buf url;

	buf_init(&url, HTTP_ARENA_BYTES);
	url_pattern_write(&url, request->path, SPAN_NONE, true);
	snprintf(sample->label, sizeof(sample->label), "%.*s %.*s",
		 SPAN_FMT(http_method_text(request->method)), SPAN_FMT(buf_span(&url)));
	buf_fini(&url);
}

static struct outcome_rate *outcome_rate_of(const struct exchange *x, enum outcome_class class)
{
	return &x->config->outcome_rates[exchange_service_at(x) * N_OUTCOME_CLASSES + class];
}

static struct repeat_budget *repeat_budget_of(const struct exchange *x)
{
	return &x->config->repeat_budgets[exchange_service_at(x)];
}

/* 0: the request is not sampled. */
static float sampled_weight(struct exchange *x, enum outcome_class class)
{
	if (!x->ctx->outcomes || !x->route)
		return 0;
	/* Another edge has picked it because it fails, and counts the result itself. */
	if (x->rescue_header && x->rescue_header->is_experiment)
		return 0;
	struct outcome_rate *rate = outcome_rate_of(x, class);
	uint32_t n_past = outcome_rate_add(rate, mono_whole_seconds(loop_now(x->ctx->loop)));

	if (n_past && class == OUTCOME_ORIGIN)
		repeat_budget_earn(repeat_budget_of(x), n_past, rate->second);
	float weight = outcome_recorder_selects(x->ctx->outcomes, rate, &x->ctx->rng);
	return weight > 0 && !x->is_probe ? weight : 0;
}

static int64_t outcome_peak_ms(const struct exchange *x)
{
	uint32_t kind = x->outcome ? x->outcome->sample.kind : outcome_keys(x).kind;

	return path_times_peak_ms(&x->ctx->outcomes->shared->times, kind);
}

static bool is_long_poll(const struct exchange *x)
{
	return outcome_peak_ms(x) >= LONG_POLL_S * MS_PER_S;
}

/* ---- results ---- */

/* 501 and 505 reject the request itself. */
enum outcome_result outcome_of_status(unsigned status)
{
	if (status >= 500 && status != 501 && status != 505)
		return OUTCOME_ERROR;
	return status >= 400 ? OUTCOME_REFUSED : OUTCOME_ANSWERED;
}

static enum outcome_result result_of_grpc_status(const struct http_head *head)
{
	enum outcome_result result = outcome_of_status(grpc_http_status(head));

	return result == OUTCOME_ERROR ? OUTCOME_BROKEN : result;
}

static bool request_can_leave(const struct exchange *x)
{
	struct rescue_targets *targets = x->config->rescue_targets;

	if (!targets || x->from_edge || !x->service->conf->rescue || exchange_has_session(x))
		return false;
	return rescue_targets_may_forward(targets, exchange_service_at(x)) &&
	       rescue_targets_has_region(targets, exchange_service_at(x), x->request->host);
}

/* A request that began before a reload says nothing about the new configuration. One for the
 * primary would fare the same if DNS had sent its client elsewhere. */
static void send_outcome_sample(const struct exchange *x, struct outcome_sample sample)
{
	if (x->config != x->ctx->config)
		sample.weight = 0;
	sample.is_unsteered |= x->primary != NULL;
	if (x->is_rescued_out && !sample.is_forwarded && !x->outcome->is_repeating)
		return;
	sample.is_long_poll = is_long_poll(x);
	if (sample.result != OUTCOME_ANSWERED || sample.took_ms >= ABANDONED_MS) {
		set_sample_label(&sample, x->request);
		sample.may_be_fatal = fatal_request_suspicion(x) >= SUSPICION_FATAL;
	}
	outcome_recorder_add(x->ctx->outcomes, &sample);
}

static int64_t outcome_waited_ms(const struct exchange *x)
{
	mono_t now = loop_now(x->ctx->loop);

	return MIN(mono_diff_ms(now, mono_min(x->outcome->waits_since, now)), (int64_t)INT32_MAX);
}

/* A late response shows that its path is slow only if the client still waited for it. */
static void record_outcome(struct exchange *x, enum outcome_result result, int64_t took_ms)
{
	struct outcome_tracker *outcome = x->outcome;

	loop_timer_stop(&outcome->stall);
	if (result <= OUTCOME_REFUSED && (!outcome->client_closed || took_ms < ABANDONED_MS) &&
	    !x->is_rescued_out)
		path_times_add(&x->ctx->outcomes->shared->times, outcome->sample.kind, took_ms);
	if (outcome->is_recorded)
		return;
	outcome->is_recorded = true;
	outcome->sample.result = result;
	outcome->sample.took_ms = (uint32_t)took_ms;
	send_outcome_sample(x, outcome->sample);
}

/* Records the result that the head and the trailers have shown. */
static void record_answer(struct exchange *x, int64_t took_ms)
{
	record_outcome(x, x->outcome->sample.result, took_ms);
}

static bool outcome_is_waiting(const struct exchange *x)
{
	return !x->head_sent || !x->response_bytes;
}

/* A body without a length may be a stream, so a pause in it is not for steering. */
static void record_stall(struct exchange *x)
{
	struct outcome_sample sample = x->outcome->sample;

	if (x->outcome->body == BODY_STREAM)
		record_answer(x, x->outcome->header_ms);
	if (sample.stalled_ms)
		return;
	sample.result = OUTCOME_STALLED;
	sample.took_ms = x->outcome->sample.stalled_ms = (uint32_t)outcome_waited_ms(x);
	sample.is_unsteered = x->outcome->is_recorded;
	send_outcome_sample(x, sample);
}

/* Streams end when an origin restarts, so only the early end of a stream is part of its result. */
static void on_stall_timer(void *arg)
{
	struct exchange *x = OBJ_CAST(struct exchange, arg, EXCHANGE_KIND);

	if (x->outcome->body == BODY_STREAM) {
		record_answer(x, x->outcome->header_ms);
	} else if (outcome_is_waiting(x)) {
		if (x->outcome->sample.is_forwarded)
			fatal_request_on_hang(x);
		record_stall(x);
		if (x->on_stall)
			x->on_stall(x);
	}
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

int64_t outcome_slow_ms(const struct exchange *x)
{
	return may_stall(x) && !is_long_poll(x) ? x->service->conf->stall_timeout_ms / SLOW_DIVISOR
						: 0;
}

int64_t outcome_patience_ms(const struct exchange *x)
{
	return may_stall(x)
		       ? MAX(x->service->conf->stall_timeout_ms, PEAK_FACTOR * outcome_peak_ms(x))
		       : 0;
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
	return ~x->outcome->sample.kind;
}

uint32_t outcome_get_times(const struct exchange *x, uint32_t *ret_waited_ms)
{
	*ret_waited_ms = (uint32_t)outcome_waited_ms(x);
	return body_time_key(x);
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
	loop_timer_set(&outcome->stall, mono_add_ms(outcome->waits_since, outcome_patience_ms(x)));
}

static void track_outcome(struct exchange *x, bool is_decisive)
{
	x->needs_origin = true;
	float weight = sampled_weight(x, OUTCOME_ORIGIN);
	if (weight == 0 && !is_decisive)
		return;
	struct outcome_tracker *outcome = ARENA_NEW(x->arena, struct outcome_tracker);
	if (!outcome)
		return;
	const struct order_keys keys = outcome_keys(x);

	x->outcome = outcome;
	outcome->sample = build_outcome_sample(x, OUTCOME_ORIGIN, weight);
	outcome->sample.kind = keys.kind;
	outcome->sample.directory = keys.directory;
	outcome->sample.is_extra = weight == 0;
	outcome->sample.is_read = http_method_is_safe(x->request->method);
	outcome->sample.is_safe = exchange_can_repeat(x);
	outcome->sample.can_leave = request_can_leave(x); /* while the client's stream is open */
	x->outcome->waits_since = x->outcome->paused_since = MONO_NEVER;
	loop_timer_init(&x->outcome->progress, x->ctx->loop, on_progress_timer, x);
	loop_timer_init(&x->outcome->stall, x->ctx->loop, on_stall_timer, x);
	if (x->is_buffered || x->request->body == HTTP_BODY_NONE)
		begin_waiting(x);
}

void outcome_on_origin(struct exchange *x)
{
	if (x->needs_origin)
		return;
	if (!x->is_rescued_out)
		track_outcome(x, false);
	else if (!x->is_experiment && !x->primary)
		(void)sampled_weight(x, OUTCOME_ORIGIN); /* it only earns budget for repeats */
}

void outcome_on_origin_failure(struct exchange *x)
{
	if (!x->outcome)
		return;
	x->outcome->sample.is_unsent = true;
	record_outcome(x, OUTCOME_ERROR, 0);
}

/* ---- experiments ---- */

struct order outcome_order(const struct exchange *x)
{
	return outcome_has_orders(x)
		       ? orders_find(&x->ctx->outcomes->shared->orders, outcome_keys(x))
		       : (struct order){ 0 };
}

void outcome_on_trial(struct exchange *x, bool is_decisive)
{
	if (!x->needs_origin)
		track_outcome(x, is_decisive);
}

void outcome_on_forward(struct exchange *x, bool is_decisive)
{
	outcome_on_trial(x, is_decisive);
	if (x->outcome)
		x->outcome->sample.is_forwarded = true;
}

void outcome_on_forward_undone(struct exchange *x, bool was_declined)
{
	if (!x->outcome)
		return;
	struct outcome_sample sample = x->outcome->sample;

	sample.repeat = REPEAT_DECLINED;
	sample.weight = 0;
	if (was_declined)
		send_outcome_sample(x, sample);
	x->outcome->sample.is_forwarded = false;
}

bool outcome_allows_repeat(const struct exchange *x)
{
	if (outcome_order(x).course == COURSE_BACK_OFF)
		return false;
	return repeat_budget_allows(repeat_budget_of(x), outcome_rate_of(x, OUTCOME_ORIGIN)->n,
				    outcome_peak_ms(x) != PATH_TIME_UNKNOWN);
}

void outcome_on_repeat(struct exchange *x, unsigned status)
{
	struct outcome_tracker *outcome = x->outcome;

	if (!outcome)
		return;
	outcome->is_repeating = true;
	outcome->is_racing = !status;
	if (outcome->is_racing)
		return;
	loop_timer_stop(&outcome->stall);
	outcome->sample.result = outcome_of_status(status);
	outcome->sample.is_busy = status == 503;
	outcome->header_ms = outcome_waited_ms(x);
}

void outcome_on_failed_repeat(struct exchange *x)
{
	repeat_budget_add_failure(repeat_budget_of(x), outcome_peak_ms(x) != PATH_TIME_UNKNOWN);
}

void outcome_on_repeat_end(struct exchange *x, enum outcome_repeat result)
{
	struct outcome_tracker *outcome = x->outcome;

	if (result == REPEAT_FAILED)
		outcome_on_failed_repeat(x);
	if (!outcome)
		return;
	outcome->sample.repeat = result;
	if (!outcome->is_racing)
		record_answer(x, outcome->header_ms);
	else if (result == REPEAT_SERVED)
		record_outcome(x, OUTCOME_ABANDONED, outcome_waited_ms(x));
	outcome->is_repeating = false;
}

/* ---- repeats at the primary ---- */

uint32_t outcome_origin_rps(const struct exchange *x)
{
	if (!x->ctx->outcomes)
		return 0;
	const struct outcome_rate *rate = outcome_rate_of(x, OUTCOME_ORIGIN);

	return MAX(rate->n, rate->n_before);
}

void outcome_on_error_held(struct exchange *x)
{
	if (!x->outcome)
		return;
	loop_timer_stop(&x->outcome->stall);
	stop_progress_timer(x);
}

/* Such failures are usual at a replica, and another replica would do no better. */
void outcome_on_served_by_primary(struct exchange *x)
{
	if (!x->outcome || x->outcome->is_recorded || x->outcome->sample.is_forwarded)
		return;
	struct outcome_sample sample = x->outcome->sample;

	x->outcome->is_recorded = true;
	sample.result = OUTCOME_ERROR;
	sample.is_unsteered = sample.is_for_primary = true;
	if (x->config != x->ctx->config)
		sample.weight = 0;
	set_sample_label(&sample, x->request);
	outcome_recorder_add(x->ctx->outcomes, &sample);
}

/* ---- the response ---- */

void outcome_on_stale_if_error(struct exchange *x)
{
	x->hides_error = true;
	if (!x->outcome || x->outcome->is_recorded || x->outcome->sample.stalled_ms)
		return;
	struct outcome_sample sample = x->outcome->sample;

	sample.result = OUTCOME_ERROR;
	sample.is_unsteered = true;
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
	if (x->outcome->body == BODY_STREAM) {
		if (is_paused)
			record_stall(x);
	} else if (is_paused || (outcome_is_waiting(x) && may_stall(x) &&
				 outcome_waited_ms(x) >= overdue_after_ms(outcome_peak_ms(x)))) {
		record_outcome(x, OUTCOME_ABANDONED, outcome_waited_ms(x));
	}
}

/* The edge's own refusal of a gRPC call has status 200. */
static enum outcome_result result_of_head(const struct exchange *x, const struct http_head *head)
{
	if (x->is_local && x->reason != REASON_DONE)
		return outcome_of_status(reason_status(x->reason));
	if (x->is_head_only && head->status == 200 && http_head_is_grpc(head))
		return result_of_grpc_status(head);
	return outcome_of_status(head->status);
}

/* Steering gets the responses that the edge has served or failed by itself. A configured response
 * and a drill's are intended, and only-if-cached is the client's choice. The edge that serves a
 * forwarded request counts its response. */
static void sample_edge_response(struct exchange *x, const struct http_head *head, float weight)
{
	struct outcome_sample sample = build_outcome_sample(x, OUTCOME_EDGE, weight);
	enum outcome_result result = result_of_head(x, head);
	bool is_own_failure = x->is_local && x->reason != REASON_DONE &&
			      x->reason != REASON_DRILL && x->reason != REASON_NOT_CACHED;

	if (result == OUTCOME_ERROR && (x->is_local || !x->is_rescued_out || x->is_experiment))
		sample.result = OUTCOME_ERROR;
	sample.is_elsewhere = (x->is_rescued_out && !x->is_experiment) ||
			      x->reason == REASON_NO_PRIMARY || x->reason == REASON_HOLD_FULL;
	sample.is_unsteered =
		x->needs_origin || x->needs_peer || x->is_rescued_out || x->primary ||
		(result == OUTCOME_ANSWERED ? x->is_local
					    : result != OUTCOME_ERROR || !is_own_failure);
	outcome_recorder_add(x->ctx->outcomes, &sample);
}

static bool is_origin_answer(const struct exchange *x, const struct http_head *head)
{
	if (x->is_local || x->hides_error)
		return false;
	return (x->needs_origin || x->is_rescued_out) && result_of_head(x, head) <= OUTCOME_REFUSED;
}

int outcome_on_head(struct exchange *x, const struct http_head *head)
{
	struct outcome_tracker *outcome = x->outcome;
	float weight = sampled_weight(x, OUTCOME_EDGE);
	/* The client's edge repeats such a request, and counts what its client gets. */
	bool is_returned = x->from_edge &&
			   (x->reason == REASON_READ_ONLY || x->reason == REASON_RESCUE_DECLINED);

	if (weight > 0 && !is_returned)
		sample_edge_response(x, head, weight);
	if (x->config->rescue_targets && (outcome || fatal_request_has_suspects(x)) &&
	    is_origin_answer(x, head))
		fatal_request_on_answer(x);
	if (!outcome)
		return 0;
	outcome->is_recorded |= is_returned;
	outcome->header_ms = outcome_waited_ms(x);
	stop_progress_timer(x);
	watch_body(x, head);
	outcome->sample.result = result_of_head(x, head);
	outcome->sample.is_busy = head->status == 503;
	if (outcome->sample.result != OUTCOME_ANSWERED || x->is_head_only || x->is_local ||
	    x->upgrade.len || (!head->has_length && expects_to_wait(x->request))) {
		record_answer(x, outcome->header_ms);
		return 0;
	}
	outcome->body = head->has_length ? BODY_SIZED : BODY_STREAM;
	outcome->is_grpc = http_head_is_grpc(head);
	if (outcome->body == BODY_STREAM)
		loop_timer_set(&outcome->stall,
			       mono_add_ms(loop_now(x->ctx->loop), ERROR_WINDOW_S * MS_PER_S));
	return 0;
}

void outcome_on_trailers(struct exchange *x, const struct http_head *trailers)
{
	if (x->outcome && x->outcome->is_grpc)
		x->outcome->sample.result = result_of_grpc_status(trailers);
}

void outcome_on_finish(struct exchange *x)
{
	struct outcome_tracker *outcome = x->outcome;

	if (!outcome)
		return;
	if (x->reason == REASON_CLIENT_GONE)
		outcome_on_client_close(x);
	if (outcome->body && outcome_of_status(reason_status(x->reason)) == OUTCOME_ERROR)
		record_outcome(x, OUTCOME_BROKEN, 0);
	else if (outcome->body == BODY_STREAM)
		record_answer(x, outcome->header_ms);
	else if (outcome->body && (x->response_bytes || x->reason == REASON_DONE))
		record_answer(x, outcome->sample.stalled_ms ? outcome_waited_ms(x) /* in the body */
							    : outcome->header_ms);
	if (outcome->is_download && x->reason == REASON_DONE &&
	    outcome->sample.result != OUTCOME_ABANDONED)
		path_times_add(&x->ctx->outcomes->shared->times, body_time_key(x),
			       outcome_waited_ms(x) - outcome->header_ms);
	loop_timer_stop(&outcome->stall);
	stop_progress_timer(x);
}
