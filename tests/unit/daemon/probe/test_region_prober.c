/* SPDX-License-Identifier: Apache-2.0
 *
 * prober: HTTP probes at a port that is silent or closed, and with faults of its own.
 */
#include "daemon/probe/prober.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/records/region_probe_record.h"
#include "core/metrics/metrics.h"

#include <sys/resource.h>

struct stage {
	struct loop *loop;
	struct prober *prober;
	int fd; /* bound, and never accepts */
	struct addr addr;
	struct probe_request ask;
	size_t n_notes, n_results, n_failing;
	enum reach_outcome outcome;
};

#define TURN_UNTIL(stage, condition)                                                               \
	for (mono_t end = mono_add_ms(mono_read(), 60000); !(condition);                           \
	     (void)loop_turn((stage).loop, 10))                                                    \
	assert_true(mono_before(mono_read(), end))

static int64_t n_blind(void)
{
	return metric_read("meridian_probe_looks_blind_total", NULL);
}

static int64_t n_failed(void)
{
	return metric_read("meridian_probe_looks_failed_total", NULL);
}

static void on_result(const struct reach_result *result, void *arg)
{
	struct stage *stage = arg;

	stage->n_results++;
	stage->n_failing += result->outcome != REACH_OK;
	stage->outcome = result->outcome;
}

static int on_note(enum record_kind which, struct span note, void *arg)
{
	struct stage *stage = arg;
	CLEANUP(arena_fini) struct arena arena;
	struct reach_record record;

	arena_init(&arena, REACH_ARENA_BYTES);
	assert_int_equal(which, RECORD_REACH);
	stage->n_notes++;
	stage->n_results = stage->n_failing = 0;
	if (reach_record_read(note, &arena, &record))
		reach_results_each(record.results, on_result, stage);
	return 0;
}

static void stage_init(struct stage *stage)
{
	struct addr addr;

	*stage = (struct stage){ .fd = socket(AF_INET, SOCK_STREAM, 0) };
	assert_true(addr_parse_ip(SPAN_LIT("127.0.0.1"), &addr));
	assert_int_equal(bind(stage->fd, &addr.any, addr.len), 0);
	assert_int_equal(getsockname(stage->fd, &addr.any, &addr.len), 0);
	stage->addr = addr;
	stage->ask = (struct probe_request){
		.host = "a.test",
		.path = "/",
		.port = addr_port(&addr),
		.interval_ms = 100,
		.timeout_ms = 10000,
		.n_vantage_points = 1,
	};
	assert_int_equal(loop_new("test", &stage->loop), 0);
	assert_int_equal(prober_new(stage->loop, on_note, stage, &stage->prober), 0);
}

static void stage_fini(struct stage *stage)
{
	prober_free(stage->prober);
	loop_free(stage->loop);
	close(stage->fd);
	metrics_reset();
}

static void ask_for(struct stage *stage, size_t n_services)
{
	CLEANUP(free_drop) struct probe_request *asks = calloc(n_services + 1, sizeof(*asks));
	CLEANUP(buf_fini) struct buf note, packed, reach;
	struct view *view = view_new(1);
	struct reach_request request = { .regions = { { "eu", .static_addresses = &stage->addr,
							.n_static_addresses = 1 } },
					 .n_regions = 1,
					 .n_checks = n_services };
	char name[32];

	buf_init(&packed, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&reach, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	for (size_t i = 0; i < n_services; i++) {
		snprintf(name, sizeof(name), "s%zu", i);
		asks[i] = stage->ask;
		asks[i].service = view_str(view, name);
		request.checks[i] =
			(struct reach_check){ asks[i].service,     asks[i].port,       true,
					      asks[i].interval_ms, asks[i].timeout_ms, 1,
					      .regions = 1 };
	}
	assert_int_equal(reach_request_pack(&request, &packed), 0);
	assert_int_equal(reach_record_pack(true, buf_span(&packed), NULL, 0, &reach), 0);
	assert_int_equal(probe_requests_pack(asks, n_services, &note), 0);
	view->members[0] = (struct view_member){ .region = "us", .roles = ROLE_GTM };
	view->members[0].records[RECORD_PROBE_REQUESTS] = buf_span(&note);
	view->members[0].records[RECORD_REACH] = buf_span(&reach);
	prober_set_view(stage->prober, view);
	view_unref(view);
}

static void the_same_is_not_said_again_and_what_nobody_asks_is_withdrawn(void **state)
{
	(void)state;
	struct stage stage;

	stage_init(&stage);
	ask_for(&stage, 1);
	TURN_UNTIL(stage, stage.n_failing == 1);
	assert_int_equal(stage.outcome, REACH_REFUSED);
	assert_int_equal(metric_read("meridian_probe_targets_failing", NULL), 1);
	stage.n_notes = 0;
	stage.ask.path = "/other";
	ask_for(&stage, 1);
	TURN_UNTIL(stage, n_failed() >= 8);
	assert_int_equal(stage.n_notes, 0);
	ask_for(&stage, 0);
	TURN_UNTIL(stage, stage.n_results == 0);
	assert_int_equal(metric_read("meridian_probe_targets_failing", NULL), 0);
	stage_fini(&stage);
}

static void when_connections_are_short_all_have_their_turn(void **state)
{
	(void)state;
	struct stage stage;

	stage_init(&stage);
	assert_int_equal(listen(stage.fd, 1), 0);
	stage.ask.timeout_ms = 3000;
	ask_for(&stage, PROBER_MAX_CONNECTIONS / 2);
	TURN_UNTIL(stage, stage.n_failing == PROBER_MAX_CONNECTIONS / 2);
	assert_true(metric_read("meridian_probe_looks_delayed_total", NULL) > 0);
	stage_fini(&stage);
}

static void a_server_that_hangs_is_told_from_a_black_hole(void **state)
{
	(void)state;
	struct stage stage;

	stage_init(&stage);
	assert_int_equal(listen(stage.fd, 64), 0);
	stage.ask.timeout_ms = 500;
	ask_for(&stage, 1);
	TURN_UNTIL(stage, stage.n_failing == 1);
	assert_int_equal(stage.outcome, REACH_STALLED);
	stage_fini(&stage);
}

static void without_descriptors_a_sight_is_withdrawn(void **state)
{
	(void)state;
	struct stage stage;
	struct rlimit limit;

	stage_init(&stage);
	ask_for(&stage, 1);
	TURN_UNTIL(stage, stage.n_failing == 1);
	assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 3, limit.rlim_max }), 0);
	TURN_UNTIL(stage, stage.n_results == 0);
	assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
	TURN_UNTIL(stage, stage.n_failing == 1);
	stage_fini(&stage);
}

static void without_a_route_nothing_is_said(void **state)
{
	(void)state;
	struct stage stage;

	stage_init(&stage);
	/* It needs an interface, and has none. */
	assert_true(addr_parse_ip(SPAN_LIT("fe80::1"), &stage.addr));
	ask_for(&stage, 1);
	TURN_UNTIL(stage, n_blind() + n_failed() >= 8);
	assert_int_equal(stage.n_results, 0);
	stage_fini(&stage);
}

static void without_authorities_nothing_is_said(void **state)
{
	(void)state;
	struct stage stage;

	stage_init(&stage);
	assert_int_equal(listen(stage.fd, 64), 0);
	stage.ask.tls = stage.ask.verify = true;
	stage.ask.ca_pem = SPAN_LIT("-----BEGIN CERTIFICATE-----\nbroken\n");
	ask_for(&stage, 1);
	TURN_UNTIL(stage, n_blind() + n_failed() >= 8);
	assert_int_equal(n_failed(), 0);
	assert_int_equal(stage.n_results, 0);
	stage_fini(&stage);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_same_is_not_said_again_and_what_nobody_asks_is_withdrawn),
		cmocka_unit_test(when_connections_are_short_all_have_their_turn),
		cmocka_unit_test(a_server_that_hangs_is_told_from_a_black_hole),
		cmocka_unit_test(without_descriptors_a_sight_is_withdrawn),
		cmocka_unit_test(without_a_route_nothing_is_said),
		cmocka_unit_test(without_authorities_nothing_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
