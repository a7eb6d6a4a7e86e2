/* SPDX-License-Identifier: Apache-2.0
 *
 * stage_bake: each round polls all sampled members at once. Their counts are taken from
 * their first answer on, so that the changed and the unchanged members are compared over the same
 * period.
 */
#include "daemon/rollout/stage_bake.h"

#include <stdio.h>

#include "cluster/rollout/stage_health_verdict.h"
#include "core/base/error.h"

#define STAGE_WATCH_KIND   OBJ_KIND('s', 'w', 't', 'c')
#define POLLED_MEMBER_KIND OBJ_KIND('s', 'w', 'm', 'b')

enum {
	ROUND_MS = 1000,
	N_SAMPLED = 16,  /* of each side */
	N_SUSPECTS = 8,  /* further changed members, which the view shows as unhealthy */
	N_WITNESSES = 2, /* GTMs, in a stage of edges */
	MAX_POLLED = 2 * N_SAMPLED + N_SUSPECTS + N_WITNESSES,
	/* Rounds, not seconds, so that a stall of the coordinator is not blamed on a member. */
	MAX_SILENT_ROUNDS = 10,
	MAX_UNCHANGED_AGE_ROUNDS = 3,
	LASTING_ROUNDS = 10,
	RECENT_ROUNDS = 3, /* `earlier` is once to twice as old */
};

enum stage_side { SIDE_STAGE, SIDE_EARLIER, SIDE_UNCHANGED, SIDE_WITNESS };

struct polled_member {
	uint32_t kind;
	struct stage_watch *watch;
	struct member_id id;
	enum stage_side side;
	char name[VIEW_NAME_MAX], region[VIEW_NAME_MAX];
	struct rpc_call *call; /* NULL: none is pending */
	mono_t polled_at;
	bool has_final_answer; /* to a poll after the wait */
	bool has_new_process;  /* it may have lost its baseline, so `before` stays */
	unsigned n_silent_rounds, n_answers;
	struct health_sample first, before, during;
	struct health_sample earlier, next_earlier; /* former values of `during` */
};

struct stage_watch {
	uint32_t kind;
	const struct feature_env *env;
	stage_done_fn fn;
	void *arg;
	struct member_id *changed; /* owned */
	size_t n_changed, n_stage;
	uint32_t wait_ms, tolerance_permille;
	enum member_role role;
	mono_t started_at;
	struct loop_timer timer;
	bool is_polling;    /* this round has not been judged yet */
	bool was_worse;     /* in the previous round */
	unsigned n_lasting; /* rounds with STAGE_WORSE_IF_LASTING, less the better ones since */
	struct polled_member polled[MAX_POLLED];
	size_t n_polled, n_suspects;
};

/* ---- the sample of members ---- */

static const struct view_member *watched_view_member(const struct stage_watch *watch,
						     const struct member_id *id)
{
	return *watch->env->view ? view_member_by_id(*watch->env->view, id) : NULL;
}

static bool side_is_changed(enum stage_side side)
{
	return side == SIDE_STAGE || side == SIDE_EARLIER;
}

static bool member_is_polled(const struct stage_watch *watch, const struct member_id *id)
{
	for (size_t i = 0; i < watch->n_polled; i++) {
		if (member_id_equal(&watch->polled[i].id, id))
			return true;
	}
	return false;
}

static void add_polled_member(struct stage_watch *watch, const struct view_member *member,
			      enum stage_side side)
{
	MUST(watch->n_polled < MAX_POLLED);
	struct polled_member *polled = &watch->polled[watch->n_polled++];

	*polled = (struct polled_member){
		.kind = POLLED_MEMBER_KIND, .watch = watch, .id = member->id, .side = side
	};
	snprintf(polled->name, sizeof(polled->name), "%s", member->name);
	snprintf(polled->region, sizeof(polled->region), "%s", member->region);
	if (side == SIDE_STAGE)
		watch->role = member->roles & ROLE_GTM ? ROLE_GTM : ROLE_EDGE;
}

static bool polls_changed_in(const struct stage_watch *watch, const char *region)
{
	for (size_t i = 0; i < watch->n_polled; i++) {
		const struct polled_member *polled = &watch->polled[i];

		if (side_is_changed(polled->side) && strcmp(polled->region, region) == 0)
			return true;
	}
	return false;
}

/* The busiest go first. Every second pick prefers the region that needs it most: for the changed
 * side one without a polled member, and for the unchanged side one with a changed member. */
static void sample_members(struct stage_watch *watch, const struct member_id *ids, size_t n,
			   enum stage_side side, size_t max_polled)
{
	for (size_t pick = 0; watch->n_polled < max_polled; pick++) {
		const struct view_member *best = NULL;
		uint64_t best_rank = 0;

		for (size_t i = 0; i < n; i++) {
			const struct view_member *member = watched_view_member(watch, &ids[i]);

			if (!member || member_is_polled(watch, &ids[i]))
				continue;
			bool is_preferred = pick % 2 && polls_changed_in(watch, member->region) ==
								(side == SIDE_UNCHANGED);
			uint64_t rank = (uint64_t)is_preferred << 32 | member->load_rps;
			if (!best || rank > best_rank) {
				best = member;
				best_rank = rank;
			}
		}
		if (!best)
			return;
		add_polled_member(watch, best, side);
	}
}

static void add_witnesses(struct stage_watch *watch)
{
	const struct view *view = *watch->env->view;
	size_t max_polled = watch->n_polled + N_WITNESSES;

	for (size_t i = 0; view && i < view->n_members && watch->n_polled < max_polled; i++) {
		if ((view->members[i].roles & ROLE_GTM) && member_is_known_live(&view->members[i]))
			add_polled_member(watch, &view->members[i], SIDE_WITNESS);
	}
}

static size_t unhealthy_score(const struct view_member *member)
{
	size_t score = 0;

	for (size_t i = 0; member && i < member->n_services; i++) {
		if (member->services[i].health > HEALTH_UP)
			score += member->services[i].health - HEALTH_UP;
	}
	return score;
}

/* Only a member knows its health before the change. So one that the view shows with more unhealthy
 * services than all polled members of its region is polled too. Returns true if one was added. */
static bool add_suspect_member(struct stage_watch *watch)
{
	size_t scores[MAX_POLLED];

	for (size_t k = 0; k < watch->n_polled; k++)
		scores[k] = unhealthy_score(watched_view_member(watch, &watch->polled[k].id));
	for (size_t i = 0; i < watch->n_changed && watch->n_suspects < N_SUSPECTS; i++) {
		const struct view_member *member = watched_view_member(watch, &watch->changed[i]);
		size_t score = unhealthy_score(member);
		bool is_suspect = score > 0;

		for (size_t k = 0; is_suspect && k < watch->n_polled; k++) {
			const struct polled_member *polled = &watch->polled[k];

			is_suspect = !side_is_changed(polled->side) || scores[k] < score ||
				     strcmp(polled->region, member->region) != 0;
		}
		if (is_suspect) {
			add_polled_member(watch, member,
					  i < watch->n_stage ? SIDE_STAGE : SIDE_EARLIER);
			watch->n_suspects++;
			return true;
		}
	}
	return false;
}

/* ---- judging ---- */

static int64_t stage_waited_ms(const struct stage_watch *watch)
{
	return mono_diff_ms(loop_now(watch->env->loop), watch->started_at);
}

/* Returns how many members of that side have a usable answer. */
static size_t list_stage_side(const struct stage_watch *watch, enum stage_side side,
			      struct stage_member *ret_members)
{
	size_t n = 0;

	for (size_t i = 0; i < watch->n_polled; i++) {
		const struct polled_member *polled = &watch->polled[i];

		if (polled->side == side && polled->n_answers &&
		    (side_is_changed(side) || polled->n_silent_rounds < MAX_UNCHANGED_AGE_ROUNDS))
			ret_members[n++] =
				(struct stage_member){ polled->name, polled->region,
						       side == SIDE_WITNESS ? &polled->first
									    : &polled->before,
						       &polled->during, &polled->earlier };
	}
	return n;
}

static enum stage_verdict judge_polled_members(const struct stage_watch *watch,
					       enum stage_time time, char *ret_reason)
{
	struct stage_member changed[MAX_POLLED], unchanged[MAX_POLLED], witnesses[MAX_POLLED];
	size_t n_stage = list_stage_side(watch, SIDE_STAGE, changed);
	const struct stage_evidence evidence = {
		.changed = changed,
		.n_changed = n_stage + list_stage_side(watch, SIDE_EARLIER, changed + n_stage),
		.n_stage = n_stage,
		.unchanged = unchanged,
		.n_unchanged = list_stage_side(watch, SIDE_UNCHANGED, unchanged),
		.role = watch->role,
		.tolerance_permille = watch->tolerance_permille,
		.time = time,
		.witnesses = witnesses,
		.n_witnesses = list_stage_side(watch, SIDE_WITNESS, witnesses),
	};

	return stage_health_judge(&evidence, ret_reason);
}

static void finish_stage_watch(struct stage_watch *watch, const char *worse)
{
	loop_timer_stop(&watch->timer);
	for (size_t i = 0; i < watch->n_polled; i++)
		rpc_call_cancel(TAKE(watch->polled[i].call));
	watch->fn(worse, watch->arg);
}

/* Returns true if the watch has finished, and may have been freed. */
static bool judge_round(struct stage_watch *watch)
{
	char reason[STAGE_REASON_BYTES];
	bool is_over = stage_waited_ms(watch) >= watch->wait_ms && !add_suspect_member(watch);

	watch->is_polling = false;
	for (size_t i = 0; i < watch->n_polled; i++) {
		const struct polled_member *polled = &watch->polled[i];

		if (!side_is_changed(polled->side))
			continue;
		is_over &= polled->has_final_answer;
		if (polled->n_silent_rounds > MAX_SILENT_ROUNDS) {
			snprintf(reason, sizeof(reason),
				 "%s has not answered a poll of its health for %d s", polled->name,
				 MAX_SILENT_ROUNDS);
			finish_stage_watch(watch, reason);
			return true;
		}
	}
	enum stage_time time = is_over ? STAGE_WAIT_OVER : STAGE_WAITING;
	if (is_over && stage_waited_ms(watch) >= (int64_t)watch->wait_ms + STAGE_OVERTIME_MS)
		time = STAGE_OVERTIME_OVER;
	enum stage_verdict verdict = judge_polled_members(watch, time, reason);
	if (verdict >= STAGE_WORSE_IF_LASTING)
		watch->n_lasting++;
	else if (watch->n_lasting)
		watch->n_lasting--;
	/* A second round gives the unchanged members time to notice an outage that they share. */
	bool has_failed = (verdict == STAGE_WORSE && watch->was_worse) ||
			  watch->n_lasting >= LASTING_ROUNDS ||
			  (verdict >= STAGE_WORSE_IF_LASTING && time == STAGE_OVERTIME_OVER);
	watch->was_worse = verdict == STAGE_WORSE;
	if (!has_failed && !(is_over && verdict == STAGE_NOT_WORSE))
		return false;
	finish_stage_watch(watch, has_failed ? reason : NULL);
	return true;
}

/* ---- polling ---- */

/* A probe that failed when the stage began is excused only until it passes. */
static void note_passing_probes(struct polled_member *polled)
{
	for (size_t i = 0; i < polled->first.n_rows; i++) {
		struct health_row *row = &polled->first.rows[i];

		if (row->kind == ROW_FAILED_PROBE &&
		    !health_sample_find(&polled->during, row->kind, span_str(row->name)))
			row->health = HEALTH_UP;
	}
}

/* The counters of a new process begin at 0. */
static bool counters_were_reset(const struct polled_member *polled, const struct health_sample *now)
{
	for (enum health_row_kind kind = ROW_HTTP; kind < N_HEALTH_ROW_KINDS; kind++) {
		const struct health_row *first =
						health_sample_find(&polled->first, kind, SPAN_NONE),
					*during = health_sample_find(&polled->during, kind,
								     SPAN_NONE),
					*row = health_sample_find(now, kind, SPAN_NONE);

		if (first && during && row &&
		    row->counts.total < first->counts.total + during->counts.total)
			return true;
	}
	return false;
}

/* An invalid report counts as no answer. */
static void take_health_report(struct polled_member *polled, struct span text)
{
	const struct stage_watch *watch = polled->watch;
	struct health_sample before, now, during;

	if (!health_report_parse(text, &before, &now))
		return;
	if (polled->side != SIDE_WITNESS && counters_were_reset(polled, &now)) {
		if (side_is_changed(polled->side))
			stage_watch_restart(polled->watch);
		polled->has_new_process = true;
		health_sample_fini(&polled->first);
		health_sample_fini(&polled->earlier);
		health_sample_fini(&polled->next_earlier);
		polled->n_answers = 0;
	}
	health_sample_fini(polled->has_new_process ? &before : &polled->before);
	if (!polled->has_new_process)
		polled->before = before;
	int r = health_sample_since(&now, polled->n_answers ? &polled->first : &now, &during);
	if (r < 0 || polled->n_answers)
		health_sample_fini(&now);
	else
		polled->first = now;
	if (r < 0)
		return;
	if (++polled->n_answers % RECENT_ROUNDS == 0) {
		health_sample_fini(&polled->earlier);
		polled->earlier = polled->next_earlier;
		polled->next_earlier = polled->during;
	} else {
		health_sample_fini(&polled->during);
	}
	polled->during = during;
	note_passing_probes(polled);
	polled->has_final_answer =
		mono_diff_ms(polled->polled_at, watch->started_at) >= watch->wait_ms;
	polled->n_silent_rounds = 0;
}

static void on_health_polled(const struct rpc_response *response, void *arg)
{
	struct polled_member *polled = OBJ_CAST(struct polled_member, arg, POLLED_MEMBER_KIND);
	struct stage_watch *watch = polled->watch;

	polled->call = NULL;
	if (response->status == 200)
		take_health_report(polled, response->body);
	for (size_t i = 0; i < watch->n_polled; i++) {
		if (watch->polled[i].call)
			return;
	}
	if (watch->is_polling)
		(void)judge_round(watch);
}

static void on_stage_round_timer(void *arg)
{
	struct stage_watch *watch = OBJ_CAST(struct stage_watch, arg, STAGE_WATCH_KIND);
	mono_t now = loop_now(watch->env->loop), next = mono_add_ms(now, ROUND_MS);
	mono_t end = mono_add_ms(watch->started_at, watch->wait_ms);

	if (watch->is_polling && judge_round(watch))
		return;
	(void)add_suspect_member(watch);
	for (size_t i = 0; i < watch->n_polled; i++) {
		struct polled_member *polled = &watch->polled[i];
		const struct rpc_request request = { .at = polled->name,
						     .method = ADMIN_GET,
						     .target = "/rollout/health" };

		polled->n_silent_rounds++;
		if (polled->call)
			continue;
		polled->polled_at = now;
		/* A poll that cannot be sent is repeated in the next round. */
		(void)rpc_call_start(watch->env->rpc, &request, on_health_polled, polled,
				     &polled->call);
	}
	watch->is_polling = true;
	loop_timer_set(&watch->timer, mono_before(now, end) ? mono_min(next, end) : next);
}

int stage_watch_start(const struct feature_env *env, const struct stage_setup *setup,
		      stage_done_fn fn, void *arg, struct stage_watch **ret_watch)
{
	MUST(setup->n_stage <= setup->n_changed);
	struct stage_watch *watch = OBJ_NEW(struct stage_watch, STAGE_WATCH_KIND);

	if (watch)
		watch->changed = calloc(setup->n_changed + 1, sizeof(*watch->changed));
	if (!watch || !watch->changed) {
		stage_watch_free(watch);
		return err_new(-ENOMEM);
	}
	for (size_t i = 0; i < setup->n_changed; i++)
		watch->changed[i] = setup->changed[i];
	watch->env = env;
	watch->fn = fn;
	watch->arg = arg;
	watch->n_changed = setup->n_changed;
	watch->n_stage = setup->n_stage;
	watch->wait_ms = setup->wait_ms;
	watch->tolerance_permille = setup->tolerance_permille;
	watch->started_at = loop_now(env->loop);
	size_t n_earlier = setup->n_changed - setup->n_stage;
	sample_members(watch, watch->changed, setup->n_stage, SIDE_STAGE,
		       N_SAMPLED - MIN(n_earlier, (size_t)N_SAMPLED / 4));
	sample_members(watch, watch->changed + setup->n_stage, n_earlier, SIDE_EARLIER, N_SAMPLED);
	sample_members(watch, setup->unchanged, setup->n_unchanged, SIDE_UNCHANGED,
		       watch->n_polled + N_SAMPLED);
	if (watch->role == ROLE_EDGE)
		add_witnesses(watch);
	loop_timer_init(&watch->timer, env->loop, on_stage_round_timer, watch);
	loop_timer_set(&watch->timer, watch->started_at);
	*ret_watch = watch;
	return 0;
}

void stage_watch_restart(struct stage_watch *watch)
{
	watch->started_at = loop_now(watch->env->loop);
	for (size_t i = 0; i < watch->n_polled; i++)
		watch->polled[i].has_final_answer = false;
}

void stage_watch_free(struct stage_watch *watch)
{
	if (!watch)
		return;
	loop_timer_stop(&watch->timer);
	for (size_t i = 0; i < watch->n_polled; i++) {
		struct polled_member *polled = &watch->polled[i];

		rpc_call_cancel(polled->call);
		health_sample_fini(&polled->first);
		health_sample_fini(&polled->before);
		health_sample_fini(&polled->during);
		health_sample_fini(&polled->earlier);
		health_sample_fini(&polled->next_earlier);
	}
	free(watch->changed);
	OBJ_FREE(watch);
}

static void add_side_totals(const struct stage_watch *watch, enum stage_side side,
			    struct stage_totals *totals)
{
	for (size_t i = 0; i < watch->n_polled; i++) {
		if (watch->polled[i].side == side)
			stage_totals_add(totals, &watch->polled[i].during);
	}
}

json_t *stage_watch_json(const struct stage_watch *watch)
{
	struct stage_totals changed = { 0 }, unchanged = { 0 };

	add_side_totals(watch, SIDE_STAGE, &changed);
	add_side_totals(watch, SIDE_EARLIER, &changed);
	add_side_totals(watch, SIDE_UNCHANGED, &unchanged);
	return json_pack("{s:I, s:I, s:I, s:I, s:I, s:I}", "waited_ms",
			 (json_int_t)stage_waited_ms(watch), "wait_ms", (json_int_t)watch->wait_ms,
			 "requests", (json_int_t)changed.n_requests, "failures",
			 (json_int_t)changed.n_failures, "unchanged_requests",
			 (json_int_t)unchanged.n_requests, "unchanged_failures",
			 (json_int_t)unchanged.n_failures);
}

uint64_t stage_watch_n_served(const struct stage_watch *watch)
{
	struct stage_totals totals = { 0 };

	add_side_totals(watch, SIDE_STAGE, &totals);
	return totals.n_requests;
}
