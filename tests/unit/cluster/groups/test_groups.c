/* SPDX-License-Identifier: Apache-2.0
 *
 * groups: single stories in the simulator's world, with two GTMs and two regions of seven edges:
 * who finds whom, and what a member that was broken into can make others believe. What faults do to
 * it is tests/sim's.
 */
#include "tests/unit/cluster/fixture.h"

#include "cluster/codec/service_codec.h"
#include "cluster/codec/summary_codec.h"
#include "cluster/model/stale_member.h"
#include "tests/sim/sim.h"

enum {
	GTM = 0,
	SIZE = 7,
	WEST = N_GTMS,
	EAST = WEST + SIZE,
	N_HOSTS = EAST + SIZE,
	REST_MS = 30000
};

static struct world world;

static int begin(void **state)
{
	(void)state;
	world_init(&world, 1, N_HOSTS, 2, BREAK_NOTHING);
	return 0;
}

static int end(void **state)
{
	(void)state;
	assert_string_equal(world.why, "");
	world_fini(&world);
	return 0;
}

static void start(size_t from, size_t to)
{
	for (size_t i = from; i < to; i++)
		world_start(&world, i, 1);
	world_run(&world, REST_MS);
}

static size_t with_post(size_t region, enum gossip_role post)
{
	while (!world.hosts[region].groups || groups_role(world.hosts[region].groups) != post)
		assert_true(++region < N_HOSTS);
	return region;
}

static const struct view *view_of(size_t i)
{
	view_unref(world.hosts[i].view);
	return world.hosts[i].view = groups_view(world.hosts[i].groups, NULL);
}

static size_t n_live_in(const struct view *view, size_t region)
{
	size_t n = 0;

	for (size_t i = 0; i < view->n_members; i++)
		n += member_is_live(view->members[i].state) &&
		     strcmp(view->members[i].region, world.hosts[region].certified.region) == 0;
	return n;
}

static void publish(size_t i, uint32_t key, struct span bytes)
{
	world_step(&world, i,
		   &(struct swim_event){ .kind = SWIM_PUBLISH, .key = key, .bytes = bytes });
}

static void hear(size_t to, size_t from, uint32_t group, const struct swim_claim *claim)
{
	const struct swim_message message = {
		.kind = SWIM_GOSSIP, .group = group, .claims = claim, .n_claims = 1
	};

	world_step(&world, to,
		   &(struct swim_event){ .kind = SWIM_RECEIVED,
					 .from = world.hosts[from].id,
					 .addr = world.hosts[from].addr,
					 .message = &message });
}

static void sign(size_t by, uint32_t group, struct swim_claim *claim)
{
	uint8_t bytes[SWIM_SIGNED_CLAIM_MAX];
	const struct swim_env *env = &world.hosts[by].env;

	assert_int_equal(env->sign(env->arg,
				   span_of(bytes, claim_signed_bytes(claim, group, bytes)),
				   claim->signature),
			 0);
}

static void five_edges_are_flat_and_the_sixth_makes_a_group(void **state)
{
	(void)state;
	start(0, WEST + 5);
	for (size_t i = 0; i < WEST + 5; i++)
		assert_null(groups_swim(world.hosts[i].groups, LEVEL_REGION));
	start(WEST + 5, WEST + 6);
	assert_null(groups_swim(world.hosts[with_post(WEST, GOSSIP_LOCAL)].groups, LEVEL_WAN));
	assert_int_equal(swim_n_live(groups_swim(world.hosts[GTM].groups, LEVEL_WAN)), N_GTMS + 5);
	assert_int_equal(n_live_in(view_of(GTM), WEST), 6);
}

static void a_ward_is_as_good_a_seed_as_any(void **state)
{
	(void)state;
	start(0, EAST);
	world.n_seeds = 0;
	world_start(&world, EAST, 1);
	world_step(&world, EAST,
		   &(struct swim_event){ .kind = SWIM_SEEDS,
					 .seeds = &world.hosts[with_post(WEST, GOSSIP_LOCAL)].addr,
					 .n_seeds = 1 });
	world_run(&world, 3000);
	assert_int_equal(n_live_in(view_of(GTM), EAST), 1);
}

static void wards_find_the_world_without_seeds_or_representatives(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	for (size_t i = WEST; i < EAST; i++) {
		if (groups_role(world.hosts[i].groups) != GOSSIP_LOCAL)
			world_kill(&world, i);
		else
			world_step(&world, i, &(struct swim_event){ .kind = SWIM_SEEDS });
	}
	world_run(&world, REST_MS);
	assert_int_equal(n_live_in(view_of(GTM), WEST), SIZE - GROUPS_GATEWAYS);
}

static void a_regions_load_is_whole_at_gtms_and_wards(void **state)
{
	uint8_t bytes[FACT_MAX_BYTES];

	(void)state;
	start(0, EAST);
	for (uint32_t i = 0; i < SIZE; i++)
		publish(WEST + i, FACT_LOAD,
			span_of(bytes,
				fact_pack_load(&(struct load_fact){ .requests_per_second = 1u << i,
								    .traffic.counts[TRAFFIC_HITS] =
									    1u << i },
					       bytes)));
	world_run(&world, 4000);
	for (size_t at = 0; at < EAST; at++) {
		const struct view *view = view_of(at);
		struct traffic traffic = { 0 };
		uint32_t sum = 0;

		for (size_t i = 0; i < view->n_members; i++) {
			sum += view->members[i].load_rps;
			traffic_add(&traffic, &view->members[i].traffic);
		}
		assert_int_equal(traffic.counts[TRAFFIC_HITS], sum);
		assert_int_equal(sum, (1 << SIZE) - 1);
		assert_int_equal(view_member_by_id(view, &view->self)->load_rps,
				 at < WEST ? 0 : 1 << (at - WEST));
	}
}

static void a_wards_health_is_known_service_by_service(void **state)
{
	const struct view_service services[] = { { .name = "new", .health = HEALTH_UP },
						 { .name = "web", .health = HEALTH_DOWN } };
	uint8_t bytes[FACT_MAX_BYTES];

	(void)state;
	start(0, EAST);
	size_t ward = with_post(WEST, GOSSIP_LOCAL);
	publish(ward, FACT_SERVICES, span_of(bytes, fact_pack_services(services, 2, bytes)));
	world_run(&world, 500);
	const struct view_member *seen = view_member_by_id(view_of(GTM), &world.hosts[ward].id);
	assert_true(seen->is_indirect && seen->n_services == 2);
	assert_int_equal(view_service_by_name(seen, "new")->health, HEALTH_UP);
	assert_int_equal(view_service_by_name(seen, "web")->health, HEALTH_DOWN);
}

enum { MANY = 5000, ALL_DOWN };

/* Publishes the first `n_pages` pages of a report of the services `from` to `to` - 1. */
static void report_services(size_t host, size_t from, size_t to, size_t down, unsigned n_pages)
{
	static struct view_service services[MANY];
	static char names[MANY][32];
	struct service_pages pages;

	for (size_t i = from; i < to; i++) {
		snprintf(names[i], sizeof(names[i]), "service-%zu", i);
		services[i] =
			(struct view_service){ .name = names[i],
					       .health = i == down || down == ALL_DOWN ? HEALTH_DOWN
										       : HEALTH_UP,
					       .capacity_rps = i % 1000 ? 0 : (uint32_t)host };
	}
	assert_int_equal(service_pages_pack(services + from, to - from, &pages), 0);
	for (unsigned i = 0; i < n_pages; i++)
		publish(host, FACT_SERVICES + i,
			i < pages.n ? buf_span(&pages.pages[i]) : SPAN_NONE);
	service_pages_fini(&pages);
}

static const struct view_member *seen_by_gtm(size_t host)
{
	return view_member_by_id(view_of(GTM), &world.hosts[host].id);
}

/* In simulated time, until the GTM sees no working service in the western region. */
static unsigned ms_until_all_down(void)
{
	for (unsigned ms = 0; ms < REST_MS; ms += 100) {
		const struct view *view = view_of(GTM);
		size_t n_up = 0;

		for (size_t i = 0; i < view->n_members; i++) {
			for (size_t k = 0; k < view->members[i].n_services; k++)
				n_up += view->members[i].services[k].health != HEALTH_DOWN;
		}
		if (n_up == 0)
			return ms;
		world_run(&world, 100);
	}
	return REST_MS;
}

static void a_roster_carries_5000_services_of_every_edge(void **state)
{
	(void)state;
	start(0, EAST);
	size_t ward = with_post(WEST, GOSSIP_LOCAL);
	for (size_t i = WEST; i < EAST; i++)
		report_services(i, i - WEST, MANY, MANY, FACT_MAX_PAGES);
	world_run(&world, REST_MS);
	for (size_t i = WEST; i < EAST; i++) {
		const struct view_member *seen = seen_by_gtm(i);

		assert_int_equal(seen->n_services, MANY - (i - WEST));
		assert_false(seen->services_incomplete);
		assert_int_equal(view_service_by_name(seen, "service-4000")->capacity_rps, i);
		assert_int_equal(groups_n_omitted(world.hosts[i].groups), 0);
	}
	report_services(ward, ward - WEST, MANY, MANY - 1, FACT_MAX_PAGES);
	world_run(&world, 3000);
	assert_true(seen_by_gtm(ward)->is_indirect);
	for (size_t i = WEST; i < EAST; i++)
		assert_int_equal(view_service_by_name(seen_by_gtm(i), "service-4999")->health,
				 i == ward ? HEALTH_DOWN : HEALTH_UP);

	for (size_t i = WEST; i < EAST; i++)
		report_services(i, i - WEST, MANY, ALL_DOWN, FACT_MAX_PAGES);
	assert_in_range(ms_until_all_down(), 0, 1000);

	report_services(ward, 100, MANY, MANY, FACT_MAX_PAGES - 1);
	world_run(&world, REST_MS);
	assert_true(seen_by_gtm(ward)->services_incomplete);

	for (size_t i = WEST; i < EAST; i++)
		report_services(i, 0, 2, 1, FACT_MAX_PAGES);
	world_run(&world, REST_MS);
	assert_int_equal(seen_by_gtm(ward)->n_services, 2);
	assert_false(seen_by_gtm(ward)->services_incomplete);
}

static void say_of_all(size_t liar, enum member_state said)
{
	struct summary_row rows[N_HOSTS];
	uint8_t bytes[FACT_MAX_BYTES];

	for (size_t i = 0; i < N_HOSTS; i++)
		rows[i] = (struct summary_row){ .id = world.hosts[i].id,
						.name = "x",
						.state = said,
						.gossip_addr = world.hosts[liar].addr };
	publish(liar, FACT_SUMMARY,
		span_of(bytes,
			summary_pack(&world.door,
				     &(struct summary_fact){ .rows = rows, .n_rows = N_HOSTS },
				     bytes, sizeof(bytes))));
	world_run(&world, 3000);
}

static void a_liar_kills_nobody_and_takes_nobody_from_another_region(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	say_of_all(1, MEMBER_ALIVE); /* a GTM has no say at all */
	assert_int_equal(view_of(GTM)->n_members, N_HOSTS);
	say_of_all(with_post(WEST, GOSSIP_GATEWAY), MEMBER_DEAD);
	assert_int_equal(n_live_in(view_of(GTM), WEST), SIZE);
	say_of_all(with_post(WEST, GOSSIP_GATEWAY), MEMBER_ALIVE);
	assert_int_equal(n_live_in(view_of(GTM), EAST), SIZE);
}

static void a_region_hears_neither_strangers_nor_what_was_said_elsewhere(void **state)
{
	uint32_t west = (uint32_t)hash_fixed(span_str(world.hosts[WEST].certified.region), 0) | 1;

	(void)state;
	start(0, N_HOSTS);
	size_t ward = with_post(WEST, GOSSIP_LOCAL), speaker = with_post(WEST, GOSSIP_REPORTER);
	struct swim_claim stranger = groups_me(world.hosts[EAST].groups)->alive;
	sign(EAST, west, &stranger);
	hear(ward, EAST, west, &stranger);
	assert_int_equal(view_of(ward)->n_members, SIZE);

	struct swim_claim farewell = groups_me(world.hosts[speaker].groups)->alive;
	farewell.kind = SWIM_LEFT;
	sign(speaker, SWIM_WAN, &farewell);
	hear(ward, EAST, west, &farewell);
	assert_int_equal(n_live_in(view_of(ward), WEST), SIZE);
	sign(speaker, west, &farewell);
	hear(ward, EAST, west, &farewell);
	assert_int_equal(n_live_in(view_of(ward), WEST), SIZE - 1);
}

static void a_region_that_has_slept_is_back_with_its_wards(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	for (size_t i = WEST; i < EAST; i++)
		world_stop(&world, i);
	world_run(&world, 11000);
	assert_int_equal(n_live_in(view_of(GTM), WEST), 0);
	for (size_t i = WEST; i < EAST; i++)
		world_continue(&world, i);
	check_until_agreed(&world, 5000, NOT_HEALED);
}

static void wards_have_not_left_because_their_speakers_have(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	size_t ward = with_post(WEST, GOSSIP_LOCAL);
	for (size_t i = WEST; i < EAST; i++)
		(groups_role(world.hosts[i].groups) == GOSSIP_LOCAL ? world_stop
								    : world_leave)(&world, i);
	world_run(&world, 1000);
	assert_int_equal(sight_of(&world, GTM, ward).state, MEMBER_DEAD);
}

static void a_ward_whose_farewell_was_missed_says_it_again(void **state)
{
	(void)state;
	start(0, EAST);
	size_t ward = with_post(WEST, GOSSIP_LOCAL);
	const struct swim_message ping = { .kind = SWIM_PING, .target = world.hosts[ward].id };
	uint64_t n_riders = world.n_riders;

	world_step(&world, ward,
		   &(struct swim_event){ .kind = SWIM_RECEIVED,
					 .from = world.hosts[GTM].id,
					 .addr = world.hosts[GTM].addr,
					 .message = &ping });
	assert_int_equal(world.n_riders, n_riders + 1);
	world_run(&world, 100);
	assert_int_equal(groups_counter(world.hosts[GTM].groups, SWIM_N_CLAIMS_FORGED), 0);
}

static bool speaks_in_the_west(void *arg, const struct member_id *id)
{
	size_t i = world_host_of(&world, id);

	(void)arg;
	return i < EAST && groups_role(world.hosts[i].groups) == GOSSIP_REPORTER;
}

static void wards_stay_in_sight_when_both_speakers_are_thrown_out(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	assert_false(view_of(GTM)->is_incomplete);
	world.hosts[GTM].conf.is_evicted = speaks_in_the_west;
	assert_int_equal(n_live_in(view_of(GTM), WEST), SIZE - GROUPS_REPORTERS);
	assert_true(view_of(GTM)->is_incomplete);
}

static uint32_t page_of(size_t host)
{
	return FACT_SUMMARY + world.hosts[host].id.bytes[0] % FACT_SUMMARY_PAGES;
}

static void whichever_page_of_a_roster_is_missing_is_missed(void **state)
{
	uint8_t bytes[FACT_MAX_BYTES];

	(void)state;
	start(0, EAST - 1);
	start(EAST - 1, EAST); /* his page comes between others */
	size_t one = with_post(WEST, GOSSIP_REPORTER), other = with_post(one + 1, GOSSIP_REPORTER);
	const struct facts *said = &swim_me(groups_swim(world.hosts[one].groups, LEVEL_WAN))->facts;
	for (size_t i = WEST; i < EAST; i++) {
		struct span page = facts_bytes(said, page_of(i));

		if (page_of(i) == page_of(one) || page_of(i) == page_of(other))
			continue; /* whatever they publish has these said anew */
		page.at = memcpy(bytes, page.at, page.len);
		for (int is_missing = 1; is_missing >= 0; is_missing--) {
			publish(one, page_of(i), is_missing ? SPAN_NONE : page);
			publish(other, page_of(i), is_missing ? SPAN_NONE : page);
			world_run(&world, 3000);
			assert_int_equal(view_of(GTM)->is_incomplete, is_missing);
		}
	}
}

static void a_ward_that_takes_a_post_is_joining_until_it_knows_the_world(void **state)
{
	(void)state;
	start(0, N_HOSTS);
	size_t ward = with_post(WEST, GOSSIP_LOCAL);
	assert_false(view_of(ward)->is_joining);
	for (size_t i = WEST; i < EAST; i++) {
		if (groups_role(world.hosts[i].groups) != GOSSIP_LOCAL)
			world_kill(&world, i);
	}
	for (int64_t ms = 0; view_of(ward)->is_regional || view_of(ward)->is_joining; ms++) {
		assert_true(ms < REST_MS);
		world_run(&world, 1);
	}
	assert_int_equal(n_live_in(view_of(ward), EAST), SIZE);
}

/* ---- incremental views ---- */

static void report_load(size_t host, uint32_t rps)
{
	struct load_fact load = { .requests_per_second = rps, .traffic.counts[TRAFFIC_HITS] = rps };
	uint8_t bytes[FACT_MAX_BYTES];

	load_fact_add_service(&load, "service-2", rps);
	publish(host, FACT_LOAD, span_of(bytes, fact_pack_load(&load, bytes)));
}

/* The simulator checks the length of a node fact and the start of its version, so the addresses
 * and the capacity replace the end of the version. */
static void report_node(size_t host, size_t n_addresses, uint32_t capacity_rps)
{
	const uint8_t fields[] = { 0x20, (uint8_t)capacity_rps, 0x1a, 4, 10, 0,
				   0,    (uint8_t)host,         0x1a, 4, 10, 0,
				   1,    (uint8_t)host };
	uint8_t bytes[FACT_MAX_BYTES], n = (uint8_t)(2 + 6 * n_addresses);
	size_t len = fact_content(host, FACT_NODE, ++world.hosts[host].sequence[FACT_NODE], bytes);

	bytes[1] -= n;
	memcpy(bytes + len - n, fields, n);
	publish(host, FACT_NODE, span_of(bytes, len));
}

static uint64_t hash_member(const struct view_member *m, uint64_t hash)
{
	const uint64_t numbers[] = { m->roles,
				     m->state,
				     m->gossip_role,
				     m->staleness,
				     m->was_refused,
				     m->is_cached,
				     m->is_indirect,
				     m->draining,
				     m->load_is_share,
				     m->services_incomplete,
				     m->has_secrets,
				     m->services_hash,
				     m->capacity_rps,
				     m->load_rps,
				     m->incarnation,
				     m->n_addresses,
				     m->traffic.counts[TRAFFIC_HITS] };
	const struct span parts[] = { span_of(numbers, sizeof(numbers)),
				      span_of(&m->id, sizeof(m->id)),
				      span_of(&m->reporter, sizeof(m->id)),
				      span_str(m->name),
				      span_str(m->region),
				      span_str(m->version ?: ""),
				      addr_ip(&m->gossip_addr),
				      addr_ip(&m->addresses[0]),
				      addr_ip(&m->addresses[1]),
				      m->records[RECORD_CONFIG] };

	for (size_t i = 0; i < ARRAY_LEN(parts); i++)
		hash = hash_fixed(parts[i], hash);
	for (const struct view_service *at = m->services;
	     m->n_services && at < m->services + m->n_services; at++)
		hash = hash_fixed(span_str(at->name),
				  hash + at->health + UINT64_C(4) * view_service_load(m, at));
	return hash;
}

static uint64_t hash_view(const struct view *view)
{
	uint64_t hash = 2 * view->n_forgotten + view->is_incomplete;

	for (size_t i = 0; i < view->n_members + view->n_forgotten; i++)
		hash = hash_member(&view->members[i], hash);
	return hash;
}

static void forget_at_gtm(size_t host)
{
	CLEANUP(forgotten_fini) struct forgotten list;

	forgotten_init(&list);
	forgotten_add(&list, &(struct forgotten_entry){ world.hosts[host].id, UINT64_MAX,
							.cause = FORGET_BY_OPERATOR });
	(void)groups_set_forgotten(world.hosts[GTM].groups, &list);
}

static void change_random_edge(struct rng *rng, size_t n_services)
{
	size_t host = WEST + rng_below(rng, N_HOSTS - WEST), kind = rng_below(rng, 12);
	uint32_t value = (uint32_t)rng_below(rng, 4);
	uint8_t bytes[FACT_MAX_BYTES];

	if (!world.hosts[host].groups && kind < 3)
		forget_at_gtm(host);
	else if (!world.hosts[host].groups)
		world_start(&world, host, world.hosts[host].top_incarnation + 1);
	else if (kind == 0)
		world_kill(&world, host);
	else if (kind == 1)
		publish(host, FACT_DRAIN, span_of(bytes, fact_pack_drain(value % 2, value, bytes)));
	else if (kind == 2)
		publish(host, fact_record_key(RECORD_CONFIG), span_of(&value, sizeof(value)));
	else if (kind < 5)
		report_node(host, value % 3, 10 * value);
	else if (kind < 8)
		report_load(host, 37 * value);
	else
		report_services(host, value, n_services, kind - 8, FACT_MAX_PAGES);
}

/* Also checks that a view which a subscriber still holds never changes. */
static void incremental_views_equal_full_ones(void **state)
{
	enum { N_CHANGES = 400, N_HELD = 5 };
	const size_t observers[] = { GTM, WEST, EAST + 1 };
	struct view_cache *caches[] = { view_cache_new(), view_cache_new(), view_cache_new() };
	struct view *held[N_HELD] = { NULL };
	uint64_t hashes[N_HELD] = { 0 };
	struct rng rng;

	(void)state;
	rng_seed(&rng, 1);
	start(0, N_HOSTS);
	for (size_t i = 0; i < N_CHANGES; i++) {
		size_t at = rng_below(&rng, ARRAY_LEN(observers)), slot = rng_below(&rng, N_HELD);

		change_random_edge(&rng, i < N_CHANGES - 50 ? 4 : FACT_MAX_SERVICES + 10);
		world_run(&world, (int64_t)rng_below(&rng, 1000));
		struct groups *groups = world.hosts[observers[at]].groups;
		if (!groups)
			continue;
		const struct swim *saved =
			i % 100 < 20 ? groups_swim(world.hosts[1].groups, LEVEL_WAN) : NULL;
		struct view *view = groups_next_view(groups, saved, caches[at]),
			    *full = groups_view(groups, saved);

		stale_apply(view);
		stale_apply(full);
		assert_int_equal(hash_view(view), hash_view(full));
		assert_true(!held[slot] || hash_view(held[slot]) == hashes[slot]);
		view_unref(full);
		view_unref(held[slot]);
		held[slot] = view;
		hashes[slot] = hash_view(view);
	}
	for (size_t i = 0; i < ARRAY_LEN(caches); i++)
		view_cache_free(caches[i]);
	for (size_t i = 0; i < N_HELD; i++)
		view_unref(held[i]);
}

static void views_share_the_members_that_have_not_changed(void **state)
{
	struct view_cache *cache = view_cache_new();

	(void)state;
	start(0, N_HOSTS);
	struct groups *groups = world.hosts[GTM].groups;
	size_t changed = with_post(WEST, GOSSIP_LOCAL);
	view_unref(groups_next_view(groups, NULL, cache));
	struct view *before = groups_next_view(groups, NULL, cache);
	report_services(changed, 0, 2, 1, 1);
	world_run(&world, 1000);
	struct view *after = groups_next_view(groups, NULL, cache);
	for (size_t i = WEST; i < N_HOSTS; i++) {
		const struct view_member *x = view_member_by_id(before, &world.hosts[i].id),
					 *y = view_member_by_id(after, &world.hosts[i].id);
		bool is_affected = i < EAST && (x->is_indirect ? page_of(i) == page_of(changed)
							       : x->gossip_role == GOSSIP_REPORTER);

		assert_int_equal(x->name != y->name, is_affected);
	}
	view_unref(before);
	view_unref(after);
	view_cache_free(cache);
}

static void a_services_load_is_divided_by_capacity_among_its_edges(void **state)
{
	(void)state;
	start(0, EAST);
	for (uint32_t i = 0; i < SIZE; i++) { /* the first edge lacks the service */
		report_services(WEST + i, i ? 1 : 3, 4, i % 2, 1);
		report_node(WEST + i, 1, 10 * i);
		report_load(WEST + i, i ? 35 : 0);
	}
	world_run(&world, 4000);
	for (size_t at = 0; at < EAST; at++) {
		const struct view *view = view_of(at);
		uint32_t sum = 0;

		for (uint32_t i = 1; i < SIZE; i++) {
			const struct view_member *edge =
				view_member_by_id(view, &world.hosts[WEST + i].id);
			uint32_t rps =
				view_service_load(edge, view_service_by_name(edge, "service-2"));

			if (at == GTM || at == WEST + i)
				assert_int_equal(rps, at == GTM ? 10 * i : 35);
			sum += rps;
		}
		assert_int_equal(sum, 35 * (SIZE - 1));
	}
}

#define STORY(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORY(five_edges_are_flat_and_the_sixth_makes_a_group),
		STORY(a_ward_is_as_good_a_seed_as_any),
		STORY(wards_find_the_world_without_seeds_or_representatives),
		STORY(a_regions_load_is_whole_at_gtms_and_wards),
		STORY(a_wards_health_is_known_service_by_service),
		STORY(a_roster_carries_5000_services_of_every_edge),
		STORY(a_liar_kills_nobody_and_takes_nobody_from_another_region),
		STORY(a_region_hears_neither_strangers_nor_what_was_said_elsewhere),
		STORY(a_ward_whose_farewell_was_missed_says_it_again),
		STORY(a_region_that_has_slept_is_back_with_its_wards),
		STORY(wards_have_not_left_because_their_speakers_have),
		STORY(whichever_page_of_a_roster_is_missing_is_missed),
		STORY(a_ward_that_takes_a_post_is_joining_until_it_knows_the_world),
		STORY(wards_stay_in_sight_when_both_speakers_are_thrown_out),
		STORY(incremental_views_equal_full_ones),
		STORY(views_share_the_members_that_have_not_changed),
		STORY(a_services_load_is_divided_by_capacity_among_its_edges),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
