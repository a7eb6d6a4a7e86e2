/* SPDX-License-Identifier: Apache-2.0
 *
 * feed: two GTMs, a region of one edge and a large one, in virtual time.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/latency/rtt_feed.h"
#include "core/base/rng.h"

enum { GTM, OTHER_GTM, LONE, SPEAKER, OTHER_SPEAKER, WARD, N = WARD + 6 };
enum { BUDGET = 8192, MAX_NETS = 10000 };

static struct one {
	struct view_member member;
	struct rtt_table *table;
	struct rtt_feed *feed;
	bool knows[MAX_NETS];
	size_t n_known, n_rows, bytes_to[N];
} all[N];
static mono_t now;
static struct rng rng;
static unsigned loss_pct;

static void on_send(void *arg, const struct member_id *to, const struct rtt_feed_message *message)
{
	struct one *one = arg;

	one->bytes_to[to->bytes[0]] += RTT_FEED_OVERHEAD_BYTES + message->rows.len;
	if (rng_below(&rng, 100) >= loss_pct)
		assert_true(
			rtt_feed_receive(all[to->bytes[0]].feed, &one->member.id, message, now));
}

static void on_take(void *arg, const struct member_id *from, const struct digest_row *rows,
		    size_t n)
{
	struct one *one = arg;
	struct digest_row news;

	(void)from;
	one->n_rows += n;
	for (size_t i = 0; i < n; i++) {
		one->n_known += !one->knows[rows[i].net >> 40];
		one->knows[rows[i].net >> 40] = true;
		if (one->table) {
			rtt_table_merge(one->table, &rows[i], now);
			rtt_table_next_change(one->table, now, &news);
		}
	}
}

static void end(struct one *one)
{
	rtt_feed_free(one->feed);
	rtt_table_free(one->table);
	*one = (struct one){ .member = one->member };
}

static void begin(struct one *one)
{
	end(one);
	one->member.incarnation++;
	if (one->member.roles == ROLE_EDGE)
		assert_int_equal(rtt_table_new(1 << 20, rng_u64(&rng), &one->table), 0);
	const struct rtt_feed_conf conf = {
		one->table, rng_u64(&rng), BUDGET, on_send, on_take, one
	};

	assert_int_equal(rtt_feed_new(&conf, &one->feed), 0);
}

static void run(int seconds)
{
	for (size_t i = 0; i < N; i++) {
		struct view *view = view_new(N);

		for (size_t k = 0; k < N; k++)
			view->members[k] = all[k].member;
		view->self = all[i].member.id;
		rtt_feed_set_view(all[i].feed, view);
		view_unref(view);
	}
	for (int tick = 0; tick < 100 * seconds; tick++) {
		now = mono_add_ms(now, 10);
		for (size_t i = 0; i < N; i++)
			if (all[i].member.state == MEMBER_ALIVE)
				assert_true(mono_before(now, rtt_feed_run(all[i].feed, now)));
	}
}

static void measure(size_t edge, uint64_t first, uint64_t n)
{
	struct digest_row news;

	for (uint64_t i = first; i < first + n; i++) {
		rtt_table_add(all[edge].table, net_widen(i << 40, NET_NARROW), 50000, now);
		rtt_table_next_change(all[edge].table, now, &news);
	}
}

static int set_up(void **state)
{
	(void)state;
	rng_seed(&rng, 3);
	loss_pct = 0;
	for (uint8_t i = 0; i < N; i++) {
		all[i].member = (struct view_member){
			.id = { { i } },
			.region = i < SPEAKER ? "small" : "large",
			.roles = i < LONE ? ROLE_GTM : ROLE_EDGE,
			.gossip_role = i < SPEAKER ? GOSSIP_WAN_ONLY
				       : i < WARD  ? GOSSIP_REPORTER
						   : GOSSIP_LOCAL,
		};
		begin(&all[i]);
	}
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (size_t i = 0; i < N; i++)
		end(&all[i]);
	return 0;
}

static void news_comes_within_seconds_and_once(void **state)
{
	(void)state;
	run(60);
	measure(LONE, 0, 5);
	measure(WARD, 5, 5);
	run(2);
	assert_int_equal(all[GTM].n_known, 10);
	run(60);
	assert_int_equal(all[GTM].n_rows, 10);
}

static void readers_share_one_budget(void **state)
{
	(void)state;
	measure(LONE, 0, MAX_NETS);
	run(5);
	assert_in_range(all[LONE].bytes_to[GTM], 2 * BUDGET, 3 * BUDGET);
	assert_in_range(all[LONE].bytes_to[OTHER_GTM], 2 * BUDGET, 3 * BUDGET);
	run(6);
	assert_int_equal(all[GTM].n_known + all[OTHER_GTM].n_known, 2 * MAX_NETS);
}

static void what_is_lost_comes_again(void **state)
{
	(void)state;
	loss_pct = 30;
	measure(WARD, 0, MAX_NETS);
	run(600);
	assert_int_equal(all[GTM].n_known, MAX_NETS);
}

static void either_side_may_start_anew(void **state)
{
	(void)state;
	measure(LONE, 0, 5);
	run(60);
	begin(&all[GTM]);
	run(2);
	assert_int_equal(all[GTM].n_known, 5);
	begin(&all[LONE]);
	measure(LONE, 5, 5);
	run(2);
	assert_int_equal(all[GTM].n_known, 10);
}

static void only_speakers_cross_the_wan_and_a_new_one_has_all(void **state)
{
	(void)state;
	for (size_t i = WARD; i < N; i++)
		measure(i, i, 1);
	run(5);
	for (size_t i = WARD; i < N; i++)
		assert_int_equal(all[i].bytes_to[GTM] + all[GTM].bytes_to[i], 0);
	assert_int_equal(all[GTM].n_rows, N - WARD);
	all[SPEAKER].member.state = all[OTHER_SPEAKER].member.state = MEMBER_DEAD;
	all[WARD].member.gossip_role = GOSSIP_REPORTER;
	begin(&all[GTM]);
	run(3);
	assert_int_equal(all[GTM].n_known, N - WARD);
}

static void a_foreign_edge_is_not_answered(void **state)
{
	const struct rtt_feed_message question = { .kind = RTT_FEED_REQUEST, .seq = 1 };

	(void)state;
	measure(SPEAKER, 0, 5);
	run(1);
	on_send(&all[LONE], &all[SPEAKER].member.id, &question);
	run(5);
	assert_int_equal(all[SPEAKER].bytes_to[LONE], 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(news_comes_within_seconds_and_once, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(readers_share_one_budget, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_is_lost_comes_again, set_up, tear_down),
		cmocka_unit_test_setup_teardown(either_side_may_start_anew, set_up, tear_down),
		cmocka_unit_test_setup_teardown(only_speakers_cross_the_wan_and_a_new_one_has_all,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_foreign_edge_is_not_answered, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
