/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_health: connects the simulator to the rules that judge requests. It calls edge/outcome/, and
 * models what needs an exchange or the metrics registry: error_steering_sample.c, load_report.c,
 * usual_file.c, edge_problems.c and gtm_problems.c.
 */
#include "cluster/latency/rtt_digest_codec.h"
#include "cluster/model/thresholds.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "edge/log/request_rate.h"
#include "edge/outcome/outcome_recorder.h"
#include "gtm/policy/active_passive.h"
#include "tests/sim/health/world.h"

enum { STALL_MS = 3000, STATUS_PERIOD_S = 2, GRPC_FIRST_SERVER_ERROR = 13 };
enum { NOTE_KEYS };                    /* of a request */
enum { NOTE_WEIGHT, NOTE_STALLED_MS }; /* of an attempt */

struct edge_state {
	struct outcome_windows windows;
	struct path_times times;
	struct rng rng;
	uint32_t service;
	double n_now[N_OUTCOME_CLASSES], n_before[N_OUTCOME_CLASSES];
	double n_requests, load_rps;
	struct error_report report;
	enum problem_severity status;
};

void edge_health_start(struct world *w, struct member *edge)
{
	edge->health = calloc(1, sizeof(*edge->health));
	MUST(edge->health);
	rng_seed(&edge->health->rng, w->scenario->seed + (uint64_t)edge->index);
	edge->health->service = error_service_key(SERVICE);
	edge->health->report.is_present = true;
}

void edge_health_stop(struct member *edge)
{
	outcome_windows_fini(&edge->health->windows);
	free(edge->health);
}

void edge_health_restart(struct world *w, struct member *edge, bool keeps_disk)
{
	const struct usual saved = *outcome_windows_usual(&edge->health->windows, SERVICE, true);

	edge_health_stop(edge);
	edge_health_start(w, edge);
	for (size_t i = 0; keeps_disk && i <= USUAL_KINDS; i++) {
		const struct usual_kind *kind = i < USUAL_KINDS ? &saved.kinds[i] : &saved.any;

		if (usual_is_settled(kind))
			usual_restore(outcome_windows_usual(&edge->health->windows, SERVICE, true),
				      (struct usual_kind){ kind->key, kind->n_answers,
							   .mean_ms = kind->mean_ms,
							   .odd_share = kind->odd_share });
	}
}

void edge_health_reload(struct world *w, struct member *edge)
{
	(void)w;
	memset(edge->health->n_before, 0, sizeof(edge->health->n_before));
}

/* ---- rescue ---- */

int edge_health_route(struct world *w, struct member *edge, struct request *request)
{
	unsigned forward = w->regions[edge->region].row.forward;

	if (edge->is_ejected && !forward && !request->declined)
		return edge->region;
	if (edge->is_ejected || request->declined ||
	    (forward && rng_below(&edge->health->rng, RESCUE_FORWARD_ALL) < forward))
		return exchange_next_target(w, edge, request);
	return HOME;
}

int edge_health_repeat(struct world *w, struct member *edge, struct request *request,
		       const struct attempt *local)
{
	return local->result.has_no_origin ? exchange_next_target(w, edge, request) : HOME;
}

bool edge_health_accepts(struct world *w, struct member *edge, const struct request *request)
{
	(void)request;
	return !edge->is_ejected && !w->regions[edge->region].row.forward;
}

/* ---- sampling ---- */

/* Returns the sample's weight, or 0. */
static float sampled_weight(struct edge_state *h, const struct request *request,
			    enum outcome_class class)
{
	h->n_now[class] += request->weight;
	double n = MAX(h->n_now[class], h->n_before[class]) / request->weight;

	if (n <= ERROR_SAMPLES_PER_S)
		return request->weight;
	return rng_unit(&h->rng) * n < ERROR_SAMPLES_PER_S
		       ? (float)n / ERROR_SAMPLES_PER_S * request->weight
		       : 0;
}

static struct outcome_sample sample_of(const struct edge_state *h, struct request *request,
				       const struct attempt *attempt)
{
	if (!request->note[NOTE_KEYS]) {
		const struct span path = span_of(request->path, request->path_len);
		uint64_t seed = hash_fixed(span_str(request->host), (uint8_t)request->method[0]);

		request->note[NOTE_KEYS] =
			(uint64_t)error_kind_key(path_times_directory(path, seed)) << 32 |
			error_kind_key(path_times_pattern(path, SPAN_NONE, seed));
	}
	return (struct outcome_sample){
		.service = h->service,
		.network = error_network_key(dice_u64(request->ip, 0)),
		.kind = (uint32_t)request->note[NOTE_KEYS],
		.directory = (uint32_t)(request->note[NOTE_KEYS] >> 32),
		.min_slow_ms = STALL_MS / SLOW_DIVISOR,
		.stalled_ms = (uint32_t)attempt->note[NOTE_STALLED_MS],
		.weight = (float)attempt->note[NOTE_WEIGHT] / 1000,
	};
}

static bool is_elsewhere(const struct attempt *attempt)
{
	return attempt->kind == ATTEMPT_FORWARD || attempt->kind == ATTEMPT_REPEAT;
}

void edge_health_begin(struct world *w, struct member *edge, struct request *request,
		       struct attempt *attempt)
{
	struct edge_state *h = edge->health;

	(void)w;
	if (attempt->kind == ATTEMPT_LOCAL || attempt->kind == ATTEMPT_FORWARD)
		h->n_requests += request->weight;
	if (is_elsewhere(attempt) || request->is_hit)
		return;
	attempt->note[NOTE_WEIGHT] = (uint64_t)(1000 * sampled_weight(h, request, OUTCOME_ORIGIN));
	if (!attempt->note[NOTE_WEIGHT])
		return;
	int64_t peak_ms = path_times_peak_ms(&h->times, sample_of(h, request, attempt).kind);
	attempt->alarm_ms = MAX((int)STALL_MS, PEAK_FACTOR * (int)peak_ms);
}

void edge_health_waiting(struct world *w, struct member *edge, struct request *request,
			 struct attempt *attempt)
{
	struct outcome_sample sample = sample_of(edge->health, request, attempt);

	(void)w;
	sample.result = OUTCOME_STALLED;
	sample.took_ms = (uint32_t)attempt->result.took_ms;
	attempt->note[NOTE_STALLED_MS] = sample.took_ms;
	outcome_windows_add(&edge->health->windows, &sample, 1);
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

static void sample_origin(struct edge_state *h, struct request *request,
			  const struct attempt *attempt)
{
	struct outcome_sample sample = sample_of(h, request, attempt);

	sample.result = outcome_of(&attempt->result);
	sample.took_ms = (uint32_t)attempt->result.took_ms;
	if (sample.result == OUTCOME_ABANDONED &&
	    sample.took_ms < MAX((int64_t)ABANDONED_MS,
				 PEAK_FACTOR * path_times_peak_ms(&h->times, sample.kind)))
		return;
	if (sample.result <= OUTCOME_REFUSED)
		path_times_add(&h->times, sample.kind, sample.took_ms);
	outcome_windows_add(&h->windows, &sample, 1);
}

void edge_health_done(struct world *w, struct member *edge, struct request *request,
		      const struct attempt *last)
{
	struct edge_state *h = edge->health;
	const struct outcome_sample sample = {
		.service = h->service,
		.class = OUTCOME_EDGE,
		.result = last->result.status >= 500 && !is_elsewhere(last) ? OUTCOME_ERROR
									    : OUTCOME_ANSWERED,
		.network = error_network_key(dice_u64(request->ip, 0)),
		.is_unsteered = !request->is_hit || is_elsewhere(last),
		.weight = last->result.status ? sampled_weight(h, request, OUTCOME_EDGE) : 0,
	};

	(void)w;
	if (sample.weight > 0)
		outcome_windows_add(&h->windows, &sample, 1);
}

void edge_health_end(struct world *w, struct member *edge, struct request *request,
		     struct attempt *attempt)
{
	if (attempt->note[NOTE_WEIGHT])
		sample_origin(edge->health, request, attempt);
	if (attempt->kind == ATTEMPT_GUEST)
		edge_health_done(w, edge, request, attempt);
}

/* ---- status ---- */

static void update_status(struct edge_state *h)
{
	static const enum problem_severity severities[] = { PROBLEM_INFO, PROBLEM_WARNING,
							    PROBLEM_CRITICAL };
	enum impact worst = IMPACT_NONE;

	for (enum failure_kind i = 0; i < N_FAILURE_KINDS; i++)
		worst = MAX(worst, outcome_windows_impact(&h->windows, SERVICE, i));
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
	memcpy(h->n_before, h->n_now, sizeof(h->n_now));
	memset(h->n_now, 0, sizeof(h->n_now));
	const struct view *view = w->n_views ? cluster_view(w, edge) : NULL;
	for (size_t i = 0; view && i < view->n_members; i++) {
		if (view->members[i].errors && member_is_known_live(&view->members[i]))
			outcome_windows_watch(&h->windows, view->members[i].errors);
	}
	h->report.n_rows = 0;
	if (outcome_windows_count(&h->windows, SERVICE, &counts) && !edge->origins_are_down) {
		counts.load_rps = (uint32_t)lround(h->load_rps);
		error_report_add_row(&h->report, &counts);
	}
	if ((w->now_s + edge->index) % STATUS_PERIOD_S == 0)
		update_status(h);
	outcome_windows_advance(&h->windows);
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
