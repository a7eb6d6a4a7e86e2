/* SPDX-License-Identifier: Apache-2.0
 *
 * check_runner: checks run one at a time. After a failure, a check must pass twice in a row, so
 * that a route that mostly fails seldom passes by chance. The list comes from the signed bundle and
 * each round runs once, so another member can neither choose nor multiply the requests.
 */
#include "daemon/rollout/check_runner.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/base/error.h"
#include "core/conf/conf_redacted_json.h"
#include "core/log/log.h"
#include "daemon/feature/feature_hooks.h"
#include "daemon/rollout/check_token.h"
#include "daemon/rollout/rollout_priv.h"
#include "daemon/rollout/rollout_yaml.h"

struct check_runner {
	struct rollout *rollout;
	const struct check_driver *driver;
	struct conf *conf;      /* holds `list`; may be NULL */
	struct check_list list; /* of this member's role */
	uint64_t revision;      /* the ID; 0: none */
	struct loop_timer timer;
	void *attempt; /* the driver's state; may be NULL */
	struct check_round {
		uint64_t number; /* from 1; 0: none was requested */
		size_t next;     /* in `list` */
		unsigned n_passed, n_skipped;
		unsigned n_failures; /* of the next check */
		bool has_just_failed;
		char failure[ROLLOUT_REASON_MAX]; /* the latest */
	} round;
};

/* ---- running a round ---- */

struct addr check_runner_address(const struct addr *listen)
{
	struct span loopback = addr_ip(listen).len == 4
				       ? SPAN_LIT("\x7f\0\0\1")
				       : span_of(&in6addr_loopback, sizeof(in6addr_loopback));

	return addr_is_any(listen) ? addr_from_ip(loopback, addr_port(listen)) : *listen;
}

static void stop_check_attempt(struct check_runner *runner)
{
	loop_timer_stop(&runner->timer);
	if (runner->attempt)
		runner->driver->stop(TAKE(runner->attempt));
	check_token = 0;
}

static void continue_checks_in(struct check_runner *runner, int64_t delay_ms)
{
	loop_timer_set(&runner->timer, mono_add_ms(rollout_now(runner->rollout), delay_ms));
}

void check_runner_pass(struct check_runner *runner)
{
	struct check_round *round = &runner->round;

	if (!round->has_just_failed) {
		round->n_passed++;
		round->next++;
		round->n_failures = 0;
	}
	round->has_just_failed = false;
	continue_checks_in(runner, 0);
}

void check_runner_skip(struct check_runner *runner)
{
	runner->round.n_skipped++;
	runner->round.next++;
	continue_checks_in(runner, 0);
}

void check_runner_fail(struct check_runner *runner, const char *fmt, ...)
{
	struct check_round *round = &runner->round;
	char text[300];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	snprintf(round->failure, sizeof(round->failure), "%s: %s",
		 runner->list.at[round->next].label, text);
	round->n_failures++;
	round->has_just_failed = true;
	LOG_WARN("rollout.check_failed", kv_str("reason", round->failure),
		 kv_uint("failures", round->n_failures),
		 kv_str("msg", "a check of rollout.yaml failed on this member; its third failure "
			       "rolls the revision back"));
	continue_checks_in(runner, CHECK_RETRY_MS);
}

static bool runs_checked_revision(const struct check_runner *runner)
{
	return runner->revision && runner->revision == runner->rollout->local.running_id &&
	       runner->revision == runner->rollout->last_active;
}

static void on_check_runner_timer(void *arg)
{
	struct check_runner *runner = arg;
	const struct feature_env *env = runner->rollout->env;
	struct check_round *round = &runner->round;
	uint64_t token;

	stop_check_attempt(runner);
	while (round->next < runner->list.n &&
	       !check_applies_in(&runner->list.at[round->next], env->node->region))
		round->next++;
	if (round->next == runner->list.n || round->n_failures == CHECK_MAX_FAILURES)
		return;
	if (!runs_checked_revision(runner)) {
		round->number--; /* the trial resumes if a partition heals in time */
	} else if (crypto_random(&token, sizeof(token)) < 0) {
		check_runner_fail(runner, "cannot generate a random number");
	} else {
		check_token = token | 1;
		runner->attempt =
			runner->driver->start(env->arg, &runner->list.at[round->next], runner);
	}
}

static void serve_check_round(struct admin_request *request, void *arg)
{
	struct check_runner *runner = arg;
	struct check_round *round = &runner->round;
	char id[2 * sizeof(runner->revision) + 1];
	uint64_t number;

	request->skips_audit = true;
	snprintf(id, sizeof(id), REVISION_ID_FMT, runner->revision);
	if (!span_to_u64(span_str(admin_query(request, "round")), CHECK_ROUNDS, &number) ||
	    !number) {
		admin_fail(request, 400, "expected round=1 or round=2");
		return;
	}
	if (!runs_checked_revision(runner) ||
	    !span_eq(span_str(admin_query(request, "id")), span_str(id))) {
		admin_fail(request, 409, "this member is not testing that revision");
		return;
	}
	if (number > round->number && round->n_failures < CHECK_MAX_FAILURES) {
		*round = (struct check_round){ .number = number };
		on_check_runner_timer(runner);
	}
	json_t *json = json_pack("{s:b, s:i, s:i}", "done", round->next == runner->list.n, "passed",
				 (int)round->n_passed, "skipped", (int)round->n_skipped);
	if (round->n_failures == CHECK_MAX_FAILURES)
		json_set_span(json, "failure", span_str(round->failure));
	admin_reply_json(request, json);
}

/* ---- loading the list ---- */

static bool checks_are_new(const struct check_runner *runner)
{
	static const uint8_t salt[SIPHASH_KEY_BYTES];
	const struct rollout *rollout = runner->rollout;
	const char *key = rollout->env->role == ROLE_GTM ? "queries" : "requests";
	struct conf *running;

	if (!check_list_applies_in(&runner->list, rollout->env->node->region))
		return false;
	if (rollout_yaml_read_stored(rollout->env->state_dir, &rollout->local.running, &running) <
	    0)
		return true;
	CLEANUP(json_drop)
	json_t *before = conf_n_errors(running) ? NULL : conf_to_json(running, salt);
	CLEANUP(json_drop) json_t *after = conf_to_json(runner->conf, salt);
	conf_free(running);
	return !json_equal(json_object_get(before, key), json_object_get(after, key));
}

/* Without checks for this member, the file may have keys of a later release. */
static void load_check_list(struct check_runner *runner, const struct bundle_id *bundle,
			    struct buf *errors)
{
	const struct feature_env *env = runner->rollout->env;
	int r = rollout_yaml_read_stored(env->state_dir, bundle, &runner->conf);

	if (r < 0) {
		buf_printf(errors, "cannot read rollout.yaml: %s; check the state directory",
			   err_text(r));
		return;
	}
	runner->list = *rollout_yaml_checks(runner->conf, env->role);
	bool is_bound = conf_n_errors(runner->conf) == 0;
	for (size_t i = 0; is_bound && i < runner->list.n && runner->driver->validate; i++)
		runner->driver->validate(runner->conf, &runner->list.at[i]);
	if (runner->list.n && conf_n_errors(runner->conf))
		conf_print_error_lines(runner->conf, errors);
}

enum rollout_result check_runner_prepare(struct check_runner *runner, enum rollout_result result)
{
	const struct local_revision *local = &runner->rollout->local;
	CLEANUP(buf_fini) struct buf errors;

	buf_init(&errors, SIZE_MAX);
	stop_check_attempt(runner);
	conf_free(TAKE(runner->conf));
	runner->revision = 0;
	runner->round = (struct check_round){ .number = 0 };
	if (local->subject.restores)
		return result;
	load_check_list(runner, &local->subject.bundle, &errors);
	if (errors.len || errors.failed) {
		local_revision_set_errors(local, buf_span(&errors));
		return RESULT_INVALID;
	}
	if (local->subject.is_forced)
		return result;
	runner->revision = local->subject.id;
	return checks_are_new(runner) ? RESULT_CHECKED : result;
}

int check_runner_new(struct rollout *rollout)
{
	const struct feature_env *env = rollout->env;
	struct check_runner *runner = rollout->checks = calloc(1, sizeof(*runner));

	if (!runner)
		return err_new(-ENOMEM);
	runner->rollout = rollout;
	runner->driver = env->hooks->check_driver;
	loop_timer_init(&runner->timer, env->loop, on_check_runner_timer, runner);
	admin_route_add(env->admin, "/rollout/run-checks", ADMIN_POST, serve_check_round, runner,
			"starts or polls the checks of rollout.yaml ?id=&round=");
	admin_route_share(env->admin, "/rollout/run-checks", ROLE_EDGE | ROLE_GTM);
	return 0;
}

void check_runner_free(struct check_runner *runner)
{
	if (!runner)
		return;
	stop_check_attempt(runner);
	conf_free(runner->conf);
	free(runner);
}
