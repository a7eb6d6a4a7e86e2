/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_health: connects the simulator to the rules that judge requests. It calls edge/outcome/, and
 * models what needs an exchange or the metrics registry: rescue_out.c, repeat.c,
 * error_steering_sample.c, load_report.c, usual_file.c, edge_problems.c and gtm_problems.c.
 */
#include "cluster/latency/rtt_digest_codec.h"
#include "cluster/model/rules.h"
#include "cluster/model/thresholds.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "edge/log/request_rate.h"
#include "edge/outcome/outcome_recorder.h"
#include "edge/outcome/repeat_budget.h"
#include "gtm/policy/active_passive.h"
#include "tests/sim/health/world.h"

enum { STALL_MS = 3000, STATUS_PERIOD_S = 2, GRPC_FIRST_SERVER_ERROR = 13 };

/* In a request's notes. */
struct request_state {
	uint32_t kind, directory;
	enum { PLAIN, FORWARDED, TRIAL, UNSENT } course;
	bool is_decisive, has_sought, was_declined, has_ended_repeat;
	struct tracker {
		float weight;
		uint16_t stalled_ms, took_ms;
		uint8_t result;
		bool is_tracked, is_busy, is_racing;
	} tracker;
};
_Static_assert(sizeof(struct request_state) <= sizeof((struct request){}.note), "it fits");

struct edge_state {
	struct outcomes shared;
	struct outcome_rate rates[N_OUTCOME_CLASSES];
	struct repeat_budget repeats;
	struct rng rng;
	uint32_t service;
	int region;
	double n_requests, load_rps;
	struct error_report report;
	enum problem_severity status;
	int flush_ms;
	size_t n_batched;
	struct outcome_sample batch[OUTCOME_BATCH];
};

void edge_health_start(struct world *w, struct member *edge)
{
	edge->health = calloc(1, sizeof(*edge->health));
	MUST(edge->health);
	rng_seed(&edge->health->rng, w->scenario->seed + (uint64_t)edge->index);
	edge->health->service = error_service_key(SERVICE);
	edge->health->shared.windows.orders = &edge->health->shared.orders;
	edge->health->region = edge->region;
	edge->health->report.is_present = true;
}

void edge_health_stop(struct member *edge)
{
	outcome_windows_fini(&edge->health->shared.windows);
	free(edge->health);
}

void edge_health_restart(struct world *w, struct member *edge, bool keeps_disk)
{
	const struct usual saved =
		*outcome_windows_usual(&edge->health->shared.windows, SERVICE, true);

	edge_health_stop(edge);
	edge_health_start(w, edge);
	for (size_t i = 0; keeps_disk && i <= USUAL_KINDS; i++) {
		const struct usual_kind *kind = i < USUAL_KINDS ? &saved.kinds[i] : &saved.any;

		if (usual_is_settled(kind))
			usual_restore(
				outcome_windows_usual(&edge->health->shared.windows, SERVICE, true),
				(struct usual_kind){ kind->key, kind->n_answers,
						     .mean_ms = kind->mean_ms,
						     .odd_share = kind->odd_share });
	}
}

void edge_health_reload(struct world *w, struct member *edge)
{
	(void)w;
	memset(edge->health->rates, 0, sizeof(edge->health->rates));
}

/* ---- samples ---- */

static void flush_samples(const struct world *w, struct edge_state *h)
{
	if (!h->n_batched || w->now_ms < h->flush_ms)
		return;
	outcome_windows_add(&h->shared.windows, h->batch, h->n_batched);
	h->n_batched = 0;
}

static void add_sample(const struct world *w, struct edge_state *h,
		       const struct outcome_sample *sample)
{
	flush_samples(w, h);
	if (!h->n_batched)
		h->flush_ms = w->now_ms + OUTCOME_FLUSH_MS;
	if (h->n_batched < OUTCOME_BATCH)
		h->batch[h->n_batched++] = *sample;
}

/* Returns the sample's weight, or 0. */
static float sampled_weight(const struct world *w, struct edge_state *h,
			    const struct request *request, enum outcome_class class)
{
	uint32_t n_past = outcome_rate_add(&h->rates[class], (uint32_t)w->now_s);

	if (n_past && class == OUTCOME_ORIGIN)
		repeat_budget_earn(&h->repeats, n_past, (uint32_t)w->now_s);
	double n = MAX(h->rates[class].n, h->rates[class].n_before);

	if (n <= ERROR_SAMPLES_PER_S)
		return request->weight;
	return rng_unit(&h->rng) * n < ERROR_SAMPLES_PER_S
		       ? (float)n / ERROR_SAMPLES_PER_S * request->weight
		       : 0;
}

static struct request_state *state_of(struct request *request)
{
	struct request_state *state = (void *)request->note;

	if (!state->kind) {
		const struct span path = span_of(request->path, request->path_len);
		uint64_t seed = hash_fixed(span_str(request->host), (uint8_t)request->method[0]);

		state->directory = error_kind_key(path_times_directory(path, seed));
		state->kind = error_kind_key(path_times_pattern(path, SPAN_NONE, seed));
	}
	return state;
}

static struct tracker *tracker_of(struct request *request, struct attempt *attempt)
{
	return attempt->kind == ATTEMPT_GUEST ? (void *)attempt->note : &state_of(request)->tracker;
}

static struct request_marks marks_of(struct request *request)
{
	uint32_t kind = state_of(request)->kind;
	uint64_t hash = hash_fixed(span_of(request->path, request->path_len), kind);

	/* A network's other clients share one address, as behind NAT. */
	return (struct request_marks){
		.request = hash,
		.kind = hash_fixed(SPAN_NONE, kind),
		.service = hash_fixed(span_str(SERVICE), 0),
		.has_body = !request->is_safe,
		.client = hash_fixed(span_of(&request->ip, sizeof(request->ip)), !request->poison),
		.form = hash,
	};
}

static mono_t mono_at(int ms)
{
	return (mono_t){ (int64_t)ms * NS_PER_MS };
}

static enum suspicion suspicion_of(const struct world *w, const struct edge_state *h,
				   struct request *request)
{
	if (!known_requests_has_suspects(&h->shared.known, mono_at(w->now_ms)))
		return SUSPICION_NONE;
	return known_requests_suspicion(&h->shared.known, marks_of(request), mono_at(w->now_ms));
}

static bool may_be_fatal(const struct world *w, const struct edge_state *h, struct request *request)
{
	return suspicion_of(w, h, request) >= SUSPICION_FATAL;
}

static void note_harm(const struct world *w, struct edge_state *h, struct request *request,
		      int sent_ms)
{
	struct dropped_request dropped = { marks_of(request), mono_at(sent_ms),
					   mono_at(w->now_ms) };

	if (!w->scenario->has_rescue)
		return;
	known_requests_add_harm(&h->shared.known, dropped.marks, dropped.sent_at, dropped.died_at);
	dropped.charge = known_requests_charge(&h->shared.known, dropped.marks, dropped.died_at);
	if (sent_ms) /* else it only hangs */
		poison_suspects_add(&h->shared.suspects, &h->shared.known, &dropped);
}

bool edge_health_blocks(const struct world *w, const struct member *edge, struct request *request)
{
	return !request->is_hit && suspicion_of(w, edge->health, request) == SUSPICION_BLOCKED;
}

static int peak_ms(const struct edge_state *h, struct request *request)
{
	return (int)path_times_peak_ms(&h->shared.times, state_of(request)->kind);
}

static int patience_ms(const struct edge_state *h, struct request *request)
{
	return MAX((int)STALL_MS, PEAK_FACTOR * peak_ms(h, request));
}

static struct outcome_sample sample_of(const struct world *w, const struct edge_state *h,
				       struct request *request, const struct tracker *tracker)
{
	const struct request_state *state = state_of(request);

	return (struct outcome_sample){
		.service = h->service,
		.result = tracker->result,
		.network = error_network_key(dice_u64(request->ip, 0)),
		.kind = state->kind,
		.directory = state->directory,
		.took_ms = tracker->took_ms,
		.min_slow_ms = STALL_MS / SLOW_DIVISOR,
		.stalled_ms = tracker->stalled_ms,
		.is_read = request->is_safe,
		.is_safe = request->is_safe,
		.can_leave = w->scenario->has_rescue && !w->scenario->is_active_passive &&
			     w->regions[h->region].row.n_targets,
		.is_long_poll = peak_ms(h, request) >= LONG_POLL_S * MS_PER_S,
		.is_busy = tracker->is_busy,
		.may_be_fatal = tracker->result != OUTCOME_ANSWERED && may_be_fatal(w, h, request),
		.is_forwarded = tracker == &state->tracker && state->course == FORWARDED,
		.is_extra = tracker->weight <= 0,
		.weight = tracker->weight,
	};
}

static void send_sample(const struct world *w, struct edge_state *h, struct request *request,
			const struct tracker *tracker, enum outcome_repeat repeat)
{
	if (!tracker->is_tracked)
		return;
	struct outcome_sample sample = sample_of(w, h, request, tracker);

	sample.repeat = repeat;
	sample.is_unsent =
		tracker == &state_of(request)->tracker && state_of(request)->course == UNSENT;
	add_sample(w, h, &sample);
}

static enum outcome_result outcome_of(const struct result *result)
{
	if (result->ending == ENDING_GAVE_UP)
		return OUTCOME_ABANDONED;
	if (result->status >= 500)
		return OUTCOME_ERROR;
	if (result->ending == ENDING_CUT || result->grpc_status >= GRPC_FIRST_SERVER_ERROR)
		return OUTCOME_BROKEN;
	return result->status >= 400 || result->grpc_status ? OUTCOME_REFUSED : OUTCOME_ANSWERED;
}

/* ---- rescue ---- */

static struct order order_of(const struct edge_state *h, struct request *request)
{
	if (!orders_exist(&h->shared.orders))
		return (struct order){ 0 };
	const struct request_state *state = state_of(request);

	return orders_find(&h->shared.orders,
			   (struct order_keys){ h->service, state->kind, state->directory });
}

static int next_target(struct world *w, struct member *edge, struct request *request)
{
	state_of(request)->has_sought = true;
	if (edge->is_ejected && !w->regions[edge->region].row.forward && !request->declined)
		return edge->region;
	int target = exchange_next_target(w, edge, request);

	state_of(request)->was_declined = target == HOME && request->declined;
	return target;
}

static bool is_experiment(const struct request_state *state)
{
	return state->has_sought && state->course != UNSENT;
}

static bool may_experiment(const struct world *w, const struct member *edge)
{
	return !rescue_row_is_active(&w->regions[edge->region].row) &&
	       !w->scenario->is_active_passive;
}

int edge_health_route(struct world *w, struct member *edge, struct request *request)
{
	struct edge_state *h = edge->health;

	flush_samples(w, h);
	if (request->is_hit || !may_experiment(w, edge))
		return HOME;
	if (request->declined)
		return next_target(w, edge, request);
	const struct order order = order_of(h, request);

	if (!order.key || may_be_fatal(w, h, request))
		return HOME;
	struct request_state *state = state_of(request);
	enum order_step step = orders_follow(&h->shared.orders, order, request->is_safe,
					     (uint32_t)rng_below(&h->rng, ORDER_ALL));

	if (step == ORDER_STAY)
		return HOME;
	state->course = step == ORDER_FORWARD ? FORWARDED : TRIAL;
	state->is_decisive =
		step == ORDER_FORWARD ? order.course == COURSE_TRYING : !order.home_share;
	return step == ORDER_FORWARD ? next_target(w, edge, request) : HOME;
}

static bool may_repeat(struct edge_state *h, struct request *request, const struct result *local)
{
	const struct request_state *state = state_of(request);
	const struct order order = order_of(h, request);

	if (!request->is_safe || state->has_sought)
		return false;
	if (state->course == TRIAL)
		return true;
	if (local->status && local->status < 500)
		return false;
	if (order.course == COURSE_AWAY)
		return RULE(repeat_late_reads) || local->status;
	if (!local->status || order.course == COURSE_BACK_OFF)
		return false;
	return repeat_budget_allows(&h->repeats, h->rates[OUTCOME_ORIGIN].n,
				    peak_ms(h, request) != PATH_TIME_UNKNOWN);
}

int edge_health_repeat(struct world *w, struct member *edge, struct request *request,
		       const struct attempt *local)
{
	struct edge_state *h = edge->health;
	struct request_state *state = state_of(request);
	bool is_unsent =
		local->result.has_no_origin || (local->result.has_died && request->is_safe);

	if (request->declined)
		return next_target(w, edge, request);
	if (may_be_fatal(w, h, request))
		return HOME;
	if (is_unsent)
		state->course = UNSENT;
	else if (!may_experiment(w, edge) || !may_repeat(h, request, &local->result))
		return HOME;
	state->tracker.is_racing = !local->result.status;
	return next_target(w, edge, request);
}

bool edge_health_accepts(struct world *w, struct member *edge, const struct request *request)
{
	struct request copy = *request;
	const struct request_state *state = state_of(&copy);

	flush_samples(w, edge->health);
	if (edge->is_ejected || w->regions[edge->region].row.forward)
		return false;
	return !is_experiment(state) || !order_of(edge->health, &copy).is_failing;
}

/* ---- attempts ---- */

void edge_health_begin(struct world *w, struct member *edge, struct request *request,
		       struct attempt *attempt)
{
	struct edge_state *h = edge->health;

	if (attempt->kind == ATTEMPT_LOCAL || attempt->kind == ATTEMPT_FORWARD)
		h->n_requests += request->weight;
	if (request->is_hit)
		return;
	struct request_state *state = state_of(request);
	struct tracker *tracker = tracker_of(request, attempt);
	bool is_guest = attempt->kind == ATTEMPT_GUEST;

	if (attempt->kind == ATTEMPT_REPEAT && state->course != UNSENT && !tracker->is_racing)
		attempt->alarm_ms = patience_ms(h, request);
	if (attempt->kind == ATTEMPT_REPEAT || (is_guest && is_experiment(state)) ||
	    (attempt->kind == ATTEMPT_FORWARD && state->course != FORWARDED))
		return;
	tracker->weight = sampled_weight(w, h, request, OUTCOME_ORIGIN);
	tracker->is_tracked = tracker->weight > 0 || (state->is_decisive && !is_guest);
	if (attempt->kind == ATTEMPT_LOCAL && state->course == FORWARDED) {
		struct tracker refusal = { .is_tracked =
						   tracker->is_tracked && state->was_declined };

		if (refusal.is_tracked) {
			struct outcome_sample sample = sample_of(w, h, request, &refusal);

			sample.is_forwarded = true;
			sample.repeat = REPEAT_DECLINED;
			add_sample(w, h, &sample);
		}
		state->course = PLAIN;
		state->was_declined = false;
	}
	if (tracker->is_tracked)
		attempt->alarm_ms = patience_ms(h, request);
	if (!is_guest && state->course == TRIAL && request->is_safe && RULE(repeat_late_reads) &&
	    peak_ms(h, request) < LONG_POLL_S * MS_PER_S)
		attempt->alarm_ms = STALL_MS / SLOW_DIVISOR;
}

static void end_repeat(struct world *w, struct edge_state *h, struct request *request,
		       enum outcome_repeat result)
{
	struct request_state *state = state_of(request);

	if (state->has_ended_repeat)
		return;
	state->has_ended_repeat = true;
	if (result == REPEAT_FAILED)
		repeat_budget_add_failure(&h->repeats, peak_ms(h, request) != PATH_TIME_UNKNOWN);
	send_sample(w, h, request, &state->tracker, result);
}

void edge_health_waiting(struct world *w, struct member *edge, struct request *request,
			 struct attempt *attempt)
{
	struct edge_state *h = edge->health;
	struct tracker *tracker = tracker_of(request, attempt);

	if (attempt->kind == ATTEMPT_REPEAT) {
		end_repeat(w, h, request, REPEAT_FAILED);
		return;
	}
	tracker->took_ms = (uint16_t)attempt->result.took_ms;
	if (attempt->result.took_ms < STALL_MS) { /* a trial is late */
		attempt->alarm_ms = patience_ms(h, request);
		return;
	}
	if (attempt->kind == ATTEMPT_FORWARD)
		note_harm(w, h, request, 0);
	tracker->result = OUTCOME_STALLED;
	send_sample(w, h, request, tracker, REPEAT_NONE);
	tracker->stalled_ms = tracker->took_ms;
}

static void sample_response(struct world *w, struct edge_state *h, struct request *request,
			    const struct attempt *last)
{
	bool is_elsewhere = (last->kind == ATTEMPT_FORWARD || last->kind == ATTEMPT_REPEAT) &&
			    !is_experiment(state_of(request));
	const struct outcome_sample sample = {
		.service = h->service,
		.class = OUTCOME_EDGE,
		.result = last->result.status >= 500 && !is_elsewhere ? OUTCOME_ERROR
								      : OUTCOME_ANSWERED,
		.network = error_network_key(dice_u64(request->ip, 0)),
		.is_unsteered = !request->is_hit || is_elsewhere,
		.weight = last->result.status ? sampled_weight(w, h, request, OUTCOME_EDGE) : 0,
	};

	if (sample.weight > 0)
		add_sample(w, h, &sample);
}

void edge_health_end(struct world *w, struct member *edge, struct request *request,
		     struct attempt *attempt)
{
	struct edge_state *h = edge->health;
	struct tracker *tracker = tracker_of(request, attempt);
	enum outcome_result result = outcome_of(&attempt->result);

	bool is_elsewhere = attempt->kind == ATTEMPT_FORWARD || attempt->kind == ATTEMPT_REPEAT;
	bool is_seen = tracker->is_tracked ||
		       known_requests_has_suspects(&h->shared.known, mono_at(w->now_ms));

	if (is_elsewhere ? attempt->result.status == 502 && suspicion_of(w, h, request)
			 : attempt->result.has_died)
		note_harm(w, h, request, w->now_ms - attempt->result.took_ms);
	if (is_seen && !request->is_hit && result <= OUTCOME_REFUSED && w->scenario->has_rescue)
		(tracker->is_tracked ? known_requests_add_answer
				     : known_requests_acquit)(&h->shared.known, marks_of(request));
	if (attempt->kind == ATTEMPT_REPEAT)
		return;
	tracker->result = (uint8_t)result;
	tracker->took_ms = (uint16_t)attempt->result.took_ms;
	tracker->is_busy = attempt->result.status == 503;
	tracker->is_racing = false;
	if (result == OUTCOME_ABANDONED &&
	    tracker->took_ms < MAX((int)ABANDONED_MS, PEAK_FACTOR * peak_ms(h, request)))
		tracker->is_tracked = false;
	if (tracker->is_tracked && result <= OUTCOME_REFUSED && attempt->kind != ATTEMPT_FORWARD)
		path_times_add(&h->shared.times, state_of(request)->kind, tracker->took_ms);
	if (attempt->kind == ATTEMPT_GUEST && !is_experiment(state_of(request))) {
		send_sample(w, h, request, tracker, REPEAT_NONE);
		sample_response(w, h, request, attempt);
	}
}

void edge_health_done(struct world *w, struct member *edge, struct request *request,
		      const struct attempt *last)
{
	struct edge_state *h = edge->health;
	struct request_state *state = state_of(request);
	enum outcome_result there = outcome_of(&last->result);

	sample_response(w, h, request, last);
	if (last->kind != ATTEMPT_REPEAT || state->course == UNSENT) {
		send_sample(w, h, request, &state->tracker,
			    state->was_declined && state->course != UNSENT ? REPEAT_DECLINED
									   : REPEAT_NONE);
		return;
	}
	if (state->tracker.is_racing)
		state->tracker.result = OUTCOME_ABANDONED;
	if (there == OUTCOME_REFUSED && state->course == TRIAL)
		end_repeat(w, h, request, REPEAT_NONE);
	else
		end_repeat(w, h, request, there > OUTCOME_REFUSED ? REPEAT_FAILED : REPEAT_SERVED);
}

/* ---- status ---- */

static void update_status(struct edge_state *h)
{
	static const enum problem_severity severities[] = { PROBLEM_INFO, PROBLEM_WARNING,
							    PROBLEM_CRITICAL };
	enum impact worst = IMPACT_NONE;
	const char *label;

	for (enum failure_kind i = 0; i < N_FAILURE_KINDS; i++)
		worst = MAX(worst, outcome_windows_impact(&h->shared.windows, SERVICE, i));
	if (outcome_windows_hides_fault(&h->shared.windows, SERVICE, &label))
		worst = MAX(worst, IMPACT_WARNING);
	h->status = severities[worst];
}

enum problem_severity edge_health_status(const struct member *edge)
{
	return edge->health->status;
}

enum problem_severity gtm_health_status(const struct member *gtm)
{
	const struct decision *decision = planner_decision(gtm->planner);
	bool is_any_up = false, has_warning = decision->n_ejected || decision->is_cut_off;
	uint8_t active = active_passive_region(gtm->planner, 0);

	has_warning |= active != NO_REGION && active != 0;
	for (size_t i = 0; i < decision->conf->n_regions; i++) {
		const struct site_status *site = &decision_sites(decision, 0)[i];

		if (site->keeps_excess ||
		    (site->is_up && error_status_is_unrelieved(&site->errors) &&
		     error_status_is_critical(&site->errors)))
			return PROBLEM_CRITICAL;
		has_warning |= error_status_is_unrelieved(&site->errors);
		is_any_up |= site->is_up;
		has_warning |= !site->is_up || site->why_limited || site->finding != FINDING_UP ||
			       (site->has_capacity && site->full_pct > 90);
	}
	return !is_any_up ? PROBLEM_CRITICAL : has_warning ? PROBLEM_WARNING : PROBLEM_INFO;
}

void gtm_health_describe(const struct member *gtm, int region, char text[HEALTH_TEXT_MAX])
{
	const struct decision *decision = planner_decision(gtm->planner);
	const struct site_status *site = &decision_sites(decision, 0)[region];
	char reason[ERROR_TEXT_MAX];
	const char *why = site->finding == FINDING_UP ? "" : site->why;

	if (!site->is_up)
		why = site_why(site, reason);
	else if (site->why_limited)
		why = site_why_limited(site, reason);
	else if (site->errors.state != ERRORS_NONE)
		why = error_status_text(&site->errors, reason);
	int len = snprintf(text, HEALTH_TEXT_MAX, "%s%s", site->is_up ? "" : "down: ", why);
	for (size_t i = 0; i < decision->n_ejected; i++) {
		if (decision->ejected[i].region == region)
			len += snprintf(text + len, HEALTH_TEXT_MAX - (size_t)len,
					" [%s sheds %u%%]", decision->ejected[i].name,
					decision->ejected[i].shed_permille / 10U);
	}
}

/* ---- reports ---- */

void edge_health_tick(struct world *w, struct member *edge)
{
	struct edge_state *h = edge->health;
	struct error_counts counts;

	h->load_rps = request_rate_smooth(h->load_rps, h->n_requests);
	h->n_requests = 0;
	flush_samples(w, h);
	h->report.n_rows = 0;
	if (outcome_windows_count(&h->shared.windows, SERVICE, &counts) &&
	    !edge->origins_are_down) {
		counts.load_rps = (uint32_t)lround(h->load_rps);
		error_report_add_row(&h->report, &counts);
	}
	if ((w->now_s + edge->index) % STATUS_PERIOD_S == 0)
		update_status(h);
	outcome_windows_advance(&h->shared.windows);
	buf_reset(&edge->records[RECORD_POISON]);
	poison_sharing_update(&h->shared.suspects, &h->shared.known, cluster_view(w, edge),
			      mono_at(w->now_ms), &edge->records[RECORD_POISON]);
}

void edge_health_publish(const struct member *edge, struct view *view, struct view_member *to)
{
	static const struct error_report no_errors = { .is_present = true };
	const struct edge_state *h = edge->health;

	to->load_rps = to->services->load_rps = (uint32_t)lround(h->load_rps);
	to->errors = h->report.n_rows && to->services->health != HEALTH_DOWN
			     ? view_errors(view, &h->report)
			     : &no_errors;
}

void edge_health_merge(struct view *view, struct view_member *edges, size_t n)
{
	struct error_report total = { .is_present = true }, one = total;
	struct view_member *first = NULL;

	for (struct view_member *edge = edges; edge < edges + n; edge++) {
		const struct error_report *own = TAKE(edge->errors);

		if (!member_is_live(edge->state))
			continue;
		first = first ?: edge;
		one.n_rows = own->n_rows;
		memcpy(one.rows, own->rows, own->n_rows * sizeof(*own->rows));
		error_report_set_edge(&one, member_id_number(&edge->id));
		error_report_add(&total, &one);
	}
	if (first)
		first->errors = view_errors(view, &total);
}
