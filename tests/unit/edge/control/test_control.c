/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests of edge/control: the life of the process, from the first socket to the last.
 */
#include "tests/unit/edge/control/control_stage.h"

#include <signal.h>

#include "tests/unit/edge/fsm.h"

static void drawing_and_code_agree(void **state)
{
	(void)state;
	const struct fsm fsm = { "docs/internals/fsm/control.dot", daemon_phase_names,
				 daemon_transitions, DAEMON_N_PHASES };
	fsm_compare(&fsm);
}

static void edge_serves_says_so_and_drains_at_sigterm(void **state)
{
	struct control_stage stage;
	char text[16] = "";

	(void)state;
	control_stage_open(&stage, control_stage_usual);
	assert_int_equal(read(stage.ready_fd, text, sizeof(text) - 1), 6);
	assert_string_equal(text, "ready\n");
	assert_int_equal(kill(getpid(), SIGTERM), 0);
	assert_int_equal(daemon_run(&stage.control->daemon), PROCESS_EXIT_OK);
	assert_true(edge_is_draining(&stage.control->env));
	assert_int_equal(stage.control->daemon.n_drained, 2);
	control_stage_close(&stage);
}

static void on_purged(void *arg, const struct purge_result *purged)
{
	assert_int_equal(purged->n_records, 0); /* there is no store */
	assert_int_equal(purged->r, 0);
	++*(int *)arg;
}

/* Whoever begins has yet to read what was purged, or has done so. */
static void nothing_is_purged_before_it_serves(void **state)
{
	const struct edge_purge purge = { .kind = PURGE_ALL };
	char reterr[EDGE_PURGE_ERROR_MAX];
	struct control_stage stage;
	int n_purged = 0;

	(void)state;
	control_stage_open(&stage, control_stage_usual);
	enum daemon_phase phase = stage.control->daemon.phase;
	stage.control->daemon.phase = DAEMON_STARTING;
	assert_int_equal(
		local_purge_run(stage.control->local_purge, &purge, reterr, on_purged, &n_purged),
		-EAGAIN);
	assert_non_null(strstr(reterr, "try again"));
	stage.control->daemon.phase = phase;
	assert_int_equal(
		local_purge_run(stage.control->local_purge, &purge, reterr, on_purged, &n_purged),
		0);
	assert_int_equal(n_purged, 1);
	assert_int_equal(kill(getpid(), SIGTERM), 0);
	assert_int_equal(daemon_run(&stage.control->daemon), PROCESS_EXIT_OK);
	control_stage_close(&stage);
}

static void second_sigterm_ends_at_once(void **state)
{
	struct control_stage stage;

	(void)state;
	control_stage_open(&stage,
			   "listeners: [{name: http, address: '127.0.0.1:0'}]\n"
			   "services: [{name: w, hosts: ['*'], routes: [{path: {prefix: /}, "
			   "respond: {}}]}]\n"
			   "timeouts: {drain_notice: 1h}\n");
	assert_int_equal(kill(getpid(), SIGTERM), 0);
	EDGE_LOOP_UNTIL(stage.loop, stage.control->daemon.phase == DAEMON_NOTICE);
	assert_int_equal(kill(getpid(), SIGINT), 0);
	assert_int_equal(daemon_run(&stage.control->daemon), PROCESS_EXIT_OK);
	control_stage_close(&stage);
}

static void busy_port_is_told_by_the_exit_status(void **state)
{
	struct edge_config *plan;
	struct daemon *daemon;
	struct loop *loop;
	struct buf errors;
	struct addr addr;
	char path[64], text[512], where[ADDR_TEXT_MAX];
	enum process_exit status;
	int fd = edge_test_listen(&addr);

	(void)state;
	snprintf(
		text, sizeof(text),
		"node: {name: n, region: r}\nlisteners: [{name: http, address: '%s'}]\n"
		"services: [{name: w, hosts: ['*'], routes: [{path: {prefix: /}, respond: {}}]}]\n",
		addr_text(&addr, where));
	edge_test_file(path, text);
	buf_init(&errors, 65536);
	assert_int_equal(edge_config_read(path, NULL, &errors, &plan), EDGE_CONFIG_OK);
	buf_fini(&errors);
	assert_int_equal(loop_new("control", &loop), 0);
	const struct program_start setup = {
		.loop = loop, .path = path, .config = plan, .ready_fd = -1
	};
	assert_true(daemon_new(&edge_daemon_ops, &setup, &daemon, &status) < 0);
	assert_int_equal(status, PROCESS_EXIT_BUSY);
	edge_config_unref(plan);
	loop_free(loop);
	metrics_reset();
	unlink(path);
	close(fd);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(drawing_and_code_agree),
		cmocka_unit_test(edge_serves_says_so_and_drains_at_sigterm),
		cmocka_unit_test(nothing_is_purged_before_it_serves),
		cmocka_unit_test(second_sigterm_ends_at_once),
		cmocka_unit_test(busy_port_is_told_by_the_exit_status),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
