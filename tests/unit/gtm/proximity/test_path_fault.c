/* SPDX-License-Identifier: Apache-2.0
 *
 * path_fault: seeded clients, their resolvers, the edges' tables and GTMs, in virtual time. Answers
 * have the default TTL of 30 s.
 */
#include "tests/unit/gtm/policy/bridge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "cluster/latency/rtt_table.h"
#include "core/base/rng.h"
#include "gtm/policy/planner_paths.h"
#include "gtm/steer/path_status.h"

enum { N_NETS = 8, N_SEEDS = 10, MAX_GTMS = 2, NO_ECS = IRISH + 0xf35 };
#define TOP "steering: {latency: {exploration_share: 0}}\n"

static struct world {
	struct rng rng;
	struct gtm {
		struct bridge *bridge;
		struct rtt_cursor cursors[N_REGIONS];
		struct sent_clients sent;
	} gtms[MAX_GTMS];
	size_t n_gtms;
	struct rtt_table *tables[N_REGIONS];
	const char *version; /* of the edges */
	size_t name;         /* that clients use */
	int now_s;
	struct net {            /* the /24s from IRISH on */
		uint32_t gap_s; /* the mean; 0: nobody is there */
		unsigned blocked, loss_pct[N_REGIONS];
		bool is_forged; /* a query for it arrives every second */
		bool lacks_ecs;
		struct cached {
			int region, until_s;
		} cached;
		int n_requests, n_failed, n_away; /* in the last run() */
	} nets[N_NETS];
	struct cached shared; /* by the resolver at NO_ECS */
} w;

static void begin(uint64_t seed, size_t n_gtms, const char *www)
{
	memset(&w, 0, sizeof(w));
	rng_seed(&w.rng, seed);
	w.n_gtms = n_gtms;
	w.name = WEB;
	for (size_t i = 0; i < n_gtms; i++)
		w.gtms[i].bridge = bridge_new(TOP, www);
	for (size_t i = 0; i < N_REGIONS; i++)
		assert_int_equal(rtt_table_new(RTT_TABLE_MIN_BYTES, seed, &w.tables[i]), 0);
	for (size_t i = 0; i < N_NETS; i++)
		w.nets[i].gap_s = 1;
}

static void end(void)
{
	for (size_t i = 0; i < w.n_gtms; i++)
		bridge_drop(&w.gtms[i].bridge);
	for (size_t i = 0; i < N_REGIONS; i++)
		rtt_table_free(w.tables[i]);
}

static struct cached query_name(size_t name, uint32_t ip, bool has_ecs)
{
	struct gtm *gtm = &w.gtms[rng_below(&w.rng, (uint32_t)w.n_gtms)];
	const uint32_t bytes = htonl(ip);
	const struct addr from = addr_from_ip(span_of(&bytes, 4), 0);
	const struct client_net client =
		has_ecs ? client_net_of_ecs(1, 24, span_of(&bytes, 3), NULL)
			: client_net_of_addr(&from);
	struct steer_answer answer;

	assert_int_equal(steer_choose(gtm->bridge->table, name, DNS_TYPE_A, &client, &answer), 0);
	if (answer.leads_to_edge)
		sent_clients_add(&gtm->sent, &client, (uint8_t)answer.region);
	return (struct cached){ answer.region, w.now_s + (int)answer.ttl_s };
}

static struct cached query(uint32_t ip, bool has_ecs)
{
	return query_name(w.name, ip, has_ecs);
}

static mono_t edge_clock(void)
{
	return mono_add_ms(MONO_ZERO, (5000 + w.now_s) * MS_PER_S);
}

static void run_net(struct net *net, uint32_t ip)
{
	struct cached *cached = net->lacks_ecs ? &w.shared : &net->cached;
	net_key key = net_of_ip(span_of(&(uint32_t){ htonl(ip) }, 4));

	if (net->is_forged) {
		(void)query(ip, true);
		(void)query(ip + 1, rng_below(&w.rng, 2));
	}
	if (!net->gap_s || rng_below(&w.rng, net->gap_s))
		return;
	if (cached->until_s <= w.now_s)
		*cached = query(net->lacks_ecs ? NO_ECS : ip, !net->lacks_ecs);
	bool is_blocked = net->blocked >> cached->region & 1;
	bool is_lossy = rng_below(&w.rng, 100) < net->loss_pct[cached->region];

	net->n_requests++;
	net->n_failed += is_blocked || is_lossy;
	net->n_away += cached->region != DUBLIN;
	if (is_blocked)
		return;
	rtt_table_add(w.tables[cached->region], key, 10000 + 50000 * cached->region, edge_clock());
	rtt_table_add_arrival(w.tables[cached->region], key, is_lossy ? LOSS_SEEN : LOSS_NONE,
			      edge_clock());
}

static void run_gtm(struct gtm *gtm)
{
	static struct digest_row rows[DIGEST_MAX_ROWS];
	struct bridge *b = gtm->bridge;
	struct view *view = bridge_view(b);

	for (size_t i = 0; i < N_REGIONS; i++) {
		size_t n = rtt_table_read(w.tables[i], &gtm->cursors[i], edge_clock(),
					  DIGEST_MAX_ROWS, rows);

		(void)planner_add_rtts(b->pilot, view->members[i].region, &view->members[i].id,
				       rows, n, b->moment.now);
		view->members[i].version = w.version;
	}
	planner_review_paths(b->pilot, view, &gtm->sent, b->moment);
	view_unref(view);
	bridge_pass(b, 1);
}

static void run(int seconds)
{
	struct digest_row row;

	for (size_t i = 0; i < N_NETS; i++)
		w.nets[i].n_requests = w.nets[i].n_failed = w.nets[i].n_away = 0;
	for (; seconds > 0; seconds--, w.now_s++) {
		for (size_t i = 0; i < w.n_gtms; i++)
			run_gtm(&w.gtms[i]);
		for (uint32_t i = 0; i < N_NETS; i++)
			run_net(&w.nets[i], IRISH + 256 * i);
		for (size_t i = 0; i < N_REGIONS; i++) {
			(void)rtt_table_find_stopped(w.tables[i], edge_clock());
			while (rtt_table_next_change(w.tables[i], edge_clock(), &row))
				continue;
		}
	}
}

static void assert_at_home_from(size_t first)
{
	for (size_t i = first; i < N_NETS; i++)
		assert_int_equal(w.nets[i].n_away, 0);
}

static void assert_warning(const char *part)
{
	const struct bridge *b = w.gtms[0].bridge;
	struct problem_list list;

	problem_list_init(&list);
	path_status_report(planner_rtts(b->pilot), &b->steering->conf, &list);
	CLEANUP(json_drop) json_t *lines = problem_list_to_json(&list);

	assert_int_equal(json_array_size(lines), part != NULL);
	if (part)
		assert_non_null(
			strstr(json_string_value(json_object_get(json_array_get(lines, 0), "text")),
			       part));
	problem_list_fini(&list);
}

static void blocked_and_lossy_networks_move_alone_and_return(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < N_SEEDS; seed++) {
		size_t n_gtms = 1 + seed % 2;

		begin(seed, n_gtms, "");
		run(40 + (int)rng_below(&w.rng, 60));
		w.nets[0].blocked = 1 << DUBLIN;
		w.nets[1].loss_pct[DUBLIN] = 55;
		run(n_gtms == 1 ? 72 : 150);
		assert_at_home_from(2);
		assert_true(w.nets[0].n_away > 0 && w.nets[1].n_away > 0);
		run(900);
		assert_at_home_from(2);
		assert_in_range(w.nets[0].n_failed, 1, n_gtms == 1 ? 60 : 130);
		assert_in_range(w.nets[1].n_failed, 1, 40);
		w.nets[0].blocked = w.nets[1].loss_pct[DUBLIN] = 0;
		run(260);
		assert_warning(NULL);
		run(300);
		assert_at_home_from(0);
		end();
	}
}

static void the_warning_names_networks_and_region_and_survives_a_restart(void **state)
{
	(void)state;
	begin(1, 1, "regions: [dublin, virginia]");
	run(60);
	w.nets[0].blocked = w.nets[2].blocked = 1 << DUBLIN;
	run(1800);
	assert_warning("193.1.0.0/24, 193.1.2.0/24 cannot reach region dublin");
	bridge_restart(w.gtms[0].bridge, 0);
	bridge_pass(w.gtms[0].bridge, 5);
	memset(w.gtms[0].cursors, 0, sizeof(w.gtms[0].cursors));
	memset(&w.gtms[0].sent, 0, sizeof(w.gtms[0].sent));
	run(60);
	assert_int_equal(w.nets[0].cached.region, VIRGINIA);
	assert_warning("193.1.0.0/24, 193.1.2.0/24 cannot reach region dublin");
	bridge_reload(w.gtms[0].bridge, TOP, "regions: [dublin]");
	run(10);
	assert_int_equal(w.nets[0].cached.region, DUBLIN);
	end();
}

static void a_resolver_without_ecs_moves_only_with_all_its_neighbours(void **state)
{
	(void)state;
	begin(1, 1, "");
	for (size_t i = 0; i < N_NETS; i++)
		w.nets[i].lacks_ecs = true;
	run(60);
	w.nets[0].gap_s = 0;
	run(300);
	assert_at_home_from(0);
	for (size_t i = 0; i < N_NETS; i++)
		w.nets[i].blocked = 1 << DUBLIN;
	run(75);
	run(600);
	assert_in_range(w.nets[1].n_failed, 1, 60);
	for (size_t i = 0; i < N_NETS; i++)
		w.nets[i].blocked = 0;
	run(260);
	run(60);
	assert_at_home_from(0);
	end();
}

static void forged_queries_move_no_network_that_is_served_however_rarely(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < N_SEEDS; seed++) {
		begin(seed, 1, "");
		for (size_t i = 0; i < N_NETS; i++)
			w.nets[i] = (struct net){ .gap_s = 1u << i, .is_forged = true };
		run(3600);
		assert_at_home_from(0);
		end();
	}
}

static void networks_that_come_and_go_stay(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < N_SEEDS; seed++) {
		begin(seed, 1 + seed % 2, "");
		for (int i = 0; i < 20; i++) {
			for (size_t k = 0; k < N_NETS; k++)
				w.nets[k].gap_s = (uint32_t)rng_below(&w.rng, 2);
			run(1 + (int)rng_below(&w.rng, 200));
			assert_at_home_from(0);
			assert_warning(NULL);
		}
		end();
	}
}

static void a_resolver_that_prefetches_for_nobody_causes_one_trial_and_no_warning(void **state)
{
	int n_away = 0;

	(void)state;
	begin(1, 1, "");
	run(60);
	w.nets[0].gap_s = 0;
	for (int i = 0; i < 900; i++) {
		n_away += query(IRISH, true).region != DUBLIN;
		run(1);
		assert_at_home_from(0);
		assert_warning(NULL);
	}
	assert_in_range(n_away, 1, 51);
	end();
}

static void loss_to_every_region_causes_one_short_trial(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < N_SEEDS; seed++) {
		begin(seed, 1 + seed % 2, "");
		for (size_t i = 0; i < N_REGIONS; i++)
			w.nets[0].loss_pct[i] = 55;
		run(150);
		assert_in_range(w.nets[0].n_away, 0, 40);
		run(1800);
		assert_at_home_from(0);
		assert_warning(NULL);
		end();
	}
}

static void an_outage_of_the_region_or_an_older_edge_is_no_path_fault(void **state)
{
	(void)state;
	for (int is_older = 0; is_older <= 1; is_older++) {
		begin(1, 1, "");
		w.version = is_older ? "0.4.0" : "0.5.0";
		run(60);
		for (size_t i = 0; i < N_NETS; i++)
			w.nets[i].blocked = 1 << DUBLIN;
		run(8);
		w.gtms[0].bridge->edges[DUBLIN].draining = !is_older;
		run(100);
		assert_warning(NULL);
		assert_int_equal(query(IRISH, true).until_s > w.now_s + 5, true);
		end();
	}
}

static void networks_that_dns_sends_away_and_back_have_no_path_fault(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < N_SEEDS; seed++) {
		begin(seed, 1 + seed % 2, "");
		for (size_t i = 0; i < N_NETS; i++)
			w.nets[i] = (struct net){ .gap_s = 1 + i % 4, .is_forged = true };
		for (int i = 0; i < 5; i++) {
			for (size_t k = 0; k < w.n_gtms; k++)
				bridge_reload(w.gtms[k].bridge, TOP,
					      i % 2 ? "regions: [paris]" : "");
			for (int n = 60 + (int)rng_below(&w.rng, 200); n > 0; n--) {
				run(1);
				assert_warning(NULL);
			}
		}
		run(60);
		assert_at_home_from(0);
		end();
	}
}

static void a_drain_of_edges_moves_nobody_away_from_the_endpoints_of_their_region(void **state)
{
	(void)state;
	begin(1, 1, "probe: false, endpoints: {dublin: [192.0.2.1], paris: [192.0.2.2]}");
	w.name = API;
	run(60);
	w.gtms[0].bridge->edges[DUBLIN].draining = true;
	for (int i = 0; i < 300; i++) {
		assert_int_equal(query_name(WEB, IRISH, true).region, DUBLIN);
		run(1);
		assert_warning(NULL);
	}
	assert_int_not_equal(w.nets[0].cached.region, DUBLIN);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(blocked_and_lossy_networks_move_alone_and_return),
		cmocka_unit_test(the_warning_names_networks_and_region_and_survives_a_restart),
		cmocka_unit_test(a_resolver_without_ecs_moves_only_with_all_its_neighbours),
		cmocka_unit_test(forged_queries_move_no_network_that_is_served_however_rarely),
		cmocka_unit_test(networks_that_come_and_go_stay),
		cmocka_unit_test(networks_that_dns_sends_away_and_back_have_no_path_fault),
		cmocka_unit_test(
			a_resolver_that_prefetches_for_nobody_causes_one_trial_and_no_warning),
		cmocka_unit_test(
			a_drain_of_edges_moves_nobody_away_from_the_endpoints_of_their_region),
		cmocka_unit_test(loss_to_every_region_causes_one_short_trial),
		cmocka_unit_test(an_outage_of_the_region_or_an_older_edge_is_no_path_fault),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
