/* SPDX-License-Identifier: Apache-2.0
 *
 * run: the phases are sequential functions; each runs the event loop while it waits.
 */
#include "ctl/drill/run.h"

#include <signal.h>

#include "ctl/drill/abort_rules.h"
#include "ctl/drill/evaluate.h"
#include "ctl/drill/observers.h"
#include "ctl/drill/report_json.h"
#include "ctl/drill/report_text.h"

enum {
	TURN_MS = 20,
	RENEW_MS = 1000,
	LAPSED_MS = 10000, /* after this long without a renewal, all faults have expired */
	BACK_PAUSE_MS = 250,
	BACK_WAIT_MS = 15000, /* minimum wait for the targets' confirmation */
	FAREWELL_MS = 3000,
	SPARE_MS = 60000,
};

struct run {
	struct conductor conductor;
	struct record *record; /* the coordinator's */
	struct ctl *ctl;
	struct eyes eyes;
	struct talk lease;
	int64_t renewed_ms;
	struct talk *targets;
	size_t n_targets;
	size_t n_events_told;
	bool is_cut_short; /* interrupted, or the lease is lost: recovery is not verified */
};

static volatile sig_atomic_t caught_signal;

static void on_signal(int number)
{
	caught_signal = number;
}

/* A second Ctrl-C ends the process. A second SIGHUP does not. */
static void catch_signals(void)
{
	const struct sigaction once = { .sa_handler = on_signal,
					.sa_flags = SA_RESETHAND | SA_RESTART };
	struct sigaction hangup;

	sigaction(SIGINT, &once, NULL);
	sigaction(SIGTERM, &once, NULL);
	if (sigaction(SIGHUP, NULL, &hangup) == 0 && hangup.sa_handler != SIG_IGN) /* nohup */
		signal(SIGHUP, on_signal);
	signal(SIGPIPE, SIG_IGN);
}

static int64_t now_ms(const struct run *run)
{
	return conductor_now_ms(&run->conductor);
}

__attribute__((format(printf, 3, 4))) static void tell(struct run *run, const char *phase,
						       const char *fmt, ...)
{
	char text[2 * RECORD_REASON_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	drill_line(&run->ctl->err, "%6.1f s  %-8s  %s", (double)now_ms(run) / 1e3, phase, text);
	command_flush(run->ctl);
}

static void tell_events(struct run *run)
{
	const json_t *event;

	while ((event = json_array_get(run->record->events, run->n_events_told))) {
		const char *why = json_string_value(json_object_get(event, "why"));

		if (strcmp(string_at(event, "gtm"), string_at(run->record->plan, "gtm")) == 0)
			tell(run, "", "%s %s%s%s", string_at(event, "subject"),
			     string_at(event, "text"), why ? ": " : "", why ? why : "");
		run->n_events_told++;
	}
}

static void turn(struct run *run)
{
	loop_turn(run->conductor.loop, TURN_MS);
	tell_events(run);
	if (caught_signal) {
		conductor_abort(&run->conductor, "interrupted by SIG%s",
				sigabbrev_np(caught_signal));
		run->is_cut_short = true;
	}
	if (now_ms(run) - run->renewed_ms > LAPSED_MS) {
		conductor_abort(&run->conductor, "the lease could not be renewed");
		run->is_cut_short = true;
	}
}

/* Returns false if the drill is aborted. */
static bool wait_until(struct run *run, int64_t until_ms)
{
	while (!run->record->aborted[0] && now_ms(run) < until_ms)
		turn(run);
	return !run->record->aborted[0];
}

static int64_t longest_ms(const struct record *record)
{
	const struct drill *drill = record->drill;

	return plan_baseline_ms(record->plan, drill) + drill_fault_ms(drill) +
	       drill->objectives.recovered_ms + 2 * drill->abort.blind_ms + SPARE_MS;
}

static int take_lease(struct run *run, json_t **ret_answer)
{
	const struct drill *drill = run->record->drill;
	CLEANUP(buf_fini) struct buf path;

	buf_init(&path, COMMAND_MAX_PATH_BYTES);
	buf_printf(&path, "/drill?do=take&for_ms=%lld", (long long)longest_ms(run->record));
	path_add(&path, "name", drill->name);
	path_add(&path, "owner", drill->owner);
	path_add(&path, "target", drill->target_text);
	path_add(&path, "fault", drill_kind_word(drill));
	return command_ask(run->ctl, &(struct ask){ .path = buf_text(&path), .method = "POST" },
			   ret_answer);
}

static void on_renewed(struct talk *talk, const struct ask_answer *answer)
{
	struct run *run = CONTAINER_OF(talk, struct run, lease);

	if (answer->status == 409 || answer->status == 404) {
		conductor_abort(&run->conductor, "%s", refusal_of(answer));
		run->is_cut_short = true;
		return;
	}
	if (answer->r == 0)
		run->renewed_ms = now_ms(run);
	talk_later(talk, RENEW_MS);
}

/* Publishes the phase in the lease. From `restore` on, members remove their faults. */
static void enter(struct run *run, const char *phase, const char *subject, const char *text)
{
	talk_ask(&run->lease, on_renewed, "POST", "/drill?do=renew&id=%s&phase=%s",
		 run->conductor.id, phase);
	tell(run, phase, "%s %s", subject, text);
}

static void release(struct run *run)
{
	CLEANUP(json_drop) json_t *verdict = judge_verdict(run->record);
	const int64_t until_ms = now_ms(run) + FAREWELL_MS;

	talk_ask(&run->lease, NULL, "POST",
		 "/drill?do=release&id=%s&outcome=%s&reason=", run->conductor.id,
		 string_at(verdict, "outcome"));
	buf_add_percent(&run->lease.path,
			span_first(span_str(string_at(verdict, "reason")), DRILL_TEXT_MAX - 1));
	while ((run->lease.is_busy || !eyes_are_closed(&run->eyes)) && now_ms(run) < until_ms)
		loop_turn(run->conductor.loop, TURN_MS);
}

static bool all_are_heard(const struct record *record)
{
	for (size_t i = 0; i < record->drill->n_observers; i++) {
		if (record->heard_ms[i] == 0)
			return false;
	}
	return record->sight_ms > 0;
}

/* The baseline starts when all observers report. Returns true if the fault may be injected. */
static bool baseline(struct run *run)
{
	struct record *record = run->record;
	const int64_t for_ms = plan_baseline_ms(record->plan, record->drill);

	enter(run, "baseline", "measuring normal traffic for", words_ms((double)for_ms).text);
	while (!record->aborted[0] && !all_are_heard(record) &&
	       now_ms(run) < record->drill->abort.blind_ms)
		turn(run);
	return wait_until(run, now_ms(run) + for_ms) && judge_baseline(record);
}

static void on_planned_anew(struct talk *talk, const struct ask_answer *answer)
{
	struct record *record = &talk->conductor->record;
	const char *why = answer->r < 0 ? refusal_of(answer)
					: plan_check_anew(answer->json, record->drill, time(NULL));

	record->inconclusive[0] = '\0';
	if (!why)
		return;
	snprintf(record->inconclusive, sizeof(record->inconclusive),
		 "a pre-check failed after the baseline: %s", why);
	talk_later(talk, MS_PER_S);
}

/* A region may fail during a long baseline. A transient check failure is retried. */
static bool is_still_clear(struct run *run)
{
	struct record *record = run->record;
	const int64_t until_ms = now_ms(run) + record->drill->abort.blind_ms;
	CLEANUP(talk_fini) struct talk talk;

	talk_init(&talk, &run->conductor, NULL);
	talk_ask(&talk, on_planned_anew, "GET", "/drill/plan?");
	drill_add_fault_query(record->drill, &talk.path);
	drill_add_target_query(record->drill, &talk.path);
	while (talk.is_busy && !record->aborted[0] &&
	       (!record->inconclusive[0] || now_ms(run) < until_ms))
		turn(run);
	return !record->aborted[0] && !record->inconclusive[0];
}

static void on_ordered(struct talk *talk, const struct ask_answer *answer)
{
	if (answer->r < 0)
		conductor_abort(talk->conductor, "cannot inject the fault on %s: %s", talk->ask.at,
				refusal_of(answer));
}

static void inject(struct run *run)
{
	const struct drill *drill = run->record->drill;
	const json_t *members = json_object_get(run->record->plan, "members");

	enter(run, "inject", drill_kind_word(drill), drill->target_text);
	record_stamp(run->record, STAMP_INJECTED, now_ms(run));
	for (size_t i = 0; i < run->n_targets; i++) {
		struct talk *talk = &run->targets[i];
		long long ramp_ms = drill->ramp_ms;

		if (!drill_is_gradual(drill)) /* staggers the targets over the ramp */
			ramp_ms = ramp_ms * (long long)i / (long long)MAX(run->n_targets - 1, 1);
		talk_init(talk, &run->conductor, string_at(json_array_get(members, i), "name"));
		talk->can_wait = true;
		talk_ask(talk, on_ordered, "POST", "/drill/fault?id=%s&for_ms=%lld&ramp_ms=%lld&",
			 run->conductor.id, (long long)drill_fault_ms(drill), ramp_ms);
		drill_add_fault_query(drill, &talk->path);
	}
}

/* Returns a target with a pending request, or NULL. */
static const char *busy_target(const struct run *run)
{
	for (size_t i = 0; i < run->n_targets; i++) {
		if (run->targets[i].is_busy)
			return run->targets[i].ask.at;
	}
	return NULL;
}

static void observe(struct run *run)
{
	struct record *record = run->record;
	const int64_t until_ms = record->stamps_ms[STAMP_INJECTED] + drill_fault_ms(record->drill);
	struct aborts aborts = aborts_begin(record);
	char reason[RECORD_REASON_MAX];
	bool is_injecting = true;

	for (int64_t due_ms = now_ms(run) + ABORTS_SAMPLE_MS;
	     wait_until(run, MIN(due_ms, until_ms)) && due_ms < until_ms;
	     due_ms += ABORTS_SAMPLE_MS) {
		if (aborts_sample(&aborts, record, now_ms(run), reason))
			conductor_abort(&run->conductor, "%s", reason);
		if (is_injecting && !busy_target(run)) {
			enter(run, "observe", "press Ctrl-C to abort; the fault ends in",
			      words_ms((double)(until_ms - due_ms)).text);
			is_injecting = false;
		}
	}
	const char *late = busy_target(run);
	if (late)
		snprintf(record->inconclusive, sizeof(record->inconclusive),
			 "the fault's duration ended before %s accepted the fault", late);
}

static void on_asked_back(struct talk *talk, const struct ask_answer *answer)
{
	if (answer->r < 0 || json_object_get(answer->json, "fault") != json_null())
		talk_later(talk, BACK_PAUSE_MS);
	else
		judge_target(&talk->conductor->record, talk->conductor->id, answer->json);
}

/* Returns true if all targets confirmed that their fault has ended. */
static bool restore(struct run *run)
{
	struct record *record = run->record;
	const int64_t began_ms = now_ms(run);
	const int64_t patience_ms = MAX(record->drill->objectives.recovered_ms, BACK_WAIT_MS);

	enter(run, "restore", record->aborted[0] ? "ABORTED:" : "removing the fault:",
	      record->aborted[0] ? record->aborted : "its duration has ended");
	record_stamp(record, STAMP_RESTORED, began_ms);
	for (size_t i = 0; i < run->n_targets; i++)
		talk_ask(&run->targets[i], on_asked_back, "GET", "/drill/fault");
	for (const char *member; (member = busy_target(run)); turn(run)) {
		if (now_ms(run) - began_ms > (run->is_cut_short ? BACK_WAIT_MS : patience_ms)) {
			tell(run, "WARNING",
			     "%s has not confirmed that its fault was removed; a fault ends "
			     "automatically when the lease expires; check `meridianctl status`",
			     member);
			return false;
		}
	}
	record_stamp(record, STAMP_BACK, now_ms(run));
	tell(run, "", "all targets confirmed that the fault was removed");
	return true;
}

static void verify(struct run *run)
{
	struct record *record = run->record;
	const int64_t for_ms = record->drill->objectives.recovered_ms;

	enter(run, "verify", "waiting for traffic to return to the baseline, for at most",
	      words_ms((double)for_ms).text);
	for (int64_t due_ms = now_ms(run);
	     !run->is_cut_short && due_ms <= record->stamps_ms[STAMP_RESTORED] + for_ms;
	     turn(run)) {
		if (now_ms(run) < due_ms)
			continue;
		if (judge_is_steady(record, due_ms)) {
			record_stamp(record, STAMP_STEADY, due_ms);
			return;
		}
		due_ms += MS_PER_S;
	}
}

static json_t *conduct(struct run *run)
{
	const int64_t began_wall_ms = wall_read_us() / 1000;

	run->conductor.began = mono_read();
	talk_init(&run->lease, &run->conductor, NULL);
	eyes_open(&run->eyes, &run->conductor, longest_ms(run->record));
	if (baseline(run) && is_still_clear(run)) {
		inject(run);
		observe(run);
		if (restore(run) && !run->is_cut_short)
			verify(run);
	}
	run->record->end_ms = now_ms(run);
	eyes_close(&run->eyes);
	judge_stamps(run->record);
	release(run);
	return report_of(run->record, run->conductor.id, began_wall_ms);
}

static void run_fini(struct run *run)
{
	for (size_t i = 0; run->targets && i < run->n_targets; i++)
		talk_fini(&run->targets[i]);
	free(run->targets);
	talk_fini(&run->lease);
	eyes_fini(&run->eyes);
	record_fini(run->record);
	fetcher_free(run->conductor.fetcher);
	loop_free(run->conductor.loop);
}

int drill_run(struct ctl *ctl, const struct drill *drill, const struct survey *survey,
	      json_t **ret_report)
{
	CLEANUP(json_drop) json_t *lease = NULL;
	CLEANUP(run_fini)
	struct run run = { .conductor.door = &ctl->door,
			   .record = &run.conductor.record,
			   .ctl = ctl };

	record_init(run.record, drill, survey->plan, survey->addresses);
	run.n_targets = json_array_size(json_object_get(survey->plan, "members"));
	run.targets = calloc(run.n_targets, sizeof(*run.targets));
	if (!run.targets || loop_new("drill", &run.conductor.loop) < 0 ||
	    fetcher_new(run.conductor.loop, &run.conductor.fetcher) < 0)
		return command_fail(ctl, COMMAND_FAILED, "out of memory");
	catch_signals();
	int status = take_lease(&run, &lease);
	if (status != COMMAND_OK)
		return status;
	run.conductor.id = string_at(json_object_get(lease, "drill"), "id");
	*ret_report = conduct(&run);
	return *ret_report ? COMMAND_OK
			   : command_fail(ctl, COMMAND_FAILED,
					  "cannot create the report: out of memory");
}
