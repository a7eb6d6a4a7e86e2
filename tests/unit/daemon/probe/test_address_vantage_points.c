/* SPDX-License-Identifier: Apache-2.0
 *
 * assignment: the cost per member at 10,000 edges with 5,000 services.
 */
#include "daemon/probe/vantage_points.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "cluster/model/thresholds.h"
#include "core/base/obj.h"

enum { N_EDGES = 10000, N_SERVICES = 5000, N_GTMS = 2, N_REPRESENTATIVES = 5, N_REGIONS = 4 };

static const char *const regions[N_REGIONS] = { "a", "b", "c", "d" };

static struct span make_note(struct view *view, bool is_gtm)
{
	struct reach_request request = { .default_ports = { 443 }, .n_default_ports = 1 };
	CLEANUP(buf_fini) struct buf bytes;
	CLEANUP(buf_fini) struct buf note;
	struct prefix prefixes[2];

	buf_init(&bytes, GOSSIP_RECORD_MAX_BYTES);
	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	assert_true(prefix_parse(SPAN_LIT("10.0.0.0/16"), &prefixes[0]) &&
		    prefix_parse(SPAN_LIT("fd00::/16"), &prefixes[1]));
	for (size_t i = 0; i < N_REGIONS; i++)
		request.regions[request.n_regions++] =
			(struct reach_region){ regions[i], prefixes, .n_prefixes = 2 };
	assert_int_equal(is_gtm ? reach_request_pack(&request, &bytes) : 0, 0);
	assert_int_equal(reach_record_pack(true, buf_span(&bytes), NULL, 0, &note), 0);
	assert_true(note.len < 200);
	return view_bytes(view, buf_span(&note));
}

/* Each edge has two ports at an IPv4 and an IPv6 address, and claims one address that it may not.
 */
static struct view *make_view(void)
{
	struct view *view = view_new(N_EDGES + N_GTMS);
	struct view_service *services = view_services(view, N_SERVICES);
	char name[16];

	for (size_t i = 0; i < N_SERVICES; i++) {
		snprintf(name, sizeof(name), "s%04zu", i);
		services[i] = (struct view_service){ view_str(view, name), .health = HEALTH_UP };
	}
	for (size_t i = 0; i < view->n_members; i++) {
		uint8_t high = (uint8_t)(i >> 8), low = (uint8_t)i;
		struct view_member *member = &view->members[i];

		*member = (struct view_member){
			{ { high, low } }, "gtm", "control", .roles = ROLE_GTM
		};
		if (i >= N_EDGES || i < (size_t)N_REGIONS * N_REPRESENTATIVES)
			member->records[RECORD_REACH] = make_note(view, i >= N_EDGES);
		if (i >= N_EDGES)
			continue;
		member->roles = ROLE_EDGE;
		member->region = regions[i % N_REGIONS];
		member->gossip_role =
			member->records[RECORD_REACH].len ? GOSSIP_GATEWAY : GOSSIP_LOCAL;
		member->addresses[0] = addr_from_ip(span_of((uint8_t[]){ 10, 0, high, low }, 4), 0);
		member->addresses[1] =
			addr_from_ip(span_of((uint8_t[16]){ 0xfd, 0, high, low }, 16), 0);
		member->addresses[2] = addr_from_ip(span_of((uint8_t[]){ 10, 1, high, low }, 4), 0);
		member->n_addresses = 3;
		member->ports = (struct public_ports){ .is_published = true,
						       .n = 2,
						       .at = { { 443, 7 }, { 80, 7 } } };
		member->services = services;
		member->n_services = N_SERVICES;
	}
	return view;
}

static void assert_results_fit(const struct assignment *assignment)
{
	CLEANUP(free_drop)
	struct reach_result *results = calloc(assignment->n + 1, sizeof(*results));
	CLEANUP(buf_fini) struct buf note;

	buf_init(&note, GOSSIP_RECORD_MAX_BYTES);
	for (size_t i = 0; i < assignment->n; i++)
		results[i].key = assignment->all[i].target.key;
	assert_int_equal(reach_record_pack(true, SPAN_NONE, results, assignment->n, &note), 0);
	assert_true(note.len <= (size_t)25 * 1024);
}

static void every_address_is_probed_within_the_limits_of_each_member(void **state)
{
	(void)state;
	static int n_probers[N_EDGES][2];
	CLEANUP(arena_fini) struct arena arena;
	struct view *view = make_view();
	struct assignment assignment;

	arena_init(&arena, (size_t)2 * REACH_ARENA_BYTES);
	for (size_t i = 0; i < view->n_members; i++) {
		const struct view_member *self = &view->members[i];

		view->self = self->id;
		arena_reset(&arena);
		assert_int_equal(assignment_make(view, &arena, &assignment), 0);
		assert_true(assignment.n <=
			    (self->gossip_role == GOSSIP_LOCAL ? 0 : REACH_MAX_RESULTS));
		if (assignment.n > 0)
			assert_results_fit(&assignment);
		for (size_t k = 0; k < assignment.n; k++) {
			const struct reach_target *target = &assignment.all[k].target;

			assert_true(target->edge->region != self->region);
			assert_int_equal(addr_ip(&target->addr).at[1], 0);
			n_probers[target->edge - view->members][addr_ip(&target->addr).len == 16] +=
				addr_port(&target->addr) == 443;
		}
	}
	for (size_t i = 0; i < N_EDGES; i++) {
		assert_in_range(n_probers[i][0], 2, DEFAULT_PROBE_VANTAGE_POINTS);
		assert_in_range(n_probers[i][1], 2, DEFAULT_PROBE_VANTAGE_POINTS);
	}
	view_unref(view);
}

static void load_does_not_change_the_stamp_but_a_port_does(void **state)
{
	(void)state;
	struct view *view = make_view();
	uint64_t stamp = assignment_hash(view);

	view->members[77].load_rps++;
	assert_true(assignment_hash(view) == stamp);
	view->members[77].ports.at[1].port++;
	assert_true(assignment_hash(view) != stamp);
	view_unref(view);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_address_is_probed_within_the_limits_of_each_member),
		cmocka_unit_test(load_does_not_change_the_stamp_but_a_port_does),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
