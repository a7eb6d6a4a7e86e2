/* SPDX-License-Identifier: Apache-2.0
 *
 * restart_route: the admin route /restart, which is a member's part of `meridianctl restart`.
 *
 * The drain is a lease in memory, apart from an operator's drain. It therefore ends with the
 * process, or soon after the command is interrupted. The configuration on disk is checked before
 * the drain and before the stop, because the new process must start with it.
 */
#include <stdio.h>

#include "core/base/env.h"
#include "core/base/error.h"
#include "core/base/obj.h"
#include "daemon/lifecycle/startup_shutdown.h"
#include "daemon/problems/problem_list.h"

enum { RESTART_LEASE_MS = 30000, RESTART_ERROR_BYTES = 400 };

enum restart_state { RESTART_IDLE, RESTART_CHECKING, RESTART_DRAINING, RESTART_STOPPING };
static const char *const restart_state_names[] = { "idle", "checking", "draining", "stopping" };

struct restart_route {
	struct daemon *daemon;
	int64_t started_us; /* identifies the process; in a container, every PID is 1 */
	enum restart_state state;
	uint64_t id; /* of the command that holds the lease */
	struct loop_timer lease;
	char error[RESTART_ERROR_BYTES]; /* why the last lease ended */
};

static void restart_enter_state(struct restart_route *route, enum restart_state state)
{
	const struct daemon *daemon = route->daemon;

	route->state = state;
	if (daemon->ops->drain_to_restart && daemon->phase == DAEMON_SERVING)
		daemon->ops->drain_to_restart(daemon->arg, state >= RESTART_DRAINING);
}

static void restart_release(struct restart_route *route, const char *why, struct span detail)
{
	snprintf(route->error, sizeof(route->error), "%s%.*s", why, SPAN_FMT(detail));
	loop_timer_stop(&route->lease);
	reload_forget(route->daemon->reload, route);
	restart_enter_state(route, RESTART_IDLE);
}

static void on_restart_lease_end(void *arg)
{
	restart_release(arg, "the command did not renew the drain in time", SPAN_LIT(""));
}

static void on_restart_checked(const struct reload_outcome *outcome, void *arg)
{
	struct restart_route *route = arg;
	struct span errors = span_from(outcome->messages, outcome->warnings_len);

	if (outcome->r != 0)
		restart_release(route, "its configuration does not load: ",
				span_first(errors, span_find(errors, '\n')));
	else if (!daemon_is_settled(route->daemon))
		restart_release(route, "a binary upgrade is in progress", SPAN_LIT(""));
	else if (route->state == RESTART_CHECKING)
		restart_enter_state(route, RESTART_DRAINING);
	else
		daemon_restart(route->daemon);
}

/* Returns why the step is refused, or NULL. */
static const char *restart_take_step(struct restart_route *route, struct span step, uint64_t id)
{
	bool is_first = span_eq(step, SPAN_LIT("drain"));

	if (!env_number("MERIDIAN_SUPERVISED"))
		return "no supervisor would start this member again";
	if (route->daemon->phase != DAEMON_SERVING)
		return "the process is starting or stopping";
	if (route->state != RESTART_IDLE && (is_first || id != route->id))
		return "another restart holds this member; an interrupted one ends within 30 s";
	if (route->state == RESTART_IDLE && !is_first)
		return route->error[0] ? route->error : "this process has not been drained";
	route->id = id;
	route->error[0] = '\0';
	loop_timer_set(&route->lease,
		       mono_add_ms(loop_now(route->daemon->start.loop), RESTART_LEASE_MS));
	if (span_eq(step, SPAN_LIT("cancel"))) {
		restart_release(route, "the restart was cancelled", SPAN_LIT(""));
	} else if (is_first ||
		   (span_eq(step, SPAN_LIT("stop")) && route->state == RESTART_DRAINING)) {
		if (reload_revision(route->daemon->reload, NULL, RELOAD_CHECK_FILE, false,
				    on_restart_checked, route) < 0)
			return "out of memory";
		restart_enter_state(route, is_first ? RESTART_CHECKING : RESTART_STOPPING);
	} else if (!span_eq(step, SPAN_LIT("renew"))) {
		return "expected ?step=drain, then renew or cancel, and stop once it is draining";
	}
	return NULL;
}

static json_t *restart_route_json(const struct restart_route *route)
{
	const struct daemon *daemon = route->daemon;
	CLEANUP(problem_list_fini) struct problem_list list;

	problem_list_init(&list);
	problem_list_about(&list, daemon->conf.node->name);
	problem_poll_sources(&list);
	json_t *json =
		json_pack("{s:I, s:b, s:b, s:s, s:o}", "started_us", (json_int_t)route->started_us,
			  "supervised", env_number("MERIDIAN_SUPERVISED") != 0, "restart_needed",
			  reload_n_restart_keys(daemon->reload) > 0, "state",
			  daemon->phase == DAEMON_STARTING ? "starting"
			  : daemon->phase > DAEMON_SERVING ? "stopping"
							   : restart_state_names[route->state],
			  "problems", problem_list_to_json(&list));
	json_set_span(json, "last_error", span_str(route->error));
	return json;
}

static void on_restart_route(struct admin_request *request, void *arg)
{
	struct span step = span_str(admin_query(request, "step"));
	const char *refusal = NULL;
	uint64_t id = 0;

	if (!request->caller.may_change) { /* an error may quote the configuration */
		admin_fail(request, 403, "this route needs write permission");
		return;
	}
	if (request->method == ADMIN_POST)
		refusal = span_to_u64(span_str(admin_query(request, "id")), UINT64_MAX, &id)
				  ? restart_take_step(arg, step, id)
				  : "id: expected an integer";
	request->skips_audit = span_eq(step, SPAN_LIT("renew"));
	if (refusal)
		admin_fail(request, 409, refusal);
	else
		admin_reply_json(request, restart_route_json(arg));
}

static int restart_route_open(const struct feature_env *env, void **ret_state)
{
	struct restart_route *route = *ret_state = calloc(1, sizeof(*route));

	if (!route)
		return err_new(-ENOMEM);
	route->daemon = CONTAINER_OF(env->mailbox, struct daemon, mailbox);
	route->started_us = wall_read_us();
	loop_timer_init(&route->lease, env->loop, on_restart_lease_end, route);
	admin_route_add(env->admin, "/restart", ADMIN_GET | ADMIN_POST, on_restart_route, route,
			"the state of a staged restart; POST ?step=drain|renew|cancel|stop&id=");
	return 0;
}

static void restart_route_close(void *state)
{
	struct restart_route *route = state;

	loop_timer_stop(&route->lease);
	reload_forget(route->daemon->reload, route);
	free(route);
}

extern const struct feature restart_feature;
const struct feature restart_feature = { .open = restart_route_open, .close = restart_route_close };
