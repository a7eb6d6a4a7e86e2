/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/control/rollout_hooks, with the health history and the stage watch. The edge is its
 * own coordinator, and its admin port stands in for an origin.
 */
#include "tests/unit/edge/control/admin_ask.h"

#include "cluster/rollout/stage_health_verdict.h"
#include "daemon/rollout/health_history.h"
#include "daemon/rollout/stage_bake.h"

/* The view has this edge, and a member that never answers. */
static const struct member_id ids[] = { { { 1 } }, { { 2 } } };

static struct trial {
	struct control_stage stage;
	struct feature_env env;
	struct view *view;
	struct health_history *history;
	struct stage_watch *watch;
	bool is_done;
	char worse[STAGE_REASON_BYTES];
	json_int_t n_requests;
} trial;

struct edge_settings {
	const char *origin; /* NULL: the admin port */
	const char *check_path, *host;
};
static const struct edge_settings good = { NULL, "/healthz", "*" };

static void load_settings(struct edge_settings settings)
{
	char text[1024], admin[ADDR_TEXT_MAX];

	addr_text(admin_addr(trial.env.admin), admin);
	snprintf(text, sizeof(text),
		 "listeners: [{name: http, address: '127.0.0.1:0'}]\n"
		 "pools: [{name: app, origins: [{address: '%.60s'}], health_check: "
		 "{interval: 1s, timeout: 20s, http: {path: %.60s}}}]\n"
		 "services: [{name: web, hosts: ['%.60s'], routes: [{path: {prefix: /}, proxy: "
		 "{pool: app}}]}]\n",
		 settings.origin ? settings.origin : admin, settings.check_path, settings.host);
	control_stage_write(&trial.stage, text);
	control_stage_reload(&trial.stage);
	assert_int_equal(metric_read("meridian_config_reloads_failed_total", NULL), 0);
}

static void load_good_settings(void)
{
	load_settings(good);
	EDGE_LOOP_UNTIL(trial.stage.loop,
			edge_service_report(trial.stage.control, 0).health == HEALTH_UP);
}

static int open_trial(void **state)
{
	(void)state;
	trial = (struct trial){ .view = view_new(2) };
	control_stage_open(&trial.stage, control_stage_usual);
	trial.view->self = ids[0];
	trial.view->members[0] = (struct view_member){ .id = ids[0], .name = "n", .region = "r" };
	trial.view->members[1] =
		(struct view_member){ .id = ids[1], .name = "mute", .region = "r" };
	trial.env = trial.stage.control->daemon.features.env;
	trial.env.view = &trial.view;
	assert_int_equal(health_history_new(&trial.env, &trial.history), 0);
	load_good_settings();
	return 0;
}

static int close_trial(void **state)
{
	(void)state;
	health_history_free(trial.history);
	view_unref(trial.view);
	control_stage_close(&trial.stage);
	return 0;
}

static json_int_t watch_number(const char *key)
{
	CLEANUP(json_drop) json_t *progress = stage_watch_json(trial.watch);

	return json_integer_value(json_object_get(progress, key));
}

static void on_stage_done(const char *worse, void *arg)
{
	(void)arg;
	trial.is_done = true;
	trial.n_requests = watch_number("requests");
	snprintf(trial.worse, sizeof(trial.worse), "%s", worse ? worse : "");
	stage_watch_free(TAKE(trial.watch));
}

static void send_request(void)
{
	static struct direct_response answer;
	const struct addr addr = control_stage_addr(&trial.stage);
	char url[128], where[ADDR_TEXT_MAX];
	struct http_client *client;
	struct http_call *call;

	answer.done = false;
	snprintf(url, sizeof(url), "http://%.60s/healthz", addr_text(&addr, where));
	const struct http_call_request request = {
		.url = url, .method = "GET", .timeout_ms = 20000, .max_body_bytes = 65535
	};
	assert_int_equal(http_client_new(trial.stage.loop, &client), 0);
	assert_int_equal(http_call_start(client, &request, on_answer, &answer, &call), 0);
	EDGE_LOOP_UNTIL(trial.stage.loop, answer.done);
	http_client_free(client);
}

/* Returns why the stage is worse, or "". The watch bounds its own duration. */
static const char *watch_stage(size_t changed, uint32_t wait_ms, bool has_traffic)
{
	const struct stage_setup setup = { &ids[changed], 1, 1, &ids[!changed], 1, wait_ms, 10 };

	trial.is_done = false;
	assert_int_equal(stage_watch_start(&trial.env, &setup, on_stage_done, NULL, &trial.watch),
			 0);
	while (!trial.is_done) {
		if (has_traffic)
			send_request();
		assert_true(loop_turn(trial.stage.loop, 20) >= 0);
	}
	return trial.worse;
}

static void health_checks_decide_without_traffic(void **state)
{
	(void)state;
	health_history_mark(trial.history, 1);
	load_settings((struct edge_settings){ "127.0.0.1:1", "/healthz", "*" });
	assert_string_equal(watch_stage(0, 60000, false),
			    "n reports service web as down; it was up before the change");
	load_good_settings();
	/* This origin stays up until several checks have failed, which is after the wait. */
	health_history_mark(trial.history, 2);
	load_settings((struct edge_settings){ NULL, "/missing", "*" });
	assert_non_null(strstr(watch_stage(0, 0, false), "service web as down"));
}

static void requests_decide_across_a_reload(void **state)
{
	(void)state;
	health_history_mark(trial.history, 3);
	load_settings(good);
	assert_string_equal(watch_stage(0, 1500, true), "");
	assert_true(trial.n_requests > 0);
	for (int i = 0; i < 50; i++)
		send_request();
	health_history_mark(trial.history, 4);
	load_settings((struct edge_settings){ NULL, "/healthz", "other.example" });
	assert_non_null(strstr(watch_stage(0, 60000, true), "with 4xx (100%), against 0% before"));
}

static void a_changed_member_must_answer(void **state)
{
	(void)state;
	assert_string_equal(watch_stage(1, 0, false),
			    "mute has not answered a poll of its health for 10 s");
}

static void catching_up_drains_only_in_dns(void **state)
{
	struct direct_response answer;

	(void)state;
	trial.env.hooks->set_catching_up(trial.env.arg, true);
	ask(&trial.stage, "POST", "/drain?on=0", true, &answer);
	assert_non_null(strstr(answer.body, "catching up"));
	assert_true(edge_is_draining(&trial.stage.control->env));
	ask(&trial.stage, "GET", "/healthz", false, &answer);
	assert_int_equal(answer.status, 200);
	trial.env.hooks->set_catching_up(trial.env.arg, false);
	assert_false(edge_is_draining(&trial.stage.control->env));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(health_checks_decide_without_traffic, open_trial,
						close_trial),
		cmocka_unit_test_setup_teardown(requests_decide_across_a_reload, open_trial,
						close_trial),
		cmocka_unit_test_setup_teardown(a_changed_member_must_answer, open_trial,
						close_trial),
		cmocka_unit_test_setup_teardown(catching_up_drains_only_in_dns, open_trial,
						close_trial),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
