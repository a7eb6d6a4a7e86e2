/* SPDX-License-Identifier: Apache-2.0
 *
 * prober: probes of loopback addresses, at a port that is open, closed or black-holed.
 */
#include "daemon/probe/prober.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"
#include "cluster/records/address_probe_record.h"
#include "core/base/obj.h"
#include "core/metrics/metrics.h"

#include <dirent.h>
#include <linux/filter.h>

struct stage {
	struct loop *loop;
	struct prober *prober;
	int fd; /* bound to the wildcard address */
	uint16_t port;
	struct buf note;
	bool has_news;
	size_t n_notes, n_results[N_REACH_OUTCOMES];
	struct reach_result last;
};

static void on_result(const struct reach_result *result, void *arg)
{
	struct stage *stage = arg;

	stage->n_results[result->outcome]++;
	stage->last = *result;
}

static int on_note(enum record_kind which, struct span bytes, void *arg)
{
	CLEANUP(arena_fini) struct arena arena;
	struct stage *stage = arg;
	struct reach_record note;

	arena_init(&arena, REACH_ARENA_BYTES);
	MUST(which == RECORD_REACH && reach_record_read(bytes, &arena, &note));
	memset(stage->n_results, 0, sizeof(stage->n_results));
	reach_results_each(note.results, on_result, stage);
	buf_reset(&stage->note);
	buf_add(&stage->note, bytes);
	stage->has_news = true;
	stage->n_notes++;
	return 0;
}

/* A GTM's own note comes back to it in a view. */
static void turn(struct stage *stage)
{
	(void)loop_turn(stage->loop, 10);
	if (!stage->has_news)
		return;
	struct view *view = view_new(1);
	view->members[0] = (struct view_member){ .region = "us", .roles = ROLE_GTM };
	view->members[0].records[RECORD_REACH] = buf_span(&stage->note);
	prober_set_view(stage->prober, view);
	view_unref(view);
	stage->has_news = false;
}

#define TURN_UNTIL(stage, condition)                                                               \
	for (mono_t end = mono_add_ms(mono_read(), 60000); !(condition); turn(stage))              \
	assert_true(mono_before(mono_read(), end))

static int64_t n_probes(void)
{
	return metric_read("meridian_probe_address_checks_total", NULL);
}

static size_t n_descriptors(void)
{
	DIR *dir = opendir("/proc/self/fd");
	size_t n = 0;

	MUST(dir);
	while (readdir(dir))
		n++;
	closedir(dir);
	return n;
}

static void request(struct stage *stage, size_t n_addresses, uint32_t timeout_ms)
{
	CLEANUP(free_drop) struct addr *addrs = calloc(n_addresses, sizeof(*addrs));
	const struct reach_request request = {
		.regions = { { "eu", .static_addresses = addrs,
			       .n_static_addresses = n_addresses } },
		.n_regions = 1,
		.checks = { { "db", stage->port, false, 100, timeout_ms, 1, .regions = 1 } },
		.n_checks = 1,
	};
	CLEANUP(buf_fini) struct buf bytes;

	buf_init(&bytes, GOSSIP_RECORD_MAX_BYTES);
	for (size_t i = 0; i < n_addresses; i++)
		addrs[i] = addr_from_ip(
			span_of((uint8_t[]){ 127, 1, (uint8_t)(i >> 8), (uint8_t)i }, 4), 0);
	assert_int_equal(reach_request_pack(&request, &bytes), 0);
	assert_int_equal(prober_set_request(stage->prober, buf_span(&bytes)), 0);
}

static void black_hole(const struct stage *stage)
{
	struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
	const struct sock_fprog program = { 1, &drop };

	assert_int_equal(
		setsockopt(stage->fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)), 0);
}

static int setup(void **state)
{
	struct stage *stage = *state = calloc(1, sizeof(*stage));
	struct addr addr = addr_from_ip(span_of((uint8_t[4]){ 0 }, 4), 0);

	stage->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	assert_int_equal(bind(stage->fd, &addr.any, addr.len), 0);
	assert_int_equal(getsockname(stage->fd, &addr.any, &addr.len), 0);
	stage->port = addr_port(&addr);
	buf_init(&stage->note, GOSSIP_RECORD_MAX_BYTES);
	assert_int_equal(loop_new("test", &stage->loop), 0);
	return prober_new(stage->loop, on_note, stage, &stage->prober);
}

static int teardown(void **state)
{
	struct stage *stage = *state;

	prober_free(stage->prober);
	loop_free(stage->loop);
	buf_fini(&stage->note);
	close(stage->fd);
	free(stage);
	metrics_reset();
	return 0;
}

static void a_result_follows_the_port_and_is_published_only_when_it_changes(void **state)
{
	struct stage *stage = *state;

	request(stage, 1, 200);
	TURN_UNTIL(stage, stage->n_results[REACH_REFUSED] == 1);
	assert_true(n_probes() >= REACH_FALL && !stage->last.has_worked);
	assert_int_equal(listen(stage->fd, 64), 0);
	TURN_UNTIL(stage, stage->n_results[REACH_OK] == 1);

	int64_t goal = n_probes() + 3;
	stage->n_notes = 0;
	TURN_UNTIL(stage, n_probes() >= goal);
	assert_int_equal(stage->n_notes, 0);

	black_hole(stage);
	TURN_UNTIL(stage, stage->n_results[REACH_TIMEOUT] == 1);
	assert_true(stage->last.has_worked && !stage->last.is_confirmed);
}

static void the_rate_is_limited_and_the_server_accepts_nothing(void **state)
{
	struct stage *stage = *state;
	mono_t began_at = mono_read();
	int n_accepted = 0;

	assert_int_equal(listen(stage->fd, 1024), 0);
	request(stage, 1000, 60000); /* 10,000 probes per second are due */
	TURN_UNTIL(stage, n_probes() >= 1200);
	int64_t allowed_ms = mono_diff_ms(mono_read(), began_at) + 102; /* with the burst */
	assert_true(n_probes() <= allowed_ms * PROBER_MAX_TCP_PER_S / MS_PER_S);
	for (int fd; (fd = accept(stage->fd, NULL, NULL)) >= 0; n_accepted++)
		close(fd);
	assert_true(n_accepted < 50); /* one for each time that this process stalls for 200 ms */
}

static void open_connections_are_limited_and_every_target_gets_its_turn(void **state)
{
	struct stage *stage = *state;
	size_t most = n_descriptors() + PROBER_MAX_CONNECTIONS;

	assert_int_equal(listen(stage->fd, 1), 0);
	black_hole(stage);
	request(stage, PROBER_MAX_CONNECTIONS + 50, 400);
	TURN_UNTIL(stage, n_descriptors() > most ||
				  stage->n_results[REACH_TIMEOUT] == PROBER_MAX_CONNECTIONS + 50);
	assert_true(n_descriptors() <= most);
}

#define STAGED(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STAGED(a_result_follows_the_port_and_is_published_only_when_it_changes),
		STAGED(the_rate_is_limited_and_the_server_accepts_nothing),
		STAGED(open_connections_are_limited_and_every_target_gets_its_turn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
