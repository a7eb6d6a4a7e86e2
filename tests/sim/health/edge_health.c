/* SPDX-License-Identifier: Apache-2.0
 *
 * edge_health: connects the simulator to the rules that judge requests. It calls edge/outcome/, and
 * models what needs an exchange or the metrics registry: error_steering_sample.c, load_report.c,
 * the 5xx rule of metric_rules.c, edge_problems.c and gtm_problems.c.
 */
#include "cluster/latency/rtt_digest_codec.h"
#include "core/base/hash.h"
#include "core/base/rng.h"
#include "edge/log/request_rate.h"
#include "edge/outcome/outcome_recorder.h"
#include "tests/sim/health/world.h"

enum { STALL_MS = 3000, ABANDONED_MS = 750, PEAK_FACTOR = 2, STATUS_PERIOD_S = 2, QUIET_S = 30 };
enum { NOTE_IS_SAMPLED, NOTE_HAS_STALLED, NOTE_PATTERN, NOTE_KEYS };

struct edge_state {
	struct outcome_windows windows;
	struct path_times times;
	struct rng rng;
	uint32_t service;
	double n_now[N_OUTCOME_CLASSES], n_before[N_OUTCOME_CLASSES];
	double n_requests, load_rps;
	struct error_report report;
	struct error_rule {
		double n_all, n_failed, all, failed;
		int last_s, gap_s;
	} rule;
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
	(void)keeps_disk;
	edge_health_stop(edge);
	edge_health_start(w, edge);
}

void edge_health_reload(struct world *w, struct member *edge)
{
	(void)w;
	memset(edge->health->n_before, 0, sizeof(edge->health->n_before));
}

/* ---- rescue ---- */

enum forwarding edge_health_forwards(struct world *w, struct member *edge, struct request *request)
{
	unsigned forward = w->regions[edge->region].row.forward;

	(void)request;
	if (edge->is_ejected)
		return forward ? FORWARD_ABROAD : FORWARD_TO_NEIGHBOUR;
	return forward && rng_below(&edge->health->rng, RESCUE_FORWARD_ALL) < forward
		       ? FORWARD_ABROAD
		       : FORWARD_NOT;
}

bool edge_health_accepts(const struct world *w, const struct member *edge,
			 const struct request *request)
{
	(void)request;
	return !edge->is_ejected && !w->regions[edge->region].row.forward;
}

/* ---- sampling ---- */

static bool is_selected(struct edge_state *h, const struct request *request,
			enum outcome_class class)
{
	h->n_now[class] += request->weight;
	double n = MAX(h->n_now[class], h->n_before[class]) / request->weight;

	return !request->is_probe &&
	       (n <= OUTCOME_SAMPLES_PER_S || rng_unit(&h->rng) * n < OUTCOME_SAMPLES_PER_S);
}

static struct outcome_sample sample_of(const struct edge_state *h, struct request *request)
{
	if (!request->note[NOTE_KEYS]) {
		const struct span path = span_of(request->path, request->path_len);

		request->note[NOTE_PATTERN] = path_times_pattern(path, SPAN_NONE, h->service);
		request->note[NOTE_KEYS] =
			dice_u64(request->ip, 0) << 32 | (uint32_t)hash_fixed(path, 0);
	}
	return (struct outcome_sample){
		.service = h->service,
		.request = { .network = (uint32_t)(request->note[NOTE_KEYS] >> 32),
			     .path = (uint32_t)request->note[NOTE_KEYS],
			     .pattern = (uint32_t)request->note[NOTE_PATTERN] },
		.evidence = request->note[NOTE_HAS_STALLED] ? OUTCOME_AFTER_STALL : OUTCOME_FINAL,
		.min_slow_ms = STALL_MS / 3,
		.weight = 1,
	};
}

int edge_health_begin(struct member *edge, struct request *request)
{
	struct edge_state *h = edge->health;

	h->n_requests += request->rescue == RESCUE_IN ? 0 : request->weight;
	if (request->rescue == RESCUE_OUT || request->is_hit ||
	    !is_selected(h, request, OUTCOME_ORIGIN))
		return NEVER_MS;
	request->note[NOTE_IS_SAMPLED] = true;
	if (request->rescue == RESCUE_AFTER_FAILURE)
		return request->local_ms;
	int64_t peak_ms = path_times_peak_ms(&h->times, sample_of(h, request).request.pattern);
	return peak_ms == PATH_TIME_UNKNOWN ? NEVER_MS
					    : MAX((int)STALL_MS, PEAK_FACTOR * (int)peak_ms);
}

void edge_health_waiting(struct member *edge, struct request *request)
{
	struct outcome_sample sample = sample_of(edge->health, request);

	sample.request.failed = true;
	if (request->rescue != RESCUE_AFTER_FAILURE)
		sample.evidence = OUTCOME_STALL;
	request->note[NOTE_HAS_STALLED] = true;
	outcome_windows_add(&edge->health->windows, &sample, 1);
}

/* A response has a length unless it is gRPC, whose trailers are not read. */
static void sample_origin(struct edge_state *h, struct request *request, bool is_error)
{
	const struct result *result = &request->result;
	struct outcome_sample sample = sample_of(h, request);

	if (result->ending == ENDING_GAVE_UP) {
		int64_t peak_ms = path_times_peak_ms(&h->times, sample.request.pattern);

		if (result->took_ms < MAX((int64_t)ABANDONED_MS, PEAK_FACTOR * peak_ms))
			return;
		sample.is_abandoned = true;
	} else if (!is_error && (result->ending == ENDING_ANSWERED || request->is_grpc)) {
		path_times_add(&h->times, sample.request.pattern, result->took_ms);
		sample.took_ms = (uint32_t)result->took_ms;
		outcome_windows_add(&h->windows, &sample, 1);
		if (result->ending == ENDING_ANSWERED)
			return;
	}
	sample.request.failed = true;
	sample.request.is_broken = !sample.is_abandoned && result->status < 500;
	outcome_windows_add(&h->windows, &sample, 1);
}

void edge_health_end(struct member *edge, struct request *request)
{
	struct edge_state *h = edge->health;
	const struct result *result = &request->result;
	bool is_error = result->status >= 500 || result->is_trailers_only;

	if (request->rescue != RESCUE_IN && result->status) {
		h->rule.n_all += request->weight;
		h->rule.n_failed += result->status >= 500 ? request->weight : 0;
	}
	if (request->rescue == RESCUE_OUT || request->rescue == RESCUE_AFTER_FAILURE)
		return;
	if (result->status && is_selected(h, request, OUTCOME_EDGE)) {
		struct outcome_sample sample = sample_of(h, request);

		sample.class = OUTCOME_EDGE;
		sample.evidence = OUTCOME_FINAL;
		if (is_error)
			sample.request.path = sample.request.pattern = 0;
		outcome_windows_add(&h->windows, &sample, 1);
	}
	if (request->note[NOTE_IS_SAMPLED])
		sample_origin(h, request, is_error);
}

/* ---- status ---- */

static enum problem_severity step_error_rule(struct error_rule *rule, int now_s)
{
	double kept = fmax(exp(-STATUS_PERIOD_S / 10.0), 60 / fmax(rule->all, 60));
	int quiet_s = now_s - rule->last_s;

	if (quiet_s > 600)
		rule->failed = 0;
	if (rule->n_failed > 0) {
		rule->gap_s = rule->failed > 0 ? quiet_s : 0;
		rule->last_s = now_s;
		quiet_s = 0;
	}
	rule->failed = rule->failed * kept + rule->n_failed;
	rule->all = rule->all * kept + rule->n_all;
	rule->n_failed = rule->n_all = 0;
	if (rule->failed < 3 || rule->failed <= 0.05 * rule->all ||
	    quiet_s > MAX(4 * rule->gap_s, (int)QUIET_S))
		return PROBLEM_INFO;
	return rule->failed < 10 || quiet_s > QUIET_S ? PROBLEM_WARNING : PROBLEM_CRITICAL;
}

static void update_status(struct edge_state *h, int now_s)
{
	const struct client_impact_verdict impact = outcome_windows_impact(&h->windows, SERVICE);

	h->status = step_error_rule(&h->rule, now_s);
	if (impact.is_slow || impact.is_broken)
		h->status = PROBLEM_CRITICAL;
	if (impact.is_confined && h->status == PROBLEM_CRITICAL)
		h->status = PROBLEM_WARNING;
}

enum problem_severity edge_health_status(const struct member *edge)
{
	return edge->health->status;
}

enum problem_severity gtm_health_status(const struct member *gtm)
{
	const struct decision *decision = planner_decision(gtm->planner);
	bool is_any_up = false, has_warning = decision->n_ejected || decision->is_cut_off;

	for (size_t i = 0; i < decision->conf->n_regions; i++) {
		const struct site_status *site = &decision_sites(decision, 0)[i];

		if (site->is_up && error_status_is_unrelieved(&site->errors))
			return PROBLEM_CRITICAL;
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
	h->report.n_rows = 0;
	if (outcome_windows_count(&h->windows, SERVICE, &counts) && !edge->origins_are_down) {
		counts.load_rps = (uint32_t)lround(h->load_rps);
		error_report_add_row(&h->report, &counts);
	}
	if ((w->now_s + edge->index) % STATUS_PERIOD_S == 0)
		update_status(h, w->now_s);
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
